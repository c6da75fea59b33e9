/* Watches on which connections bytes arrive, and tells their senders (see link_keepalive.c). */
#include "net/inbound_private.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <sys/ioctl.h>

#include "net/tcp_state.h"

enum { TICK_US = 100 * 1000, STALE_US = 1000 * 1000 };

static void pong(struct connection *c)
{
    c->is_pong_due = false;
    if (evbuffer_get_length(bufferevent_get_output(c->bev)) > 0)
        return;
    inbound__send(c, FRAME_PONG, &(struct buf){.data = (uint8_t[1]){0}});
    /* After a reply the kernel delays its ACKs, which would spoil the peer's round-trip time. */
    (void)setsockopt(bufferevent_getfd(c->bev), IPPROTO_TCP, TCP_QUICKACK, &(int){1}, sizeof(int));
}

static bool is_readable(const struct connection *c)
{
    int bytes = 0;

    return ioctl(bufferevent_getfd(c->bev), FIONREAD, &bytes) == 0 && bytes > 0;
}

static void watch(struct connection *c)
{
    uint32_t segments = tcp_state_read(bufferevent_getfd(c->bev)).segments_received;
    /* Bytes behind a lost packet, or in an unfinished TLS record, cannot be read yet. */
    bool is_held_up = !c->was_read && segments != c->segments_received && !is_readable(c);
    bool has_arrived = c->was_read || is_held_up;

    if (c->was_read && c->is_frame_timed) {
        if (c->frame_left_us < TICK_US) {
            inbound__close_because(c, "a frame did not end in time");
            return;
        }
        c->frame_left_us -= TICK_US;
    }
    if (is_held_up)
        inbound__report_sending(c);
    c->was_read = false;
    c->segments_received = segments;
    c->silent_us = has_arrived ? 0 : c->silent_us + TICK_US;
    c->is_pong_due |= has_arrived && c->wants_pongs;
    c->has_just_ponged = c->is_pong_due && !c->has_just_ponged;
    if (c->has_just_ponged)
        pong(c);
}

void inbound__on_tick(evutil_socket_t fd, short what, void *arg)
{
    struct inbound *inbound = arg;

    (void)fd;
    (void)what;
    FOR_EACH (connection, c, &inbound->connections, link) {
        if (c->is_greeted)
            watch(c);
    }
    if (inbound->count == 0)
        (void)event_del(inbound->tick);
}

/* The reset of a connection that the peer has replaced is lost like the rest of its packets. */
static void close_stalest(struct inbound *inbound, uint64_t from)
{
    struct connection *stalest = NULL;
    uint32_t count = 0;

    FOR_EACH (connection, c, &inbound->connections, link) {
        if (!c->is_greeted || c->from != from)
            continue;
        count++;
        if (!c->was_read && c->silent_us > (stalest == NULL ? STALE_US : stalest->silent_us))
            stalest = c;
    }
    if (count > INBOUND_PER_PEER && stalest != NULL)
        inbound__close_because(stalest, "it is silent, and the peer has made newer ones");
}

void inbound__start_keepalive(struct connection *c)
{
    close_stalest(c->inbound, c->from);
    if (!evtimer_pending(c->inbound->tick, NULL))
        (void)event_add(c->inbound->tick, &(struct timeval){.tv_usec = TICK_US});
}
