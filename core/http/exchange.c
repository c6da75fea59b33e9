#include <stdlib.h>
#include <string.h>

#include <event2/buffer.h>

#include "base/assert.h"
#include "base/mem.h"
#include "http/connection.h"
#include "http/server.h"
#include "overload/warning.h"

/* A freshly used exchange is the one whose memory is still in the cache. */
struct exchange *http__exchange_new(struct http_conn *conn)
{
    struct http_server *server = conn->server;
    struct list *spare = list_pop(&server->spares);
    struct evbuffer *out = NULL;
    struct exchange *ex;

    if (spare != NULL) {
        ex = container_of(spare, struct exchange, link);
        server->spares_count--;
        out = ex->out;
    } else {
        ex = xmalloc(sizeof(*ex));
    }
    memset(ex, 0, offsetof(struct exchange, head));
    http_head_init(&ex->head);
    ex->head.get_may_have_body = server->config.get_may_have_body;
    list_init(&ex->link);
    ex->server = server;
    ex->conn = conn;
    ex->request.holder = conn->holder;
    conn->holder->references++;
    ex->out = out;
    ex->state = EXCHANGE_READING;
    return ex;
}

void http__exchange_free(struct exchange *ex)
{
    struct http_server *server = ex->server;

    if (ex->state != EXCHANGE_DONE && ex->request.id != 0 && server->handler.ended != NULL)
        server->handler.ended(server->handler.ctx, &ex->request, ex->out_status);
    list_remove(&ex->link);
    if (ex->head_bytes != ex->room)
        free(ex->head_bytes);
    if (ex->body_cap > 0)
        free(ex->body_bytes);
    server->held_bytes -= ex->held;
    http__exchange_uncount(ex);
    http__queue_reserve_body(ex, 0);
    http__queue_reserve_answer(ex, 0);
    pool_holder_unref(ex->request.holder);
    if (server->spares_count == HTTP_SPARES_MAX) {
        if (ex->out != NULL)
            evbuffer_free(ex->out);
        free(ex);
        return;
    }
    if (ex->out != NULL)
        evbuffer_drain(ex->out, evbuffer_get_length(ex->out));
    server->spares_count++;
    list_push_front(&server->spares, &ex->link);
}

int http__exchange_keep_head(struct exchange *ex, const uint8_t *data, size_t len)
{
    ex->head_bytes = ex->room;
    ex->body_bytes = ex->room + (len <= sizeof(ex->room) ? len : 0);
    if (len > sizeof(ex->room)) {
        ex->held = len;
        ex->server->held_bytes += len;
        ex->head_bytes = mem_try(len);
        if (ex->head_bytes == NULL)
            return DKV_ENOMEM;
    }
    memcpy(ex->head_bytes, data, len);
    return DKV_OK;
}

/* Grows with what arrived, not with what was announced: a client pays in bytes for our memory. */
static int grow_body(struct exchange *ex, size_t need)
{
    size_t cap = ex->body_cap == 0 ? 8192 : ex->body_cap * 2;
    uint8_t *grown;

    if (ex->head.content_length > 0 && cap > ex->head.content_length)
        cap = (size_t)ex->head.content_length;
    while (cap < need)
        cap *= 2;
    ex->held += cap - ex->body_cap;
    ex->server->held_bytes += cap - ex->body_cap;
    if (ex->body_cap > 0) {
        grown = realloc(ex->body_bytes, cap);
    } else {
        grown = mem_try(cap);
        if (grown != NULL)
            memcpy(grown, ex->body_bytes, ex->request.body.len);
    }
    if (grown == NULL)
        return DKV_ENOMEM;
    ex->body_bytes = grown;
    ex->body_cap = cap;
    return DKV_OK;
}

int http__exchange_body_add(struct exchange *ex, const void *data, size_t len)
{
    size_t need = ex->request.body.len + len;
    size_t room =
        ex->body_cap > 0 ? ex->body_cap : (size_t)(ex->room + sizeof(ex->room) - ex->body_bytes);

    if (need > room && grow_body(ex, need) != DKV_OK)
        return DKV_ENOMEM;
    memcpy(ex->body_bytes + ex->request.body.len, data, len);
    ex->request.body.len = need;
    return DKV_OK;
}

static struct dkv_slice slice_of(const struct exchange *ex, struct http_span part)
{
    return (struct dkv_slice){ex->head_bytes + part.at, part.len};
}

/* Turns the parser's offsets into slices of what was kept. */
void http__exchange_publish(struct exchange *ex)
{
    struct http_request *req = &ex->request;
    const struct http_head *head = &ex->head;

    req->method = (enum http_method)head->method;
    req->path = head->path.len > 0 ? slice_of(ex, head->path) : (struct dkv_slice){"/", 1};
    if (head->has_query)
        req->query = slice_of(ex, head->query);
    req->id = ++ex->server->next_id;
    ex->arrived_us = ex->server->now_us;
}

