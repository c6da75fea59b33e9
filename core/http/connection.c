#include "http/connection.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>

#include "base/mem.h"
#include "base/refusals.h"
#include "http/server.h"

/* ---- From bytes to requests ---- */

/* Clients that do not read, or send far ahead, together leave too much in our buffers. */
static bool is_crowded(const struct http_server *server)
{
    return server->buffered_bytes > server->config.in_flight_bytes_max ||
           server->held_bytes > server->config.in_flight_bytes_max;
}

/* Behind an answer that never ends, a body would keep its reservation for ever. */
static bool needs_front(const struct http_conn *conn)
{
    return conn->state == CONN_WHOLE || conn->state == CONN_BODY || conn->state == CONN_CHUNKS;
}

/* Beyond these limits the client's bytes wait, first in our buffer and then in its own.  In a crowd
 * everybody gets one answer at a time. */
bool http__conn_may_take(const struct http_conn *conn)
{
    const struct http_config *config = &conn->server->config;
    uint32_t pipeline_max = config->pipeline_max;
    uint64_t output_max = config->output_max;

    if (is_crowded(conn->server)) {
        pipeline_max = 1;
        output_max = 0;
    }
    if (conn->is_dead || conn->state == CONN_NOTHING || conn->state == CONN_UPLOAD)
        return false;
    if (conn->state == CONN_HEAD && conn->outstanding >= pipeline_max)
        return false;
    if (!list_is_empty(&conn->in_queue) ||
        (needs_front(conn) && conn->pipeline.next != &conn->reading->link))
        return false;
    return evbuffer_get_length(bufferevent_get_output(conn->bev)) <= output_max;
}

static void enqueue(struct http_conn *conn, struct exchange *ex)
{
    if (!list_is_empty(&ex->link))
        return;
    list_push(&conn->pipeline, &ex->link);
    conn->outstanding++;
}

void http__conn_refuse(struct http_conn *conn, int status, const char *code, const char *detail)
{
    struct exchange *ex = list_is_empty(&conn->in_queue) ? conn->reading : conn->waiter;

    if (ex == NULL)
        ex = http__exchange_new(conn);
    enqueue(conn, ex);
    conn->reading = conn->reading == ex ? NULL : conn->reading;
    http__queue_leave(conn);
    conn->state = CONN_NOTHING;
    conn->head_since_us = 0;
    ex->is_last = true;
    ex->state = EXCHANGE_WAITING;
    ex->request.method = (enum http_method)ex->head.method;
    if (ex->request.id == 0)
        ex->request.id = ++conn->server->next_id;
    if (status == 408)
        conn->server->stats.timeouts++;
    else if (status == 429 || status == 503)
        conn->server->stats.shed++;
    if (conn->transport != &conn->server->config.transport)
        refusals_tell(REFUSED_CLIENT, conn->holder->address, detail);
    else if (status != 408 && status != 413 && status != 429 && status != 503)
        refusals_tell(REFUSED_REQUEST, conn->holder->address, detail);
    http_reply_error(&ex->request, status, code, detail);
}

static void refuse_memory(struct http_conn *conn)
{
    http__conn_refuse(conn, 503, "out_of_memory", "no memory for the request");
}

static void refuse_body(struct http_conn *conn, uint64_t limit)
{
    char detail[80];

    snprintf(detail, sizeof(detail), "the body is longer than the %llu bytes allowed here",
             (unsigned long long)limit);
    http__conn_refuse(conn, 413, "value_too_long", detail);
}

/* A client that left before its request was handed over is reported at once. */
static void tell_if_left(struct http_conn *conn, uint64_t id)
{
    struct exchange *last;

    if (conn->is_dead || !conn->is_eof || list_is_empty(&conn->pipeline))
        return;
    last = container_of(conn->pipeline.prev, struct exchange, link);
    if (last->request.id == id && last->request.on_abort != NULL)
        last->request.on_abort(&last->request, HTTP_ABORT_HALF_CLOSED);
}

static bool is_read(const struct exchange *ex)
{
    return ex->request.method == HTTP_GET || ex->request.method == HTTP_HEAD;
}

/* Only what changes nothing may be done side by side (RFC 9112, 9.3.2).  A write is handed over when it
 * is first in line, so what is under way before this request is the first, or reads alone. */
static bool has_to_wait(const struct http_conn *conn, const struct exchange *ex)
{
    const struct exchange *first = http__conn_first(conn);

    /* After a stall its age depends on what follows it, so its own bytes must leave the input first. */
    if (conn->stall_us != 0 && conn->state != CONN_WHOLE)
        return true;
    return first != ex && !(is_read(first) && is_read(ex));
}

