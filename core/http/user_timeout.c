/* TCP_USER_TIMEOUT of clients.  The transport sets it to detect dead hosts, but it also ends a client
 * that only pauses reading.  Where the server allows a longer pause, it raises the time-out and
 * detects dead hosts itself. */
#include <event2/bufferevent.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "base/minmax.h"
#include "http/connection.h"
#include "http/server.h"

enum { UNANSWERED_MAX = 3 };

static void set_user_timeout(const struct http_conn *conn, uint32_t timeout_ms)
{
    (void)setsockopt(bufferevent_getfd(conn->bev), IPPROTO_TCP, TCP_USER_TIMEOUT, &timeout_ms,
                     sizeof(timeout_ms));
}

void http__raise_user_timeout(struct http_conn *conn, uint32_t timeout_ms)
{
    evutil_socket_t fd = bufferevent_getfd(conn->bev);
    uint32_t present_ms = 0;
    socklen_t len = sizeof(present_ms);

    if (getsockopt(fd, IPPROTO_TCP, TCP_USER_TIMEOUT, &present_ms, &len) != 0 || present_ms == 0 ||
        present_ms >= timeout_ms)
        return;
    if (conn->user_timeout_ms == 0)
        conn->user_timeout_ms = present_ms;
    set_user_timeout(conn, timeout_ms);
}

void http__lower_user_timeout(const struct http_conn *conn)
{
    uint32_t write_timeout_ms = conn->server->config.write_timeout_ms;

    if (conn->user_timeout_ms != 0)
        set_user_timeout(conn, (uint32_t)max_u64(conn->user_timeout_ms, write_timeout_ms));
}

struct tcp_info http__tcp_info(const struct http_conn *conn)
{
    struct tcp_info info = {0};
    socklen_t len = sizeof(info);

    (void)getsockopt(bufferevent_getfd(conn->bev), IPPROTO_TCP, TCP_INFO, &info, &len);
    return info;
}

/* The host of a paused reader answers each probe and retransmission, however rare they are. */
static bool is_unresponsive(const struct tcp_info *info)
{
    return info->tcpi_probes >= UNANSWERED_MAX ||
           (info->tcpi_retransmits >= UNANSWERED_MAX &&
            info->tcpi_last_ack_recv > info->tcpi_last_data_sent);
}

/* It takes two checks, because the age of the last ACK includes the idle time before an outage. */
bool http__is_host_dead(struct http_conn *conn, uint64_t now_us)
{
    uint64_t passed_ms = (now_us - conn->host_checked_us) / 1000;
    struct tcp_info info;

    if (conn->user_timeout_ms == 0 || passed_ms < conn->user_timeout_ms)
        return false;
    info = http__tcp_info(conn);
    if (conn->was_unresponsive && info.tcpi_last_ack_recv > passed_ms)
        return true;
    conn->was_unresponsive = is_unresponsive(&info);
    conn->host_checked_us = now_us;
    return false;
}
