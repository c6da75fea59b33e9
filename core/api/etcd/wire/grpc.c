#include "api/etcd/wire/grpc.h"

#include <dlfcn.h>
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <stdlib.h>
#include <string.h>

#include "api/etcd/limit_log.h"
#include "base/mem.h"
#include "http/http.h"

enum {
    STREAMS_MAX = 4096,
    CONNECTION_WINDOW_BYTES = 4 << 20,
    LARGE_WINDOW_BYTES = 1 << 20,
    /* A connection with large windows can fill its own before it learns that its calls have to wait.
     * Together they may fill a quarter of the queue. */
    QUEUE_BYTES_PER_LARGE_WINDOW = 4 * CONNECTION_WINDOW_BYTES,
    WRITES_PER_FLUSH = 4,
    FLUSH_US = 5 * 1000,
    CLOSES_PER_SWEEP = 256,
    READ_BYTES_MAX = 256 << 10,
    /* A few bytes open a call, so one read can bring more of them than fit into a turn. */
    PARSE_BYTES = 16 << 10,
    PARSE_US = 2 * 1000,
    /* Each frame of a client can ask for one of ours, which waits in nghttp2 until it reads. */
    QUEUED_FRAMES_MAX = 1024,
    /* Half of HTTP/2's first window.  A client that gets less has no use for a larger one. */
    BDP_SAMPLE_BYTES = 32 << 10
};

/* --- pings --- */

/* grpc-go estimates the bandwidth-delay product with this ping.  It sends one after every response
 * unless one is unanswered, which doubles the packets of short calls.  So the answer waits until
 * there is enough data to measure, or for the next sweep. */
static const uint8_t bdp_ping[] = {2, 4, 16, 16, 9, 14, 7, 7};

static void answer_bdp_ping(struct grpc_connection *c)
{
    dkv_assert(c->owes_bdp_ping);
    c->owes_bdp_ping = nghttp2_submit_ping(c->session, NGHTTP2_FLAG_ACK, bdp_ping) != 0;
    c->queued_at_bdp_ping = c->queued;
}

int grpc__on_ping(struct grpc_connection *c, const nghttp2_ping *ping)
{
    if ((ping->hd.flags & NGHTTP2_FLAG_ACK) != 0)
        return 0;
    if (c->owes_bdp_ping || memcmp(ping->opaque_data, bdp_ping, sizeof(bdp_ping)) != 0)
        return nghttp2_submit_ping(c->session, NGHTTP2_FLAG_ACK, ping->opaque_data);
    c->owes_bdp_ping = true;
    return 0;
}

/* --- the first window of streams --- */

/* A small one keeps waiting calls small, but costs a long request a round trip.  So a connection with
 * long requests has a large one while none of its calls waits.  Calls count on the small one only. */
static void set_large_windows(struct grpc_connection *c, bool is_large)
{
    const nghttp2_settings_entry size = {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE,
                                         is_large ? LARGE_WINDOW_BYTES : RPC_FIRST_WINDOW_BYTES};

    dkv_assert(is_large != c->has_large_windows);
    (void)nghttp2_submit_settings(c->session, NGHTTP2_FLAG_NONE, &size, 1);
    c->unacked_settings++;
    c->server->large_windows += (size_t)is_large - (size_t)c->has_large_windows;
    c->has_large_windows = is_large;
}

static bool has_waiting_calls(const struct grpc_connection *c)
{
    return c->share.lanes[RPC_FOR_REQUEST].count + c->share.lanes[RPC_FOR_SLOT].count > 0;
}

static void offer_large_windows(struct grpc_connection *c)
{
    if (c->wants_large_windows && !c->has_large_windows && c->unacked_settings == 0 &&
        !has_waiting_calls(c) &&
        c->server->large_windows <
            c->server->limits.queued_bytes_max / QUEUE_BYTES_PER_LARGE_WINDOW) {
        set_large_windows(c, true);
        grpc__mark(c);
    }
    c->wants_large_windows = false;
}

/* --- streams --- */

