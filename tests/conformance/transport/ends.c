#include "ends.h"

#include <arpa/inet.h>
#include <errno.h>

#include "conf/conf.h"
#include "plugin/loader.h"
#include "plugin/transport.h"

static struct net *the_net;

/* --- the plugin --- */

struct net *net_of_case(void)
{
    return the_net;
}

int net_open_with(const char *line, struct conf **conf_out, struct transport **loaded_out,
                  struct dkv_error *err)
{
    char folder[4200];
    const char *environment[] = {folder, NULL};
    struct conf_input input = {.path = suite.conf_path, .environment = environment};

    (void)snprintf(folder, sizeof(folder), "DKV_PLUGIN_PATH=%s", plugin_folder());
    suite_write_conf(line);
    *conf_out = conf_load(&input);
    return transport_open(*conf_out, suite.spec, loaded_out, err);
}

void net_open(void)
{
    struct net *net = calloc(1, sizeof(*net));
    struct dkv_error err = {0};

    CHECK(net != NULL);
    if (net_open_with(NULL, &net->conf, &net->loaded, &err) != DKV_OK)
        FAIL("%s", err.text);
    net->transport = transport_instance(net->loaded);
    net->base = event_base_new();
    CHECK(net->base != NULL);
    the_net = net;
}

void net_close(void)
{
    struct net *net = the_net;

    transport_close(&net->loaded);
    conf_free(&net->conf);
    event_base_free(net->base);
    free(net);
}

/* --- sockets --- */

int listen_somewhere(int backlog, struct sockaddr_in *address_out)
{
    socklen_t len = sizeof(*address_out);
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);

    CHECK(fd >= 0);
    *address_out =
        (struct sockaddr_in){.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    CHECK_INT(bind(fd, (struct sockaddr *)address_out, sizeof(*address_out)), 0);
    CHECK_INT(listen(fd, backlog), 0);
    CHECK_INT(getsockname(fd, (struct sockaddr *)address_out, &len), 0);
    return fd;
}

int accept_one(int listener)
{
    int fd = accept(listener, NULL, NULL);

    CHECK(fd >= 0);
    return fd;
}

/* --- one end --- */

/* A transport that compresses must not be able to shrink these bytes. */
static unsigned char byte_at(size_t i)
{
    uint64_t mixed = i * 0x9e3779b97f4a7c15;

    return (unsigned char)((mixed ^ mixed >> 32) * 0x9e3779b97f4a7c15 >> 56);
}

static void take_input(struct end *end)
{
    unsigned char bytes[16384];
    int len;

    while ((len = evbuffer_remove(bufferevent_get_input(end->bev), bytes, sizeof(bytes))) > 0) {
        for (int i = 0; i < len; i++)
            end->is_garbled |= bytes[i] != byte_at(end->got++);
    }
}

static void on_read(struct bufferevent *bev, void *arg)
{
    struct end *end = arg;

    (void)bev;
    end->intrusive += end->is_called;
    take_input(end);
}

static void on_event(struct bufferevent *bev, short what, void *arg)
{
    struct end *end = arg;
    struct dkv_transport *transport = end->net->transport;

    if ((what & BEV_EVENT_ERROR) != 0 && transport->ops->explain != NULL)
        transport->ops->explain(transport, transport_plugin_bev(bev), &end->why);
    end->intrusive += end->is_called;
    end->last_what = what;
    end->connected += (what & BEV_EVENT_CONNECTED) != 0;
    end->failed += (what & BEV_EVENT_ERROR) != 0;
    end->timed_out += (what & BEV_EVENT_TIMEOUT) != 0;
    end->ended += (what & BEV_EVENT_EOF) != 0;
    take_input(end);
}

int end_wrap(struct end *end, struct net *net, struct event_base *base, int fd, enum dkv_role role)
{
    return end_wrap_as(end, net, base, fd, role, role == DKV_ROLE_PEER_CLIENT ? "localhost" : NULL);
}

int end_wrap_as(struct end *end, struct net *net, struct event_base *base, int fd,
                enum dkv_role role, const char *peer_name)
{
    struct dkv_error err = {0};
    int status;

    *end = (struct end){.net = net, .is_called = true};
    status =
        net->transport->ops->wrap(net->transport, base, fd, (int)role, peer_name, &end->bev, &err);
    end->is_called = false;
    if (status != DKV_OK && status != DKV_PENDING) {
        end->bev = NULL;
        end->why = err;
        return status;
    }
    end->bev = transport_adapt(end->bev);
    bufferevent_setcb(end->bev, on_read, NULL, on_event, end);
    return status;
}

void end_connect(struct end *end, const struct sockaddr_in *address)
{
    (void)bufferevent_enable(end->bev, EV_READ);
    CHECK_INT(transport_connect(end->bev, (const struct sockaddr *)address, sizeof(*address)), 0);
}

