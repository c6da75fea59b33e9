/* A request beyond the limits in flight waits in a queue, and gets 429 if that takes too long.  Its
 * connection is not read meanwhile, so TCP holds the client back, and connections_max limits the queue.
 *
 * A long body with a Content-Length waits for memory for all of it.  A chunked body counts with what has
 * arrived, so partial ones can fill the limit.  One of them at a time then overflows: it is read to its
 * end without being counted further, so that they never deadlock. */
#include <sys/ioctl.h>

#include <event2/buffer.h>
#include <event2/bufferevent.h>

#include "base/minmax.h"
#include "http/connection.h"
#include "http/server.h"
#include "overload/warning.h"

/* A body that waits or is discarded fills its socket's buffer, which a memory limit counts too. */
bool http__queue_is_full(const struct http_server *server)
{
    return server->config.socket_bytes != 0 &&
           server->queued[POOL_BODIES] > server->config.connections_max / 8;
}

/* The wait of a write counts against its time-out, of which half is left for the work. */
static uint64_t wait_max_us(const struct exchange *ex)
{
    uint64_t us_per_ms = ex->request.method == HTTP_GET ? 1000 : 500;

    return ex->server->config.queue_timeout_ms * us_per_ms;
}

static bool is_late(const struct http_conn *conn)
{
    const struct http_server *server = conn->server;

    return !server->handler.queues &&
           conn->waiter->waited_us + server->now_us - conn->queued_us >= wait_max_us(conn->waiter);
}

/* Streams may never leave the pool empty, so one answer of about its size passes beside them. */
bool http__queue_admits_answer(const struct exchange *ex, struct overload_request request)
{
    struct pool *pool = ex->server->handler.answers;

    request.is_alone = ex->server->long_bytes == 0 && request.amount <= 2 * pool->limit;
    return pool_admits_request(pool, ex->request.holder, &request);
}

void http__queue_reserve_answer(struct exchange *ex, size_t len)
{
    ex->server->long_bytes += len - ex->answer_bytes;
    pool_set(ex->server->handler.answers, ex->request.holder, &ex->answer_bytes, len);
}

/* Chunked bodies may fill the pool for as long as their senders take, so one other passes them. */
static bool is_only_sized_body(const struct exchange *ex, size_t len)
{
    return !ex->head.chunked && ex->server->sized_bytes == 0 &&
           len <= ex->server->bodies.limit / OVERLOAD_OVERDRAFT_PART;
}

/* A body that grows is judged like a new one of that size, so that a client's only body passes a leak.
 * It keeps no order, because those before it may need the memory that its end frees. */
static bool admits_body(const struct exchange *ex, size_t len, bool is_first)
{
    struct pool *pool = &ex->server->bodies;
    const struct overload_request request = {.amount = len,
                                             .headroom = ex->server->waiting_bodies.used,
                                             .is_behind_others = !is_first && ex->reserved == 0,
                                             .is_alone = is_only_sized_body(ex, len)};
    bool admits;

    pool_add(pool, ex->request.holder, -(int64_t)ex->reserved);
    admits = pool_admits_request(pool, ex->request.holder, &request);
    pool_add(pool, ex->request.holder, (int64_t)ex->reserved);
    return admits;
}

/* While memory is short, only one body overflows on the whole node. */
static bool may_overflow(const struct exchange *ex)
{
    const struct exchange *overflowing = ex->server->overflowing;
    struct pressure_thread *pressure = &ex->server->config.overload->pressure;

    if (overflowing != NULL)
        return overflowing == ex;
    if (ex->reserved == 0)
        return false;
    return !pressure_is_short(pressure->node) || pressure_may_run_alone(pressure, WORK_OVERFLOWS);
}

