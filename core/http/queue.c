/* With handler.queues, a request beyond the limits in flight waits in place of getting 429.  Its
 * connection is not read meanwhile, so TCP holds the client back, and connections_max limits the queues.
 *
 * A long body waits for memory for all of it, so that half-received bodies never wait for each other. */
#include "base/assert.h"
#include "http/connection.h"
#include "http/server.h"

static struct http_conn *first_of(const struct http_server *server, enum http_queue queue)
{
    return container_of(server->queues[queue].next, struct http_conn, in_queue);
}

static size_t body_bytes_max(const struct http_conn *conn)
{
    const struct http_head *head = &conn->reading->head;

    return (size_t)(head->chunked ? conn->body_limit : head->content_length);
}

/* One body alone may exceed the limit. */
static bool has_room(const struct http_conn *conn, enum http_queue queue)
{
    const struct http_server *server = conn->server;
    const struct http_config *config = &server->config;

    if (queue == HTTP_QUEUE_BODY)
        return server->reserved_bytes == 0 ||
               server->reserved_bytes + server->parked_bytes + body_bytes_max(conn) <=
                   config->in_flight_bytes_max;
    return server->stats.in_flight <
           (uint64_t)config->in_flight_max + (queue == HTTP_QUEUE_URGENT ? HTTP_URGENT_MAX : 0);
}

static bool pass_or_join(struct http_conn *conn, enum http_queue queue)
{
    struct http_server *server = conn->server;
    bool has_turn =
        conn->turn_in == &server->queues[queue] || list_is_empty(&server->queues[queue]);

    dkv_assert(server->handler.queues && list_is_empty(&conn->in_queue));
    conn->turn_in = NULL;
    if (has_turn && has_room(conn, queue))
        return true;
    list_push(&server->queues[queue], &conn->in_queue);
    return false;
}

bool http__queue_acquire_slot(struct http_conn *conn)
{
    const struct http_handler *handler = &conn->server->handler;
    bool is_urgent =
        handler->is_urgent != NULL && handler->is_urgent(handler->ctx, &conn->reading->request);

    return pass_or_join(conn, is_urgent ? HTTP_QUEUE_URGENT : HTTP_QUEUE_SLOT);
}

bool http__queue_acquire_body(struct http_conn *conn, size_t len)
{
    struct exchange *ex = conn->reading;

    if (!conn->server->handler.queues || ex->reserved > 0 ||
        body_bytes_max(conn) <= HTTP_SHORT_BODY || ex->request.body.len + len <= HTTP_SHORT_BODY)
        return true;
    if (!pass_or_join(conn, HTTP_QUEUE_BODY))
        return false;
    ex->reserved = body_bytes_max(conn);
    ex->server->reserved_bytes += ex->reserved;
    return true;
}

void http__queue_release_body(struct exchange *ex)
{
    ex->server->reserved_bytes -= ex->reserved;
    ex->reserved = 0;
}

/* HTTP_QUEUES if no wait is over. */
static enum http_queue find_ready(const struct http_server *server)
{
    enum http_queue queue = HTTP_QUEUE_URGENT;

    while (queue < HTTP_QUEUES &&
           (list_is_empty(&server->queues[queue]) || !has_room(first_of(server, queue), queue)))
        queue++;
    return queue;
}

bool http__queue_is_ready(const struct http_server *server)
{
    return find_ready(server) != HTTP_QUEUES;
}

void http__queue_run(struct http_server *server, uint64_t until_us)
{
    enum http_queue queue;

    while ((queue = find_ready(server)) != HTTP_QUEUES) {
        struct http_conn *conn = first_of(server, queue);

        list_remove(&conn->in_queue);
        conn->turn_in = &server->queues[queue];
        http__conn_settle(conn);
        if (server->config.turn_max_us > 0 && http__now(server) >= until_us)
            return;
    }
}