/* Clients know the limit, and hold further calls back, so the node never sees one to refuse. */
void grpc__attach(struct grpc_connection *c, struct rpc *rpc)
{
    list_push(&c->rpcs, &rpc->in_channel);
    if (++c->rpc_count == STREAMS_MAX)
        log_warn("http", "etcd.limit",
                 "a connection has no stream left, so its further calls wait in the client",
                 LOG_STR("limit", "streams on a connection"), LOG_U64("streams", STREAMS_MAX),
                 LOG_STR("client", rpc->holder->address), LOG_END);
}

void grpc__detach(struct grpc_connection *c, struct rpc *rpc)
{
    dkv_assert(c->rpc_count > 0);
    c->rpc_count--;
    rpc_detach(rpc);
}

/* --- the end of a connection --- */

static void free_connection(struct grpc_connection *c)
{
    while (!list_is_empty(&c->rpcs))
        grpc__detach(c, container_of(c->rpcs.next, struct rpc, in_channel));
    pool_set(&etcd_responses, http_tunnel_holder(c->tunnel), &c->held_bytes, 0);
    c->server->large_windows -= c->has_large_windows;
    nghttp2_session_del(c->session);
    list_remove(&c->link);
    list_remove(&c->in_dirty);
    list_remove(&c->in_unparsed);
    free(c);
}

static void close_connection(struct grpc_connection *c)
{
    http_tunnel_close(c->tunnel);
    free_connection(c);
}

/* --- writing --- */

void grpc__mark(struct grpc_connection *connection)
{
    if (list_is_empty(&connection->in_dirty))
        list_push(&connection->server->dirty, &connection->in_dirty);
}

static size_t unsent_bytes(const struct grpc_connection *c)
{
    return evbuffer_get_length(bufferevent_get_output(c->bev));
}

/* The callback that appends DATA frames pauses nghttp2 when the output is full. */
static bool take_frames(struct grpc_connection *c)
{
    size_t before = unsent_bytes(c);
    ssize_t len = 1;

    while (len > 0 && unsent_bytes(c) < GRPC_OUTPUT_HIGH) {
        const uint8_t *data;

        len = nghttp2_session_mem_send(c->session, &data);
        if (len > 0)
            message_add_bytes(bufferevent_get_output(c->bev), data, (size_t)len);
    }
    c->queued += unsent_bytes(c) - before;
    return len >= 0;
}

static void pace_reading(struct grpc_connection *c)
{
    bool is_clogged = unsent_bytes(c) >= GRPC_OUTPUT_HIGH &&
                      nghttp2_session_get_outbound_queue_size(c->session) > QUEUED_FRAMES_MAX;
    bool must_pause = is_clogged || !list_is_empty(&c->in_unparsed);

    if (must_pause != c->is_paused)
        (void)(must_pause ? bufferevent_disable : bufferevent_enable)(c->bev, EV_READ);
    c->is_paused = must_pause;
}

/* It stays marked if the socket would take more, because others have their turn first. */
static void flush_connection(struct grpc_connection *c)
{
    bool is_full = true;

    if (c->has_large_windows && has_waiting_calls(c))
        set_large_windows(c, false);
    if (c->owes_bdp_ping && c->queued - c->queued_at_bdp_ping >= BDP_SAMPLE_BYTES)
        answer_bdp_ping(c);
    for (int i = 0; i < WRITES_PER_FLUSH && is_full && unsent_bytes(c) < GRPC_OUTPUT_HIGH; i++) {
        if (!take_frames(c)) {
            close_connection(c);
            return;
        }
        is_full = unsent_bytes(c) >= GRPC_OUTPUT_HIGH;
        http_tunnel_flush(c->tunnel);
    }
    if (!nghttp2_session_want_read(c->session) && !nghttp2_session_want_write(c->session) &&
        unsent_bytes(c) == 0) {
        close_connection(c);
        return;
    }
    pool_set(&etcd_responses, http_tunnel_holder(c->tunnel), &c->held_bytes, unsent_bytes(c));
    pace_reading(c);
    if (is_full && unsent_bytes(c) < GRPC_OUTPUT_HIGH)
        grpc__mark(c);
}

