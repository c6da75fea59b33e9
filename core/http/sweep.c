/* Time-outs of connections: a sweep looks at all of them, about four times a second. */
#include "http/connection.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <poll.h>

#include "base/log.h"
#include "base/minmax.h"
#include "base/refusals.h"
#include "http/server.h"

/* A certificate that expires ends its connection within a minute. */
#define IDENTIFY_AGAIN_MS 20000u
/* A queued request then learns that it was not carried out, which a closed socket would not say. */
#define DRAIN_QUEUE_MS 2000u

static bool is_over(uint64_t since_us, uint32_t timeout_ms, uint64_t now_us)
{
    return now_us - since_us >= (uint64_t)timeout_ms * 1000;
}

/* A fast start buys no rest: every period must bring its share, or a few clients that drip would
 * hold all the bytes that may be in flight. */
static bool is_body_too_slow(struct http_conn *conn, uint64_t now_us)
{
    const struct http_config *config = &conn->server->config;

    if (is_over(conn->body_last_us, config->body_timeout_ms, now_us))
        return true;
    if (!is_over(conn->body_since_us, HTTP_RATE_PERIOD_MS, now_us))
        return false;
    if (conn->body_got < (uint64_t)config->body_rate_min * HTTP_RATE_PERIOD_MS / 1000)
        return true;
    conn->body_got = 0;
    conn->body_since_us = now_us;
    return false;
}

static uint32_t write_timeout_ms(const struct http_conn *conn)
{
    const struct http_config *config = &conn->server->config;
    const struct http_request *req;

    if (list_is_empty(&conn->pipeline))
        return config->write_timeout_ms;
    req = &http__conn_first(conn)->request;
    if (!req->allows_slow_reader || pool_is_scarce(conn->server->handler.answers))
        return config->write_timeout_ms;
    return (uint32_t)max_u64(config->write_timeout_ms, config->idle_timeout_ms);
}

/* Whoever reads nothing, or next to nothing, of a whole period holds our memory for no use. */
static bool is_reader_too_slow(struct http_conn *conn, uint64_t now_us)
{
    const struct http_config *config = &conn->server->config;
    uint32_t timeout_ms = write_timeout_ms(conn);

    if (!is_over(conn->write_since_us, timeout_ms, now_us))
        return false;
    if (conn->written < (uint64_t)config->body_rate_min * timeout_ms / 1000 || conn->written == 0)
        return true;
    conn->written = 0;
    conn->write_since_us = now_us;
    return false;
}

/* We take nothing from it, or our 100 Continue waits for the answers before it. */
static bool waits_for_us(const struct http_conn *conn)
{
    const struct exchange *reading = conn->reading;

    if (conn->state == CONN_NOTHING)
        return false;
    if (conn->state == CONN_UPLOAD)
        return !conn->upload.is_awaited;
    return !http__conn_may_take(conn) ||
           (reading != NULL && reading->out != NULL && evbuffer_get_length(reading->out) > 0);
}

static uint32_t idle_timeout_ms(const struct http_conn *conn)
{
    uint32_t most = conn->server->config.idle_timeout_ms;

    /* Even at the end: the next request of a busy client may be on the way. */
    if (conn->server->is_draining)
        return HTTP_QUIET_MS;
    /* A proxy that knows only HTTP/1.0 passes on its client's wish to keep the connection, and waits
     * for the end of ours all the same: then the answer is complete for it. */
    return conn->is_old && most > HTTP_OLD_IDLE_MS ? HTTP_OLD_IDLE_MS : most;
}

/* An answer leaves the pipeline at once, but is written only by the flush at the end of the turn. */
bool http__conn_is_idle(const struct http_conn *conn)
{
    return list_is_empty(&conn->pipeline) && conn->reading == NULL && !conn->is_writing &&
           conn->holder->held[POOL_STREAMS] == 0 && list_is_empty(&conn->dirty);
}

/* The log limits the rate of each call site, so with a macro one setting cannot hide another. */
#define LOG_TIMEOUT(conn, setting)                                                                 \
    log_warn("http", "http.timeout", "a client is too slow, and its connection is closed",         \
             LOG_STR("setting", setting), LOG_STR("client", (conn)->holder->address), LOG_END)

