/* A request beyond the limits in flight waits for its turn, and gets 429 if that comes too late.  Its
 * connection is not read meanwhile, so TCP holds the client back, and connections_max limits the queue.
 *
 * A long body waits for memory for all of it, so that half-received bodies never wait for each other. */
#include "http/connection.h"
#include "http/server.h"

/* A body that waits or is discarded fills its socket's buffer, which a memory limit counts too. */
bool http__queue_is_full(const struct http_server *server)
{
    return server->config.socket_bytes != 0 &&
           server->queued[POOL_BODIES] > server->config.connections_max / 8;
}

/* The wait of a write counts against its time-out, of which half is left for the work. */
static bool is_late(const struct http_conn *conn)
{
    const struct http_server *server = conn->server;
    uint64_t us_per_ms = conn->waiter->request.method == HTTP_GET ? 1000 : 500;

    return !server->handler.queues && conn->waiter->waited_us + server->now_us - conn->queued_us >=
                                          server->config.queue_timeout_ms * us_per_ms;
}

/* Streams may never leave the pool empty, so one answer of about its size passes beside them. */
bool http__queue_admits_answer(const struct exchange *ex, size_t len, int64_t headroom)
{
    struct pool *pool = ex->server->handler.answers;

    return (ex->server->long_bytes == 0 && len <= 2 * pool->limit &&
            !pool_lacks_memory(pool, len)) ||
           pool_admits(pool, ex->request.holder, len, headroom);
}

void http__queue_reserve_answer(struct exchange *ex, size_t len)
{
    ex->server->long_bytes += len - ex->answer_bytes;
    pool_set(ex->server->handler.answers, ex->request.holder, &ex->answer_bytes, len);
}

static bool is_admitted(struct http_conn *conn, bool has_turn)
{
    const struct http_server *server = conn->server;
    struct pool *pool = conn->awaited;
    uint64_t headroom = pool == &server->bodies ? server->waiting_bodies.used : 0;

    headroom = has_turn ? headroom : pool->limit;
    /* Answers behind it in the pipeline cannot leave before it, so it does not wait for those. */
    if (pool == server->handler.answers)
        return pool->used < conn->holder->held[pool->kind] ||
               http__queue_admits_answer(conn->waiter, conn->wanted, (int64_t)headroom);
    if (pool_admits(pool, conn->holder, conn->wanted, (int64_t)headroom))
        return true;
    return pool == &server->requests && conn->is_urgent &&
           pool->used < pool->limit + pool->limit / POOL_OVERDRAFT_PART + HTTP_URGENT_MAX;
}

static bool pass_or_join(struct exchange *ex, struct pool *pool, size_t amount)
{
    struct http_conn *conn = ex->conn;
    struct http_server *server = conn->server;
    const struct http_handler *handler = &server->handler;
    bool has_turn = conn->awaited == pool || server->queued[pool->kind] == 0, passes;

    conn->waiter = ex;
    conn->awaited = pool;
    conn->wanted = amount;
    conn->queued_us = server->now_us;
    conn->is_urgent = (!has_turn || pool->used >= pool->limit) && handler->is_urgent != NULL &&
                      handler->is_urgent(handler->ctx, &conn->waiter->request);
    passes = is_admitted(conn, has_turn);
    if (passes || (pool == &server->bodies && http__queue_is_full(server)) || is_late(conn)) {
        conn->awaited = NULL;
        return passes;
    }
    server->queued[pool->kind]++;
    list_push(&server->queue, &conn->in_queue);
    return false;
}

void http__queue_leave(struct http_conn *conn)
{
    if (!list_is_empty(&conn->in_queue))
        conn->server->queued[conn->awaited->kind]--;
    list_remove(&conn->in_queue);
}

bool http__queue_acquire_slot(struct http_conn *conn, struct exchange *ex)
{
    struct pool *answers = conn->server->handler.answers;

    if (ex->answer_bytes < ex->wanted_bytes && !pass_or_join(ex, answers, ex->wanted_bytes))
        return false;
    http__queue_reserve_answer(ex, ex->wanted_bytes);
    return pass_or_join(ex, &conn->server->requests, 1);
}

bool http__queue_acquire_body(struct http_conn *conn, size_t len)
{
    struct exchange *ex = conn->reading;
    size_t most = (size_t)(ex->head.chunked ? conn->body_limit : ex->head.content_length);

    if (ex->reserved > 0 || most <= HTTP_SHORT_BODY ||
        ex->request.body.len + len <= HTTP_SHORT_BODY)
        return true;
    if (pass_or_join(ex, &conn->server->bodies, most)) {
        pool_set(&conn->server->bodies, conn->holder, &ex->reserved, most);
        return true;
    }
    if (list_is_empty(&conn->in_queue))
        http__conn_refuse(conn, 429, "overloaded",
                          "too many bytes of requests are in flight (http.max_bytes_in_flight)");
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
        if (is_late(conn) || is_admitted(conn, !is_blocked[conn->awaited->kind]))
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
        http__conn_settle(conn);
        if (server->config.turn_max_us > 0 && http__now(server) >= until_us)
            return;
    }
}