/* A node that stops may have no further turn. */
void grpc_flush(struct etcd_server *server)
{
    struct list dirty, *node;
    uint64_t until_us;

    if (list_is_empty(&server->dirty))
        return;
    until_us = server->draining_us != 0 ? UINT64_MAX : server->clock_us() + FLUSH_US;
    list_init(&dirty);
    list_splice(&dirty, &server->dirty);
    while ((node = list_pop(&dirty)) != NULL) {
        flush_connection(container_of(node, struct grpc_connection, in_dirty));
        if (server->clock_us() >= until_us)
            break;
    }
    list_splice(&dirty, &server->dirty);
    list_splice(&server->dirty, &dirty);
    if (!list_is_empty(&server->dirty))
        etcd_server_want_turn(server);
}

/* --- callbacks of the bufferevent --- */

static void parse_input(struct grpc_connection *c)
{
    struct evbuffer *input = bufferevent_get_input(c->bev);
    struct etcd_server *server = c->server;
    struct evbuffer_iovec piece;

    list_remove(&c->in_unparsed);
    while (evbuffer_peek(input, -1, NULL, &piece, 1) > 0 && piece.iov_len > 0) {
        size_t len = piece.iov_len < PARSE_BYTES ? piece.iov_len : PARSE_BYTES;

        if (nghttp2_session_mem_recv(c->session, piece.iov_base, len) < 0) {
            close_connection(c);
            return;
        }
        (void)evbuffer_drain(input, len);
        if (evbuffer_get_length(input) > 0 && server->clock_us() >= server->now_us + PARSE_US) {
            list_push(&server->unparsed, &c->in_unparsed);
            etcd_server_want_turn(server);
            pace_reading(c);
            break;
        }
    }
    grpc__mark(c);
}

void grpc_continue_parsing(struct etcd_server *server)
{
    if (!list_is_empty(&server->unparsed))
        parse_input(container_of(server->unparsed.next, struct grpc_connection, in_unparsed));
    if (!list_is_empty(&server->unparsed))
        etcd_server_want_turn(server);
}

static void on_read(struct bufferevent *bev, void *arg)
{
    struct grpc_connection *c = arg;

    (void)bev;
    c->server->now_us = c->server->clock_us();
    http_tunnel_pace(c->tunnel);
    parse_input(c);
}

static void on_write(struct bufferevent *bev, void *arg)
{
    (void)bev;
    grpc__mark(arg);
}

static void on_event(struct bufferevent *bev, short what, void *arg)
{
    (void)bev;
    if ((what & BEV_EVENT_CONNECTED) == 0)
        close_connection(arg);
}

/* --- the beginning of a connection --- */

/* Clients repeat the calls that come after it on another connection, also writes. */
static void say_goaway(struct grpc_connection *c)
{
    (void)nghttp2_submit_goaway(c->session, NGHTTP2_FLAG_NONE,
                                nghttp2_session_get_last_proc_stream_id(c->session),
                                NGHTTP2_NO_ERROR, NULL, 0);
    grpc__mark(c);
}

static void on_lost(void *connection)
{
    struct grpc_connection *c = connection;

    say_goaway(c);
    (void)take_frames(c);
    http_tunnel_flush(c->tunnel);
    free_connection(c);
}

void grpc_take_over(void *server, struct http_tunnel *tunnel, struct bufferevent *bev)
{
    static const nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, STREAMS_MAX},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, GRPC_METADATA_MAX},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, RPC_FIRST_WINDOW_BYTES}};
    struct grpc_connection *c = xcalloc(1, sizeof(*c));
    int failed;

    c->server = server;
    c->tunnel = tunnel;
    c->bev = bev;
    c->unacked_settings = 1;
    list_init(&c->in_dirty);
    list_init(&c->in_unparsed);
    list_init(&c->rpcs);
    list_push(&c->server->connections, &c->link);
    etcd_server_want_sweep(server);
    c->active_us = c->written_us = c->server->now_us;
    failed =
        nghttp2_session_server_new2(&c->session, c->server->callbacks, c, c->server->options) ||
        nghttp2_submit_settings(c->session, NGHTTP2_FLAG_NONE, settings,
                                sizeof(settings) / sizeof(settings[0])) ||
        nghttp2_session_set_local_window_size(c->session, NGHTTP2_FLAG_NONE, 0,
                                              CONNECTION_WINDOW_BYTES);
    dkv_assert(!failed); /* These fail only when memory is out. */
    if (c->server->draining_us != 0)
        say_goaway(c);
    http_tunnel_bind(tunnel, on_lost, c);
    /* The input waits for no answer, so it may be read in larger pieces than that of HTTP/1.1. */
    (void)bufferevent_set_max_single_read(bev, READ_BYTES_MAX);
    bufferevent_setcb(bev, on_read, on_write, on_event, c);
    on_read(bev, c);
}

