/* Dials one address, and decides how long to wait for it. */
#include "net/link_private.h"

#include <errno.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <netdb.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/minmax.h"

enum { EXTRA_TIMEOUTS_MAX = 4 };

static void wait_for_peer(struct link *link)
{
    uint64_t us = link->config.redial_us;

    if (us == 0 || us > link->time_left_us)
        us = link->time_left_us;
    link->time_left_us -= us;
    (void)event_add(link->timer, &(struct timeval){.tv_sec = (time_t)(us / 1000000),
                                                   .tv_usec = (suseconds_t)(us % 1000000)});
}

void link__start_timeout(struct link *link)
{
    link->time_left_us = link->config.connect_timeout_us;
    link->is_extended = false;
    wait_for_peer(link);
}

/* The SYN announces the size, so the socket must exist before libevent connects it. */
static void limit_segments(struct link *link)
{
    int fd = socket(link->at->ai_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);

    if (fd >= 0 &&
        (setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &link->segment_bytes, sizeof(int)) != 0 ||
         bufferevent_setfd(link->bev, fd) != 0))
        (void)close(fd);
}

static void dial(struct link *link)
{
    struct dkv_transport *transport = link->config.transport;
    struct dkv_error err = {0};
    int status = transport->ops->wrap(transport, link->config.base, -1, DKV_ROLE_PEER_CLIENT,
                                      link->peer_name, &link->bev, &err);

    if (status != DKV_OK && status != DKV_PENDING) {
        link->bev = NULL;
        link__drop(link, err.text[0] != '\0' ? err.text : status_text(status));
        return;
    }
    link->bev = transport_adapt(link->bev);
    link->state = LINK_CONNECTING;
    link__set_callbacks(link);
    if (link->segment_bytes != 0)
        limit_segments(link);
    (void)bufferevent_enable(link->bev, EV_READ);
    if (transport_connect(link->bev, link->at->ai_addr, (int)link->at->ai_addrlen) != 0 &&
        link->bev != NULL)
        link__drop(link, strerror(errno));
}

void link__connect(struct link *link)
{
    link__start_timeout(link);
    dial(link);
}

void link__keep_dial(struct link *link, struct bufferevent *bev)
{
    dkv_assert(bev == link->bev || bev == link->first_dial);
    if (link->first_dial != NULL)
        bufferevent_free(bev == link->bev ? link->first_dial : link->bev);
    link->first_dial = NULL;
    link->bev = bev;
}

static bool is_unanswered(struct bufferevent *bev)
{
    struct sockaddr_storage peer;
    socklen_t len = sizeof(peer);

    return getpeername(bufferevent_getfd(bev), (struct sockaddr *)&peer, &len) != 0 &&
           errno == ENOTCONN;
}

/* The kernel repeats a lost SYN only after a second or more.  By then an emptied peer that has just
 * come up would have founded a cluster of its own.  The first dial stays open, because its answer
 * may only be far away. */
static void redial(struct link *link)
{
    if (link->time_left_us == 0) {
        link->retry_ms = LINK_RETRY_FIRST_MS;
        link__drop(link, "no answer in time");
        return;
    }
    if (link->first_dial == NULL)
        link->first_dial = link->bev;
    else
        bufferevent_free(link->bev);
    link->bev = NULL;
    wait_for_peer(link);
    dial(link);
}

/* The round trip does not show a starved peer or the line behind a proxy, so failures add time too. */
static void wait_for_handshake(struct link *link)
{
    if (link->time_left_us == 0 && !link->is_extended) {
        link->is_extended = true;
        link->time_left_us =
            tcp_state_handshake_us(bufferevent_getfd(link->bev)) +
            min_u64(link->handshake_timeouts, EXTRA_TIMEOUTS_MAX) * link->config.connect_timeout_us;
    }
    if (link->time_left_us > 0) {
        wait_for_peer(link);
        return;
    }
    link->handshake_timeouts++;
    /* The certificates of a TLS handshake need large packets. */
    if (link->is_standby && link->state == LINK_CONNECTING)
        link__shrink_segments(link);
    link__drop(link, "no answer in time");
}

void link__on_timeout(struct link *link)
{
    if (link->first_dial != NULL && !is_unanswered(link->first_dial))
        link__keep_dial(link, link->first_dial);
    if (link->state == LINK_CONNECTING && link->config.redial_us != 0 && is_unanswered(link->bev)) {
        redial(link);
    } else {
        link__keep_dial(link, link->bev);
        wait_for_handshake(link);
    }
}

uint64_t link_handshake_us(const struct link *link)
{
    struct bufferevent *bev = link->bev;

    if (link->state != LINK_CONNECTING && link->state != LINK_GREETING)
        return 0;
    if (link->first_dial != NULL && !is_unanswered(link->first_dial))
        bev = link->first_dial;
    return tcp_state_handshake_us(bufferevent_getfd(bev));
}
