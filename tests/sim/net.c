/* The network, as the links of the daemon show it: each node makes a connection to each other one, which
 * begins with a greeting, keeps the order of its frames, and breaks when they do not arrive for long. */
#include "replica/internal.h"
#include "world.h"

#include <stdio.h>
#include <string.h>

#include "clusters.h"
#include "endpoint.h"
#include "raft/message.h"
#include "replica/wire.h"

enum {
    CONNECT_US = 20000,  /* until a lost connection is made again, on the average */
    ABSENT_US = 500000,  /* between two calls to a node that is down, at most */
    AGAIN_US = 1000000,  /* after a refusal, at most */
    GIVE_UP_US = 2000000 /* a connection whose frames do not arrive breaks after that */
};

static bool is_cut(const struct world *w, uint32_t from, uint32_t to)
{
    return w->now_us < w->links[from][to].cut_until_us;
}

/* --- what the replica asks for --- */

static bool is_reachable(void *ctx, raft_id peer)
{
    const struct node *n = node_of(ctx);
    const struct link *link = &n->world->links[n->number][place_of(peer)];

    return link->is_up && link->peer == peer;
}

static uint64_t unsent_bytes(void *ctx, raft_id peer)
{
    const struct node *n = node_of(ctx);
    const struct world *w = n->world;
    uint64_t until_us = w->links[n->number][place_of(peer)].busy_until_us;

    if (until_us <= w->now_us || !is_reachable(ctx, peer))
        return 0;
    return (until_us - w->now_us) * min_u64(n->speed.kbit, w->nodes[place_of(peer)]->speed.kbit) /
           8000;
}

static bool is_lost(struct world *w, const struct link *link)
{
    uint64_t ppm = w->plan->settings.loss_ppm + (w->now_us < w->loss_until_us ? w->loss_ppm : 0);

    return w->now_us < link->cut_until_us ||
           (ppm != 0 && !w->is_healed && world_chance(w, 1000000) < ppm);
}

static bool is_full(const struct world *w, const struct link *link)
{
    uint64_t most = w->plan->settings.queue_frames;

    return most != 0 && link->frames >= most && !w->is_healed;
}

static uint64_t arrival(struct world *w, struct link *link, uint64_t line_us, bool is_urgent)
{
    const struct plan_settings *s = &w->plan->settings;
    uint64_t at_us = w->now_us + line_us + s->delay_us + world_chance(w, s->jitter_us);

    if (w->now_us < link->slow_until_us)
        at_us += link->slow_us;
    if (w->now_us < link->clog_until_us)
        at_us += link->clog_until_us - w->now_us;
    if (s->reorder_ppm != 0 && !w->is_healed && world_chance(w, 1000000) < s->reorder_ppm)
        return at_us + world_chance(w, 20 * s->delay_us); /* others overtake it */
    if (at_us < link->last_us[is_urgent])
        at_us = link->last_us[is_urgent];
    return link->last_us[is_urgent] = at_us;
}

struct blob *net_post(struct node *from, uint32_t to, enum frame_type type,
                      const struct buf *payload, uint64_t at_us)
{
    struct link *link = &from->world->links[from->number][to];
    struct event event = {.at_us = at_us,
                          .kind = EVENT_FRAME,
                          .frame_type = (uint8_t)type,
                          .from = (uint16_t)from->number,
                          .to = (uint16_t)to,
                          .epoch = link->epoch,
                          .payload = blob_try((uint32_t)payload->len)};

    link->frames++;
    memcpy(event.payload->bytes, payload->data, payload->len);
    world_push(from->world, event);
    return event.payload;
}

static bool send_frame(void *ctx, raft_id peer, enum frame_type type, const struct buf *payload)
{
    struct node *n = node_of(ctx);
    struct world *w = n->world;
    /* Nothing but the connection keeps a write that is passed on from being done twice. */
    bool is_write = type == FRAME_FORWARD || type == FRAME_FORWARD_IN_TERM;
    uint64_t twice = is_write ? 0 : w->plan->settings.duplicate_ppm;
    bool is_urgent = replica_frame_is_urgent(type, payload);
    uint32_t to = place_of(peer);
    struct link *links = w->links[n->number];
    uint64_t line_us;

    if (!is_reachable(ctx, peer) || n->is_dying || is_full(w, &links[to]))
        return false;
    w->totals.snapshots += type == FRAME_SNAPSHOT_CHUNK;
    check_frame(n, to, type, payload);
    if (is_lost(w, &links[to]))
        return true;
    line_us = slowness_send(w, n->number, to, payload->len, is_urgent);
    (void)net_post(n, to, type, payload, arrival(w, &links[to], line_us, is_urgent));
    if (twice != 0 && !w->is_healed && world_chance(w, 1000000) < twice)
        (void)net_post(n, to, type, payload, arrival(w, &links[to], line_us, is_urgent));
    return true;
}

