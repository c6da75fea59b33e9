/* The leader proposes EXPIRE for the timers that are due.
 *
 * A timer stays in the table until the machine reports its end, and the next round begins when the
 * last one is applied.  So nothing has to be undone when a round is lost with its leader. */
#include "replica/lease/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replica/time/api.h"

enum {
    /* Writes of clients wait behind no more than this many timers. */
    ROUND_MAX = 8 * KV_EXPIRE_MAX,
    /* Timers that become due one after another share an entry. */
    ROUND_INTERVAL_US = 50 * 1000
};

static void propose_round(struct replica *r, const struct kv_timer *due, size_t count)
{
    for (size_t at = 0; at < count; at += KV_EXPIRE_MAX) {
        size_t part = count - at < KV_EXPIRE_MAX ? count - at : KV_EXPIRE_MAX;
        raft_index index = replica__propose_command(r, kv_expire_encode(due + at, part));

        if (index == 0)
            return;
        r->lease->expire_index = index;
    }
}

void lease__expire_due(struct replica *r)
{
    struct lease_state *s = r->lease;
    uint64_t clock_ms = lease__projected_ms(r);
    size_t count = s->timers.count < ROUND_MAX ? s->timers.count : ROUND_MAX;
    struct kv_timer *due;

    dkv_assert(lease__is_current(r));
    if (s->expire_index > r->state.index || r->now_us < s->expire_us ||
        !timers_has_due(&s->timers, clock_ms) || !lease__flush_clock(r))
        return;
    due = xreallocarray(NULL, count, sizeof(*due));
    count = timers_due(&s->timers, clock_ms, due, count);
    dkv_assert(count > 0);
    propose_round(r, due, count);
    free(due);
    s->expire_us = count == ROUND_MAX ? 0 : r->now_us + ROUND_INTERVAL_US;
}
