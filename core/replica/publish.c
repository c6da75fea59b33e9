#include "replica/publish.h"

#include <string.h>

#include "base/xxh3.h"

static bool is_current(const struct replica *r, const struct published *last, uint64_t version)
{
    return last->version == version && r->now_us < last->until_us;
}

/* A new leader, or the follower of a new one, may have missed or dropped what was sent before. */
static uint64_t in_this_term(const struct replica *r, const struct fact *fact, uint64_t version)
{
    return fact->audience == TO_MEMBERS ? version : fact_version_add(version, r->roles);
}

static void send_if_due(struct replica *r, const struct fact *fact, raft_id id,
                        struct published *last, uint64_t version)
{
    if (!replica__can_reach(r, id))
        return;
    buf_reset(&r->frame);
    fact->encode(r, replica__peer(r, id), &r->frame);
    if (fact->version == NULL)
        version = in_this_term(r, fact, XXH3_64bits(r->frame.data, r->frame.len));
    if (is_current(r, last, version) || !replica__send(r, id, fact->frame, &r->frame))
        return;
    last->version = version;
    last->until_us = fact->interval_us != 0 ? r->now_us + fact->interval_us : UINT64_MAX;
}

static bool has_audience(const struct replica *r, const struct fact *fact)
{
    if (fact->audience == TO_LEADER)
        return r->leader != 0 && r->role != RAFT_LEADER;
    return fact->audience == TO_MEMBERS || r->role == RAFT_LEADER;
}

/* A fact with a version is published in each turn, so an unchanged one must cost little. */
static inline void offer(struct replica *r, const struct fact *fact, raft_id id,
                         struct published *last, uint64_t version)
{
    if (fact->version == NULL || !is_current(r, last, version))
        send_if_due(r, fact, id, last, version);
}

void replica__publish(struct replica *r, const struct fact *fact)
{
    uint64_t version;

    if (!has_audience(r, fact))
        return;
    version = fact->version != NULL ? in_this_term(r, fact, fact->version(r)) : 0;
    if (fact->audience == TO_LEADER) {
        offer(r, fact, r->leader, &r->frames.to_leader[fact->frame], version);
        return;
    }
    for (struct replica_peer *peer = r->peers; peer < r->peers + r->peers_count; peer++) {
        if (peer->member.id != r->config.self)
            offer(r, fact, peer->member.id, &peer->published[fact->frame], version);
    }
}

void replica__republish(struct replica *r, enum frame_type frame)
{
    r->frames.to_leader[frame].until_us = 0;
    for (size_t i = 0; i < r->peers_count; i++)
        r->peers[i].published[frame].until_us = 0;
}

void replica__republish_to(struct replica *r, raft_id id)
{
    struct replica_peer *peer = replica__peer(r, id);

    if (peer != NULL)
        memset(peer->published, 0, sizeof(peer->published));
    if (id == r->leader)
        memset(r->frames.to_leader, 0, sizeof(r->frames.to_leader));
}
