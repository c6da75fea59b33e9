#include "etcd_world.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <unistd.h>

#include <event2/event.h>

#include "../lib/http_adopt.h"
#include "base/mem.h"

enum { TURNS_MAX = 100000, QUIET_TURNS = 2, TICK_US = 10 };

/* These outlast any input, so that only etcd_world_pass_time ends them. */
#define LONG_US (600 * UINT64_C(1000000))

static struct etcd_world *current;
static uint64_t ticks;

/* --- the node --- */

/* The module bounds its work by the clock, so each look at it takes some time. */
static uint64_t now_us(void)
{
    return current->node->ask.solo.host.e.now_us + ++ticks * TICK_US;
}

static struct etcd_limits limits_of(unsigned options)
{
    bool are_low = (options & ETCD_WORLD_LOW_LIMITS) != 0;
    bool has_few_bytes = are_low || (options & ETCD_WORLD_LOW_REQUEST_BYTES) != 0;

    return (struct etcd_limits){.calls_max = are_low ? 2 : 1024,
                                .request_bytes_max = has_few_bytes ? 8 << 10 : 64 << 20,
                                .response_bytes_max = are_low ? 64 << 10 : 64 << 20,
                                .queued_bytes_max = 256 << 20,
                                .connection_bytes = 128 << 10,
                                .watches_max = are_low ? 3 : 1000,
                                .header_timeout_us = LONG_US,
                                .body_timeout_us = LONG_US,
                                .idle_timeout_us = 4 * LONG_US,
                                .write_timeout_us = 2 * LONG_US};
}

static void open_module(struct etcd_world *w, unsigned options)
{
    struct ask *ask = &w->node->ask;
    const struct etcd_config config = {.base = ask->base,
                                       .service = ask->service,
                                       .api = ask->api,
                                       .clock_us = now_us,
                                       .limits = limits_of(options)};
    struct http_handler handler;
    struct http_config http;

    etcd_module_get()->init();
    w->server = etcd_module_get()->open(&config, &handler);
    ask_http_config(ask, &http);
    http.header_timeout_ms = http.body_timeout_ms = http.write_timeout_ms = LONG_US / 1000;
    http.body_rate_min = 0;
    w->http = http_server_new(&http, ask->base, &handler);
}

static void flush(struct etcd_world *w)
{
    service_follow_history(w->node->ask.service);
    etcd_module_get()->flush(w->server);
    http_server_flush(w->http);
}

static void close_module(struct ask *ask)
{
    (void)ask;
    flush(current);
    http_server_free(&current->http);
    etcd_module_get()->close(current->server);
}

struct etcd_world *etcd_world_new(unsigned options)
{
    static const struct cluster_view members = {.members_count = 2,
                                                .members = {{.id = 1,
                                                             .name = "n1",
                                                             .peer = "127.0.0.1:1",
                                                             .etcd = "http://127.0.0.1:2",
                                                             .is_voter = true},
                                                            {.id = 2, .name = "n2"}}};
    struct etcd_world *w = xcalloc(1, sizeof(*w));
    struct ask *ask;

    current = w;
    ticks = 0;
    w->node = api_world_new((options & ETCD_WORLD_ONLY_TOKENS) != 0);
    ask = &w->node->ask;
    ask->closing = close_module;
    ask->serving->hooks.members = &members;
    ask->backend->value_max = ETCD_WORLD_VALUE_MAX;
    ask->backend->request_timeout_us = LONG_US;
    ask->backend->reads_max = 1024;
    ask->is_storage_late = (options & ETCD_WORLD_LATE_STORAGE) != 0;
    open_module(w, options);
    return w;
}

void etcd_world_lose_leader(struct etcd_world *w)
{
    struct host_service *s = w->node->ask.serving;
    struct list *link;

    w->header.cluster_id = s->header.cluster_id;
    w->header.member_id = s->header.member_id;
    w->header.term = s->header.term;
    s->backend.header = &w->header;
    while ((link = list_pop(&s->held)) != NULL)
        host_service_answer(container_of(link, struct request, link), DKV_EUNAVAIL);
}

static void on_drained(void *world)
{
    ((struct etcd_world *)world)->has_drained = true;
}

void etcd_world_drain(struct etcd_world *w)
{
    if (w->is_draining)
        return;
    w->is_draining = solo_edit_view(&w->node->ask.solo)->is_stopping = true;
    http_server_drain(w->http, on_drained, w);
    service_drain(w->node->ask.service);
    etcd_module_get()->drain(w->server);
}

void etcd_world_free(struct etcd_world **world)
{
    struct etcd_world *w = *world;
    struct api_world *node = w->node; /* The module reads its clock until it is closed. */

    *world = NULL;
    solo_edit_view(&w->node->ask.solo)->is_stopping = true;
    api_world_free(&node);
    for (size_t i = 0; i < w->socket_count; i++) {
        etcd_socket_close(&w->sockets[i]);
        buf_fini(&w->sockets[i].output);
        buf_fini(&w->sockets[i].input);
    }
    current = NULL;
    free(w);
}