/* A handshake takes turns of both loops. */
static bool turn_until_connected(const struct end *server, bool server_waits,
                                 const struct end *client, struct event_base *client_base)
{
    const unsigned turn_ms = 2;

    for (unsigned i = 0; i < PATIENCE_MS / turn_ms; i++) {
        if (client->connected > 0 && (!server_waits || server->connected > 0))
            return true;
        if (client->failed + server->failed > 0)
            return false;
        run_for(client_base, turn_ms);
        if (client_base != server->net->base && server_waits)
            (void)event_base_loop(server->net->base, EVLOOP_NONBLOCK);
    }
    return false;
}

void pair_open(struct net *net, struct end *server, struct end *client,
               struct event_base *client_base)
{
    pair_open_as(net, server, DKV_ROLE_PEER_SERVER, client, client_base);
}

void pair_open_as(struct net *net, struct end *server, enum dkv_role server_role,
                  struct end *client, struct event_base *client_base)
{
    enum dkv_role client_role =
        server_role == DKV_ROLE_PEER_SERVER ? DKV_ROLE_PEER_CLIENT : DKV_ROLE_HTTP_CLIENT;
    struct sockaddr_in address;
    int listener = listen_somewhere(16, &address);
    int status = end_wrap_as(client, net, client_base, -1, client_role, "localhost");

    CHECK(status == DKV_OK || status == DKV_PENDING);
    end_connect(client, &address);
    status = end_wrap(server, net, net->base, accept_one(listener), server_role);
    CHECK(status == DKV_OK || status == DKV_PENDING);
    (void)bufferevent_enable(server->bev, EV_READ);
    (void)close(listener);
    if (!turn_until_connected(server, status == DKV_PENDING, client, client_base))
        FAIL("no connection: %s%s", client->why.text, server->why.text);
}

void end_close(struct end *end)
{
    if (end->bev != NULL)
        bufferevent_free(end->bev);
    end->bev = NULL;
    CHECK_EQ(end->intrusive, 0);
}

void end_add(struct end *end, size_t len)
{
    unsigned char bytes[4096];

    while (len > 0) {
        size_t part = len < sizeof(bytes) ? len : sizeof(bytes);

        for (size_t i = 0; i < part; i++)
            bytes[i] = byte_at(end->sent + i);
        CHECK_INT(evbuffer_add(bufferevent_get_output(end->bev), bytes, part), 0);
        end->sent += part;
        len -= part;
    }
}

int end_flush(struct end *end)
{
    struct dkv_transport *transport = end->net->transport;
    int status;

    end->is_called = true;
    status = transport_flush(transport, end->bev);
    end->is_called = false;
    return status;
}

size_t end_waiting(const struct end *end)
{
    return evbuffer_get_length(bufferevent_get_output(end->bev));
}

/* --- waiting --- */

static void on_deadline(evutil_socket_t fd, short what, void *arg)
{
    bool *is_over = arg;

    (void)fd;
    (void)what;
    *is_over = true;
}

static bool run_until(struct event_base *base, unsigned ms, bool (*holds)(const void *arg),
                      const void *arg)
{
    struct timeval limit = {.tv_sec = ms / 1000, .tv_usec = (suseconds_t)(ms % 1000) * 1000};
    bool is_over = false;
    struct event *deadline = evtimer_new(base, on_deadline, &is_over);

    CHECK(deadline != NULL);
    (void)evtimer_add(deadline, &limit);
    while (!is_over && !(holds != NULL && holds(arg)))
        (void)event_base_loop(base, EVLOOP_ONCE);
    event_free(deadline);
    return holds != NULL && holds(arg);
}

bool wait_until(struct event_base *base, bool (*holds)(const void *arg), const void *arg)
{
    return run_until(base, PATIENCE_MS, holds, arg);
}

void run_for(struct event_base *base, unsigned ms)
{
    (void)run_until(base, ms, NULL, NULL);
}

bool has_connected(const void *end)
{
    return ((const struct end *)end)->connected > 0;
}

bool has_ended(const void *end)
{
    return ((const struct end *)end)->ended > 0;
}

bool has_failed(const void *end)
{
    return ((const struct end *)end)->failed > 0;
}

bool has_nothing_waiting(const void *end)
{
    return end_waiting(end) == 0;
}

struct expectation {
    const struct end *end;
    size_t len;
};

static bool is_met(const void *arg)
{
    const struct expectation *e = arg;

    return e->end->got >= e->len || e->end->failed > 0 || e->end->ended > 0;
}

void expect_bytes(struct end *end, struct event_base *base, size_t len)
{
    struct expectation e = {end, len};

    (void)wait_until(base, is_met, &e);
    CHECK_EQ(end->got, len);
    CHECK(!end->is_garbled);
}