void http__conn_dispatch(struct http_conn *conn, struct exchange *ex)
{
    struct http_server *server = conn->server;
    uint64_t id = ex->request.id;
    bool is_new = ex == conn->reading, is_early = is_new && has_to_wait(conn, ex);
    const struct pool *full = is_early ? NULL : http__queue_acquire_slot(conn, ex);

    if (is_early || !list_is_empty(&conn->in_queue)) {
        conn->state = is_new ? CONN_WHOLE : conn->state;
        return;
    }
    if (is_new) {
        conn->reading = NULL;
        conn->state = ex->is_last || server->is_draining ? CONN_NOTHING : CONN_HEAD;
    }
    ex->state = EXCHANGE_WAITING;
    ex->request.body.data = ex->body_bytes;
    if (ex->is_streamed)
        http__upload_begin(conn, ex);
    if (http__cors_allows_preflight(ex)) {
        http_reply(&ex->request, 204, NULL, NULL, 0);
        return;
    }
    if (full != NULL) {
        http__queue_refuse(ex, full);
        return;
    }
    server->stats.requests++;
    pool_add(&server->requests, conn->holder, 1);
    ex->in_handler = true;
    ex->handed_us = server->now_us - (server->handler.queues || is_read(ex) ? 0 : ex->waited_us);
    server->handler.request(server->handler.ctx, &ex->request);
    tell_if_left(conn, id);
}

/* The head said that a body follows; more_is_here when its first bytes came along. */
static void begin_body(struct http_conn *conn, struct exchange *ex, bool more_is_here)
{
    struct http_server *server = conn->server;
    bool may_have_body = http_head_may_have_body(&ex->head);
    uint64_t limit = server->config.body_max;

    conn->state = ex->head.chunked ? CONN_CHUNKS : CONN_BODY;
    if (may_have_body && server->handler.body_limit != NULL) {
        uint64_t asked = server->handler.body_limit(server->handler.ctx, &ex->request);

        if (conn->is_dead || conn->reading != ex)
            return;
        if (ex->is_streamed) {
            /* It is handed over once its head has left the input, from which the handler reads. */
            conn->state = CONN_WHOLE;
            return;
        }
        limit = asked < limit ? asked : limit;
    }
    conn->body_limit = limit;
    if (ex->head.content_length > limit) {
        refuse_body(conn, limit);
        return;
    }
    if (ex->head.expect_continue && ex->head.minor > 0 && !more_is_here)
        http__reply_continue(ex);
    http_chunks_init(&conn->chunks, may_have_body);
    conn->body_got = 0;
    conn->body_since_us = conn->body_last_us = server->now_us;
}

static void take_head(struct http_conn *conn, const uint8_t *data, size_t len, bool more_is_here)
{
    struct exchange *ex = conn->reading;

    if (http__exchange_keep_head(ex, data, len) != DKV_OK) {
        refuse_memory(conn);
        return;
    }
    http__exchange_publish(ex);
    enqueue(conn, ex);
    conn->head_since_us = 0;
    conn->has_parked = false;
    conn->is_old = ex->head.minor == 0;
    ex->is_last = ex->head.close;
    if (ex->head.chunked || ex->head.content_length > 0)
        begin_body(conn, ex, more_is_here);
    else if (more_is_here && http_head_lacks_length(&ex->head))
        http__conn_refuse(conn, 411, "length_required", "a body in HTTP/1.0 has a Content-Length");
    else
        http__conn_dispatch(conn, ex);
}

static size_t take_body(struct http_conn *conn, const uint8_t *data, size_t len)
{
    struct exchange *ex = conn->reading;
    uint64_t left = ex->head.content_length - ex->request.body.len;
    size_t take = len < left ? len : (size_t)left;

    if (http__exchange_body_add(ex, data, take) != DKV_OK)
        refuse_memory(conn);
    else if (take == left)
        http__conn_dispatch(conn, ex);
    return take;
}

static size_t take_chunks(struct http_conn *conn, const uint8_t *data, size_t len)
{
    struct exchange *ex = conn->reading;
    struct dkv_slice piece;
    size_t used = 0;
    int status = http_chunks_parse(&conn->chunks, data, len, &used, &piece);

    if (status == DKV_EINVAL) {
        http__conn_refuse(conn, conn->chunks.fault.status, conn->chunks.fault.code,
                          conn->chunks.fault.detail);
        return len;
    }
    if (ex->request.body.len + piece.len + conn->chunks.left > conn->body_limit) {
        refuse_body(conn, conn->body_limit);
        return len;
    }
    if (piece.len > 0 && http__exchange_body_add(ex, piece.data, piece.len) != DKV_OK) {
        refuse_memory(conn);
        return len;
    }
    if (status == DKV_OK)
        http__conn_dispatch(conn, ex);
    return used;
}

