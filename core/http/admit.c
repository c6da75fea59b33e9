/* Who may connect: so many clients in all and so many from one address.  At a limit, the connection
 * that has been idle longest makes room.  If there is none, or one client holds nearly all, the client
 * with the most connections loses one or is refused. */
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
#include "overload/warning.h"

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
    struct http_source wanted = {0}, *source;
    void *found;

    wanted.ip_len = address_of(sa, wanted.ip);
    if (wanted.ip_len == 0 || server->config.connections_per_ip_max == 0)
        return NULL;
    found = tfind(&wanted, &server->per_ip, by_ip);
    if (found != NULL)
        return *(struct http_source **)found;
    source = xcalloc(1, sizeof(*source));
    *source = wanted;
    pool_init(&source->connections, POOL_ADDRESS, server->config.connections_per_ip_max);
    found = tsearch(source, &server->per_ip, by_ip);
    dkv_assert(found != NULL); /* there is memory for a node of the tree */
    return source;
}

void http__source_leave(struct http_server *server, struct pool_holder *holder,
                        struct http_source *source)
{
    pool_add(&server->connections, holder, -1);
    if (source != NULL)
        pool_add(&source->connections, holder, -1);
    pool_holder_unref(holder);
    if (source == NULL || source->connections.used > 0)
        return;
    (void)tdelete(source, &server->per_ip, by_ip);
    free(source);
}

/* A transport may leave bytes in the socket until more have come (SO_RCVLOWAT).  poll() does not count them. */
bool http__is_silent(evutil_socket_t fd)
{
    struct pollfd input = {.fd = fd, .events = POLLIN};
    char byte;

    return poll(&input, 1, 0) == 0 || recv(fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) <= 0;
}

/* A request that has arrived, but has not been read yet, is not lost. */
static bool may_close(const struct http_conn *conn)
{
    return !pool_holder_is_busy(conn->holder) && !conn->is_lingering &&
           http__is_silent(bufferevent_getfd(conn->bev));
}

/* The descriptor of a connection is free at the end of this turn.  Until then nobody else is
 * accepted, so that there is never more than one too many for each listener. */
static void close_for_newcomer(struct http_conn *conn, const struct pool *pool)
{
    struct http_server *server = conn->server;

    http__server_warn(server, "closed an idle connection for a new one: a limit is reached");
    overload_log_close(pool, conn->holder, "a new connection takes its place");
    http__conn_part(conn);
    http__listeners_pause(server);
    server->accepts_after_flush = true;
}

/* Whether one client leaves the others less than an eighth of the limit. */
static bool is_monopolized(struct http_server *server, const struct pool *pool,
                           const struct pool_holder *newcomer)
{
    enum { OTHERS_PART = 8 };
    uint64_t most = pool_client_held(pool, newcomer);

    FOR_EACH (http_conn, conn, &server->open, link)
        most = max_u64(most, pool_client_held(pool, conn->holder));
    return most > pool->limit - pool->limit / OTHERS_PART;
}

/* The size of a client does not count here.  A proxy is the largest, and its connections are idle
 * only for the moment before a request, which a close would lose. */
static bool close_longest_idle(struct http_server *server, struct pool *pool)
{
    enum { IDLE_MIN_US = 1000 * 1000 };
    struct http_conn *found = NULL;

    FOR_EACH (http_conn, conn, &server->open, link) {
        if ((found == NULL || conn->idle_since_us < found->idle_since_us) &&
            pool_client_held(pool, conn->holder) > 0 && http__conn_is_idle(conn) && may_close(conn))
            found = conn;
    }
    if (found == NULL || server->now_us < found->idle_since_us + IDLE_MIN_US)
        return false;
    if (!http__arrivals_close_one(server, pool, 1, found->idle_since_us))
        close_for_newcomer(found, pool);
    return true;
}

/* The pause keeps watchers that reconnect at once from replacing each other at full speed. */
static bool is_replaceable(const struct http_conn *conn, const struct pool *pool)
{
    enum { PAUSE_US = 1000 * 1000 };
    bool is_excess = conn->holder->overdrawn != NULL && pool->used > pool->limit + 1;

    return http__conn_is_idle(conn) || ((is_excess || conn->head_since_us != 0) &&
                                        conn->server->now_us >= conn->idle_since_us + PAUSE_US);
}

