/* Tickets: what has been handed to the log and how far it is durable.
 *
 * A ticket's claim is the log's end at that time.  Truncation lowers the claims of all pending
 * tickets, so that the late arrival of a replaced entry on disk says nothing about its successor. */
#include <stdlib.h>

#include "base/mem.h"
#include "raft/core.h"

static struct raft_ticket *ticket_at(const struct raft *r, uint32_t i)
{
    return &r->tickets[(r->tickets_head + i) % r->tickets_max];
}

static void push_ticket(struct raft *r, struct raft_ticket t)
{
    if (r->tickets_count == r->tickets_max) {
        uint32_t max = r->tickets_max == 0 ? 16 : r->tickets_max * 2;
        struct raft_ticket *tickets = xcalloc(max, sizeof(*tickets));

        for (uint32_t i = 0; i < r->tickets_count; i++)
            tickets[i] = *ticket_at(r, i);
        free(r->tickets);
        r->tickets = tickets;
        r->tickets_max = max;
        r->tickets_head = 0;
    }
    if (r->tickets_count++ == 0)
        r->disk_progress_us = r->now_us;
    *ticket_at(r, r->tickets_count - 1) = t;
}

/* Reports the end of entries, one range per term. */
void raft__drop_range(struct raft *r, raft_index first, raft_index last, uint32_t why)
{
    while (first <= last) {
        raft_term term = raft__tail_term(&r->tail, first);
        raft_index end = raft__tail_find(&r->tail, last, term);

        ARRAY_PUSH(&r->dropped, (struct raft_dropped){first, end, term, why});
        first = end + 1;
    }
}

void raft__truncate(struct raft *r, raft_index from)
{
    dkv_assert(from > r->commit);       /* R-R4, I-7 */
    dkv_assert(r->role != RAFT_LEADER); /* I-2 */
    dkv_assert(from <= r->tail.last && from > r->tail.base);
    raft__drop_range(r, from, r->tail.last, RAFT_WHY_TRUNCATED);
    raft__tail_truncate(&r->tail, from);
    raft__conf_truncate(r, from);
    if (from < r->persist_next) {
        if (r->truncate_from == 0 || from < r->truncate_from)
            r->truncate_from = from;
        r->persist_next = from;
    }
    if (r->durable >= from)
        r->durable = from - 1;
    for (uint32_t i = 0; i < r->tickets_count; i++) {
        struct raft_ticket *t = ticket_at(r, i);

        if (t->claim >= from)
            t->claim = from - 1;
    }
}

static bool is_changed(const struct raft_hard_state *a, const struct raft_hard_state *b)
{
    return a->term != b->term || a->vote != b->vote || a->lost_term != b->lost_term ||
           a->lost_index != b->lost_index || a->cut_index != b->cut_index;
}

void raft__issue_ticket(struct raft *r, struct raft_output *out)
{
    out->hard_changed = is_changed(&r->hard, &r->hard_handed);
    if (r->role == RAFT_LEADER && r->holds_batch && !out->hard_changed)
        return;
    if (!r->installing) {
        out->truncate_from = r->truncate_from;
        if (r->persist_next <= r->tail.last) {
            out->append_first = r->persist_next;
            out->append_count = (uint32_t)(r->tail.last + 1 - r->persist_next);
        }
        r->truncate_from = 0;
        r->persist_next = r->tail.last + 1;
    }
    if (!out->hard_changed && out->truncate_from == 0 && out->append_count == 0)
        return;
    if (r->voting_since_us == 0 && !raft__vote_is_durable(r))
        r->voting_since_us = r->now_us;
    r->hard_handed = r->hard;
    out->ticket = ++r->ticket_last;
    push_ticket(r, (struct raft_ticket){
                       .number = out->ticket,
                       .claim = r->installing ? 0 : r->tail.last,
                       .hard = r->hard,
                   });
}

void raft__on_persisted(struct raft *r, uint64_t ticket)
{
    if (r->tickets_count > 0 && ticket_at(r, 0)->number <= ticket) {
        r->sync_latency_us = r->now_us - r->disk_progress_us;
        r->disk_progress_us = r->now_us;
        raft__note_latency(r, r->sync_latency_us);
    }
    while (r->tickets_count > 0 && ticket_at(r, 0)->number <= ticket) {
        const struct raft_ticket *t = ticket_at(r, 0);

        if (t->claim > r->durable)
            r->durable = t->claim;
        r->hard_durable = t->hard;
        r->tickets_head = (r->tickets_head + 1) % r->tickets_max;
        r->tickets_count--;
    }
    raft__election_persisted(r);
}

/* Tickets before it have an older hard state, which is not what the disk holds when they are done. */
void raft__on_vote_persisted(struct raft *r, uint64_t ticket)
{
    uint32_t count = 0;

    while (count < r->tickets_count && ticket_at(r, count)->number <= ticket)
        count++;
    if (count == 0)
        return;
    r->hard_durable = ticket_at(r, count - 1)->hard;
    for (uint32_t i = 0; i < count; i++)
        ticket_at(r, i)->hard = r->hard_durable;
    raft__election_persisted(r);
}
