/* What a connection still has to write, and how it ends. */
#include <sys/socket.h>

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>

#include "http/connection.h"
#include "http/server.h"

static void count_written(struct evbuffer *out, const struct evbuffer_cb_info *info, void *arg)
{
    struct http_conn *conn = arg;

    (void)out;
    conn->written += info->n_deleted;
}

static void watch_writing(struct http_conn *conn)
{
    if (conn->is_writing)
        return;
    conn->is_writing = true;
    conn->written = 0;
    conn->write_since_us = conn->server->now_us;
    evbuffer_add_cb(bufferevent_get_output(conn->bev), count_written, conn);
    bufferevent_enable(conn->bev, EV_WRITE);
}

static void stop_writing(struct http_conn *conn)
{
    if (!conn->is_writing)
        return;
    conn->is_writing = false;
    evbuffer_remove_cb(bufferevent_get_output(conn->bev), count_written, conn);
    if (conn->transport->flush != NULL)
        bufferevent_disable(conn->bev, EV_WRITE);
}

/* A request that was cut short by the client's FIN never comes whole. */
static void drop_unfinished(struct http_conn *conn)
{
    if (conn->reading == NULL)
        return;
    if (!list_is_empty(&conn->reading->link))
        conn->outstanding--;
    http__exchange_free(conn->reading);
    conn->reading = NULL;
    conn->state = CONN_NOTHING;
}

void http__reset_on_close(struct http_conn *conn, bool resets)
{
    const struct linger linger = {.l_onoff = resets};

    if (conn->resets_on_close != resets)
        (void)setsockopt(bufferevent_getfd(conn->bev), SOL_SOCKET, SO_LINGER, &linger,
                         sizeof(linger));
    conn->resets_on_close = resets;
}

static void finish(struct http_conn *conn)
{
    const struct http_transport *transport = conn->transport;

    http__reset_on_close(conn, false);
    if (conn->is_eof) {
        http__conn_kill(conn);
        return;
    }
    if (conn->is_lingering)
        return;
    /* Closing with unread bytes would reset the connection and take the answer with it. */
    conn->is_lingering = true;
    conn->linger_since_us = conn->server->now_us;
    if ((transport->end == NULL || transport->end(transport->ctx, conn->bev) != DKV_OK) &&
        shutdown(bufferevent_getfd(conn->bev), SHUT_WR) != 0)
        http__conn_kill(conn);
}

void http__conn_part(struct http_conn *conn)
{
    const struct http_transport *transport = conn->transport;

    http__tunnel_lose(conn);
    if (transport->end != NULL && !conn->resets_on_close)
        (void)transport->end(transport->ctx, conn->bev);
    http__conn_kill(conn);
}

void http__conn_settle(struct http_conn *conn)
{
    struct evbuffer *out = bufferevent_get_output(conn->bev);

    if (conn->is_dead)
        return;
    http__conn_count_buffered(conn);
    if (evbuffer_get_length(out) > 0)
        watch_writing(conn);
    else
        stop_writing(conn);
    if (!conn->is_writing && list_is_empty(&conn->in_queue) && !list_is_empty(&conn->pipeline) &&
        http__conn_first(conn)->state == EXCHANGE_POSTPONED)
        http__conn_dispatch(conn, http__conn_first(conn));
    http__drain_streams(conn);
    if (!conn->is_dead &&
        (conn->state == CONN_WHOLE || evbuffer_get_length(bufferevent_get_input(conn->bev)) > 0))
        http__conn_input(conn);
    if (conn->is_dead || conn->state == CONN_TUNNEL)
        return;
    if (conn->is_eof && http__conn_may_take(conn))
        drop_unfinished(conn);
    if (!list_is_empty(&conn->pipeline) || evbuffer_get_length(out) > 0)
        return;
    if (conn->is_eof || conn->state == CONN_NOTHING)
        finish(conn);
}

void http__conn_flush(struct http_conn *conn)
{
    const struct http_transport *transport = conn->transport;

    if (conn->is_dead)
        return;
    conn->idle_since_us = conn->server->now_us;
    if (!conn->is_writing && transport->flush != NULL &&
        evbuffer_get_length(bufferevent_get_output(conn->bev)) > 0)
        transport->flush(transport->ctx, conn->bev);
    http__conn_settle(conn);
}