/* How many bytes were used; fewer than len when a head is incomplete or a limit is reached. */
static size_t take(struct http_conn *conn, const uint8_t *data, size_t len)
{
    size_t at = 0, used;

    while (at < len && conn->state != CONN_WHOLE && http__conn_may_take(conn)) {
        struct http_head *head;
        int status;

        if (conn->state != CONN_HEAD) {
            if (!http__queue_acquire_body(conn, len - at))
                break;
            used = (conn->state == CONN_BODY ? take_body : take_chunks)(conn, data + at, len - at);
            conn->body_got += used;
            at += used;
            continue;
        }
        if (conn->reading == NULL)
            conn->reading = http__exchange_new(conn);
        head = &conn->reading->head;
        status = http_head_parse(head, data + at, len - at, &used);
        if (status == DKV_PENDING)
            break;
        if (status != DKV_OK) {
            http__conn_refuse(conn, head->fault.status, head->fault.code, head->fault.detail);
            return len;
        }
        at += used;
        take_head(conn, data + at - used, used, at < len);
    }
    return at;
}

/* Bytes that nobody will look at: what follows the last request. */
static void discard(struct http_conn *conn, struct evbuffer *in)
{
    size_t len = evbuffer_get_length(in);

    evbuffer_drain(in, len);
    conn->discarded += len;
    if (conn->discarded > HTTP_LINGER_BYTES ||
        (conn->is_lingering && http__queue_is_full(conn->server)))
        http__conn_kill(conn);
}

/* Not by a high watermark: libevent calls on_read again and again, within one turn of the loop, as
 * long as the input stays above it. */
void http__conn_pace_reading(struct http_conn *conn)
{
    size_t len = evbuffer_get_length(bufferevent_get_input(conn->bev));
    bool is_enough;

    http__conn_count_buffered(conn);
    is_enough = len > 0 && !http__conn_may_take(conn) &&
                (len >= HTTP_INPUT_MAX || conn->awaited == &conn->server->bodies ||
                 is_crowded(conn->server));
    if (conn->is_dead || is_enough == conn->is_paused)
        return;
    conn->is_paused = is_enough;
    if (is_enough)
        bufferevent_disable(conn->bev, EV_READ);
    else
        bufferevent_enable(conn->bev, EV_READ);
}

void http__conn_set_buffered(struct http_conn *conn, size_t input, size_t output)
{
    conn->server->buffered_bytes += input + output - conn->buffered;
    conn->buffered = input + output;
    if (output == 0) {
        conn->server->long_bytes -= conn->long_body;
        conn->long_body = 0;
    }
    pool_set(conn->server->handler.answers, conn->holder, &conn->output,
             output > conn->long_body ? output : conn->long_body);
}

void http__conn_count_buffered(struct http_conn *conn)
{
    http__conn_set_buffered(conn, evbuffer_get_length(bufferevent_get_input(conn->bev)),
                            evbuffer_get_length(bufferevent_get_output(conn->bev)));
}

void http__conn_input(struct http_conn *conn)
{
    struct evbuffer *in = bufferevent_get_input(conn->bev);

    if (conn->is_looking || conn->is_dead)
        return;
    if (conn->may_be_tunnel && http__tunnel_detect(conn))
        return;
    conn->is_looking = true;
    while (http__conn_may_take(conn)) {
        struct evbuffer_iovec first;
        size_t used;

        if (conn->state == CONN_WHOLE) {
            http__stall_update(conn, 0);
            http__conn_dispatch(conn, conn->reading);
            continue;
        }
        if (evbuffer_peek(in, -1, NULL, &first, 1) < 1 || first.iov_len == 0)
            break;
        used = take(conn, first.iov_base, first.iov_len);
        evbuffer_drain(in, used);
        if (used < first.iov_len && conn->state != CONN_WHOLE && http__conn_may_take(conn)) {
            size_t all = evbuffer_get_length(in);

            if (all == first.iov_len - used)
                break;
            /* A head that lies in two chunks of memory. */
            evbuffer_pullup(in, (ev_ssize_t)(all < 2 * HTTP_HEAD_MAX ? all : 2 * HTTP_HEAD_MAX));
        }
    }
    if (!conn->is_dead && conn->state == CONN_NOTHING)
        discard(conn, in);
    if (conn->state != CONN_HEAD || conn->reading == NULL)
        conn->head_since_us = 0;
    else if (conn->head_since_us == 0)
        conn->head_since_us = conn->server->now_us;
    conn->is_looking = false;
    http__stall_update(conn, 0);
    http__conn_pace_reading(conn);
}

/* ---- Callbacks of the bufferevent ---- */

static void on_read(struct bufferevent *bev, void *arg)
{
    struct http_conn *conn = arg;

    (void)bev;
    conn->idle_since_us = conn->body_last_us = http__now(conn->server);
    http__server_end_turn(conn->server);
    http__upload_wake(conn);
    http__conn_input(conn);
}

