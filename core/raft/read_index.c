/* Linearizable reads without log writes (dissertation 6.4).
 *
 * The leader remembers its commit index, then proves that it still led afterwards: a number that
 * only grows, read_seq, travels in every heartbeat and append, and comes back in receipts.  When a
 * quorum has returned a number, all reads registered before that number was first sent are served.
 * A number is never used for a read that came later than its sending.  A new leader first has to
 * commit an entry of its own term, for only then does it know what is committed.
 * A round goes to the fastest quorum and the voters that read, and to the others if that is late.
 * With a lease (lease.c) the proof is there already.
 *
 * A follower asks its leader once per loop turn for all reads of that turn.  Where the two are a
 * quorum, that request is the proof, and no round is needed. */
#include <stdlib.h>

#include "base/mem.h"
#include "raft/core.h"

static struct raft_read *read_at(const struct raft *r, uint32_t i)
{
    return &r->reads[(r->reads_head + i) % r->reads_max];
}

static void pop_read(struct raft *r)
{
    r->reads_head = (r->reads_head + 1) % r->reads_max;
    r->reads_count--;
    if (r->reads_assigned > 0)
        r->reads_assigned--;
}

static void fail_read(struct raft *r, const struct raft_read *read, uint32_t why)
{
    if (read->peer == 0)
        ARRAY_PUSH(&r->reads_failed, (struct raft_read_failed){read->context, why});
    else
        raft__send(r, (struct raft_message){.type = RAFT_MSG_READ_REPLY,
                                            .flags = RAFT_REJECT,
                                            .to = read->peer,
                                            .seq = read->context});
}

static void push_read(struct raft *r, uint64_t context, raft_id peer)
{
    if (r->reads_count == r->config.reads_max) {
        fail_read(r, read_at(r, 0), RAFT_WHY_LIMIT);
        pop_read(r);
    }
    if (r->reads_count == r->reads_max) {
        uint32_t max = r->reads_max == 0 ? 64 : r->reads_max * 2;
        struct raft_read *reads = xcalloc(max, sizeof(*reads));

        for (uint32_t i = 0; i < r->reads_count; i++)
            reads[i] = *read_at(r, i);
        free(r->reads);
        r->reads = reads;
        r->reads_max = max;
        r->reads_head = 0;
    }
    r->reads_count++;
    *read_at(r, r->reads_count - 1) = (struct raft_read){.context = context, .peer = peer};
}

int raft__read(struct raft *r, uint64_t context)
{
    if (r->role == RAFT_LEADER) {
        push_read(r, context, 0);
        return DKV_OK;
    }
    if (r->leader == 0) {
        ARRAY_PUSH(&r->reads_failed, (struct raft_read_failed){context, RAFT_WHY_NO_LEADER});
        return DKV_OK;
    }
    if (r->remote_reads.count == r->config.reads_max) {
        ARRAY_PUSH(&r->reads_failed, (struct raft_read_failed){context, RAFT_WHY_LIMIT});
        return DKV_OK;
    }
    ARRAY_PUSH(&r->remote_reads, (struct raft_remote_read){context, 0});
    r->remote_due = true;
    return DKV_OK;
}

/* The sender was in our term after its reads had begun, and so are we.  That is all that a receipt
 * would prove, however late the request arrives.  It says nothing about any other read (R-L15). */
static bool proves_leadership(const struct raft *r, const struct raft_message *m)
{
    SCRATCH uint64_t agrees[MEMBERS_MAX];

    dkv_assert(m->term == r->hard.term);
    if ((m->flags & RAFT_IS_RECEIPT) == 0)
        return false;
    for (uint32_t i = 0; i < r->peers_count; i++)
        agrees[i] = i == r->self_slot || r->peers[i].id == m->from;
    return raft__agreed_value(r, agrees) == 1;
}

void raft__on_read_request(struct raft *r, const struct raft_message *m)
{
    struct raft_message reply = {.type = RAFT_MSG_READ_REPLY, .to = m->from, .seq = m->seq};

    if (r->role != RAFT_LEADER) {
        reply.flags = RAFT_REJECT;
        raft__send(r, reply);
    } else if (raft__commit_is_current(r) && proves_leadership(r, m)) {
        reply.index = r->commit;
        raft__send(r, reply);
    } else {
        push_read(r, m->seq, m->from);
    }
}

static void serve_first(struct raft *r, raft_index index)
{
    const struct raft_read *read = read_at(r, 0);

    if (read->peer == 0)
        ARRAY_PUSH(&r->reads_ok, (struct raft_read_ok){read->context, index});
    else
        raft__send(r, (struct raft_message){.type = RAFT_MSG_READ_REPLY,
                                            .to = read->peer,
                                            .seq = read->context,
                                            .index = index});
    pop_read(r);
}

void raft__reads_start(struct raft *r)
{
    if (!raft__commit_is_current(r) || r->reads_assigned == r->reads_count)
        return;
    if (raft__has_lease(r)) {
        while (r->reads_count > 0)
            serve_first(r, r->commit);
        return;
    }
    r->read_seq++;
    for (uint32_t i = r->reads_assigned; i < r->reads_count; i++) {
        struct raft_read *read = read_at(r, i);

        read->index = r->commit;
        read->seq = r->read_seq;
        read->begun_us = r->now_us;
    }
    r->reads_assigned = r->reads_count;
}

