/* Group commit at the leader.
 *
 * A batch costs each node a sync and several wake-ups, however small it is.  So new entries wait
 * until the batch before them is committed, and a follower gets its next APPEND when it has answered
 * the last.  Neither waits longer than batch_delay_us after the one before, or with enough entries
 * for a full message: slow disks and distant peers still get a pipeline.
 *
 * It runs on the Raft thread, within raft_poll, and owns holds_batch and batch_sent_us.  Each wait
 * must set a deadline, or held entries would stay until the next event. */
#include "raft/core.h"

static bool fills_message(const struct raft *r, raft_index first)
{
    uint64_t bytes = 0;

    if (first < r->tail.ring_first)
        return true;
    for (raft_index i = first; i <= r->tail.last && bytes < r->config.msg_bytes_max; i++)
        bytes += raft__entry_bytes(raft__tail_at(&r->tail, i));
    return bytes >= r->config.msg_bytes_max;
}

/* New members are in force at once, so the log must have them at once too. */
static bool is_urgent(const struct raft *r, raft_index first)
{
    return r->transfer_target != 0 || r->confs[r->confs_count - 1].index >= first;
}

/* Whether the entries from `first` on wait for a batch that left at sent_us. */
static bool waits(struct raft *r, raft_index first, uint64_t sent_us)
{
    uint64_t until_us = sent_us + r->config.batch_delay_us;

    if (r->now_us >= until_us || is_urgent(r, first) || fills_message(r, first))
        return false;
    raft__wake_at(r, until_us);
    return true;
}

void raft__batch_poll(struct raft *r)
{
    r->holds_batch = false;
    if (r->persist_next > r->tail.last)
        return;
    r->holds_batch = r->commit + 1 < r->persist_next && waits(r, r->persist_next, r->batch_sent_us);
    if (!r->holds_batch)
        r->batch_sent_us = r->now_us;
}

/* A probe, or a message to a peer that lags, takes held entries along. They are released, so that
 * no peer gets an entry that has not been handed to our own log. */
void raft__batch_note_sent(struct raft *r, raft_index last)
{
    if (!r->holds_batch || last < r->persist_next)
        return;
    r->holds_batch = false;
    r->batch_sent_us = r->now_us;
}

bool raft__batch_holds_peer(struct raft *r, const struct raft_peer *p)
{
    dkv_assert(p->state == RAFT_PEER_REPLICATE && p->next <= r->tail.last);
    if (r->holds_batch && p->next >= r->persist_next)
        return true;
    return p->inflight_count > 0 && waits(r, p->next, p->append_sent_us);
}

/* A near follower answers within the delay, and then needs no message more than the others. */
bool raft__batch_holds_notice(struct raft *r, const struct raft_peer *p)
{
    uint64_t until_us = p->append_sent_us + r->config.batch_delay_us;

    if (r->now_us >= until_us)
        return false;
    raft__wake_at(r, until_us);
    return true;
}