static void set_overflowing(struct exchange *ex, bool is_overflowing)
{
    struct http_server *server = ex->server;

    if (is_overflowing && server->overflowing == NULL) {
        server->overflowing = ex;
        pressure_add(&server->config.overload->pressure, WORK_OVERFLOWS, 1);
    } else if (!is_overflowing && server->overflowing == ex) {
        server->overflowing = NULL;
        pressure_add(&server->config.overload->pressure, WORK_OVERFLOWS, -1);
    }
}

void http__queue_reserve_body(struct exchange *ex, size_t len)
{
    set_overflowing(ex, false);
    if (!ex->head.chunked)
        ex->server->sized_bytes += len - ex->reserved;
    pool_set(&ex->server->bodies, ex->request.holder, &ex->reserved, len);
}

static bool is_admitted(struct http_conn *conn, bool is_first)
{
    const struct http_server *server = conn->server;
    struct pool *pool = conn->awaited;
    const struct overload_request request = {.amount = conn->wanted, .is_behind_others = !is_first};

    if (pool == &server->bodies)
        return admits_body(conn->waiter, conn->wanted, is_first);
    /* Answers behind it in the pipeline cannot leave before it, so it does not wait for those. */
    if (pool == server->handler.answers)
        return pool->used < conn->holder->held[pool->kind] ||
               http__queue_admits_answer(conn->waiter, request);
    if (pool_admits_request(pool, conn->holder, &request))
        return true;
    return pool == &server->requests && conn->is_urgent &&
           pool->used < pool->limit + pool->limit / OVERLOAD_OVERDRAFT_PART + HTTP_URGENT_MAX;
}

static bool pass_or_join(struct exchange *ex, struct pool *pool, size_t amount)
{
    struct http_conn *conn = ex->conn;
    struct http_server *server = conn->server;
    const struct http_handler *handler = &server->handler;
    bool has_waited = conn->awaited == pool;
    bool is_first = has_waited || server->queued[pool->kind] == 0, passes;

    conn->waiter = ex;
    conn->awaited = pool;
    conn->wanted = amount;
    conn->queued_us = server->now_us;
    conn->is_urgent = (!is_first || pool->used >= pool->limit) && handler->is_urgent != NULL &&
                      handler->is_urgent(handler->ctx, &conn->waiter->request);
    passes = is_admitted(conn, is_first);
    if (passes || (pool == &server->bodies && http__queue_is_full(server)) || is_late(conn)) {
        conn->awaited = NULL;
        return passes;
    }
    server->queued[pool->kind]++;
    /* A body that has grown during its wait keeps its place. */
    if (has_waited && pool == &server->bodies)
        list_push_front(&server->queue, &conn->in_queue);
    else
        list_push(&server->queue, &conn->in_queue);
    return false;
}

void http__queue_leave(struct http_conn *conn)
{
    if (!list_is_empty(&conn->in_queue))
        conn->server->queued[conn->awaited->kind]--;
    list_remove(&conn->in_queue);
}

/* Returns the pool that has made the request late. */
static const struct pool *give_up(struct http_conn *conn)
{
    const struct pool *pool = conn->awaited != NULL ? conn->awaited : &conn->server->bodies;

    conn->awaited = NULL;
    return pool;
}

const struct pool *http__queue_acquire_slot(struct http_conn *conn, struct exchange *ex)
{
    struct pool *answers = conn->server->handler.answers, *requests = &conn->server->requests;

    /* A client that has left may have written a newer value since, so all its waits count, even if
     * the handler queues.  The end of its input lies behind the body, so it shows only now. */
    if (ex->all_waits_us > 0 && http_request_is_abandoned(&ex->request)) {
        ex->waited_us = ex->all_waits_us;
        if (ex->waited_us >= wait_max_us(ex))
            return give_up(conn);
    }
    if (ex->answer_bytes < ex->wanted_bytes && !pass_or_join(ex, answers, ex->wanted_bytes))
        return answers;
    http__queue_reserve_answer(ex, ex->wanted_bytes);
    return pass_or_join(ex, requests, 1) ? NULL : requests;
}

