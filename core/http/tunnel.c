/* Connections that begin with HTTP/2's preface belong to the handler until it closes them. */
#include <string.h>

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>

#include "base/assert.h"
#include "http/connection.h"
#include "http/server.h"

static const char preface[] = "PRI * HTTP/2.0";

static struct http_conn *conn_of(const struct http_tunnel *tunnel)
{
    return container_of(tunnel, struct http_conn, tunnel);
}

static void hand_over(struct http_conn *conn)
{
    struct http_server *server = conn->server;

    conn->state = CONN_TUNNEL;
    conn->head_since_us = 0;
    list_remove(&conn->dirty);
    http__conn_set_buffered(conn, 0, 0);
    bufferevent_setcb(conn->bev, NULL, NULL, NULL, NULL);
    server->handler.take_over(server->handler.ctx, &conn->tunnel, conn->bev);
    dkv_assert(conn->state != CONN_TUNNEL || conn->tunnel.lost != NULL);
}

bool http__tunnel_detect(struct http_conn *conn)
{
    char first[sizeof(preface) - 1];
    ev_ssize_t len = evbuffer_copyout(bufferevent_get_input(conn->bev), first, sizeof(first));

    if (conn->state != CONN_HEAD || (len > 0 && memcmp(first, preface, (size_t)len) != 0)) {
        conn->may_be_tunnel = false;
        return false;
    }
    if (len < (ev_ssize_t)sizeof(first)) {
        if (len > 0 && conn->head_since_us == 0)
            conn->head_since_us = conn->server->now_us;
        return true;
    }
    conn->may_be_tunnel = false;
    /* The handler has told its clients to leave, and would not tell this one. */
    if (conn->server->is_draining)
        http__conn_part(conn);
    else
        hand_over(conn);
    return true;
}

void http__tunnel_lose(struct http_conn *conn)
{
    void (*lost)(void *ctx) = conn->tunnel.lost;

    conn->tunnel.lost = NULL;
    if (lost != NULL)
        lost(conn->tunnel.ctx);
}

void http_tunnel_bind(struct http_tunnel *tunnel, void (*lost)(void *ctx), void *ctx)
{
    dkv_assert(conn_of(tunnel)->state == CONN_TUNNEL && lost != NULL);
    *tunnel = (struct http_tunnel){lost, ctx};
}

struct http_client http_tunnel_client(const struct http_tunnel *tunnel)
{
    return http__conn_client(conn_of(tunnel));
}

struct pool_holder *http_tunnel_holder(const struct http_tunnel *tunnel)
{
    return conn_of(tunnel)->holder;
}

void http_tunnel_pace(struct http_tunnel *tunnel)
{
    struct http_server *server = conn_of(tunnel)->server;

    http__now(server);
    http__server_end_turn(server);
    conn_of(tunnel)->idle_since_us = server->now_us;
}

void http_tunnel_flush(struct http_tunnel *tunnel)
{
    struct http_conn *conn = conn_of(tunnel);
    const struct http_transport *transport = conn->transport;
    struct evbuffer *out = bufferevent_get_output(conn->bev);
    bool has_rest, loop_writes;

    http__stall_update(conn, 0);
    /* Without a flush of the transport, the loop is always asked to write. */
    if (conn->state != CONN_TUNNEL || transport->flush == NULL)
        return;
    if (evbuffer_get_length(out) > 0)
        transport->flush(transport->ctx, conn->bev);
    has_rest = evbuffer_get_length(out) > 0;
    loop_writes = (bufferevent_get_enabled(conn->bev) & EV_WRITE) != 0;
    if (has_rest && !loop_writes)
        bufferevent_enable(conn->bev, EV_WRITE);
    else if (!has_rest && loop_writes)
        bufferevent_disable(conn->bev, EV_WRITE);
}

/* From here on it ends like a connection whose last answer has been given. */
void http_tunnel_close(struct http_tunnel *tunnel)
{
    struct http_conn *conn = conn_of(tunnel);

    if (conn->is_dead)
        return;
    dkv_assert(conn->state == CONN_TUNNEL);
    tunnel->lost = NULL;
    conn->state = CONN_NOTHING;
    conn->was_tunnel = true;
    conn->linger_since_us = http__now(conn->server);
    bufferevent_setwatermark(conn->bev, EV_READ, 0, 0);
    http__conn_attach(conn);
    http__server_mark(conn->server, conn);
}
