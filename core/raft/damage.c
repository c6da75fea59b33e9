/* Entries of the own log whose payload is damaged (docs/internals/decisions/0032-repair.md).
 *
 * Their index and term are known, so the node votes as if it had them: no leader that lacks one is elected with
 * its vote.  But it is no copy of them.  So it does not acknowledge them, and it does not lead while one of them
 * may still have to be committed.  The driver gets them from other nodes, and needs no leader for that. */
#include "raft/core.h"

bool raft__has_open_damage(const struct raft *r)
{
    return r->damaged_last > r->commit;
}

/* To acknowledge what is committed decides nothing. */
raft_index raft__intact_durable(const struct raft *r)
{
    raft_index intact;

    if (!raft__has_open_damage(r))
        return r->durable;
    intact = r->damaged_first > r->commit ? r->damaged_first - 1 : r->commit;
    return intact < r->durable ? intact : r->durable;
}

int raft__on_damaged(struct raft *r, raft_index first, raft_index last)
{
    if (first > last)
        return DKV_EINVAL;
    r->damaged_first = first;
    r->damaged_last = last;
    if (raft__has_open_damage(r) && r->role != RAFT_FOLLOWER)
        raft__become_follower(r, r->hard.term, 0, RAFT_WHY_RECOVERS);
    return DKV_OK;
}

/* The entries may have been acknowledged, so the node recovers, as it does after a torn end. */
int raft__abandon(struct raft *r, raft_index index)
{
    raft_term last_term = raft__tail_last_term(&r->tail);

    if (r->role != RAFT_FOLLOWER || r->installing || index <= r->commit || index > r->tail.last)
        return RAFT_ESTALE;
    if (raft__covers_loss(r, last_term, r->tail.last))
        raft__lose(r, last_term, r->tail.last);
    else
        raft__lose(r, r->hard.lost_term, r->hard.lost_index);
    raft__truncate(r, index);
    r->matched = r->commit;
    r->acked = 0;
    return DKV_OK;
}
