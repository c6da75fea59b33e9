/* The way from the log into the state machine, and what may leave memory afterwards.
 *
 * What is committed is on the disks of a majority, so it is handed out whether the own disk has it or
 * not: else a disk that hangs would keep every answer of its leader back.  After a crash the log may
 * therefore end before the state; the driver lets it begin after the state then.  That takes two things
 * from the own disk: the term of the last applied entry, and the members in force there.  Entries that
 * left the ring are read back by the driver. */
#include "raft/core.h"

/* This part of the ring stays, for the followers of a node that becomes leader. */
enum { RING_KEPT_SHARE = 16 };

static const struct raft_entry *stash_at(const struct raft *r, raft_index index)
{
    const struct raft_stash *s = &r->apply_stash;

    if (s->count == 0 || index < s->entries[0].index || index - s->entries[0].index >= s->count)
        return NULL;
    return &s->entries[index - s->entries[0].index];
}

const struct raft_entry *raft_entry_at(const struct raft *r, raft_index index)
{
    const struct raft_entry *e = raft__tail_at(&r->tail, index);

    return e != NULL ? e : stash_at(r, index);
}

static void ask_for_entries(struct raft *r, raft_index first, raft_index limit)
{
    if (r->apply_fetch_first != 0 || r->now_us < r->apply_retry_us)
        return;
    r->apply_fetch_first = first;
    ARRAY_PUSH(&r->want_fetch,
               (struct raft_want_fetch){
                   .peer = r->config.self,
                   .first = first,
                   .last = limit < r->tail.ring_first ? limit : r->tail.ring_first - 1,
                   .bytes_max = r->config.apply_bytes_max,
               });
}

static bool may_be_applied(const struct raft *r, const struct raft_entry *e)
{
    return e->index <= r->durable ||
           (e->type != RAFT_ENTRY_CONFIG && e->term <= r->hard_durable.term);
}

void raft__hand_apply(struct raft *r, struct raft_output *out)
{
    raft_index limit = r->commit;
    raft_index i = r->applied + 1;
    uint64_t bytes = 0;

    if (r->restoring || r->lacks_state || r->apply_handed > r->applied || limit <= r->applied)
        return;
    for (; i <= limit; i++) {
        const struct raft_entry *e = raft_entry_at(r, i);

        if (e == NULL || !may_be_applied(r, e))
            break;
        if (bytes > 0 && bytes + raft__entry_bytes(e) > r->config.apply_bytes_max)
            break;
        bytes += raft__entry_bytes(e);
    }
    if (i == r->applied + 1) {
        if (raft_entry_at(r, i) == NULL)
            ask_for_entries(r, i, limit);
        return;
    }
    out->apply_first = r->applied + 1;
    out->apply_last = i - 1;
    r->apply_handed = i - 1;
}

int raft__on_applied(struct raft *r, raft_index index)
{
    if (index > r->apply_handed)
        return DKV_EINVAL;
    r->applied = max_u64(r->applied, index);
    if (r->apply_stash.count > 0 && stash_at(r, r->applied + 1) == NULL)
        raft__stash_free(&r->apply_stash);
    return DKV_OK;
}

int raft__on_applied_part(struct raft *r, raft_index index)
{
    int status = raft__on_applied(r, index);

    if (status == DKV_OK)
        r->apply_handed = r->applied;
    return status;
}

int raft__on_state_lost(struct raft *r)
{
    if (r->restoring || r->apply_handed > r->applied)
        return RAFT_EBUSY;
    r->lacks_state = true;
    return DKV_OK;
}

/* The log has everything since, so it need not be replaced as an install does. */
int raft__on_restored(struct raft *r, raft_index index)
{
    if (!r->lacks_state || r->restoring || index < r->tail.base || index > r->commit ||
        index > r->durable)
        return DKV_EINVAL;
    r->lacks_state = false;
    r->applied = index;
    r->apply_handed = index;
    return DKV_OK;
}

int raft__on_compacted(struct raft *r, raft_index index, raft_term term)
{
    if (r->restoring || index > r->applied || index > r->durable)
        return DKV_EINVAL;
    if (index < r->tail.base)
        return DKV_OK; /* an install was faster */
    if (raft__tail_term(&r->tail, index) != term)
        return DKV_EINVAL;
    raft__tail_compact(&r->tail, index);
    raft__conf_compact(r, index);
    return DKV_OK;
}

/* The last entry that this node has applied and, if it leads, has no more to send to anyone. */
static raft_index last_needless(const struct raft *r)
{
    raft_index index = r->applied < r->durable ? r->applied : r->durable;

    for (uint32_t i = 0; i < r->peers_count && r->role == RAFT_LEADER; i++) {
        if (i != r->self_slot && r->peers[i].match < index)
            index = r->peers[i].match;
    }
    return index;
}

/* Entries that nobody needs go early, so that new ones get memory that is still in the CPU's cache.
 * Applied, durable entries go first when the ring is over its limit.  If the state machine lags so
 * much that this does not help, unapplied ones go too and are read back later. */
void raft__evict(struct raft *r)
{
    raft_index settled = r->commit < r->durable ? r->commit : r->durable;
    raft_index needless = last_needless(r);

    while (r->tail.ring_bytes > r->config.ring_bytes_max / RING_KEPT_SHARE &&
           r->tail.ring_first <= needless)
        raft__tail_evict_one(&r->tail);
    while (r->tail.ring_bytes > r->config.ring_bytes_max && r->tail.ring_first <= settled &&
           (r->tail.ring_first <= r->applied || r->tail.ring_bytes > 2 * r->config.ring_bytes_max))
        raft__tail_evict_one(&r->tail);
}
