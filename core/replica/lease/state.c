/* The life cycle, the turn and the invariants of the lease module. */
#include "replica/lease/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replica/addon.h"
#include "replica/client/api.h"
#include "replica/space.h"

void lease__open(struct replica *r)
{
    struct lease_state *s = xcalloc(1, sizeof(*s));

    list_init(&s->renewals);
    list_init(&s->entry_rounds);
    list_init(&s->barrier_rounds);
    list_init(&s->batches);
    r->lease = s;
    lease__open_memory(r);
}

void lease__close(struct replica *r)
{
    struct lease_state *s = r->lease;

    dkv_assert(list_is_empty(&s->renewals) && list_is_empty(&s->barrier_rounds));
    dkv_assert(list_is_empty(&s->entry_rounds));
    FOR_EACH (renewal_batch, batch, &s->batches, link)
        free(batch);
    timers_clear(&s->memory.renewed);
    timers_clear(&s->expiring);
    timers_clear(&s->renewing);
    timers_clear(&s->timers);
    timers_clear(&s->renewed_ttls);
    kv_deadlines_fini(&s->backlog);
    free(s);
    r->lease = NULL;
}

void lease__check(const struct replica *r)
{
    const struct lease_state *s = r->lease;

    dkv_assert(r->role == RAFT_LEADER ||
               (list_is_empty(&s->renewals) && list_is_empty(&s->entry_rounds) &&
                list_is_empty(&s->batches)));
    dkv_assert(s->backlog_at <= s->backlog.bytes.len);
}

void lease__role_changed(struct replica *r)
{
    struct lease_state *s = r->lease;
    raft_term term = r->role == RAFT_LEADER ? r->term : 0;

    lease__restart_collection(r);
    if (term == s->clock.term)
        return;
    /* Time before the election may be in the TICKs of an earlier leader. */
    s->clock = (struct lease_clock){.term = term, .turn_us = r->now_us};
    s->downtime = (struct downtime){0};
    lease__begin_measuring(r);
    s->expire_index = 0;
    s->expire_us = 0;
    s->ttls = (struct ttl_rounds){0};
    s->kept = 0;
    timers_clear(&s->expiring);
    timers_clear(&s->renewing);
    lease__hand_back_renewals(r);
}

bool lease__can_write(const struct replica *r)
{
    return r->role == RAFT_LEADER && !client__holds_all_writes(r) && !r->storage_is_full &&
           !replica__lacks_reserve(r);
}

void lease__begin_turn(struct replica *r)
{
    if (r->lease->kept != 0 && !hooks__ask(r, ADDON_BLOCKS_WRITES))
        r->lease->kept = 0;
    lease__read_backlog(r);
    lease__age_memory(r);
    lease__collect(r);
}

void lease__end_turn(struct replica *r)
{
    struct lease_state *s = r->lease;

    if (r->role != RAFT_LEADER || (r->state.leases + r->state.receipts == 0 &&
                                   list_is_empty(&s->renewals) && list_is_empty(&s->batches)))
        return;
    /* Entries of earlier leaders may hold TICKs and renewals until one of this term is applied. */
    if (r->state.term != r->term || !lease__is_current(r) || lease__awaits_downtime(r))
        return;
    if (!lease__can_write(r)) {
        s->is_log_refusing = !list_is_empty(&s->renewals);
        if (s->kept != 0)
            lease__confirm_late_renewals(r);
        return;
    }
    /* A stalled log must not fill with downtime. */
    if (s->downtime.index <= r->state.index)
        (void)lease__flush_downtime(r, false);
    lease__begin_rounds(r);
    lease__confirm_late_renewals(r);
    /* A renewal that could not be proposed must not be overtaken by the EXPIRE of its lease. */
    if (list_is_empty(&s->renewals)) {
        lease__expire_due(r);
        lease__sweep_due(r);
    }
    lease__convert_undecided(r);
    lease__tick_if_due(r);
}
