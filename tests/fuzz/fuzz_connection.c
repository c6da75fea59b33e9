/* A script of some clients, a handler and a clock against a whole server: any order of sending, half
 * closing, leaving, parking, reading a streamed body, answering late, in parts, out of order or not to the end, and time passing.
 * Nothing may be touched after its end, and in the end nothing may be left. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <netinet/in.h>
#include <signal.h>
#include <sys/socket.h>

#include <event2/bufferevent.h>
#include <event2/event.h>

#include "base/assert.h"
#include "base/buf.h"
#include "http/connection.h"
#include "http/server.h"
#include "watch_log.h"

#define KEPT_MAX 64
#define SECOND   UINT64_C(1000000)

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { CLIENTS = 4, CONNECTIONS_MAX = 3, WAITING_MAX = 2, TURNS = 3 };

struct world {
    struct event_base *base;
    struct http_server *server;
    int clients[CLIENTS]; /* -1: not connected */
    uint64_t now_us;
    struct http_request *kept[KEPT_MAX];
    bool started[KEPT_MAX];
    unsigned count;
    uint8_t mode;
};

static uint64_t world_now(void *ctx)
{
    return ((struct world *)ctx)->now_us;
}

static void forget(struct world *w, unsigned i)
{
    w->count--;
    w->kept[i] = w->kept[w->count];
    w->started[i] = w->started[w->count];
}

/* Some handlers answer from here, some do not. */
static void on_abort(struct http_request *req, enum http_abort why)
{
    struct world *w = req->user;

    for (unsigned i = 0; i < w->count; i++) {
        if (w->kept[i] != req || w->started[i] || (req->id & 1) != (uint64_t)why % 2)
            continue;
        forget(w, i);
        http_reply(req, 503, NULL, "left", 4);
        return;
    }
}

static void on_drain(struct http_request *req)
{
    http_reply_chunk(req, "more", 4);
}

static void read_body(struct http_request *req)
{
    struct world *w = req->user;
    struct http_error error;
    struct buf piece = {0};
    size_t fill_to = w->mode & 8 ? 100000 : 7;
    enum http_body result = http_request_read_body(req, &piece, fill_to, &error);

    dkv_assert(piece.len <= fill_to && (result != HTTP_BODY_FULL || piece.len == fill_to));
    buf_fini(&piece);
    for (unsigned i = 0; result == HTTP_BODY_FAILED && i < w->count; i++) {
        if (w->kept[i] != req)
            continue;
        forget(w, i);
        http_reply_error(req, error.status, error.code, error.detail);
        return;
    }
}

static bool is_streamed(const struct http_request *req)
{
    return container_of(req, const struct exchange, request)->is_streamed;
}

static void on_request(void *ctx, struct http_request *req)
{
    struct world *w = ctx;

    if (w->count == KEPT_MAX || (w->mode & 1) != 0) {
        http_reply(req, 200, NULL, req->body.data, req->body.len);
        return;
    }
    req->user = w;
    req->on_abort = on_abort;
    req->on_drain = on_drain;
    w->started[w->count] = false;
    w->kept[w->count++] = req;
    req->on_body = read_body;
    if (is_streamed(req) && (w->mode & 4) != 0)
        read_body(req);
}

static uint64_t on_body_limit(void *ctx, struct http_request *req)
{
    struct world *w = ctx;

    if (w->mode & 2)
        http_reply(req, 403, NULL, "no", 2);
    else if (w->mode & 128)
        http_request_stream_body(req);
    return w->mode & 4 ? 3 : w->mode & 8 ? 1 << 20 : 4096;
}

static void answer(struct world *w, uint8_t how, uint8_t which)
{
    static char block[90000];
    struct http_reply_fields fields = {.close = (how & 8) != 0};
    unsigned i = w->count == 0 ? 0 : which % w->count;
    struct http_request *req = w->kept[i];

    if (w->count == 0)
        return;
    if ((how & 48) == 16 && !w->started[i] && is_streamed(req)) {
        read_body(req);
    } else if ((how & 48) == 16 && !is_streamed(req)) {
        (void)http_request_park(req);
    } else if (!w->started[i] && (how & 3) == 0) {
        forget(w, i);
        http_reply(req, 200, &fields, block, (how & 4) != 0 ? sizeof(block) : 3);
    } else if (!w->started[i]) {
        w->started[i] = true;
        http_reply_start(req, 200, &fields);
    } else if ((how & 3) == 1) {
        forget(w, i);
        http_reply_end(req);
    } else if ((how & 3) == 2) {
        forget(w, i);
        http_reply_abort(req);
    } else {
        http_reply_chunk(req, block, (how & 4) != 0 ? sizeof(block) : 5);
    }
}