/* The quietest connection of the largest client that has *held or more, which it sets. */
static struct http_conn *find_quietest(struct http_server *server, struct pool *pool,
                                       uint64_t *held, bool must_be_idle)
{
    struct http_conn *found = NULL;

    FOR_EACH (http_conn, conn, &server->open, link) {
        uint64_t has = pool_client_held(pool, conn->holder);

        if (has < *held ||
            (has == *held && found != NULL && conn->idle_since_us >= found->idle_since_us) ||
            (must_be_idle && !is_replaceable(conn, pool)) || !may_close(conn))
            continue;
        found = conn;
        *held = has;
    }
    return found;
}

/* Among clients of one size, age decides between an arrival and an idle connection, because the first
 * bytes of a new client are still on their way when the next one comes. */
static bool close_one(struct http_server *server, struct pool_holder *newcomer, uint64_t held,
                      bool must_be_idle)
{
    struct pool *pool = newcomer->overdrawn;
    struct http_conn *conn = find_quietest(server, pool, &held, must_be_idle);

    if (http__arrivals_close_one(server, pool, held + 1, UINT64_MAX) ||
        http__arrivals_close_one(server, pool, held,
                                 conn != NULL ? conn->idle_since_us : UINT64_MAX))
        return true;
    if (conn == NULL)
        return false;
    newcomer->overdrawn = conn->holder->overdrawn != NULL ? pool : NULL;
    close_for_newcomer(conn, pool);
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

/* The new connection counts already.  If its client is small, it exceeds the limit rather than
 * ending a watch, because it may yet prove to be of the largest client.  A few others do too,
 * because a probe or another program on a leaking host has the same address. */
static bool make_room(struct http_server *server, struct pool *pool, struct pool_holder *holder)
{
    enum { EXCESS_PART = 16 };
    uint64_t own = pool_client_held(pool, holder), large = max_u64(own, pool_fair_share(pool));
    const struct pool *all = &server->connections;
    bool is_small;

    if (!is_monopolized(server, pool, holder) && close_longest_idle(server, pool))
        return true;
    holder->overdrawn = pool;
    if (close_one(server, holder, large, true))
        return true;
    pool_add(pool, holder, -1);
    is_small = pool_admits(pool, holder, 1);
    pool_add(pool, holder, 1);
    if ((is_small || pool->used <= pool->limit + pool->limit / EXCESS_PART) &&
        all->used <= all->limit + server->config.spare_descriptors)
        return true;
    return (is_small && close_one(server, holder, large + 1, false)) ||
           close_one(server, holder, max_u64(own - 1, 1), true);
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
                                    struct pool_holder *holder, struct http_source *source,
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
        http__source_leave(server, holder, source);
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
    conn->holder = holder;
    server->stats.accepted++;
    server->stats.connections++;
    list_push(&server->open, &conn->link);
    return conn;
}

void http__server_admit(struct http_server *server, evutil_socket_t fd, const struct sockaddr *sa)
{
    struct sockaddr_storage room;
    struct http_source *source = source_of(server, address_plain(sa, &room));
    struct pool_holder *holder = pool_holder_new(server->config.overload, sa);
    struct pool *pool = &server->connections;

    pool_add(pool, holder, 1);
    if (source != NULL)
        pool_add(&source->connections, holder, 1);
    if (source != NULL && source->connections.used > source->connections.limit)
        pool = &source->connections;
    if (pool->used > pool->limit && !make_room(server, pool, holder)) {
        overload_log_refusal(pool, holder);
        http__server_turn_away(server, fd,
                               pool->kind == POOL_ADDRESS
                                   ? "refused a connection: http.max_connections_per_ip is reached"
                                   : "refused a connection: http.max_connections is reached");
        http__source_leave(server, holder, source);
    } else if (server->config.transport.is_encrypted) {
        http__arrival_add(server, fd, holder, source);
    } else {
        (void)http__server_take(server, &server->config.transport, fd, holder, source,
                                server->now_us);
    }
}
