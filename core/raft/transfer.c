/* Handing leadership over (dissertation 3.10): hold proposals, wait until the target has the whole
 * log, tell it to start an election at once.  Each of the two steps has a deadline. */
#include "raft/core.h"

/* The target needs two syncs to catch up, and two for its vote.  Each step gets one to spare. */
enum { STEP_SYNCS = 3 };

/* Somebody else, a voter of the members to come, and whole. */
static bool may_lead(const struct raft *r, uint32_t slot)
{
    return slot != MEMBERS_MAX && slot != r->self_slot && r->peers[slot].recovery == 0 &&
           (r->quorum.incoming >> slot & 1) != 0;
}

/* The voter, heard of lately, that has most of the log. */
static raft_id best_target(const struct raft *r)
{
    const struct raft_peer *best = NULL;

    for (uint32_t i = 0; i < r->peers_count; i++) {
        const struct raft_peer *p = &r->peers[i];

        if (!may_lead(r, i) || p->contact_us + raft_timeout_us(r) <= r->now_us)
            continue;
        if (best == NULL || p->match > best->match)
            best = p;
    }
    return best == NULL ? 0 : best->id;
}

int raft__transfer(struct raft *r, raft_id target, uint64_t sync_us)
{
    if (r->role != RAFT_LEADER)
        return RAFT_ENOTLEADER;
    if (target == 0 && r->transfer_target != 0)
        return DKV_OK;
    if (target == 0)
        target = best_target(r);
    if (!may_lead(r, raft__slot(r, target)))
        return DKV_EINVAL;
    if (target == r->transfer_target)
        return DKV_OK;
    r->transfer_target = target;
    r->transfer_sent = false;
    r->transfer_begun_us = r->now_us;
    r->transfer_step_us = raft_timeout_us(r) + raft_patience_us(r) +
                          STEP_SYNCS * raft__expected_latency_us(r, sync_us);
    r->transfer_at_us = r->now_us + r->transfer_step_us;
    return DKV_OK;
}

/* Writes wait meanwhile, and a slow disk is no reason for silence. */
bool raft__transfer_is_late(struct raft *r)
{
    const struct raft_peer *p = raft__peer(r, r->transfer_target);
    uint64_t heard_us = max_u64(r->transfer_begun_us, p != NULL ? p->contact_us : 0);

    return r->transfer_target != 0 &&
           r->now_us >= min_u64(r->transfer_at_us, heard_us + 2 * raft_timeout_us(r));
}

void raft__transfer_poll(struct raft *r)
{
    const struct raft_peer *p;

    if (r->transfer_target == 0 || r->transfer_sent)
        return;
    p = raft__peer(r, r->transfer_target);
    if (p == NULL || !may_lead(r, raft__slot(r, p->id))) {
        raft__transfer_abort(r, RAFT_WHY_MEMBERS_CHANGED);
        return;
    }
    if (p->match != r->tail.last)
        return;
    /* Who waits for an entry that is committed hears of it from this leader; for the others the outcome would be
     * unknown.  But a leader that hands over because nothing gets committed may not wait for long. */
    if (r->commit != r->tail.last && r->now_us < r->transfer_begun_us + raft_patience_us(r) / 2)
        return;
    r->transfer_begun_us = r->now_us;
    r->transfer_at_us = r->now_us + 2 * raft_timeout_us(r);
    r->transfer_sent = true;
    raft__lease_give_up(r);
    raft__send(r, (struct raft_message){.type = RAFT_MSG_TIMEOUT_NOW, .to = p->id});
}

/* The target refuses heartbeats while it syncs its vote.  If the leader stepped down for that, the
 * other followers would time out and campaign against the target. */
bool raft__transfer_awaits(struct raft *r, const struct raft_message *m)
{
    struct raft_peer *p = raft__peer(r, m->from);

    if (!r->transfer_sent || m->from != r->transfer_target || p == NULL ||
        m->type != RAFT_MSG_APPEND_REPLY || r->now_us >= r->transfer_begun_us + r->transfer_step_us)
        return false;
    p->contact_us = r->now_us;
    r->transfer_at_us = r->now_us + 2 * raft_timeout_us(r);
    return true;
}

void raft__transfer_abort(struct raft *r, uint32_t why)
{
    r->transfer_target = 0;
    r->transfer_sent = false;
    if (why != RAFT_WHY_HIGHER_TERM) /* that is how it succeeds */
        r->transfer_failed = why;
}

void raft__on_timeout_now(struct raft *r, const struct raft_message *m)
{
    if (r->role == RAFT_LEADER || r->leader != m->from)
        return;
    raft__campaign_forced(r, RAFT_WHY_TIMEOUT_NOW);
}