void http__exchange_uncount(struct exchange *ex)
{
    if (ex->is_parked) {
        pool_add(&ex->server->waiting, ex->request.holder, -1);
        pool_add(&ex->server->waiting_bodies, ex->request.holder, -(int64_t)ex->held);
    } else if (ex->in_handler) {
        pool_add(&ex->server->requests, ex->request.holder, -1);
    }
    ex->in_handler = ex->is_parked = false;
}

void http__exchange_leave_handler(struct exchange *ex)
{
    struct http_server *server = ex->server;
    const struct http_handler *handler = &server->handler;
    bool wants_slow = server->config.slow_us != 0 && handler->slow != NULL;
    uint64_t elapsed_us = HTTP_NOT_TIMED;

    if (ex->in_handler && !ex->is_parked && !ex->is_lengthy &&
        (wants_slow || handler->answered != NULL))
        elapsed_us = http__now(server) - ex->handed_us;
    http__exchange_uncount(ex);
    if (wants_slow && elapsed_us != HTTP_NOT_TIMED && elapsed_us >= server->config.slow_us)
        handler->slow(handler->ctx, &ex->request, ex->out_status, elapsed_us);
    if (handler->answered != NULL)
        handler->answered(handler->ctx, &ex->request, ex->out_status, elapsed_us);
    if (handler->ended != NULL)
        handler->ended(handler->ctx, &ex->request, ex->out_status);
}

bool http_request_park(struct http_request *req)
{
    struct exchange *ex = exchange_of(req);
    struct http_server *server = ex->server;

    dkv_assert(ex->in_handler && !ex->is_streamed);
    if (ex->is_parked) {
        ex->handed_us = http__now(server);
        return true;
    }
    /* Bodies that wait for minutes must leave memory for the writes that they wait for. */
    if (!overload_admit_or_log(&server->waiting, req->holder, 1) ||
        !overload_admit_or_log(&server->waiting_bodies, req->holder, ex->held))
        return false;
    http__exchange_uncount(ex);
    ex->in_handler = ex->is_parked = true;
    ex->handed_us = http__now(server);
    pool_add(&server->waiting, req->holder, 1);
    pool_add(&server->waiting_bodies, req->holder, (int64_t)ex->held);
    http__queue_reserve_body(ex, 0);
    if (ex->conn != NULL && ex->conn->pipeline.prev == &ex->link)
        ex->conn->has_parked = true;
    return true;
}

void http_request_set_lengthy(struct http_request *req)
{
    exchange_of(req)->is_lengthy = true;
}

bool http_request_lacks_length(const struct http_request *req)
{
    return http_head_lacks_length(&exchange_of(req)->head);
}

struct dkv_slice http_request_field(const struct http_request *req, enum http_field field)
{
    const struct exchange *ex = exchange_of(req);
    uint8_t position = ex->head.known[field];

    if (position == 0)
        return (struct dkv_slice){0};
    return slice_of(ex, ex->head.fields[position - 1].value);
}

struct dkv_slice http_request_header(const struct http_request *req, const char *name)
{
    const struct exchange *ex = exchange_of(req);
    size_t len = strlen(name);

    for (size_t i = 0; i < ex->head.count; i++) {
        struct dkv_slice found = slice_of(ex, ex->head.fields[i].name);

        if (found.len == len && evutil_ascii_strncasecmp(found.data, name, len) == 0)
            return slice_of(ex, ex->head.fields[i].value);
    }
    return (struct dkv_slice){0};
}

struct http_client http_request_client(const struct http_request *req)
{
    const struct http_conn *conn = exchange_of(req)->conn;

    return conn != NULL ? http__conn_client(conn) : (struct http_client){"", "", NULL, 0};
}

bool http_request_has_client(const struct http_request *req)
{
    return exchange_of(req)->conn != NULL;
}

bool http_request_is_half_closed(const struct http_request *req)
{
    const struct exchange *ex = exchange_of(req);

    return ex->conn == NULL || ex->conn->is_eof;
}

uint64_t http_request_age_us(const struct http_request *req)
{
    const struct exchange *ex = exchange_of(req);

    return http__now(ex->server) - ex->handed_us;
}

uint64_t http_request_delay_us(const struct http_request *req)
{
    return exchange_of(req)->handed_us - exchange_of(req)->arrived_us;
}

uint64_t http_request_duration_us(const struct http_request *req)
{
    const struct exchange *ex = exchange_of(req);

    return req->path.len == 0 ? 0 : http__now(ex->server) - ex->arrived_us;
}
