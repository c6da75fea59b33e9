#include "tls_meeting.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <pthread.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>

#include <cmocka.h>

static const struct recipe recipes[] = {
    {.name = "ca", .is_ca = true},
    {.name = "other-ca", .is_ca = true},
    {.name = "client-ca", .is_ca = true},
    {.name = "n1", .ca = "ca", .san = NODE("n1") ",DNS:localhost"},
    {.name = "n2", .ca = "ca", .san = NODE("n2") ",DNS:localhost"},
    {.name = "dns", .ca = "ca", .san = "DNS:first,DNS:n1,DNS:n2,DNS:*.wild"},
    {.name = "cn-only", .ca = "ca"},
    {.name = "expired", .ca = "ca", .san = NODE("n1"), .until_s = -60},
    {.name = "future", .ca = "ca", .san = NODE("n1"), .from_s = 1800},
    {.name = "foreign", .ca = "other-ca", .san = NODE("n1")},
    {.name = "cluster", .ca = "ca", .san = "URI:dkv://prod/node/n1"},
    {.name = "two", .ca = "ca", .san = NODE("n1") "," NODE("n2")},
    {.name = "spiffe", .ca = "ca", .san = NODE("n1") ",URI:spiffe://example/n1"},
    {.name = "dns-client", .ca = "ca", .san = "DNS:n2", .usage = "clientAuth"},
    {.name = "dns-server", .ca = "ca", .san = "DNS:n2", .usage = "serverAuth"},
    {.name = "crooked", .ca = "ca", .san = "URI:dkv://dkv/node/n1/n2"},
    {.name = "server-only", .ca = "ca", .san = NODE("n1"), .usage = "serverAuth"},
    {.name = "weak", .ca = "ca", .san = NODE("n1"), .rsa_bits = 1024},
    {.name = "own-curve", .ca = "ca", .is_ca = true, .has_own_curve = true},
    {.name = "rsa", .ca = "ca", .san = NODE("n1"), .rsa_bits = 2048},
    {.name = "revoked", .ca = "ca", .san = NODE("n1")},
    {.name = "alice", .ca = "ca", .san = CLIENT("alice"), .usage = "clientAuth"},
    {.name = "bob", .ca = "client-ca", .san = CLIENT("bob"), .usage = "clientAuth"},
};

int make_all(void **state)
{
    FILE *file;

    (void)state;
    for (size_t i = 0; i < sizeof(recipes) / sizeof(recipes[0]); i++)
        tls_make(&recipes[i]);
    tls_revoke("ca", "ca", "revoked");
    tls_revoke("other-ca", "other-ca", NULL);
    file = fopen(tls_path("text"), "w");
    assert_non_null(file);
    fputs("no PEM at all\n", file);
    return fclose(file);
}

/* --- the daemon's side --- */

char logged[1024];

static void keep_line(void *ctx, int level, const char *fmt, ...) DKV_PRINTF(3, 4);

/* As with the daemon, any thread may log. */
static void keep_line(void *ctx, int level, const char *fmt, ...)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    va_list ap;

    (void)ctx;
    (void)level;
    va_start(ap, fmt);
    pthread_mutex_lock(&lock);
    (void)vsnprintf(logged, sizeof(logged), fmt, ap);
    pthread_mutex_unlock(&lock);
    va_end(ap);
}

static uint64_t now_ms(void *ctx)
{
    (void)ctx;
    return (uint64_t)time(NULL) * 1000;
}

static const struct dkv_host host = {.size = sizeof(host), .log = keep_line, .now_ms = now_ms};

struct tls_options options_of(const char *name)
{
    static char cert[128], key[128];

    (void)snprintf(cert, sizeof(cert), "%s.pem", tls_path(name));
    (void)snprintf(key, sizeof(key), "%s.key", tls_path(name));
    return (struct tls_options){.cert = cert, .key = key, .ca = tls_path("ca.pem")};
}

struct dkv_transport_args args_of(const struct tls_options *options)
{
    return (struct dkv_transport_args){.size = sizeof(struct dkv_transport_args),
                                       .host = &host,
                                       .options = options,
                                       .cluster = "dkv",
                                       .node = "n1"};
}

