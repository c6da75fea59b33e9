/* Encrypted connections from which nothing has come yet.
 *
 * A handshake may cost a millisecond of the thread, and a thousand clients may come back at the same moment, after
 * a break of the network for example.  So a handshake begins when the client's first bytes are here, and a
 * turn of the loop has a few of them only: heartbeats are on time meanwhile.  Who sends nothing costs no more
 * than a socket, and makes room for others. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <sys/socket.h>

#include <event2/event.h>

#include "base/assert.h"
#include "base/mem.h"
#include "http/connection.h"
#include "http/server.h"
#include "overload/warning.h"

#define HANDSHAKES_MAX 2 /* that begin in one turn of the loop */

struct arrival {
    struct list link; /* in the server's list, the oldest first */
    struct http_source *source;
    struct http_server *server;
    struct event *readable;
    evutil_socket_t fd;
    uint64_t since_us;
    struct pool_holder *holder;
};

static void forget(struct arrival *arrival)
{
    arrival->server->arrivals_count--;
    list_remove(&arrival->link);
    event_free(arrival->readable);
    free(arrival);
}

static void turn_away(struct arrival *arrival)
{
    close(arrival->fd);
    http__source_leave(arrival->server, arrival->holder, arrival->source);
    forget(arrival);
}

/* Its client would get no answer from the transport, and not know why.  Of the request nothing but the method is
 * looked at, and then the connection ends like any other: there is time to read the answer. */
static void refuse_plain(struct http_conn *conn, enum http_method method)
{
    conn->reading = http__exchange_new(conn);
    conn->reading->head.method = (uint8_t)method;
    http__conn_refuse(conn, 400, "https_needed", "this port speaks HTTPS: use https://");
}

static void on_readable(evutil_socket_t fd, short what, void *arg)
{
    struct arrival *arrival = arg;
    struct http_server *server = arrival->server;
    struct pool_holder *holder = arrival->holder;
    struct http_source *source = arrival->source;
    uint64_t since_us = arrival->since_us;
    struct http_conn *conn;
    enum http_method method = HTTP_POST;
    char first[HTTP_FIRST_BYTES];
    ssize_t len;
    bool is_plain;

    (void)what;
    if (server->handshakes_now >= HANDSHAKES_MAX)
        return; /* it is readable in the next turn too */
    len = recv(fd, first, sizeof(first), MSG_PEEK | MSG_DONTWAIT);
    if (len == 0) {
        turn_away(arrival); /* a balancer that only wanted to know whether somebody listens */
        return;
    }
    server->handshakes_now++;
    http__server_mark(server, NULL); /* the turn has an end, where it is counted anew */
    forget(arrival);
    http__now(server);
    /* The second is the preface of HTTP/2, as from an etcdctl without https://. */
    is_plain = (len > 0 && http_begins(first, (size_t)len, &method)) ||
               (len >= 5 && memcmp(first, "PRI *", 5) == 0);
    conn = http__server_take(server, is_plain ? &http_transport_plain : &server->config.transport,
                             fd, holder, source, since_us);
    if (conn != NULL && is_plain)
        refuse_plain(conn, method);
}

void http__arrival_add(struct http_server *server, evutil_socket_t fd, struct pool_holder *holder,
                       struct http_source *source)
{
    struct arrival *arrival = xcalloc(1, sizeof(*arrival));

    arrival->source = source;
    arrival->server = server;
    arrival->fd = fd;
    arrival->since_us = server->now_us;
    arrival->holder = holder;
    arrival->readable = event_new(server->base, fd, EV_READ | EV_PERSIST, on_readable, arrival);
    dkv_assert(arrival->readable != NULL); /* libevent got xmalloc */
    (void)event_add(arrival->readable, NULL);
    server->arrivals_count++;
    list_push(&server->arrivals, &arrival->link);
}

bool http__arrivals_close_one(struct http_server *server, struct pool *pool, uint64_t held,
                              uint64_t until_us)
{
    FOR_EACH (arrival, arrival, &server->arrivals, link) {
        if (arrival->since_us <= until_us && pool_client_held(pool, arrival->holder) >= held &&
            http__is_silent(arrival->fd)) {
            overload_log_close(pool, arrival->holder, "a new connection takes its place");
            turn_away(arrival);
            return true;
        }
    }
    return false;
}

uint32_t http__arrivals_sweep(struct http_server *server, uint32_t most)
{
    uint64_t limit_us = (uint64_t)server->config.header_timeout_ms * 1000;
    uint32_t ended = 0;

    for (; ended < most && !list_is_empty(&server->arrivals); ended++) {
        struct arrival *oldest = container_of(server->arrivals.next, struct arrival, link);

        if (server->now_us - oldest->since_us < limit_us)
            break;
        server->stats.timeouts++;
        turn_away(oldest);
    }
    return ended;
}

void http__arrivals_free(struct http_server *server)
{
    while (!list_is_empty(&server->arrivals))
        turn_away(container_of(server->arrivals.next, struct arrival, link));
}