static void storage_damaged(void *ctx)
{
    struct node *n = node_of(ctx);

    world_note(n->world, n->number, "has damage", 0, 0);
    host_storage_damaged(ctx);
    if (!n->host->may_be_damaged)
        world_fail(n->world, n->number,
                   "its storage is damaged, and the test does not expect that");
    if (node_is_up(n) && n->host->replica->differs && !n->may_differ &&
        world_checks(n->world, CHECK_CONTENT))
        world_fail(n->world, n->number, "I-21: correct content is taken for wrong");
}

static void begin_anew(void *ctx)
{
    struct node *n = node_of(ctx);

    n->host->is_damaged = true;
    if (n->world->hand == NULL)
        node_look_later(n, 1000);
}

/* The port says who listens there.  Only that node itself reaches it at the host "self". */
static int probe(void *ctx, const struct replica_member *member, char *why, size_t size)
{
    const struct node *n = node_of(ctx);
    const char *port = strrchr(member->address, ':');

    (void)snprintf(why, size, "connection refused");
    for (uint32_t i = 0; i < n->world->count && port != NULL; i++) {
        struct replica_member there = host_member(i);

        if (strcmp(port, strrchr(there.address, ':')) != 0 || !node_is_up(n->world->nodes[i]) ||
            is_cut(n->world, n->number, i) ||
            (i != n->number && strncmp(member->address, "self:", strlen("self:")) == 0))
            continue;
        return n->world->nodes[i]->id == member->id ? DKV_OK : DKV_EINVAL;
    }
    return DKV_PENDING;
}

static void end_probe(void *ctx)
{
    (void)ctx;
}

static void remember(void *ctx, const struct replica_acknowledged *acknowledged)
{
    struct node *n = node_of(ctx);

    if (n->world->hand != NULL)
        host_remember(ctx, acknowledged);
    else if (admission_of(n) != NULL)
        admission_remember(admission_of(n), acknowledged);
}

const struct replica_ops net_ops = {.send = send_frame,
                                    .unsent_bytes = unsent_bytes,
                                    .is_reachable = is_reachable,
                                    .probe = probe,
                                    .end_probe = end_probe,
                                    .apply = host_apply,
                                    .remember = remember,
                                    .storage_damaged = storage_damaged,
                                    .sync_storage = host_sync_at_start,
                                    .begin_anew = begin_anew};

/* --- frames --- */

void net_deliver(struct world *w, struct event *frame)
{
    struct node *to = w->nodes[frame->to];

    if (frame->epoch == w->links[frame->from][frame->to].epoch && node_is_up(to)) {
        if (w->now_us < to->paused_until_us) { /* it waits in the socket */
            frame->at_us = to->paused_until_us;
            world_push(w, *frame);
            return;
        }
        node_touch(to);
        w->links[frame->to][frame->from].appends = 0;
        w->links[frame->to][frame->from].heard_us = w->now_us;
        w->trace = w->trace * 31 + w->now_us + frame->payload->len;
        if (world_has_clusters(w))
            histories_deliver(w->nodes[frame->from], to, frame);
        else
            replica_frame(to->host->replica, frame->from + 1u, frame->frame_type, frame->payload);
        node_touched(to);
    }
    w->links[frame->from][frame->to].frames--;
    blob_unref(frame->payload);
}

/* --- connections --- */

/* A scripted test connects all nodes without a hello. */
static void introduce(const struct node *a, struct node *b)
{
    if (a->host->remembers[b->number].term != 0 && a->host->remembers[b->number].member == b->id)
        replica_remembered(b->host->replica, &a->host->remembers[b->number]);
    replica_peer_http(b->host->replica, a->id, "127.0.0.1:1", "fake");
    replica_peer_reads(b->host->replica, a->id, a->host->entry_version);
    replica_peer_release(b->host->replica, a->id, NET_RELEASE);
}