static void on_write(struct bufferevent *bev, void *arg)
{
    struct http_conn *conn = arg;

    (void)bev;
    http__now(conn->server);
    http__conn_settle(conn);
}

/* Long polls stop; all others may answer, because the client may just have nothing more to say. */
static void tell_half_closed(struct http_conn *conn)
{
    struct list *node = conn->pipeline.next;

    while (!conn->is_dead && node != &conn->pipeline) {
        struct exchange *ex = container_of(node, struct exchange, link);

        node = node->next;
        if (ex->in_handler && !ex->knows_end && ex->request.on_abort != NULL) {
            /* This is reported once; the answer given from there may set the rest of the line in motion. */
            ex->knows_end = true;
            ex->request.on_abort(&ex->request, HTTP_ABORT_HALF_CLOSED);
            node = conn->pipeline.next;
        }
    }
}

static void on_event(struct bufferevent *bev, short what, void *arg)
{
    struct http_conn *conn = arg;

    (void)bev;
    http__now(conn->server);
    if (what & BEV_EVENT_CONNECTED) {
        conn->is_greeting = false;
        http__conn_identify(conn);
        return;
    }
    if (conn->is_greeting)
        http__conn_tell_failed(conn);
    if (!(what & BEV_EVENT_EOF) || conn->is_greeting) {
        http__conn_kill(conn);
        return;
    }
    conn->is_eof = true;
    tell_half_closed(conn);
    http__upload_wake(conn);
    if (!conn->is_dead)
        http__server_mark(conn->server, conn);
}

/* ---- Life ---- */

void http__conn_attach(struct http_conn *conn)
{
    bufferevent_setcb(conn->bev, on_read, on_write, on_event, conn);
    bufferevent_setwatermark(conn->bev, EV_WRITE, HTTP_OUTPUT_LOW, 0);
    /* Answers are written by the flush; the loop is asked only for what the socket did not take. */
    if (conn->transport->flush != NULL)
        bufferevent_disable(conn->bev, EV_WRITE);
    bufferevent_enable(conn->bev, EV_READ);
}

struct http_conn *http__conn_new(struct http_server *server, const struct http_transport *transport,
                                 struct bufferevent *bev)
{
    struct http_conn *conn = xcalloc(1, sizeof(*conn));

    conn->server = server;
    conn->transport = transport;
    conn->bev = bev;
    list_init(&conn->link);
    list_init(&conn->dirty);
    list_init(&conn->in_queue);
    list_init(&conn->pipeline);
    conn->idle_since_us = server->now_us;
    conn->may_be_tunnel = server->handler.take_over != NULL;
    http__conn_attach(conn);
    return conn;
}

void http__conn_drop_pipeline(struct http_conn *conn, enum http_abort why)
{
    struct http_server *server = conn->server;
    struct list *node;

    http__queue_leave(conn);
    conn->outstanding = 0;
    if (conn->reading != NULL)
        http__exchange_free(conn->reading); /* in the pipeline or not: nobody else knows it */
    conn->upload.exchange = NULL;
    conn->reading = NULL;
    while ((node = list_pop(&conn->pipeline)) != NULL) {
        struct exchange *ex = container_of(node, struct exchange, link);

        if (ex->state == EXCHANGE_DONE || ex->state == EXCHANGE_POSTPONED) {
            http__exchange_free(ex);
            continue;
        }
        ex->conn = NULL;
        list_push(&server->orphans, &ex->link);
        if (ex->request.on_abort != NULL)
            ex->request.on_abort(&ex->request, why);
    }
}

void http__conn_kill(struct http_conn *conn)
{
    struct http_server *server = conn->server;

    if (conn->is_dead)
        return;
    conn->is_dead = true;
    conn->state = CONN_NOTHING;
    bufferevent_setcb(conn->bev, NULL, NULL, NULL, NULL);
    bufferevent_disable(conn->bev, EV_READ | EV_WRITE);
    list_remove(&conn->dirty);
    list_remove(&conn->link);
    list_push(&server->dead, &conn->link);
    http__server_mark(server, NULL);
    http__conn_drop_pipeline(conn, HTTP_ABORT_GONE);
    http__tunnel_lose(conn);
}

void http__conn_free(struct http_conn *conn)
{
    struct evbuffer *out = bufferevent_get_output(conn->bev);

    http__lower_user_timeout(conn);
    conn->server->stats.connections--;
    http__conn_set_buffered(conn, 0, 0);
    http__source_leave(conn->server, conn->holder, conn->source);
    list_remove(&conn->link);
    /* libevent frees a bufferevent in a later turn, and the server may be gone by then. */
    evbuffer_unfreeze(out, 1);
    evbuffer_drain(out, evbuffer_get_length(out));
    bufferevent_free(conn->bev);
    free(conn->identity);
    free(conn->common_name);
    free(conn);
}
