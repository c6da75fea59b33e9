/* Who may connect: so many clients in all and so many from one address.  A connection on which nothing
 * is under way never keeps a new one out. */
#include <poll.h>
#include <search.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/socket.h>

#include <event2/bufferevent.h>

#include "base/address.h"
#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/refusals.h"
#include "http/connection.h"
#include "http/server.h"

/* Loopback is exempt: a program on this machine has other ways to hurt it, and a proxy or a load
 * generator there is many clients. */
static uint8_t address_of(const struct sockaddr *sa, uint8_t ip[16])
{
    if (sa->sa_family == AF_INET) {
        const struct sockaddr_in *sin = (const void *)sa;

        memcpy(ip, &sin->sin_addr, 4);
        return ip[0] == 127 ? 0 : 4;
    }
    if (sa->sa_family == AF_INET6) {
        const struct sockaddr_in6 *sin6 = (const void *)sa;

        if (IN6_IS_ADDR_LOOPBACK(&sin6->sin6_addr))
            return 0;
        memcpy(ip, &sin6->sin6_addr, 16);
        return 8; /* one subscriber has a whole /64 */
    }
    return 0;
}

static int by_ip(const void *a, const void *b)
{
    const struct http_source *x = a, *y = b;

    return x->ip_len != y->ip_len ? x->ip_len - y->ip_len : memcmp(x->ip, y->ip, x->ip_len);
}

/* NULL where connections of this address are not counted. */
static struct http_source *source_of(struct http_server *server, const struct sockaddr *sa)
{
    struct http_source wanted = {.connections = 0}, *source;
    void *found;

    wanted.ip_len = address_of(sa, wanted.ip);
    if (wanted.ip_len == 0 || server->config.connections_per_ip_max == 0)
        return NULL;
    found = tfind(&wanted, &server->per_ip, by_ip);
    if (found != NULL)
        return *(struct http_source **)found;
    source = xcalloc(1, sizeof(*source));
    *source = wanted;
    list_init(&source->idle);
    list_init(&source->arrivals);
    found = tsearch(source, &server->per_ip, by_ip);
    dkv_assert(found != NULL); /* there is memory for a node of the tree */
    return source;
}

void http__source_leave(struct http_server *server, struct http_source *source)
{
    if (source == NULL || --source->connections > 0)
        return;
    (void)tdelete(source, &server->per_ip, by_ip);
    free(source);
}

/* ---- Idle connections ---- */

void http__conn_idles(struct http_conn *conn)
{
    http__conn_wakes(conn);
    list_push(&conn->server->idle, &conn->idle);
    if (conn->source != NULL)
        list_push(&conn->source->idle, &conn->idle_of_source);
}

void http__conn_wakes(struct http_conn *conn)
{
    list_remove(&conn->idle);
    list_remove(&conn->idle_of_source);
}

/* A transport may leave bytes in the socket until more have come (SO_RCVLOWAT).  poll() does not count them. */
bool http__is_silent(evutil_socket_t fd)
{
    struct pollfd input = {.fd = fd, .events = POLLIN};
    char byte;

    return poll(&input, 1, 0) == 0 || recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) <= 0;
}

/* Of this source, or of any if it is NULL.  A request that has arrived, but not been read yet, is not lost. */
static struct http_conn *oldest_idle(struct http_server *server, struct http_source *source)
{
    struct list *all = source != NULL ? &source->idle : &server->idle, *node = all->next;

    for (int i = 0; i < HTTP_IDLE_LOOKS && node != all; i++, node = node->next) {
        struct http_conn *conn = source != NULL
                                     ? container_of(node, struct http_conn, idle_of_source)
                                     : container_of(node, struct http_conn, idle);

        if (http__is_silent(bufferevent_getfd(conn->bev)))
            return conn;
    }
    return NULL;
}

/* Age decides between an arrival and an idle connection, because the first bytes of a new client are still on
 * their way when the next one comes.  The descriptor of a connection is free at the end of this turn.  Until then
 * nobody else is accepted, so that there is never more than one too many for each listener. */
static bool close_oldest(struct http_server *server, struct http_source *source)
{
    struct http_conn *conn = oldest_idle(server, source);

    if (http__arrivals_close_one(server, source, conn != NULL ? conn->idle_since_us : UINT64_MAX))
        return true;
    if (conn == NULL)
        return false;
    http__conn_part(conn);
    http__listeners_pause(server);
    server->accepts_after_flush = true;
    return true;
}