static bool was_faster(const struct raft_peer *a, const struct raft_peer *b)
{
    return a->read_acked != b->read_acked ? a->read_acked > b->read_acked
                                          : a->read_rank < b->read_rank;
}

/* The voters that were first to return the latest rounds, as many as make a quorum with us. */
static uint64_t fastest_quorum(const struct raft *r)
{
    uint64_t voters = raft__voters(r);
    uint64_t chosen = r->self_slot < MEMBERS_MAX ? UINT64_C(1) << r->self_slot : 0;

    while (raft__quorum_vote(r->quorum, chosen, 0) != RAFT_VOTE_WON) {
        uint32_t best = MEMBERS_MAX;

        for (uint32_t i = 0; i < r->peers_count; i++) {
            if (((voters & ~chosen) >> i & 1) != 0 &&
                (best == MEMBERS_MAX || was_faster(&r->peers[i], &r->peers[best])))
                best = i;
        }
        dkv_assert(best < MEMBERS_MAX);
        if (r->peers[best].read_acked == 0 || r->peers[best].is_partial)
            return voters;
        chosen |= UINT64_C(1) << best;
    }
    return chosen;
}

/* A round tells the commit index, without which a follower cannot answer its own reads. */
static uint64_t readers_of_latest_round(const struct raft *r)
{
    uint64_t readers = 0;

    for (uint32_t i = r->reads_assigned; i > 0 && read_at(r, i - 1)->seq == r->read_seq; i--) {
        for (uint32_t slot = 0; slot < r->peers_count; slot++) {
            if (r->peers[slot].id == read_at(r, i - 1)->peer)
                readers |= UINT64_C(1) << slot;
        }
    }
    return readers;
}

/* Each voter that is asked costs two messages and two wake-ups, so the slower ones are only a hedge. */
uint64_t raft__reads_voters(struct raft *r)
{
    uint64_t hedge_at_us;

    if (r->reads_assigned == 0 || r->read_seq_for_all == r->read_seq)
        return 0;
    hedge_at_us = read_at(r, 0)->begun_us + r->config.read_hedge_us;
    if (r->now_us >= hedge_at_us) {
        r->read_seq_for_all = r->read_seq;
        return 0;
    }
    raft__wake_at(r, hedge_at_us);
    return fastest_quorum(r) | readers_of_latest_round(r);
}

void raft__reads_confirm(struct raft *r)
{
    SCRATCH uint64_t acked[MEMBERS_MAX];
    uint64_t confirmed;

    if (r->reads_assigned == 0)
        return;
    for (uint32_t i = 0; i < r->peers_count; i++)
        acked[i] = i == r->self_slot ? r->read_seq : r->peers[i].read_acked;
    confirmed = raft__agreed_value(r, acked);
    while (r->reads_assigned > 0 && read_at(r, 0)->seq <= confirmed)
        serve_first(r, read_at(r, 0)->index);
}

/* A request may get lost: asked again with a new number, whose answer serves all older ones. */
void raft__reads_remote(struct raft *r)
{
    if (r->role == RAFT_LEADER || r->leader == 0 || r->remote_reads.count == 0)
        return;
    if (!r->remote_due && r->now_us < r->remote_retry_us)
        return;
    r->remote_due = false;
    r->remote_retry_us = r->now_us + r->config.heartbeat_us;
    r->remote_seq++;
    for (uint32_t i = r->remote_reads.count; i > 0 && r->remote_reads.at[i - 1].seq == 0; i--)
        r->remote_reads.at[i - 1].seq = r->remote_seq;
    raft__send(r, (struct raft_message){.type = RAFT_MSG_READ_REQUEST,
                                        .flags = raft__is_recovering(r) ? 0 : RAFT_IS_RECEIPT,
                                        .to = r->leader,
                                        .seq = r->remote_seq});
}

/* Requests carry rising numbers, so an answer also serves the reads of all earlier requests. */
void raft__on_read_reply(struct raft *r, const struct raft_message *m)
{
    uint32_t done = 0;

    if (m->from != r->leader || r->role == RAFT_LEADER || m->seq <= r->remote_base ||
        m->seq > r->remote_seq)
        return;
    /* Without a round, no heartbeat brings the commit index for which the reads wait. */
    if ((m->flags & RAFT_REJECT) == 0)
        raft__follow_commit(r, m->index);
    for (; done < r->remote_reads.count; done++) {
        const struct raft_remote_read *read = &r->remote_reads.at[done];

        if (read->seq == 0 || read->seq > m->seq)
            break;
        if ((m->flags & RAFT_REJECT) != 0)
            ARRAY_PUSH(&r->reads_failed,
                       (struct raft_read_failed){read->context, RAFT_WHY_REFUSED});
        else
            ARRAY_PUSH(&r->reads_ok, (struct raft_read_ok){read->context, m->index});
    }
    r->remote_reads.count -= done;
    for (uint32_t i = 0; i < r->remote_reads.count && done > 0; i++)
        r->remote_reads.at[i] = r->remote_reads.at[i + done];
}

void raft__reads_fail(struct raft *r, uint32_t why)
{
    while (r->reads_count > 0) {
        fail_read(r, read_at(r, 0), why);
        pop_read(r);
    }
}

void raft__reads_fail_remote(struct raft *r, uint32_t why)
{
    for (uint32_t i = 0; i < r->remote_reads.count; i++)
        ARRAY_PUSH(&r->reads_failed, (struct raft_read_failed){r->remote_reads.at[i].context, why});
    r->remote_reads.count = 0;
    r->remote_due = false;
}
