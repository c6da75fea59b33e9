/* What members report of themselves: to the leader whether they can serve, and to each other which
 * tokens they have. */
#include "replica/status/state.h"

#include <stdio.h>
#include <string.h>

#include "replica/addon.h"
#include "replica/client/api.h"
#include "replica/identity/identity.h"
#include "replica/members/api.h"
#include "replica/publish.h"
#include "replica/repair/api.h"
#include "replica/space.h"

enum { INFO_INTERVAL_US = 100 * 1000 };

/* Its empty storage does not mean that the cluster has no keys. */
static bool is_new_to_cluster(const struct replica *r)
{
    const struct replica_member *self =
        r->state.index == 0 ? replica_member(r, r->config.self) : NULL;

    return r->config.is_joining || (self != NULL && self->is_learner);
}

static bool is_behind(const struct replica *r)
{
    return replica__is_behind_itself(r) || is_new_to_cluster(r);
}

enum view_content replica__content(const struct replica *r)
{
    if (r->lacks_content || r->is_damaged)
        return VIEW_CONTENT_LOST;
    return hooks__ask(r, ADDON_AWAITS_CONTENT) || is_behind(r) ? VIEW_CONTENT_BEHIND
                                                               : VIEW_CONTENT_THERE;
}

/* A cause comes before its effects: a node whose storage is away has no content either. */
enum view_health replica__health(const struct replica *r)
{
    if (r->trouble[0] != '\0' || status__log_hangs(r) ||
        (replica__is_stuck(r) && !r->storage_is_full))
        return VIEW_HEALTH_STORAGE_AWAY;
    if (r->differs || repair__is_undecided(r))
        return VIEW_HEALTH_DIVERGED;
    if (r->is_restoring || hooks__ask(r, ADDON_AWAITS_CONTENT))
        return VIEW_HEALTH_RESTORING;
    if (r->is_damaged)
        return VIEW_HEALTH_DAMAGED;
    if (r->lacks_content)
        return VIEW_HEALTH_NO_CONTENT;
    if (r->is_stopping)
        return VIEW_HEALTH_STOPPING;
    if (replica_is_fenced(r))
        return VIEW_HEALTH_FENCED;
    if (r->is_recovering || wal_holes_count(r->wal) > 0)
        return VIEW_HEALTH_RECOVERING;
    if (!replica__takes_values(r))
        return VIEW_HEALTH_FULL;
    return is_behind(r) ? VIEW_HEALTH_STARTING : status__measured_health(r);
}

static enum view_access access_mode(const struct replica *r)
{
    return r->config.limits.asks_for_tokens || client__is_auth_enabled(r) ? VIEW_ACCESS_TOKEN
                                                                          : VIEW_ACCESS_OFF;
}

bool replica_members_demand_tokens(const struct replica *replica)
{
    for (size_t i = 0; i < replica->peers_count; i++) {
        const struct replica_peer *peer = &replica->peers[i];

        if (peer->member.id != replica->config.self && peer->demands_tokens)
            return true;
    }
    return false;
}

/* Followers hear only the leader, whose own mode may be off. */
static bool demand_to_tell(const struct replica *r)
{
    return r->config.limits.asks_for_tokens ||
           (r->role == RAFT_LEADER && replica_members_demand_tokens(r));
}

struct member_report replica__report(const struct replica *r)
{
    return (struct member_report){
        .health = replica__health(r), .access = access_mode(r), .version = PACKAGE_VERSION};
}

bool replica__on_node_info(struct replica *r, const struct peer_frame *frame)
{
    struct replica_peer *peer = frame->sender;
    struct relay_node_info info;

    if (relay_node_info_decode(frame->payload->bytes, frame->payload->len, &info) != DKV_OK)
        return false;
    members__note_access(r, frame->from, &info);
    if (peer == NULL)
        return true;
    /* The next tick may promote a learner that has restored its snapshot. */
    if (peer->member.is_learner && peer->lacks_content && !info.lacks_content)
        r->expiry_us = min_u64(r->expiry_us, r->now_us);
    peer->applied_index = info.applied_index;
    peer->has_space = info.has_space;
    peer->is_full = !info.has_space;
    peer->is_exhausted = !info.has_reserve;
    peer->is_stuck = info.is_stuck;
    peer->lacks_content = info.lacks_content;
    peer->has_damage = info.has_damage;
    peer->report = info.report;
    memcpy(peer->http, info.http, sizeof(peer->http));
    memcpy(peer->storage, info.storage, sizeof(peer->storage));
    return true;
}

static bool cannot_apply(const struct replica *r)
{
    return replica__lacks_valid_state(r) || replica__is_stuck(r);
}

static bool has_damage(const struct replica *r)
{
    return r->is_damaged && !r->lacks_content && !r->differs;
}

static void encode_info(struct replica *r, const struct replica_peer *to, struct buf *payload)
{
    struct relay_node_info info = {.applied_index = r->state.index,
                                   .has_space = replica__takes_values(r),
                                   .has_reserve = !wal_is_exhausted(r->wal),
                                   .is_stuck = cannot_apply(r),
                                   .lacks_content = replica__lacks_valid_state(r),
                                   .has_damage = has_damage(r),
                                   .demands_tokens = demand_to_tell(r),
                                   .has_auth = client__is_auth_enabled(r),
                                   .tokens_revision = replica__tokens_revision_to_tell(r),
                                   .report = replica__report(r)};

    (void)to;
    snprintf(info.http, sizeof(info.http), "%s", r->config.http_address);
    snprintf(info.storage, sizeof(info.storage), "%s", r->config.storage_name);
    relay_node_info_encode(payload, &info);
}

/* A follower acts on the leader's tokens. If it takes over from a leader without content, it must not
 * hand the leadership back. */
static uint64_t version_for_followers(const struct replica *r)
{
    int flags = demand_to_tell(r) | client__is_auth_enabled(r) << 1 |
                replica__lacks_valid_state(r) << 2 | has_damage(r) << 3;

    return fact_version_add(replica__tokens_revision_to_tell(r), (uint64_t)flags);
}

/* The leader must know at once that the disk is full, because what it sends until then takes room
 * that is kept for elections. */
static uint64_t version_for_leader(const struct replica *r)
{
    int flags = replica__takes_values(r) | wal_is_exhausted(r->wal) << 1 | cannot_apply(r) << 2 |
                (int)replica__health(r) << 3;
    uint64_t version = fact_version_add(version_for_followers(r), (uint64_t)flags);

    return fact_version_add(version, r->status->sampled_index);
}

static const struct fact LEADERS_INFO = {.frame = FRAME_NODE_INFO,
                                         .audience = TO_FOLLOWERS,
                                         .encode = encode_info,
                                         .version = version_for_followers};
static const struct fact FOLLOWERS_INFO = {.frame = FRAME_NODE_INFO,
                                           .audience = TO_LEADER,
                                           .encode = encode_info,
                                           .version = version_for_leader};

void replica__tell_of_tokens(struct replica *r)
{
    replica__publish(r, &LEADERS_INFO);
}

void replica__send_info(struct replica *r)
{
    struct status_state *s = r->status;

    /* The applied index changes with each write, so it counts as news only once in an interval. */
    if (s->sampled_index != r->state.index && r->now_us >= s->sampled_us + INFO_INTERVAL_US) {
        s->sampled_index = r->state.index;
        s->sampled_us = r->now_us;
    }
    replica__publish(r, r->role == RAFT_LEADER ? &LEADERS_INFO : &FOLLOWERS_INFO);
}
