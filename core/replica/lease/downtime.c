/* The time that the lease clock has not counted, which DOWNTIME entries add to the TTL clock
 * (docs/internals/decisions/0041-replicated-clock.md).
 *
 * After an election, a restore or a long pause, the leader asks the members what the TTL clock
 * should show.  It compares that with its state, so no change of leader loses or repeats a gap. */
#include "replica/lease/state.h"

#include "base/assert.h"
#include "base/log.h"
#include "kv/log_time.h"
#include "kv/versions.h"
#include "replica/members/api.h"
#include "replica/time/api.h"

enum {
    /* A leader whose loop has stood for longer does not trust its own clock alone. */
    PAUSE_MAX_US = 1000 * 1000,
    /* Members that were started together connect within this time. */
    DISPUTE_WAIT_US = 2 * 1000 * 1000,
    READ_INTERVAL_US = 100 * 1000,
    /* Less downtime can wait for the next entry that depends on it. */
    UNLOGGED_MAX_US = 100 * 1000,
    /* Less downtime gets no line in the daemon's log. */
    TOLD_MIN_MS = 1000
};

bool lease__counts_downtime(const struct timer_node *node)
{
    return node != NULL && node->use != KV_LEASE_HELD;
}

static bool is_readable_by_all(const struct replica *r)
{
    return replica_common_version(r) >= KV_SINCE_TTL_CLOCK;
}

/* --- measuring it --- */

void lease__begin_measuring(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;

    d->is_measured = false;
    d->since_us = r->now_us;
    if (r->role == RAFT_LEADER)
        time__ask_all(r);
}

bool lease__is_up_to_time(const struct replica *r)
{
    return r->lease->downtime.is_measured && r->now_us <= r->lease->clock.turn_us + PAUSE_MAX_US;
}

bool lease__awaits_downtime(const struct replica *r)
{
    if (r->role != RAFT_LEADER || r->lease->downtime.is_measured)
        return false;
    /* Entries that are not applied yet may bring keys with a TTL. */
    return kv_state_has_ttls(&r->state) || r->lease->downtime.has_new_ttls ||
           (r->state.term != r->term && raft_term_at(r->raft, r->state.index + 1) != r->term);
}

uint64_t lease__projected_ttl_ms(const struct replica *r)
{
    const struct downtime *d = &r->lease->downtime;

    return lease__projected_ms(r) + max_u64(r->state.downtime_ms, d->logged_ms) +
           d->unlogged_us / 1000;
}

/* Once keys have got new deadlines, a later answer could no longer be counted. */
static bool may_await_member(const struct replica *r)
{
    return kv_state_has_ttls(&r->state) &&
           r->now_us < r->lease->downtime.since_us + DISPUTE_WAIT_US;
}

static bool awaits_further_clock(const struct replica *r, const struct time_measurement *measured,
                                 uint64_t clock_ms)
{
    return may_await_member(r) &&
           measured->most_ms > max_u64(measured->ttl_clock_ms, clock_ms) + KV_TIME_SKEW_MS;
}

static void measure(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;
    uint64_t clock_ms = lease__projected_ttl_ms(r);
    struct time_measurement measured = {0};

    /* A member that is about to start may have been upgraded too. */
    if (!is_readable_by_all(r) && !members__has_met_all(r) && may_await_member(r))
        return;
    if (is_readable_by_all(r) &&
        (!time__measure(r, d->since_us, &measured) || awaits_further_clock(r, &measured, clock_ms)))
        return;
    if (measured.ttl_clock_ms > clock_ms)
        d->unlogged_us += min_u64(measured.ttl_clock_ms - clock_ms, KV_TIME_MS_MAX) * 1000;
    d->is_measured = true;
    d->read_us = 0;
    time__ask_all(r);
}

void lease__note_pause(struct replica *r, uint64_t passed_us)
{
    if (passed_us > PAUSE_MAX_US)
        lease__begin_measuring(r);
}

void lease__count_downtime(struct replica *r, uint64_t uncounted_us)
{
    struct downtime *d = &r->lease->downtime;

    dkv_assert(r->role == RAFT_LEADER && r->state.term == r->term);
    if (!d->is_measured)
        measure(r);
    else
        d->unlogged_us += uncounted_us;
    if (d->unlogged_us > 0 && !is_readable_by_all(r))
        d->unlogged_us = 0;
    if (d->is_measured)
        time__lead_ttl_clock(r, lease__projected_ttl_ms(r));
}