static void report_refusal(const struct pool *pool, const struct pool_holder *holder,
                           char detail_out[HTTP_REFUSAL_SIZE])
{
    overload_log_refusal(pool, holder);
    overload_describe_refusal(pool, holder, HTTP_REFUSAL_SIZE, detail_out);
}

void http_report_no_room(const struct http_request *req, char detail_out[HTTP_REFUSAL_SIZE])
{
    report_refusal(exchange_of(req)->server->handler.answers, req->holder, detail_out);
}

void http__queue_refuse(struct exchange *ex, const struct pool *pool)
{
    char detail[HTTP_REFUSAL_SIZE];

    ex->server->stats.shed++;
    report_refusal(pool, ex->request.holder, detail);
    http_reply_error(&ex->request, 429, "overloaded", detail);
}

/* The socket's bytes count too.  In steps of one read, a burst of bodies would share the limit evenly,
 * and none of them could end within it. */
static size_t unread_bytes(const struct http_conn *conn)
{
    int in_socket = 0;

    (void)ioctl(bufferevent_getfd(conn->bev), FIONREAD, &in_socket);
    return evbuffer_get_length(bufferevent_get_input(conn->bev)) + (size_t)in_socket;
}

bool http__queue_acquire_body(struct http_conn *conn, size_t len)
{
    struct exchange *ex = conn->reading;
    size_t most = (size_t)(ex->head.chunked ? conn->body_limit : ex->head.content_length);
    size_t wanted;

    if (min_u64(ex->request.body.len + len, most) <= max_u64(ex->reserved, HTTP_SHORT_BODY))
        return true;
    /* A chunked body waits again and again as it grows, so its time begins anew with each wait. */
    if (ex->reserved > 0 && conn->awaited == NULL)
        ex->waited_us = 0;
    wanted = ex->head.chunked ? min_u64(ex->request.body.len + unread_bytes(conn), most) : most;
    if (may_overflow(ex) && !admits_body(ex, wanted, true)) {
        set_overflowing(ex, true);
        conn->awaited = NULL;
        return true;
    }
    if (pass_or_join(ex, &conn->server->bodies, wanted)) {
        http__queue_reserve_body(ex, wanted);
        return true;
    }
    if (list_is_empty(&conn->in_queue)) {
        char detail[HTTP_REFUSAL_SIZE];

        report_refusal(&conn->server->bodies, conn->holder, detail);
        http__conn_refuse(conn, 429, "overloaded", detail);
    }
    return false;
}

bool http_reply_postpone(struct http_request *req, size_t len)
{
    struct exchange *ex = exchange_of(req);

    if (ex->conn == NULL || !ex->in_handler || ex->is_streamed)
        return false;
    http__exchange_uncount(ex);
    ex->request.on_abort = NULL;
    ex->state = EXCHANGE_POSTPONED;
    ex->wanted_bytes = len;
    http__server_mark(ex->server, ex->conn);
    return true;
}

struct http_conn *http__queue_next(struct http_server *server)
{
    bool is_blocked[POOL_KINDS] = {false};

    FOR_EACH (http_conn, conn, &server->queue, in_queue) {
        if (is_late(conn) || is_admitted(conn, !is_blocked[conn->awaited->kind]) ||
            (conn->awaited == &server->bodies && may_overflow(conn->waiter)))
            return conn;
        is_blocked[conn->awaited->kind] = true;
    }
    return NULL;
}

void http__queue_run(struct http_server *server, uint64_t until_us)
{
    struct http_conn *conn;

    while ((conn = http__queue_next(server)) != NULL) {
        http__queue_leave(conn);
        conn->waiter->waited_us += server->now_us - conn->queued_us;
        conn->waiter->all_waits_us += server->now_us - conn->queued_us;
        http__conn_settle(conn);
        if (server->config.turn_max_us > 0 && http__now(server) >= until_us)
            return;
    }
}
