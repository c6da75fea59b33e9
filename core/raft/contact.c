/* Failure detection: whether a follower still hears its leader, and a leader its quorum
 * (check-quorum, dissertation 6.2).  timing.c says how long either waits. */
#include "raft/core.h"

/* Silence during a local pause says nothing about the peers, so they get another timeout to be heard.
 * The limit lets a node that keeps pausing still detect a failure. */
static uint64_t with_grace(const struct raft *r, uint64_t due_us)
{
    uint64_t limit_us = due_us + RAFT_GRACE_TIMEOUTS_MAX * r->config.election_timeout_us;

    limit_us = max_u64(limit_us, r->overdue_since_us + r->config.election_timeout_us);
    return max_u64(due_us, min_u64(r->grace_until_us, limit_us));
}

/* --- the follower --- */

void raft__hear_leader(struct raft *r, raft_id leader)
{
    if (r->role != RAFT_FOLLOWER || r->leader != leader)
        raft__become_follower(r, r->hard.term, leader, RAFT_WHY_LEADER_FOUND);
    if (r->contact_term == r->hard.term)
        raft__note_gap(r, r->leader_contact_us);
    r->contact_term = r->hard.term;
    r->leader_contact_us = r->now_us;
    r->leader_gone = false;
    r->vote_protected_until_us = r->backoff_us = r->votes_took_us = 0;
    raft__timer_reset(r);
}

void raft__lose_leader(struct raft *r)
{
    uint64_t soon_us = r->now_us + raft__courtesy_us(r) +
                       rng_below(&r->rng, r->config.election_timeout_us / 4 + 1);

    r->leader_gone = true;
    r->election_at_us = min_u64(r->election_at_us, soon_us);
}

bool raft__has_live_leader(const struct raft *r)
{
    if (r->role == RAFT_LEADER)
        return true;
    return r->leader != 0 && !r->leader_gone &&
           r->now_us < r->leader_contact_us + raft_timeout_us(r);
}

uint64_t raft__election_deadline(const struct raft *r)
{
    if (r->leader == 0 && !raft__vote_is_durable(r))
        return RAFT_NEVER;
    return r->leader != 0 && !r->leader_gone ? with_grace(r, r->election_at_us) : r->election_at_us;
}

/* The receipt repeats an old read_seq, so it confirms no read. */
void raft__on_receiving(struct raft *r, raft_id from)
{
    struct raft_peer *p = raft__peer(r, from);

    if (r->role == RAFT_LEADER) {
        if (p != NULL)
            p->contact_us = r->now_us;
    } else if (from != 0 && from == r->leader && !r->leader_gone &&
               r->now_us >= r->leader_contact_us + r->config.heartbeat_us) {
        raft__hear_leader(r, from);
        r->receipt_due = true;
    }
}

/* --- the leader --- */

uint64_t raft_quorum_contact_us(const struct raft *r)
{
    SCRATCH uint64_t contact[MEMBERS_MAX];

    for (uint32_t i = 0; i < r->peers_count; i++)
        contact[i] = i == r->self_slot ? r->now_us : r->peers[i].contact_us;
    return raft__agreed_value(r, contact);
}

/* An answer can be delayed in both directions. */
static uint64_t quorum_due_us(const struct raft *r)
{
    return raft_quorum_contact_us(r) + 2 * raft_timeout_us(r);
}

static uint64_t quorum_deadline(const struct raft *r)
{
    return with_grace(r, quorum_due_us(r));
}

/* The first pause that passes the deadline gets its grace however long it was. */
void raft__on_paused(struct raft *r)
{
    uint64_t due_us = r->role == RAFT_LEADER ? quorum_due_us(r) : r->election_at_us;

    r->grace_until_us = r->now_us + r->config.election_timeout_us;
    if (r->overdue_since_us < due_us && due_us <= r->now_us)
        r->overdue_since_us = r->now_us;
}

void raft__leader_tick(struct raft *r)
{
    bool is_transfer_late = raft__transfer_is_late(r);

    if (quorum_deadline(r) <= r->now_us) {
        raft__become_follower(r, r->hard.term, 0, RAFT_WHY_QUORUM_LOST);
        /* Its pre-vote saves the followers that still hear it their timeout. */
        r->election_at_us = r->now_us + raft__courtesy_us(r) + 1;
        return;
    }
    if (raft__disk_is_outrun(r) && (is_transfer_late || raft__transfer(r, 0, 0) != DKV_OK)) {
        raft__become_follower(r, r->hard.term, 0, RAFT_WHY_DISK_STALL);
        return;
    }
    if (is_transfer_late)
        raft__transfer_abort(r, RAFT_WHY_TIMEOUT);
    if (r->now_us >= r->heartbeat_at_us) {
        r->heartbeat_at_us = r->now_us + r->config.heartbeat_us;
        for (uint32_t i = 0; i < r->peers_count; i++)
            r->peers[i].heartbeat_due = true;
    }
}

uint64_t raft__leader_deadline(const struct raft *r)
{
    uint64_t at_us = min_u64(r->heartbeat_at_us, quorum_deadline(r));

    if (r->transfer_target != 0)
        at_us = min_u64(at_us, r->transfer_at_us);
    return min_u64(at_us, r->wake_at_us);
}
