#include "tools/commands.h"

#include <errno.h>
#include <netdb.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include <event2/bufferevent.h>
#include <event2/event.h>

#include "base/address.h"
#include "base/error.h"
#include "plugin/transport.h"

enum { TIMEOUT_S = 2 };

/* A daemon that listens on all addresses is asked on loopback. */
static const char *host_to_ask(const struct conf_address *address)
{
    const struct sockaddr_in v4 = {.sin_family = AF_INET,
                                   .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};

    if (!address_is_any(address->host))
        return address->host;
    if (address->host[0] == '\0' && !address_is_here((const struct sockaddr *)&v4))
        return "::1";
    return strchr(address->host, ':') == NULL ? "127.0.0.1" : "::1";
}

/* -1, and errno says why. */
static int open_connection(const struct addrinfo *to)
{
    struct timeval timeout = {.tv_sec = TIMEOUT_S};
    int error, fd = socket(to->ai_family, SOCK_STREAM | SOCK_CLOEXEC, 0);

    if (fd < 0)
        return -1;
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof(timeout));
    (void)setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof(timeout));
    if (connect(fd, to->ai_addr, to->ai_addrlen) == 0)
        return fd;
    error = errno;
    close(fd);
    errno = error;
    return -1;
}

static int connect_to(const struct conf_address *address, int *fd_out, struct dkv_error *err)
{
    struct address to = {.port = address->port};
    struct addrinfo *list = NULL;
    int status, fd = -1, error;

    snprintf(to.host, sizeof(to.host), "%s", host_to_ask(address));
    status = address_resolve(&to, false, &list, err);
    if (status != DKV_OK)
        return status;
    for (const struct addrinfo *at = list; at != NULL && fd < 0; at = at->ai_next)
        fd = open_connection(at);
    error = errno;
    freeaddrinfo(list);
    if (fd < 0)
        return dkv_error_set(err, DKV_EUNAVAIL, "connect to %s: %s", address->text,
                             strerror(error));
    *fd_out = fd;
    return DKV_OK;
}

/* Over the transport that clients use, so that encrypted nodes are asked too. */
struct question {
    struct event_base *base;
    struct dkv_transport *transport;
    char *answer;
    size_t size, used;
    bool is_over;
    struct dkv_error why; /* of a connection that failed */
};

static void on_read(struct bufferevent *bev, void *arg)
{
    struct question *q = arg;

    q->used += bufferevent_read(bev, q->answer + q->used, q->size - 1 - q->used);
    if (q->used == q->size - 1)
        event_base_loopbreak(q->base);
}

static void on_event(struct bufferevent *bev, short what, void *arg)
{
    struct question *q = arg;

    if (what & BEV_EVENT_CONNECTED)
        return;
    if ((what & BEV_EVENT_ERROR) && q->transport->ops->explain != NULL)
        q->transport->ops->explain(q->transport, transport_plugin_bev(bev), &q->why);
    on_read(bev, arg);
    q->is_over = true;
    event_base_loopbreak(q->base);
}

static int judge_silence(const struct question *q, struct dkv_error *err)
{
    if (!q->is_over)
        return dkv_error_set(err, DKV_EUNAVAIL, "no answer within %d s", TIMEOUT_S);
    return dkv_error_set(err, DKV_EUNAVAIL, "the connection was closed without an answer%s%s",
                         q->why.text[0] == '\0' ? "" : ": ", q->why.text);
}

/* Takes fd. */
static int ask(struct question *q, int fd, const char *node, struct dkv_error *err)
{
    static const char request[] = "GET /readyz?verbose HTTP/1.1\r\nHost: localhost\r\n"
                                  "Connection: close\r\n\r\n";
    static const struct timeval limit = {.tv_sec = TIMEOUT_S};
    struct bufferevent *bev;
    int status;

    evutil_make_socket_nonblocking(fd);
    status =
        q->transport->ops->wrap(q->transport, q->base, fd, DKV_ROLE_HTTP_CLIENT, node, &bev, err);
    if (status != DKV_OK && status != DKV_PENDING) {
        close(fd);
        return status;
    }
    bev = transport_adapt(bev);
    bufferevent_setcb(bev, on_read, NULL, on_event, q);
    (void)bufferevent_write(bev, request, sizeof(request) - 1);
    (void)bufferevent_enable(bev, EV_READ | EV_WRITE);
    (void)event_base_loopexit(q->base, &limit);
    (void)event_base_dispatch(q->base);
    bufferevent_free(bev);
    q->answer[q->used] = '\0';
    return q->used > 0 ? DKV_OK : judge_silence(q, err);
}

static int tell_check(const char *line, struct dkv_error *err)
{
    static const char more[] = "... (GET /readyz?verbose has all of it)";
    size_t len = strcspn(line, "\r\n");

    if (len < sizeof(err->text))
        return dkv_error_set(err, DKV_EUNAVAIL, "%.*s", (int)len, line);
    return dkv_error_set(err, DKV_EUNAVAIL, "%.*s%s", (int)(sizeof(err->text) - sizeof(more)), line,
                         more);
}

static int judge(const char *answer, const char *address, struct dkv_error *err)
{
    const char *failed = strstr(answer, "[-]");

    if (strncmp(answer, "HTTP/1.1 200 ", 13) == 0)
        return DKV_OK;
    if (failed != NULL)
        return tell_check(failed + 3, err);
    if (strncmp(answer, "HTTP/", 5) != 0)
        return dkv_error_set(
            err, DKV_EUNAVAIL,
            "what listens at %s does not speak HTTP; does http.listen name another "
            "program's port?",
            address);
    return dkv_error_set(err, DKV_EUNAVAIL,
                         "%s answers /readyz with \"%.*s\" and without dkv's checks; does "
                         "http.listen name another program's port?",
                         address, (int)strcspn(answer, "\r\n"), answer);
}

int health_probe(struct conf *conf, struct dkv_error *err)
{
    const struct settings *settings = conf_settings(conf);
    const struct conf_address *address = &settings->http.listen.items[0];
    char answer[4096];
    struct question q = {.answer = answer, .size = sizeof(answer)};
    struct transport *transport;
    int fd = -1, status = transport_open(conf, settings->http.transport, &transport, err);

    if (status == DKV_EPERM)
        return dkv_error_wrap(err, "the node was not asked; run this as the user that runs dkvd, "
                                   "or correct the permissions");
    if (status != DKV_OK)
        return dkv_error_wrap(err,
                              "the node was not asked, because its files are wrong; it may run "
                              "with those that it has read before, but could not start again");
    q.transport = transport_instance(transport);
    q.base = event_base_new();
    status = q.base == NULL ? dkv_error_set(err, DKV_ENOMEM, "no memory for an event loop")
                            : connect_to(address, &fd, err);
    if (status == DKV_OK)
        status = ask(&q, fd, settings->node.name, err);
    if (q.base != NULL)
        event_base_free(q.base);
    transport_close(&transport);
    return status == DKV_OK ? judge(answer, address->text, err) : status;
}
