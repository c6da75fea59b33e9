/* Input that is found after a stall of this thread counts as having waited for all of it, because the
 * kernel knows only when a connection began, and when its last bytes came. */
#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <netinet/tcp.h>
#include <poll.h>

#include "base/minmax.h"
#include "http/connection.h"
#include "http/server.h"

static bool has_event(const struct http_conn *conn, short events)
{
    return poll(&(struct pollfd){.fd = bufferevent_getfd(conn->bev), .events = events}, 1, 0) != 0;
}

static bool has_input(const struct http_conn *conn)
{
    return evbuffer_get_length(bufferevent_get_input(conn->bev)) > 0 || has_event(conn, POLLIN);
}

void http__stall_update(struct http_conn *conn, uint64_t waited_us)
{
    /* Stalls do not add up, because a busy connection always has input, but not the same. */
    if (waited_us >= HTTP_STALL_US)
        conn->stall_us = max_u64(conn->stall_us, waited_us);
    if (conn->stall_us == 0 || has_input(conn))
        return;
    /* The end of a long body may have waited at the sender, and so may a request that follows the
     * handshake at once.  Their arrival says nothing. */
    if (conn->reading == NULL)
        conn->stall_us = 0;
    else if (conn->state == CONN_WHOLE && conn->reading->request.body.len <= HTTP_INPUT_MAX / 2 &&
             conn->reading->arrived_us >= conn->proved_us + HTTP_STALL_US)
        conn->stall_us =
            min_u64(conn->stall_us, http__tcp_info(conn).tcpi_last_data_recv * UINT64_C(1000));
}

bool http_request_is_abandoned(const struct http_request *req)
{
    const struct exchange *ex = exchange_of(req);

    return ex->conn == NULL ||
           (ex->server->now_us - ex->arrived_us + ex->conn->stall_us >= HTTP_STALL_US &&
            has_event(ex->conn, POLLRDHUP));
}