/* --- a transport that says that it encrypts --- */

static int wrap(void *ctx, struct event_base *base, evutil_socket_t fd,
                struct bufferevent **bev_out, struct dkv_error *err)
{
    dkv_assert(http_transport_plain.wrap(ctx, base, fd, bev_out, err) == DKV_OK);
    return DKV_PENDING;
}

static bool identify(void *ctx, struct bufferevent *bev, char name_out[HTTP_IDENTITY_MAX],
                     char common_name_out[HTTP_IDENTITY_MAX], struct dkv_certificate_id *id_out)
{
    const struct world *w = ctx;

    (void)id_out;
    common_name_out[0] = '\0';
    (void)bev;
    strcpy(name_out, w->mode & 16 ? "other" : "client");
    return (w->mode & 32) == 0;
}

/* Each handshake is over at once.  The first byte of the client stands for it, and stays a part of the request. */
static void end_handshakes(struct world *w)
{
    struct list *next;

    for (struct list *at = w->server->open.next; at != &w->server->open; at = next) {
        struct http_conn *conn = container_of(at, struct http_conn, link);

        next = at->next;
        if (conn->is_greeting)
            bufferevent_trigger_event(conn->bev,
                                      w->mode & 64 ? BEV_EVENT_ERROR : BEV_EVENT_CONNECTED, 0);
    }
}

static void turn(struct world *w)
{
    for (int i = 0; i < TURNS; i++) {
        event_base_loop(w->base, EVLOOP_ONCE | EVLOOP_NONBLOCK);
        end_handshakes(w);
    }
}

/* --- clients --- */

static void leave(int *fd)
{
    if (*fd >= 0)
        close(*fd);
    *fd = -1;
}

/* The address is made up, and nothing is sent there: the socket is one of a pair. */
static void connect_from(struct world *w, int *fd, uint8_t host)
{
    struct sockaddr_in from = {.sin_family = AF_INET, .sin_addr = {htonl(0xc0000200u + host)}};
    int fds[2];

    leave(fd);
    dkv_assert(socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, fds) == 0);
    *fd = fds[0];
    http__now(w->server);
    http__server_admit(w->server, fds[1], (struct sockaddr *)&from);
}

/* What is too long to be made up, or to be reached in a short input.  It is sent up to 128 times. */
static void send_piece(int fd, uint8_t arg)
{
    static char filler[1001];
    const char *const pieces[8] = {
        "GET / HTTP/1.1\r\nHost: h\r\n\r\n",
        "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 128000\r\n\r\n",
        "PUT / HTTP/1.1\r\nHost: h\r\nContent-Length: 2000\r\nExpect: 100-continue\r\n\r\n",
        "PUT / HTTP/1.1\r\nHost: h\r\nTransfer-Encoding: chunked\r\n\r\n",
        "10\r\n0123456789abcdef\r\n",
        "HEAD / HTTP/1.0\r\nConnection: keep-alive\r\n",
        "Name: value\r\n",
        filler};
    struct buf bytes = {0};

    memset(filler, 'x', sizeof(filler) - 1);
    for (unsigned i = 0; i < 1u << (arg / 8 % 8); i++)
        buf_add_text(&bytes, pieces[arg % 8]);
    (void)send(fd, bytes.data, bytes.len, MSG_NOSIGNAL);
    buf_fini(&bytes);
}

static void set_limits(struct world *w, uint8_t arg)
{
    struct http_config config = w->server->config;

    config.pipeline_max = arg & 1 ? 2 : 16;
    config.in_flight_max = arg & 2 ? 2 : 1024;
    config.in_flight_bytes_max = arg & 4 ? 2000 : arg & 8 ? 1000000 : 100000;
    config.output_max = arg & 16 ? 100 : 1 << 20;
    config.body_rate_min = arg & 32 ? 0 : 1024;
    http_server_set_limits(w->server, &config);
}