void net_connect(struct world *w, uint32_t from, uint32_t to)
{
    struct node *a = w->nodes[from], *b = w->nodes[to];
    struct link *link = &w->links[from][to];

    link->is_up = true;
    link->peer = b->id;
    link->appends = 0;
    link->last_us[0] = link->last_us[1] = link->busy_until_us = 0;
    node_touch(b);
    if (w->hand != NULL)
        introduce(a, b);
    node_touched(b);
    if (!node_is_up(a))
        return;
    node_touch(a);
    if (w->hand != NULL)
        replica_peer_ready(a->host->replica, b->id);
    else
        admission_peer_ready(admission_of(a), b->id);
    node_touched(a);
}

void net_disconnect(struct world *w, uint32_t from, uint32_t to)
{
    struct node *a = w->nodes[from];

    w->links[from][to].is_up = false;
    w->links[from][to].epoch++;
    if (!node_is_up(a))
        return;
    node_touch(a);
    if (w->hand != NULL)
        replica_peer_lost(a->host->replica, w->links[from][to].peer);
    else
        admission_peer_lost(admission_of(a), w->links[from][to].peer);
    node_touched(a);
}

void net_look_later(struct world *w, uint32_t from, uint32_t to, uint64_t in_us)
{
    world_push(w, (struct event){.at_us = w->now_us + in_us,
                                 .kind = EVENT_LINK,
                                 .from = (uint16_t)from,
                                 .to = (uint16_t)to});
}

static void call(struct world *w, uint32_t from, uint32_t to)
{
    struct node *a = w->nodes[from], *b = w->nodes[to];
    struct link *link = &w->links[from][to];
    uint64_t awake_us =
        a->paused_until_us > b->paused_until_us ? a->paused_until_us : b->paused_until_us;

    if (world_has_clusters(w) && w->now_us < awake_us) {
        net_look_later(w, from, to, awake_us - w->now_us + 1 + world_chance(w, CONNECT_US));
    } else if (greeting_exchange(a, b)) {
        net_connect(w, from, to);
    } else if (link->again_us <= w->now_us) {
        link->again_us = w->now_us + AGAIN_US - world_chance(w, AGAIN_US / 2);
        net_look_later(w, from, to, link->again_us - w->now_us);
    }
}

void net_look(struct world *w, uint32_t from, uint32_t to)
{
    struct link *link = &w->links[from][to];
    bool are_up = node_is_up(w->nodes[from]) && node_is_up(w->nodes[to]);
    bool can = are_up && !is_cut(w, from, to) && !is_cut(w, to, from);

    if (link->is_up && !can)
        net_disconnect(w, from, to);
    else if (!link->is_up && can && greeting_is_due(w->nodes[from], to))
        call(w, from, to);
}

void net_node_changed(struct world *w, uint32_t n)
{
    bool is_up = node_is_up(w->nodes[n]);
    uint64_t call_us = world_has_clusters(w) ? ABSENT_US : 2 * CONNECT_US;

    for (uint32_t i = 0; i < w->count; i++) {
        if (i == n)
            continue;
        if (!is_up) { /* frames that it has sent are lost with its sockets */
            w->links[n][i].is_up = false;
            w->links[n][i].epoch++;
            w->links[i][n].epoch++;
        } else if (w->links[i][n].is_up) {
            /* No connection outlasts a restart, even one that its peer has not noticed yet. */
            net_disconnect(w, i, n);
        }
        net_look_later(w, n, i, is_up ? world_chance(w, CONNECT_US) : 0);
        net_look_later(w, i, n, is_up ? world_chance(w, call_us) : world_chance(w, 1000));
    }
}

void net_cut(struct world *w, uint32_t from, uint32_t to, uint64_t for_us)
{
    struct link *link = &w->links[from][to];

    if (link->cut_until_us < w->now_us + for_us)
        link->cut_until_us = w->now_us + for_us;
    if (for_us > GIVE_UP_US) {
        net_look_later(w, from, to, GIVE_UP_US);
        net_look_later(w, to, from, GIVE_UP_US);
    }
    net_look_later(w, from, to, for_us + world_chance(w, CONNECT_US));
    net_look_later(w, to, from, for_us + world_chance(w, CONNECT_US));
}

void net_reset(struct world *w, uint32_t from, uint32_t to)
{
    if (!w->links[from][to].is_up)
        return;
    net_disconnect(w, from, to);
    net_look_later(w, from, to, world_chance(w, CONNECT_US));
}