void etcd_world_pass_time(struct etcd_world *w, uint64_t us)
{
    w->node->ask.solo.host.e.now_us += us;
    if (evtimer_pending(w->server->sweep, NULL))
        event_active(w->server->sweep, EV_TIMEOUT, 0);
    (void)service_sweep(w->node->ask.service);
    (void)service_sweep_watches(w->node->ask.service);
}

/* --- its clients --- */

struct etcd_socket *etcd_world_connect(struct etcd_world *w)
{
    int fds[2];

    dkv_assert(w->socket_count < ETCD_WORLD_SOCKETS_MAX);
    dkv_assert(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK, 0, fds) == 0);
    http_server_adopt(w->http, fds[1]);
    w->sockets[w->socket_count].fd = fds[0];
    return &w->sockets[w->socket_count++];
}

void etcd_socket_close(struct etcd_socket *socket)
{
    if (socket->fd >= 0)
        close(socket->fd);
    socket->fd = -1;
}

static bool send_some(struct etcd_socket *s)
{
    ssize_t sent;

    if (s->fd < 0 || s->sent == s->output.len)
        return false;
    sent = send(s->fd, s->output.data + s->sent, s->output.len - s->sent, MSG_NOSIGNAL);
    s->sent += sent > 0 ? (size_t)sent : 0;
    return sent > 0;
}

static bool receive_some(struct etcd_socket *s)
{
    static char part[1 << 16];
    ssize_t got;

    if (s->fd < 0 || s->is_paused)
        return false;
    got = recv(s->fd, part, sizeof(part), 0);
    if (got < 0 && errno == EAGAIN)
        return false;
    if (got > 0)
        buf_add(&s->input, part, (size_t)got);
    else
        etcd_socket_close(s);
    return true;
}

/* The HTTP server reads a few kB in each pass, and does not say whether more is waiting. */
static bool has_unread_input(const struct etcd_world *w)
{
    for (size_t i = 0; i < w->socket_count; i++) {
        const struct etcd_socket *s = &w->sockets[i];
        int unread = 0;

        if (s->fd >= 0 && !s->is_paused && ioctl(s->fd, TIOCOUTQ, &unread) == 0 && unread > 0)
            return true;
    }
    return false;
}

bool etcd_world_turn(struct etcd_world *w)
{
    bool has_moved = false;

    for (size_t i = 0; i < w->socket_count; i++)
        has_moved |= send_some(&w->sockets[i]);
    has_moved |= ask_turn(&w->node->ask);
    flush(w);
    for (size_t i = 0; i < w->socket_count; i++)
        has_moved |= receive_some(&w->sockets[i]);
    return has_moved || ask_is_due(&w->node->ask) || evtimer_pending(w->server->turn, NULL) ||
           has_unread_input(w);
}

void etcd_world_settle(struct etcd_world *w)
{
    for (unsigned turns = 0, quiet = 0; quiet < QUIET_TURNS; turns++) {
        dkv_assert(turns < TURNS_MAX);
        quiet = etcd_world_turn(w) ? 0 : quiet + 1;
    }
}

void etcd_world_check_idle(struct etcd_world *w)
{
    const struct etcd_server *server = w->server;

    for (size_t i = 0; i < w->socket_count; i++)
        etcd_socket_close(&w->sockets[i]);
    /* The server reads what a client has left behind before it sees the end. */
    for (unsigned turns = 0; !list_is_empty(&server->connections); turns++) {
        dkv_assert(turns < TURNS_MAX);
        (void)etcd_world_turn(w);
    }
    etcd_world_settle(w);
    dkv_assert(list_is_empty(&server->rpcs) && list_is_empty(&server->awaiting_progress));
    dkv_assert(server->calls.used == 0 && server->request_bytes == 0);
    dkv_assert(server->messages.used == 0 && server->queued.used == 0 && server->canceled == 0);
    for (size_t i = 0; i < RPC_WAITS; i++)
        dkv_assert(list_is_empty(&server->queues[i]));
    dkv_assert(w->has_drained == w->is_draining);
}

/* Status 1 is for a client that has gone. */
bool etcd_world_knows_code(long long code)
{
    static const enum grpc_code known[] = {GRPC_OK,
                                           GRPC_UNKNOWN,
                                           GRPC_INVALID_ARGUMENT,
                                           GRPC_DEADLINE_EXCEEDED,
                                           GRPC_NOT_FOUND,
                                           GRPC_PERMISSION_DENIED,
                                           GRPC_RESOURCE_EXHAUSTED,
                                           GRPC_FAILED_PRECONDITION,
                                           GRPC_OUT_OF_RANGE,
                                           GRPC_UNIMPLEMENTED,
                                           GRPC_INTERNAL,
                                           GRPC_UNAVAILABLE,
                                           GRPC_UNAUTHENTICATED};

    for (size_t i = 0; i < sizeof(known) / sizeof(known[0]); i++) {
        if (code == known[i])
            return true;
    }
    return false;
}
