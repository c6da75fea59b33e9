#include "net/links.h"

#include <event2/event.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/minmax.h"

enum { INBOUND_OTHERS = 8 };

/* Certificates that expire end connections within a minute. */
enum { CHECK_NAMES_S = 20 };

enum { TRY_ORIGINS_US = 250 * 1000 };

struct peer {
    uint64_t id;
    struct link *link;
    struct links_traffic traffic;
    uint64_t sampled_bytes;          /* sent before the last sample of the round-trip time */
    struct dkv_certificate_id shown; /* when the peer called last */
    bool is_outdated;
    struct link *successor; /* of an outdated link, while that is ready */
};

struct links {
    struct links_config config;
    struct inbound *inbound;
    struct event *check_names, *try_origins;
    struct peer peers[LINKS_MAX];
    uint32_t count;
    struct link *probe;              /* NULL: none runs */
    struct link *calls[MEMBERS_MAX]; /* of links_call */
    uint32_t calls_count;
};

static struct peer *find(const struct links *links, uint64_t peer_id)
{
    for (uint32_t i = 0; i < links->count; i++) {
        if (links->peers[i].id == peer_id)
            return (struct peer *)(uintptr_t)&links->peers[i];
    }
    return NULL;
}

static void on_check_names(evutil_socket_t fd, short what, void *arg)
{
    struct links *links = arg;

    (void)fd;
    (void)what;
    links_check_names(links);
}

static void on_try_origins(evutil_socket_t fd, short what, void *arg)
{
    struct links *links = arg;

    (void)fd;
    (void)what;
    for (uint32_t i = 0; i < links->count; i++)
        link_try_origin(links->peers[i].link, inbound_origin(links->inbound, links->peers[i].id));
}

void links_check_names(struct links *links)
{
    for (uint32_t i = 0; i < links->count; i++) {
        link_check_name(links->peers[i].link);
        if (links->peers[i].successor != NULL)
            link_check_name(links->peers[i].successor);
    }
    inbound_check_names(links->inbound);
}

/* A peer that calls with a new certificate also answers with it.  Only a change counts, or this
 * node would dial again and again while the peer still calls with its old one. */
static bool note_certificate(struct peer *peer, const struct dkv_certificate *shown)
{
    if (shown == NULL || !link_is_ready(peer->link) ||
        memcmp(&shown->id, &peer->shown, sizeof(shown->id)) == 0)
        return false;
    peer->shown = shown->id;
    return memcmp(&shown->id, &link_certificate(peer->link)->id, sizeof(shown->id)) != 0;
}

void links_renew(struct links *links, bool has_new_certificate)
{
    for (uint32_t i = 0; i < links->count; i++) {
        struct peer *peer = &links->peers[i];
        bool has_changed = note_certificate(peer, inbound_certificate(links->inbound, peer->id)) ||
                           has_new_certificate;

        peer->is_outdated |= has_changed;
        if (has_changed || !link_is_ready(peer->link))
            link_free(&peer->successor);
        if (peer->is_outdated && peer->successor == NULL && link_is_ready(peer->link))
            peer->successor = link_new_successor(peer->link);
    }
}

void links_each_certificate(const struct links *links, proof_certificate_fn *each, void *ctx)
{
    for (uint32_t i = 0; i < links->count; i++) {
        const struct link *link = links->peers[i].link;

        if (link_is_ready(link) && link_certificate(link)->not_after != 0)
            each(ctx, link_certificate(link));
    }
    inbound_each_certificate(links->inbound, each, ctx);
}