static void check_body(struct http_conn *conn, uint64_t now_us)
{
    if (!is_body_too_slow(conn, now_us))
        return;
    LOG_TIMEOUT(conn, "http.body_timeout");
    if (conn->state == CONN_UPLOAD)
        http__upload_time_out(conn);
    else
        http__conn_refuse(conn, 408, "request_timeout", "the body took too long to arrive");
}

static void check_time_outs(struct http_conn *conn, uint64_t now_us)
{
    const struct http_config *config = &conn->server->config;

    if (waits_for_us(conn)) { /* the client is not to blame */
        conn->body_since_us = conn->body_last_us = now_us;
        conn->body_got = 0;
        if (conn->head_since_us != 0)
            conn->head_since_us = now_us;
    }
    if (conn->is_writing && is_reader_too_slow(conn, now_us)) {
        LOG_TIMEOUT(conn, "http.write_timeout");
        conn->server->stats.timeouts++;
        http__conn_kill(conn);
    } else if (conn->is_lingering) {
        if (is_over(conn->linger_since_us, HTTP_LINGER_MS, now_us))
            http__conn_kill(conn);
    } else if (!list_is_empty(&conn->in_queue)) {
        http__server_mark(conn->server, NULL); /* The flush ends a wait that is too long. */
        if (conn->server->is_draining &&
            is_over(conn->server->draining_since_us, DRAIN_QUEUE_MS, now_us))
            http__conn_refuse(conn, 503, "stopping",
                              "the node stops, and has not begun this request");
    } else if (conn->head_since_us != 0) {
        if (is_over(conn->head_since_us, config->header_timeout_ms, now_us)) {
            LOG_TIMEOUT(conn, "http.header_timeout");
            http__conn_refuse(conn, 408, "request_timeout", "the head took too long to arrive");
        }
    } else if (conn->state == CONN_BODY || conn->state == CONN_CHUNKS) {
        check_body(conn, now_us);
    } else if (conn->state == CONN_UPLOAD) {
        if (conn->upload.is_awaited)
            check_body(conn, now_us);
    } else if (http__conn_is_idle(conn)) {
        if (is_over(conn->idle_since_us, idle_timeout_ms(conn), now_us))
            http__conn_part(conn);
    }
}

static bool is_proof_outdated(const struct http_conn *conn, uint64_t now_us)
{
    const struct http_transport *transport = conn->transport;

    return transport->identify != NULL &&
           (is_over(conn->proved_us, IDENTIFY_AGAIN_MS, now_us) ||
            (transport->epoch != NULL && *transport->epoch != conn->proved_epoch));
}

/* A starved server would end handshakes just as it gets to them, so its own delay does not count. */
static bool is_handshake_late(struct http_conn *conn, uint64_t now_us)
{
    enum { TIMEOUTS_MAX = 6 };
    uint32_t timeout_ms = conn->server->config.header_timeout_ms;
    struct pollfd client = {.fd = bufferevent_getfd(conn->bev), .events = POLLIN | POLLRDHUP};

    if (!is_over(conn->since_us, timeout_ms / 2, now_us))
        return false;
    if (poll(&client, 1, 0) == 1)
        conn->unread_us = client.revents == POLLIN ? now_us : 0;
    return is_over(max_u64(conn->since_us, conn->unread_us), timeout_ms, now_us) ||
           is_over(conn->since_us, TIMEOUTS_MAX * timeout_ms, now_us);
}

