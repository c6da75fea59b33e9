/* What the leader proposes for the leases of the TTL clock: SWEEP for those that are due, and CONVERT
 * for the undecided ones from before version 9.
 *
 * Expired keys are absent already, so neither is urgent.  Each waits for the last one to be applied,
 * and so no other entry ever waits behind more than one round. */
#include "replica/lease/state.h"

#include "kv/versions.h"
#include "replica/space.h"
#include "replica/time/api.h"

enum {
    /* Deleting so many keys takes a few milliseconds. */
    SWEEP_LEASES = 500,
    SWEEPS_MAX = 16,
    /* Leases that become due one after another share an entry. */
    SWEEP_INTERVAL_US = 50 * 1000,
    /* Looking at so many timers takes under a millisecond. */
    CONVERT_LOOKS_MAX = 64 * KV_EXPIRE_MAX
};

/* --- SWEEP --- */

/* A round ends more leases than have been made since the last one, or a backlog could only grow. */
static uint64_t sweeps_of_round(const struct replica *r, uint64_t leases)
{
    const struct ttl_rounds *t = &r->lease->ttls;
    uint64_t made = t->sweep_index != 0 ? max_u64(leases, t->swept_leases) - t->swept_leases : 0;

    return min_u64(1 + made / SWEEP_LEASES, SWEEPS_MAX);
}

void lease__sweep_due(struct replica *r)
{
    struct ttl_rounds *t = &r->lease->ttls;
    uint64_t first_ms = r->state.first_deadline_ms, leases = r->state.leases + r->lease->expired;
    bool has_backlog = first_ms < t->swept_ms;

    if (first_ms == 0 || first_ms >= lease__projected_ttl_ms(r) ||
        t->sweep_index > r->state.index ||
        (!has_backlog && r->now_us < t->sweep_us + SWEEP_INTERVAL_US) || !lease__flush_clock(r))
        return;
    for (uint64_t count = sweeps_of_round(r, leases); count > 0; count--)
        t->sweep_index =
            max_u64(t->sweep_index, replica__propose_command(r, kv_sweep_encode(SWEEP_LEASES)));
    t->sweep_us = r->now_us;
    t->swept_ms = lease__projected_ttl_ms(r);
    t->swept_leases = leases;
}

/* --- CONVERT --- */

struct conversion {
    struct kv_timer leases[KV_EXPIRE_MAX];
    size_t count;
};

static void add_if_undecided(struct conversion *c, const struct timer_node *node)
{
    if (node != NULL && node->timer.kind == KV_TIMER_LEASE && node->clock == KV_CLOCK_UNDECIDED)
        c->leases[c->count++] = node->timer;
}

/* False: Raft takes no entry now. */
static bool propose_conversion(struct replica *r, struct conversion *c)
{
    raft_index index;

    if (c->count == 0)
        return true;
    index = replica__propose_command(r, kv_convert_encode(c->leases, c->count));
    r->lease->ttls.convert_index = max_u64(r->lease->ttls.convert_index, index);
    c->count = 0;
    return index != 0;
}

/* It goes through the table from its end, and begins again while the machine has skipped any.
 * A conversion takes space, and must not use up what a full storage keeps for deletes. */
void lease__convert_undecided(struct replica *r)
{
    const struct timers *timers = &r->lease->timers;
    struct ttl_rounds *t = &r->lease->ttls;
    struct conversion c;

    if (r->state.undecided_leases == 0 || t->convert_index > r->state.index ||
        replica_common_version(r) < KV_SINCE_INLINE_LEASES || replica__lacks_space(r) ||
        r->refuses_values != NULL)
        return;
    if (t->position == 0 || t->position > timers->count)
        t->position = timers->count;
    c.count = 0;
    for (size_t i = 0; i < CONVERT_LOOKS_MAX && t->position > 0 && c.count < KV_EXPIRE_MAX; i++)
        add_if_undecided(&c, &timers->nodes[--t->position]);
    r->needs_turn |= c.count == 0 && t->position > 0;
    (void)propose_conversion(r, &c);
}

bool lease__convert_before(struct replica *r, struct list *renewals)
{
    struct conversion c;

    if (r->state.undecided_leases == 0 || !r->state.needs_version_9)
        return true;
    c.count = 0;
    FOR_EACH (request_renew, renewal, renewals, write.head.link) {
        add_if_undecided(&c, lease__find(r, renewal));
        if (c.count == KV_EXPIRE_MAX && !propose_conversion(r, &c))
            return false;
    }
    return propose_conversion(r, &c);
}
