/* The leader proposes EXPIRE for the timers of the lease clock that are due.
 *
 * A timer stays in the table until the machine reports its end, so nothing has to be undone when a
 * round is lost with its leader. */
#include "replica/lease/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replica/time/api.h"

enum {
    /* Writes of clients wait behind no more than this many timers. */
    ROUND_MAX = 8 * KV_EXPIRE_MAX,
    /* Timers that become due one after another share an entry. */
    ROUND_INTERVAL_US = 50 * 1000,
    /* A round waits this much longer for the last one to be applied. */
    APPLY_WAIT_US = 200 * 1000
};

/* It goes by the id, because the entry may also meet a later lease of that id. */
bool lease__is_expiring(const struct replica *r, const struct kv_timer *timer)
{
    return timers_find(&r->lease->expiring, timer) != NULL;
}

void lease__forget_applied_expiry(struct replica *r)
{
    struct timers *expiring = &r->lease->expiring;

    if (expiring->count > 0 && r->lease->expire_index <= r->state.index)
        timers_clear(expiring);
    while (timers_has_due(expiring, r->state.index + 1))
        timers_remove(expiring, timers_first(expiring));
}

/* Keeps in `due` those that are to end now, and returns their number. */
static size_t select_ending(struct replica *r, struct kv_timer *due, size_t count)
{
    struct lease_state *s = r->lease;
    size_t ending = 0;

    for (size_t i = 0; i < count && s->expiring.count + ending < ROUND_MAX; i++) {
        struct timer_node *node = timers_find(&s->timers, &due[i]);
        uint64_t promised_ms = lease__promised_ms(r, node);

        if (promised_ms > 0)
            timers_postpone(&s->timers, node, lease__projected_ms(r) + promised_ms);
        else if (!lease__is_expiring(r, &due[i]))
            due[ending++] = due[i];
    }
    return ending;
}

static void propose_round(struct replica *r, const struct kv_timer *due, size_t count)
{
    for (size_t at = 0; at < count; at += KV_EXPIRE_MAX) {
        size_t part = count - at < KV_EXPIRE_MAX ? count - at : KV_EXPIRE_MAX;
        raft_index index = replica__propose_command(r, kv_expire_encode(due + at, part));

        if (index == 0)
            return;
        r->lease->expire_index = index;
        lease__prepare_table(r, &r->lease->expiring);
        for (size_t i = at; i < at + part; i++)
            timers_set(&r->lease->expiring, &due[i], index, 0);
    }
}

void lease__expire_due(struct replica *r)
{
    struct lease_state *s = r->lease;
    uint64_t clock_ms = lease__projected_ms(r);
    size_t count = s->timers.count < ROUND_MAX ? s->timers.count : ROUND_MAX;
    struct kv_timer *due;
    size_t ending;

    dkv_assert(lease__is_current(r));
    if (kv_state_loaded_leases(&r->state) > 0 && !lease__has_collected(r))
        return;
    if (r->now_us < s->expire_us + (s->expire_index > r->state.index ? APPLY_WAIT_US : 0) ||
        !timers_has_due(&s->timers, clock_ms))
        return;
    due = xreallocarray(NULL, count, sizeof(*due));
    count = timers_due(&s->timers, clock_ms, due, count);
    dkv_assert(count > 0);
    ending = select_ending(r, due, count);
    if (ending > 0 && lease__flush_clock(r))
        propose_round(r, due, ending);
    free(due);
    r->needs_turn = r->needs_turn || (count == ROUND_MAX && ending == 0);
    s->expire_us = r->now_us + (count == ROUND_MAX ? 0 : ROUND_INTERVAL_US);
}
