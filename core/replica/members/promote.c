/* Learners that have caught up become voters, by themselves.
 *
 * While writes go on nobody ever has all of the log.  So it is caught up when it got, within an election
 * time-out, what the log had at the beginning of that time (dissertation 4.2.1): with its vote the cluster
 * would wait for it no longer than that.  Where commits are slow, that time grows with them.  A learner
 * that is slower than the voters is caught up once it has kept pace for several such rounds. */
#include "replica/members/state.h"

#include "base/log.h"

enum { STEADY_ROUNDS = 3 };

static bool has_caught_up(struct replica *r, struct replica_peer *peer,
                          const struct raft_status *status, const struct raft_peer_status *progress)
{
    bool is_in_time = r->now_us <= peer->round_us + raft_patience_us(r->raft);
    bool is_steady = r->now_us <= peer->round_us + r->config.limits.request_timeout_us;

    if (progress->state != RAFT_PEER_REPLICATE || progress->is_recovering || peer->is_stuck ||
        peer->is_full || peer->lacks_content || !replica__can_reach(r, progress->id)) {
        peer->round_index = 0;
        return false;
    }
    if (peer->round_index != 0 && progress->match < peer->round_index)
        return false;
    peer->steady_rounds = peer->round_index != 0 && is_steady ? peer->steady_rounds + 1 : 0;
    if (peer->round_index != 0 && (is_in_time || peer->steady_rounds >= STEADY_ROUNDS))
        return true;
    peer->round_index = status->last;
    peer->round_us = r->now_us;
    return progress->match >= status->last;
}

/* A permanent learner gets no vote, and only replaces its former member. */
static void promote(struct replica *r, struct replica_peer *peer)
{
    const struct replica_peer *old = replica__peer(r, peer->member.replaces);
    struct replica_member m = peer->member;
    struct buf info = {0};
    struct raft_change changes[2] = {
        {.id = m.id, .to = m.stays_learner ? RAFT_CHANGE_LEARNER : RAFT_CHANGE_VOTER}};
    uint32_t count = 1;
    char why[400];

    memcpy(m.address, peer->logged_address, sizeof(m.address));
    m.replaces = 0;
    replica__encode_member(&info, &m);
    changes[0].info = info.data;
    changes[0].info_len = (uint32_t)info.len;
    if (old != NULL)
        changes[count++] = (struct raft_change){.id = old->member.id, .to = RAFT_CHANGE_GONE};
    if (replica__check_quorum(r, changes, count, why, sizeof(why)) == DKV_OK &&
        replica__propose_change(r, changes, count) == DKV_OK && !m.stays_learner)
        log_info("raft", "members.promoted", "promoted learner to voter", LOG_STR("peer", m.name),
                 LOG_STR("replaces", old == NULL ? "" : old->member.name), LOG_END);
    buf_fini(&info);
}

void replica__promote(struct replica *r)
{
    SCRATCH struct raft_status status;
    raft_index index;

    if (r->role != RAFT_LEADER || r->voters_count == r->peers_count || r->is_stopping ||
        !replica_members_are_settled(r, &index))
        return;
    raft_status(r->raft, &status);
    for (uint32_t i = 0; i < status.peers_count; i++) {
        struct replica_peer *peer = replica__peer(r, status.peers[i].id);

        if (peer != NULL && peer->member.is_learner &&
            (!peer->member.stays_learner || peer->member.replaces != 0) &&
            has_caught_up(r, peer, &status, &status.peers[i])) {
            promote(r, peer);
            return; /* one change at a time */
        }
    }
}