static void sweep_one(struct http_conn *conn, uint64_t now_us)
{
    const struct http_server *server = conn->server;

    if (conn->is_greeting) {
        if (is_handshake_late(conn, now_us)) {
            refusals_tell(REFUSED_CLIENT, conn->holder->address,
                          "its handshake did not end in time (http.header_timeout)");
            conn->server->stats.timeouts++;
            http__conn_kill(conn);
        }
        return;
    }
    /* A stall before the handshake says nothing about a request that comes much later. */
    if (conn->stall_us != 0 && now_us >= conn->proved_us + HTTP_STALL_US)
        http__stall_update(conn, 0);
    if (conn->source != NULL)
        pool_sweep(&conn->source->connections, now_us);
    if (http__is_host_dead(conn, now_us) || pool_holder_must_close(conn->holder)) {
        http__conn_kill(conn);
        return;
    }
    if (is_proof_outdated(conn, now_us)) {
        http__conn_identify(conn);
        if (conn->is_dead)
            return;
    }
    if (conn->state == CONN_TUNNEL)
        return;
    if (conn->was_tunnel) {
        if (is_over(conn->linger_since_us, HTTP_LINGER_MS, now_us))
            http__conn_kill(conn);
        return;
    }
    if (conn->has_parked && conn->reading == NULL) {
        if (server->is_draining && is_over(server->draining_since_us, HTTP_QUIET_MS, now_us)) {
            http__conn_kill(conn);
            return;
        }
        /* No time-out runs for an idle watch, and there may be very many. */
        if (!conn->is_writing && !list_is_empty(&conn->pipeline))
            return;
    }
    check_time_outs(conn, now_us);
}

void http__conn_drain(struct http_conn *conn)
{
    if (conn->reading == NULL && conn->state != CONN_UPLOAD && !list_is_empty(&conn->pipeline))
        conn->state = CONN_NOTHING;
    sweep_one(conn, conn->server->now_us);
}

/* ---- All connections ---- */

/* The time of a crowd is over at the same moment.  To end a connection takes some 30 us, and its client may come
 * back at once with a handshake.  To check a certificate takes ten times as long.  So a sweep goes in small steps with
 * pauses, and spreads such work for all connections over one second.  Other clients then wait for one step at most. */
#define SPREAD_US UINT64_C(1000000)
enum { STEP_WORK_MAX = 32, LOOKS_PER_WORK = 32 };

/* How many connections this step may end or check. */
static uint32_t step_work(const struct http_server *server, uint64_t now_us)
{
    uint64_t share = server->sweep_crowd * (now_us - server->swept_us) / SPREAD_US;

    if (server->is_draining || share > STEP_WORK_MAX)
        return STEP_WORK_MAX;
    return share > 0 ? (uint32_t)share : 1;
}

static void sweep_some(struct http_server *server, uint32_t work, uint64_t now_us)
{
    int looks = (int)work * LOOKS_PER_WORK;

    /* Whatever a connection's end sets in motion, the list is never walked over a removed node. */
    for (; server->sweep_left > 0 && looks > 0 && !list_is_empty(&server->open);
         server->sweep_left--) {
        struct http_conn *conn = container_of(server->open.next, struct http_conn, link);
        uint64_t timeouts = server->stats.timeouts, proved_us = conn->proved_us;

        list_remove(&conn->link);
        list_push(&server->open, &conn->link);
        sweep_one(conn, now_us);
        if (conn->is_dead || server->stats.timeouts != timeouts || conn->proved_us != proved_us)
            looks -= LOOKS_PER_WORK;
        else
            looks--;
    }
    if (list_is_empty(&server->open))
        server->sweep_left = 0;
}

bool http__server_sweep(struct http_server *server)
{
    uint64_t now_us = http__now(server), crowd = server->stats.connections + server->arrivals_count;
    uint32_t work = step_work(server, now_us);
    struct pool *pools[] = {&server->connections,    &server->requests, &server->bodies,
                            server->handler.answers, &server->waiting,  &server->waiting_bodies};
    bool is_done;

    for (size_t i = 0; i < sizeof(pools) / sizeof(pools[0]); i++)
        pool_sweep(pools[i], now_us);
    if (server->sweep_left == 0)
        server->sweep_left = server->stats.connections;
    http__server_set_date(server);
    sweep_some(server, work, now_us);
    is_done = http__arrivals_sweep(server, work) < work && server->sweep_left == 0;
    http__listeners_resume(server);
    server->sweep_crowd = max_u64(server->sweep_crowd, crowd);
    if (is_done)
        server->sweep_crowd = 0;
    server->swept_us = now_us;
    return is_done;
}