struct dkv_transport *open_transport(const struct tls_options *options)
{
    struct dkv_transport_args args = args_of(options);
    struct dkv_transport *transport = NULL;
    struct dkv_error err = {0};

    if (dkv_plugin.ops.transport->open(&args, &transport, &err) != DKV_OK)
        fail_msg("%s", err.text);
    transport->ops = dkv_plugin.ops.transport;
    transport->host = &host;
    return transport;
}

void expect_text(const char *text, const char *wanted)
{
    if (strstr(text, wanted) == NULL)
        fail_msg("\"%s\" does not say \"%s\"", text, wanted);
}

/* --- handshakes --- */

static void on_event(struct bufferevent *bev, short what, void *arg)
{
    struct meeting *m = arg;

    m->is_over = true;
    m->is_connected = (what & BEV_EVENT_CONNECTED) != 0;
    if ((what & BEV_EVENT_ERROR) != 0)
        m->transport->ops->explain(m->transport, bev, &m->why);
}

static void on_read(struct bufferevent *bev, void *arg)
{
    struct meeting *m = arg;
    size_t len = evbuffer_get_length(bufferevent_get_input(bev));

    m->got += len;
    m->most_at_once = len > m->most_at_once ? len : m->most_at_once;
    (void)evbuffer_drain(bufferevent_get_input(bev), len);
}

void begin_meeting_on(struct meeting *m, struct dkv_transport *transport, int role,
                      struct event_base *base, int fd)
{
    bool is_client = role == DKV_ROLE_PEER_CLIENT || role == DKV_ROLE_HTTP_CLIENT;
    struct dkv_error err = {0};

    *m = (struct meeting){.transport = transport, .base = base};
    assert_int_equal(
        transport->ops->wrap(transport, m->base, fd, role, is_client ? "n2" : NULL, &m->bev, &err),
        DKV_PENDING);
    bufferevent_setcb(m->bev, on_read, NULL, on_event, m);
    (void)bufferevent_enable(m->bev, EV_READ);
}

int begin_meeting(struct meeting *m, struct dkv_transport *transport, int role,
                  struct event_base *base)
{
    int fds[2];

    assert_int_equal(socketpair(AF_UNIX, SOCK_STREAM, 0, fds), 0);
    begin_meeting_on(m, transport, role, base, fds[0]);
    return fds[1];
}

void meet(struct meeting *m, struct dkv_transport *transport, int role,
          const struct stranger *stranger)
{
    int fd = begin_meeting(m, transport, role, event_base_new());

    (void)stranger_greets(stranger, fd, m->base, &m->is_over);
    assert_true(m->is_over);
}

void part(struct meeting *m)
{
    bufferevent_free(m->bev);
    (void)event_base_loop(m->base, EVLOOP_NONBLOCK);
    event_base_free(m->base);
}

void expect_stranger_refused(struct dkv_transport *transport, int role,
                             const struct stranger *stranger, const char *wanted)
{
    struct meeting m;

    meet(&m, transport, role, stranger);
    if (m.is_connected)
        fail_msg("%s came in, wanted: %s", stranger->cert == NULL ? "nobody" : stranger->cert,
                 wanted);
    expect_text(m.why.text, wanted);
    part(&m);
}

void expect_stranger_welcome(struct dkv_transport *transport, int role,
                             const struct stranger *stranger, const char *claimed, const char *name)
{
    struct meeting m;

    meet(&m, transport, role, stranger);
    if (!m.is_connected)
        fail_msg("%s is refused: %s", stranger->cert == NULL ? "nobody" : stranger->cert,
                 m.why.text);
    (void)snprintf(m.peer.name, sizeof(m.peer.name), "%s", claimed);
    assert_int_equal(transport->ops->peer(transport, m.bev, &m.peer), DKV_OK);
    assert_string_equal(m.peer.name, name);
    assert_int_equal(m.peer.flags, name[0] == '\0' ? 0 : DKV_PEER_VERIFIED);
    part(&m);
}