/* --- all connections --- */

static bool is_overdue(struct grpc_connection *c)
{
    const struct etcd_limits *limits = &c->server->limits;
    uint64_t now_us = c->server->now_us, written = c->queued - unsent_bytes(c);

    if (written != c->written || unsent_bytes(c) == 0)
        c->written_us = now_us;
    c->written = written;
    if (!list_is_empty(&c->rpcs))
        c->active_us = now_us;
    if (now_us - c->written_us >= limits->write_timeout_us) {
        ETCD_LOG_LIMIT("http.write_timeout",
                       LOG_STR("client", http_tunnel_holder(c->tunnel)->address), LOG_END);
        return true;
    }
    if (!c->has_settings || c->server->draining_us != 0)
        return now_us - c->active_us >= limits->header_timeout_us;
    return now_us - c->active_us >= limits->idle_timeout_us;
}

void grpc_sweep(struct etcd_server *server)
{
    unsigned closed = 0;

    FOR_EACH (grpc_connection, c, &server->connections, link) {
        offer_large_windows(c);
        if (c->owes_bdp_ping) {
            answer_bdp_ping(c);
            grpc__mark(c);
        }
        if (!is_overdue(c) || closed == CLOSES_PER_SWEEP)
            continue;
        closed++;
        say_goaway(c);
        (void)take_frames(c);
        close_connection(c);
    }
}

void grpc_drain(struct etcd_server *server)
{
    for (struct list *at = server->connections.next; at != &server->connections; at = at->next)
        say_goaway(container_of(at, struct grpc_connection, link));
}

/* nghttp2 ends a connection after 1,000 cancellations in a burst, or at long metadata.  Here
 * rpc__may_open and GRPC_METADATA_MAX bound both, and fail only calls.  Distributions have added
 * these limits to older versions, so only the library at hand can say whether it has them. */
static void relax_limits(nghttp2_option *options)
{
    enum { CONTINUATIONS_MAX = 64 };
    void (*set_reset_rate)(nghttp2_option *, uint64_t burst, uint64_t rate);
    void (*set_continuations)(nghttp2_option *, size_t);

    *(void **)&set_reset_rate = dlsym(RTLD_DEFAULT, "nghttp2_option_set_stream_reset_rate_limit");
    *(void **)&set_continuations = dlsym(RTLD_DEFAULT, "nghttp2_option_set_max_continuations");
    if (set_reset_rate != NULL)
        set_reset_rate(options, UINT32_MAX, UINT32_MAX);
    if (set_continuations != NULL)
        set_continuations(options, CONTINUATIONS_MAX);
}

void grpc_open(struct etcd_server *server)
{
    int failed =
        nghttp2_session_callbacks_new(&server->callbacks) || nghttp2_option_new(&server->options);

    dkv_assert(!failed);
    list_init(&server->connections);
    list_init(&server->dirty);
    list_init(&server->unparsed);
    grpc__set_callbacks(server->callbacks);
    /* etcdctl 3.4 and 3.5 send an :authority that nghttp2 would refuse. */
    nghttp2_option_set_no_http_messaging(server->options, 1);
    nghttp2_option_set_no_auto_window_update(server->options, 1);
    nghttp2_option_set_no_auto_ping_ack(server->options, 1);
    nghttp2_option_set_no_closed_streams(server->options, 1);
    relax_limits(server->options);
}

void grpc_close(struct etcd_server *server)
{
    dkv_assert(list_is_empty(&server->connections));
    nghttp2_session_callbacks_del(server->callbacks);
    nghttp2_option_del(server->options);
}
