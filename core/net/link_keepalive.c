/* Replaces a connection that has gone silent.
 *
 * After a ping, the peer sends pongs for as long as any bytes reach it.  When they stop, the link
 * dials a standby connection.  It gives up the old one, and the frames in it, only if the standby
 * gets pongs and the old one still gets none.  A paused peer or a full queue delays both alike. */
#include "net/link_private.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <sys/ioctl.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "net/frame.h"

enum {
    TICK_US = 250 * 1000,
    SILENCE_US = 1000 * 1000,
    /* A line is lossy if TCP has recovered from two losses within this time. */
    LOSS_MEMORY_US = 10 * 1000 * 1000,
    TUNNEL_SEGMENT_BYTES = 1200,
    SEGMENT_BYTES_MIN = 536,
    LITTLE_USED_BYTES = 32 << 10
};

static void ping(struct link *link)
{
    struct evbuffer *output = bufferevent_get_output(link->bev);

    if (evbuffer_get_length(output) == 0)
        frame_add(output, FRAME_PING, &(struct buf){.data = (uint8_t[1]){0}});
    link_flush(link);
}

void link__shrink_segments(struct link *link)
{
    link->segment_bytes = link->segment_bytes == 0 ? TUNNEL_SEGMENT_BYTES : SEGMENT_BYTES_MIN;
}

static bool is_lossy(const struct link_keepalive *k)
{
    return k->loss_us > LOSS_MEMORY_US;
}

/* Where large packets vanish, small ones pass them, and a new connection soon stalls too. */
static bool suspects_mtu(const struct link *link, const struct tcp_state *tcp)
{
    bool is_overtaken = tcp->segments_sacked > 0 && link->segment_bytes == 0;
    bool stalls_again = link->keepalive.is_replacement && tcp->acked_bytes < LITTLE_USED_BYTES;
    int queued = 0;

    return (is_overtaken || stalls_again) && !is_lossy(&link->keepalive) &&
           ioctl(bufferevent_getfd(link->bev), TIOCOUTQ, &queued) == 0 &&
           queued > TUNNEL_SEGMENT_BYTES;
}

static void dial_standby(struct link *link, const struct tcp_state *tcp)
{
    struct link *standby = link__new_sibling(link, link->address, link->other_address);

    standby->config.note = NULL;
    standby->last_good = link->last_good;
    standby->is_standby = true;
    if (suspects_mtu(link, tcp)) {
        standby->segment_bytes = link->segment_bytes;
        link__shrink_segments(standby);
    }
    link->keepalive.standby = standby;
    link->keepalive.acked_bytes = tcp->acked_bytes;
}

/* On a lossy line, TCP may need several retransmissions, each after twice the time. */
static uint64_t silence_max_us(uint64_t rtt_us, bool may_be_loss)
{
    return may_be_loss ? SILENCE_US * 3 / 2 + 24 * rtt_us : SILENCE_US + 4 * rtt_us;
}

/* If TCP still gets acknowledgements, either a proxy hangs or only the pongs were lost. */
static bool is_overdue(const struct link_keepalive *k, const struct tcp_state *tcp)
{
    return k->silent_us >= silence_max_us(max_u64(tcp->rtt_us, link_rtt_us(k->standby)),
                                          is_lossy(k) || tcp->acked_bytes != k->acked_bytes);
}

static void judge_silence(struct link *link, const struct tcp_state *tcp)
{
    struct link_keepalive *k = &link->keepalive;

    if (k->standby == NULL) {
        if (k->silent_us + TICK_US > SILENCE_US + min_u64(2 * tcp->rtt_us, SILENCE_US))
            dial_standby(link, tcp);
    } else if (k->standby->keepalive.silent_us >= silence_max_us(link_rtt_us(k->standby), false)) {
        link_free(&k->standby);
    } else if (k->standby->keepalive.is_supported && is_overdue(k, tcp)) {
        link__continue_on_standby(link);
        k->is_supported = k->is_replacement = true;
    }
}

static void track_losses(struct link_keepalive *k, const struct tcp_state *tcp)
{
    k->loss_us -= min_u64(k->loss_us, TICK_US);
    if (tcp->retransmissions != k->retransmissions)
        k->loss_us = min_u64(k->loss_us, LOSS_MEMORY_US) + LOSS_MEMORY_US;
    k->retransmissions = tcp->retransmissions;
}

/* Time is counted in ticks, so that a pause of this process is not the peer's silence. */
static void on_tick(evutil_socket_t fd, short what, void *arg)
{
    struct link *link = arg;
    struct link_keepalive *k = &link->keepalive;
    struct tcp_state tcp = tcp_state_read(bufferevent_getfd(link->bev));

    (void)fd;
    (void)what;
    dkv_assert(link->state == LINK_READY);
    link->pacing.credit_bytes = 0; /* The line's rate may have changed. */
    if (k->has_new_pong || link->previous != NULL) {
        k->has_new_pong = false;
        k->silent_us = 0;
        track_losses(k, &tcp);
        link_free(&k->standby);
        return;
    }
    k->silent_us += TICK_US;
    ping(link);
    if (k->is_supported && link->config.lost != NULL)
        judge_silence(link, &tcp);
}

void link__start_keepalive(struct link *link)
{
    dkv_assert(link->keepalive.tick == NULL);
    link->keepalive.tick = event_new(link->config.base, -1, EV_PERSIST, on_tick, link);
    dkv_assert(link->keepalive.tick != NULL);
    (void)event_add(link->keepalive.tick, &(struct timeval){.tv_usec = TICK_US});
    ping(link);
}

void link__stop_keepalive(struct link *link)
{
    if (link->keepalive.tick != NULL)
        event_free(link->keepalive.tick);
    link_free(&link->keepalive.standby);
    link->keepalive = (struct link_keepalive){0};
}