/* Best effort: the client may have sent something already, and then sees a reset instead. */
void http__server_turn_away(struct http_server *server, evutil_socket_t fd, const char *why)
{
    static const char answer[] = "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\n"
                                 "Retry-After: 1\r\nConnection: close\r\n\r\n";

    server->stats.refused++;
    refusals_add(REFUSED_CLIENT);
    http__server_warn(server, why);
    if (!server->config.transport.is_encrypted)
        (void)send(fd, answer, sizeof(answer) - 1, MSG_DONTWAIT | MSG_NOSIGNAL);
    close(fd);
}

/* The new client counts in its source already, so that the source stays when its other one is closed. */
static bool make_room(struct http_server *server, struct http_source *source, const char **why_out)
{
    bool is_full =
        server->stats.connections + server->arrivals_count >= server->config.connections_max;
    bool is_source_full =
        source != NULL && source->connections > server->config.connections_per_ip_max;

    if (!is_full && !is_source_full)
        return true;
    *why_out = is_source_full ? "refused a connection: http.max_connections_per_ip is reached"
                              : "refused a connection: http.max_connections is reached";
    if (!close_oldest(server, is_source_full ? source : NULL))
        return false;
    http__server_warn(server, is_source_full ? "closed an idle connection for a new one: "
                                               "http.max_connections_per_ip is reached"
                                             : "closed an idle connection for a new one: "
                                               "http.max_connections is reached");
    return true;
}

/* The kernel lets each socket's buffers grow to megabytes, and charges them to the cgroup.  The nth
 * connection gets an nth of socket_bytes, so a few are fast, and many cost little more than the
 * minimum each.  Only unsent bytes are limited, because SO_SNDBUF would slow distant clients. */
static void limit_socket(const struct http_server *server, evutil_socket_t fd)
{
    /* With less than the kernel's default, the window may not hold a segment of loopback. */
    enum { RECEIVED_MIN = 128 << 10, UNSENT_MIN = 16 << 10, AUTOTUNED = 4 << 20 };
    uint64_t bytes = server->config.socket_bytes / (server->stats.connections + 1);
    int received, unsent;

    if (server->config.socket_bytes == 0 || bytes >= AUTOTUNED)
        return;
    received = (int)max_u64(bytes, RECEIVED_MIN) / 2; /* The kernel doubles it. */
    unsent = (int)max_u64(bytes, UNSENT_MIN);
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &received, sizeof(received));
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &unsent, sizeof(unsent));
}

struct http_conn *http__server_take(struct http_server *server,
                                    const struct http_transport *transport, evutil_socket_t fd,
                                    const struct sockaddr *from, struct http_source *source,
                                    uint64_t since_us)
{
    struct dkv_error err = {0};
    struct bufferevent *bev;
    struct http_conn *conn;
    int on = 1, status;

    /* Answers are written whole; the kernel has nothing to wait for. */
    setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &on, sizeof(on));
    limit_socket(server, fd);
    status = transport->wrap(transport->ctx, server->base, fd, &bev, &err);
    if (status != DKV_OK && status != DKV_PENDING) {
        http__source_leave(server, source);
        http__server_turn_away(server, fd, err.text);
        return NULL;
    }
    conn = http__conn_new(server, transport, bev);
    http__raise_user_timeout(conn, server->config.write_timeout_ms);
    conn->is_greeting = status == DKV_PENDING;
    conn->since_us = since_us;
    conn->source = source;
    /* Nothing was sent yet, so this is the age of the connection. */
    http__stall_update(conn, http__tcp_info(conn).tcpi_last_data_sent * UINT64_C(1000));
    address_format_host(from, conn->peer);
    server->stats.accepted++;
    server->stats.connections++;
    list_push(&server->open, &conn->link);
    http__conn_idles(conn);
    return conn;
}

void http__server_admit(struct http_server *server, evutil_socket_t fd, const struct sockaddr *sa,
                        size_t sa_len)
{
    struct sockaddr_storage room;
    struct http_source *source = source_of(server, address_plain(sa, &room));
    const char *why;

    if (source != NULL)
        source->connections++;
    if (!make_room(server, source, &why)) {
        http__source_leave(server, source);
        http__server_turn_away(server, fd, why);
    } else if (server->config.transport.is_encrypted) {
        http__arrival_add(server, fd, sa, sa_len, source);
    } else {
        (void)http__server_take(server, &server->config.transport, fd, sa, source, server->now_us);
    }
}

void http_server_adopt(struct http_server *server, evutil_socket_t fd)
{
    struct sockaddr_storage ss = {0};
    socklen_t len = sizeof(ss);

    http__now(server);
    (void)getpeername(fd, (struct sockaddr *)&ss, &len);
    http__server_admit(server, fd, (struct sockaddr *)&ss, sizeof(ss));
}