int links_open(const struct links_config *config, struct links **links_out, struct dkv_error *err)
{
    struct links *links = xcalloc(1, sizeof(*links));
    struct inbound_config inbound = {.base = config->base,
                                     .transport = config->transport,
                                     .connections_max =
                                         config->members_count * INBOUND_PER_PEER + INBOUND_OTHERS,
                                     .ctx = config->ctx,
                                     .name_of = config->name_of,
                                     .greet = config->greet,
                                     .frame = config->frame,
                                     .sending = config->sending,
                                     .note = config->note};
    int status;

    links->config = *config;
    status = inbound_open(&inbound, config->listen_address, &links->inbound, err);
    if (status != DKV_OK) {
        free(links);
        return status;
    }
    links->check_names = event_new(config->base, -1, EV_PERSIST, on_check_names, links);
    dkv_assert(links->check_names != NULL); /* libevent got xmalloc */
    (void)event_add(links->check_names, &(struct timeval){.tv_sec = CHECK_NAMES_S});
    links->try_origins = event_new(config->base, -1, EV_PERSIST, on_try_origins, links);
    dkv_assert(links->try_origins != NULL);
    (void)event_add(links->try_origins, &(struct timeval){.tv_usec = TRY_ORIGINS_US});
    *links_out = links;
    return DKV_OK;
}

void links_close(struct links **links)
{
    struct links *c = *links;

    if (c == NULL)
        return;
    *links = NULL;
    for (uint32_t i = 0; i < c->count; i++) {
        link_free(&c->peers[i].link);
        link_free(&c->peers[i].successor);
    }
    link_free(&c->probe);
    links_end_calls(c);
    event_free(c->check_names);
    event_free(c->try_origins);
    inbound_close(&c->inbound);
    free(c);
}

static struct link_config configure_link(struct links *links, uint64_t peer_id, const char *name,
                                         const char *address)
{
    return (struct link_config){.env = links->config.env,
                                .base = links->config.base,
                                .transport = links->config.transport,
                                .hello = &links->config.hello,
                                .peer_id = peer_id,
                                .peer_name = name,
                                .address = address,
                                .is_joining = links->config.is_joining,
                                .queue_bytes_max = links->config.queue_bytes_max,
                                .connect_timeout_us = links->config.connect_timeout_us,
                                .redial_us = links->config.redial_us,
                                .ctx = links->config.ctx,
                                .complete = links->config.complete,
                                .check_welcome = links->config.check_welcome,
                                .ready = links->config.ready,
                                .lost = links->config.lost,
                                .refused = links->config.refused,
                                .note = links->config.note};
}

void links_add(struct links *links, uint64_t peer_id, const char *name, const char *address,
               const char *other_address)
{
    struct link_config link = configure_link(links, peer_id, name, address);

    dkv_assert(links->count < LINKS_MAX);
    dkv_assert(find(links, peer_id) == NULL);
    link.other_address = other_address;
    links->peers[links->count++] = (struct peer){.id = peer_id, .link = link_new(&link)};
}

static void decline_welcome(void *ctx, uint64_t peer_id, struct net_hello_answer *answer)
{
    (void)ctx;
    (void)peer_id;
    answer->verdict = NET_LATER;
}

void links_call(struct links *links, const char *name, const char *address)
{
    struct link_config link = configure_link(links, 0, name, address);

    if (links->calls_count == MEMBERS_MAX)
        return;
    link.check_welcome = decline_welcome;
    link.note = NULL;
    links->calls[links->calls_count++] = link_new(&link);
}

void links_end_calls(struct links *links)
{
    while (links->calls_count > 0)
        link_free(&links->calls[--links->calls_count]);
}

void links_move(struct links *links, uint64_t peer_id, const char *address)
{
    struct peer *peer = find(links, peer_id);

    dkv_assert(peer != NULL);
    link_move(peer->link, address);
}

void links_reset_backoff(struct links *links, uint64_t peer_id)
{
    for (uint32_t i = 0; i < links->count; i++) {
        if (peer_id == 0 || links->peers[i].id == peer_id)
            link_reset_backoff(links->peers[i].link);
    }
}

void links_remove(struct links *links, uint64_t peer_id)
{
    struct peer *peer = find(links, peer_id);

    dkv_assert(peer != NULL);
    link_free(&peer->link);
    link_free(&peer->successor);
    inbound_close_from(links->inbound, peer_id);
    *peer = links->peers[--links->count];
}