/* --- the entry --- */

/* The entry precedes the next TICK, whose time would hide a gap from a leader without readings. */
static bool propose(struct replica *r, bool is_due)
{
    struct downtime *d = &r->lease->downtime;
    uint64_t downtime_ms = min_u64(
        max_u64(r->state.downtime_ms, d->logged_ms) + d->unlogged_us / 1000, KV_DOWNTIME_MS_MAX);
    uint64_t unticked_ms = r->lease->clock.counted_us / 1000;
    const struct kv_readings *old = d->index > r->state.index ? &d->readings : &r->state.readings;
    struct kv_readings readings;
    raft_index index;

    if (time__read_clocks(r, old, lease__projected_ms(r) + downtime_ms, &readings) || is_due) {
        readings.ttl_clock_ms -= unticked_ms;
        for (size_t i = 0; i < readings.count; i++)
            readings.of[i].time_ms -= unticked_ms;
        index = replica__propose_command(r, kv_downtime_encode(downtime_ms, &readings));
        if (index == 0)
            return false;
        d->index = index;
        d->readings = readings;
        d->logged_ms = downtime_ms;
        d->unlogged_us %= 1000;
    }
    d->read_us = r->now_us + READ_INTERVAL_US;
    return true;
}

bool lease__flush_downtime(struct replica *r, bool is_exact)
{
    const struct downtime *d = &r->lease->downtime;
    bool is_due = d->unlogged_us >= (is_exact || d->read_us == 0 ? 1000 : UNLOGGED_MAX_US);

    if (lease__awaits_downtime(r))
        return false;
    if (!d->is_measured || (!kv_state_has_ttls(&r->state) && !d->has_new_ttls) ||
        (!is_due && r->now_us < d->read_us) || !is_readable_by_all(r))
        return true;
    return propose(r, is_due);
}

/* --- on every node --- */

void lease__read_ttl_clock(const struct replica *r, struct request_barrier *barrier)
{
    bool has_ttls = kv_state_has_ttls(&r->state) && is_readable_by_all(r);
    uint64_t clock_ms;
    bool is_known = time__ttl_clock(r, &clock_ms);

    barrier->base = r->state.base;
    barrier->lacks_ttl_clock = has_ttls && !is_known;
    barrier->ttl_clock_ms = has_ttls && is_known
                                ? max_u64(clock_ms, kv_state_ttl_clock_ms(&r->state))
                                : barrier->clock_ms + r->state.downtime_ms;
    if (!has_ttls)
        barrier->first_deadline_ms = UINT64_MAX;
    else
        barrier->first_deadline_ms =
            r->state.undecided_leases > 0 ? 0 : kv_state_first_deadline_ms(&r->state);
}

void lease__forget_downtime(struct replica *r)
{
    r->lease->told = (struct told_downtime){.sum_ms = r->state.downtime_ms,
                                            .had_ttls = kv_state_has_ttls(&r->state),
                                            .expired = r->lease->expired_ttls};
}

/* The number of keys is known only once they are deleted.  A node that replays its log at a start
 * has told of those entries before. */
void lease__tell_downtime(struct replica *r)
{
    struct told_downtime *told = &r->lease->told;
    uint64_t added_ms = r->state.downtime_ms - min_u64(r->state.downtime_ms, told->sum_ms);

    if (added_ms >= TOLD_MIN_MS && (told->had_ttls || kv_state_has_ttls(&r->state)) &&
        r->state.term == r->term) {
        log_info("raft", "downtime.counted", "keys with a TTL have aged while the cluster was down",
                 LOG_U64("downtime_ms", added_ms), LOG_END);
        told->open_ms += added_ms;
        told->until_ms = kv_state_ttl_clock_ms(&r->state);
    }
    told->sum_ms = r->state.downtime_ms;
    told->had_ttls = kv_state_has_ttls(&r->state);
    if (told->open_ms != 0 && kv_state_first_deadline_ms(&r->state) < told->until_ms)
        return;
    if (told->open_ms != 0)
        log_info("raft", "downtime.keys_ended",
                 "the keys whose TTL has passed meanwhile are deleted",
                 LOG_U64("downtime_ms", told->open_ms),
                 LOG_U64("keys", r->lease->expired_ttls - told->expired), LOG_END);
    lease__forget_downtime(r);
}
