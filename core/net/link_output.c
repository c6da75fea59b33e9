/* Keeps urgent frames from waiting behind values.
 *
 * Nothing can overtake what the transport or the kernel has taken.  So they get other frames in
 * bursts that the line carries in a short time, and the next only when less than one is unsent.
 * TCP_NOTSENT_LOWAT only wakes the loop: as a limit, it lets the kernel take 64 KiB more. */
#include "net/link_private.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "base/assert.h"
#include "base/minmax.h"
#include "net/frame.h"

enum {
    BURST_US = 25 * 1000,
    BURST_BYTES_MIN = 4200, /* With the headers of a part and of TLS, it fills three packets. */
    BURST_BYTES_MAX = 128 << 10,
    PART_BYTES_MAX = 64 << 10
};

size_t link__burst_bytes(const struct tcp_state *tcp)
{
    uint64_t bytes;

    if (tcp->rtt_us == 0 || tcp->window_bytes == 0)
        return BURST_BYTES_MAX;
    /* A short line that has not been filled yet seems fast, so two windows are the limit. */
    bytes = tcp->window_bytes * BURST_US / max_u64(tcp->rtt_us, BURST_US / 2);
    return (size_t)min_u64(max_u64(bytes, BURST_BYTES_MIN), BURST_BYTES_MAX);
}

static void renew_credit(struct link *link)
{
    struct link_pacing *pacing = &link->pacing;
    int fd = bufferevent_getfd(link->bev);
    struct tcp_state tcp = tcp_state_read(fd);
    size_t burst = link__burst_bytes(&tcp);
    uint64_t unsent = evbuffer_get_length(bufferevent_get_output(link->bev));

    if (pacing->low_water_bytes != burst &&
        setsockopt(fd, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){(int)burst}, sizeof(int)) == 0)
        pacing->low_water_bytes = burst;
    /* Without the option the socket stays writable, and waiting for it would spin. */
    if (pacing->low_water_bytes == burst)
        unsent += tcp.unsent_bytes;
    pacing->credit_bytes = unsent < burst ? burst : 0;
}

static void on_writable(evutil_socket_t fd, short what, void *arg)
{
    struct link *link = arg;

    (void)fd;
    (void)what;
    link->pacing.is_blocked = false;
}

void link__start_pacing(struct link *link)
{
    dkv_assert(link->pacing.writable == NULL);
    link->pacing.writable =
        event_new(link->config.base, bufferevent_getfd(link->bev), EV_WRITE, on_writable, link);
    dkv_assert(link->pacing.writable != NULL);
}

void link__stop_pacing(struct link *link)
{
    if (link->pacing.writable != NULL)
        event_free(link->pacing.writable);
    link->pacing = (struct link_pacing){0};
}

struct evbuffer *link_output(struct link *link, size_t payload_len, bool is_urgent)
{
    size_t waiting = evbuffer_get_length(link->waiting), len = FRAME_HEADER_BYTES + payload_len;
    struct evbuffer *output;

    if (link->state != LINK_READY)
        return NULL;
    output = bufferevent_get_output(link->bev);
    if (is_urgent && link->previous == NULL && len <= BURST_BYTES_MAX)
        return evbuffer_get_length(output) > link->config.queue_bytes_max ? NULL : output;
    if (evbuffer_get_length(output) + waiting > link->config.queue_bytes_max)
        return NULL;
    if (link->previous != NULL || waiting > 0)
        return link->waiting;
    if (len > link->pacing.credit_bytes)
        renew_credit(link);
    if (len > link->pacing.credit_bytes)
        return link->waiting;
    link->pacing.credit_bytes -= len;
    return output;
}

static void add_parts(struct link *link, struct evbuffer *output)
{
    struct link_pacing *pacing = &link->pacing;
    size_t len;

    if (pacing->is_blocked || evbuffer_get_length(link->waiting) == 0)
        return;
    if (pacing->credit_bytes == 0)
        renew_credit(link);
    if (pacing->credit_bytes == 0 && evbuffer_get_length(output) == 0)
        pacing->is_blocked = event_add(pacing->writable, NULL) == 0;
    while ((len = (size_t)min_u64(evbuffer_get_length(link->waiting), pacing->credit_bytes)) > 0) {
        struct buf part = {.len = (size_t)min_u64(len, PART_BYTES_MAX)};

        part.data = evbuffer_pullup(link->waiting, (ev_ssize_t)part.len);
        dkv_assert(part.data != NULL);
        frame_add(output, FRAME_PART, &part);
        (void)evbuffer_drain(link->waiting, part.len);
        pacing->credit_bytes -= part.len;
    }
}

/* The loop calls this after every pass, so what waits follows as soon as there is room. */
void link_flush(struct link *link)
{
    struct evbuffer *output = link->bev == NULL ? NULL : bufferevent_get_output(link->bev);
    int status = DKV_OK;

    while (output != NULL && link->previous == NULL && status == DKV_OK) {
        add_parts(link, output);
        if (evbuffer_get_length(output) == 0)
            return;
        status = transport_flush(link->config.transport, link->bev);
    }
}