uint64_t links_peer_at(const struct links *links, uint32_t i)
{
    return i < links->count ? links->peers[i].id : 0;
}

uint64_t links_handshake_us(const struct links *links)
{
    uint64_t us = 0;

    for (uint32_t i = 0; i < links->count; i++)
        us = max_u64(us, link_handshake_us(links->peers[i].link));
    return us;
}

void links_tell_lost(const struct links *links, char *text_out, size_t size)
{
    text_out[0] = '\0';
    for (uint32_t i = 0; i < links->count; i++) {
        const char *lost = link_lost(links->peers[i].link);
        size_t used = strlen(text_out);

        if (lost[0] != '\0')
            snprintf(text_out + used, size - used, "%s%s", used > 0 ? "; " : "", lost);
    }
}

uint64_t links_unsent_bytes(const struct links *links, uint64_t peer_id)
{
    const struct peer *peer = find(links, peer_id);

    return peer != NULL ? link_unsent_bytes(peer->link) : 0;
}

bool links_is_ready(const struct links *links, uint64_t peer_id)
{
    const struct peer *peer = find(links, peer_id);

    return peer != NULL && link_is_ready(peer->link);
}

const struct dkv_certificate *links_certificate(const struct links *links, uint64_t peer_id)
{
    const struct peer *peer = find(links, peer_id);

    return peer != NULL && link_is_ready(peer->link) ? link_certificate(peer->link) : NULL;
}

bool links_send(struct links *links, uint64_t peer_id, enum frame_type type,
                const struct buf *payload, bool is_urgent)
{
    struct peer *peer = find(links, peer_id);
    struct evbuffer *output =
        peer == NULL ? NULL : link_output(peer->link, payload->len, is_urgent);

    if (output == NULL) {
        if (peer != NULL)
            peer->traffic.dropped_frames++;
        return false;
    }
    frame_add(output, type, payload);
    peer->traffic.sent_bytes += FRAME_HEADER_BYTES + payload->len;
    return true;
}

void links_measure(const struct links *links, uint64_t peer_id, uint64_t *rtt_us_out,
                   struct links_traffic *traffic_out)
{
    const struct peer *peer = find(links, peer_id);

    *rtt_us_out = peer == NULL ? 0 : link_rtt_us(peer->link);
    *traffic_out = peer == NULL ? (struct links_traffic){0} : peer->traffic;
}

void links_count_received(struct links *links, uint64_t peer_id, size_t payload_len)
{
    struct peer *peer = find(links, peer_id);

    if (peer != NULL)
        peer->traffic.received_bytes += FRAME_HEADER_BYTES + payload_len;
}

/* TCP measures only while it sends, so an idle link would repeat an old value. */
void links_sample_rtt(struct links *links)
{
    for (uint32_t i = 0; i < links->count; i++) {
        struct peer *peer = &links->peers[i];
        uint64_t rtt_us = link_rtt_us(peer->link);

        if (rtt_us != 0 && peer->sampled_bytes != peer->traffic.sent_bytes)
            histogram_observe(&peer->traffic.rtt, rtt_us);
        peer->sampled_bytes = peer->traffic.sent_bytes;
    }
}

void links_flush(struct links *links)
{
    for (uint32_t i = 0; i < links->count; i++) {
        struct peer *peer = &links->peers[i];

        link_flush(peer->link);
        if (peer->successor != NULL && link_take_over(peer->link, &peer->successor))
            peer->is_outdated = false;
    }
}

bool links_probe(struct links *links, uint64_t peer_id, const char *name, const char *address,
                 uint32_t *verdict_out, const char **why_out)
{
    if (links->probe == NULL) {
        struct link_config link = configure_link(links, peer_id, name, address);

        link.ready = link.lost = NULL;
        link.refused = NULL;
        links->probe = link_new(&link);
    }
    *why_out = link_lost(links->probe);
    return link_verdict(links->probe, verdict_out);
}

void links_end_probe(struct links *links)
{
    link_free(&links->probe);
}