static void come_or_go(struct world *w, int *fd, uint8_t arg)
{
    if (arg % 8 == 0)
        leave(fd);
    else if (arg % 8 == 1)
        http_server_drain(w->server, NULL, NULL);
    else if (arg % 8 == 2 && !w->server->is_draining)
        connect_from(w, fd, arg / 8 % 2);
}

/* Each act has two bytes.  The first says what happens, to which client, and whether it is the other kind of that. */
static void play(struct world *w, const uint8_t *data, size_t size)
{
    static char room[65536];

    for (size_t at = 0; at + 2 <= size;) {
        uint8_t op = data[at], arg = data[at + 1];
        size_t len = arg < size - at - 2 ? arg : size - at - 2;
        int *fd = &w->clients[op / 8 % CLIENTS];
        bool is_other = (op & 32) != 0;

        at += 2;
        if (op % 8 < 2 && is_other) {
            send_piece(*fd, arg);
        } else if (op % 8 < 2) {
            (void)send(*fd, data + at, len, MSG_NOSIGNAL);
            at += len;
        } else if (op % 8 < 4) {
            answer(w, arg, op >> 3);
        } else if (op % 8 == 4 && is_other) {
            set_limits(w, arg);
        } else if (op % 8 == 4) {
            w->mode = arg;
        } else if (op % 8 == 5) {
            w->now_us += arg * SECOND / 4;
            while (!http__server_sweep(w->server))
                continue;
        } else if (op % 8 == 6 && arg % 4 == 0) {
            (void)shutdown(*fd, SHUT_WR);
        } else if (op % 8 == 6) {
            (void)recv(*fd, room, sizeof(room), 0);
        } else {
            come_or_go(w, fd, arg);
        }
        turn(w);
        dkv_assert(http_server_stats(w->server)->connections <= CONNECTIONS_MAX);
        /* A client below its fair share may overdraw a full pool. */
        dkv_assert(w->server->waiting.used <=
                   WAITING_MAX + WAITING_MAX / OVERLOAD_OVERDRAFT_PART + 1);
        dkv_assert(w->server->waiting.used + w->server->requests.used == w->count);
    }
}

static void answer_all(struct world *w)
{
    while (w->count > 0)
        answer(w, w->started[0] ? 1 : 0, 0);
}

static void end(struct world *w)
{
    struct http_server *server = w->server;

    for (int i = 0; i < CLIENTS; i++)
        leave(&w->clients[i]);
    w->mode = 1;
    for (int i = 0; i < 4; i++) {
        answer_all(w);
        event_base_loop(w->base, EVLOOP_NONBLOCK);
    }
    w->now_us += 100 * SECOND;
    while (!http__server_sweep(server))
        continue;
    http_server_flush(server);
    answer_all(w);
    dkv_assert(http_server_stats(server)->connections == 0 && server->arrivals_count == 0);
    dkv_assert(server->requests.used == 0 && server->per_ip == NULL);
    dkv_assert(server->held_bytes == 0 && server->answers.used == 0 && server->buffered_bytes == 0);
    dkv_assert(server->waiting.used == 0 && server->waiting_bodies.used == 0);
    http_server_free(&w->server);
    event_base_free(w->base);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct world w = {
        .now_us = 1000 * SECOND, .base = event_base_new(), .clients = {-1, -1, -1, -1}};
    struct http_handler handler = {.ctx = &w, .request = on_request, .body_limit = on_body_limit};
    struct overload_thread overload;
    struct http_config config;

    signal(SIGPIPE, SIG_IGN);
    watch_log();
    overload_thread_init(&overload, overload_new(0));
    http_config_init(&config);
    config.overload = &overload;
    config.in_flight_bytes_max = 100000; /* reached, by some scripts */
    config.connections_max = CONNECTIONS_MAX;
    config.connections_per_ip_max = 2;
    config.waiting_max = WAITING_MAX;
    config.now_us = world_now;
    config.clock_ctx = &w;
    if (size > 0 && data[0] >= 0x80)
        config.transport = (struct http_transport){
            .ctx = &w, .wrap = wrap, .identify = identify, .is_encrypted = true};
    w.server = http_server_new(&config, w.base, &handler);
    connect_from(&w, &w.clients[0], 0);
    play(&w, data, size);
    end(&w);
    overload_free(&overload.node);
    return 0;
}
