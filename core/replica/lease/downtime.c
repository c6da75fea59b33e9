/* A leader takes the time in which the cluster was down from the leases that writes with a TTL have
 * made (docs/internals/decisions/0041-replicated-clock.md).
 *
 * The downtime begins at the last time that an earlier leader has logged, or at that of a restored
 * backup.  Only this leader knows it.  If it fails before it has shortened all leases, the others end
 * late, and none is shortened twice. */
#include "replica/lease/state.h"

#include "base/assert.h"
#include "kv/log_time.h"
#include "kv/versions.h"
#include "replica/space.h"
#include "replica/time/api.h"

enum {
    /* A shorter gap between two leaders is a failover, which sessions outlast. */
    OUTAGE_MIN_MS = 10 * 1000,
    OUTAGE_ELECTIONS = 4,
    /* So long a leader waits for a further clock, if those that it knows cannot decide. */
    CLOCKS_WAIT_US = 10 * 1000 * 1000,
    /* Writes of clients wait behind no more than one round. */
    ROUND_LEASES = 8 * KV_EXPIRE_MAX,
    ROUND_TIMERS = 8 * ROUND_LEASES
};

bool lease__counts_downtime(const struct timer_node *node)
{
    return node != NULL && node->use != KV_LEASE_HELD;
}

bool lease__may_be_shortened(const struct replica *r, const struct timer_node *node)
{
    return r->lease->downtime.phase != DOWNTIME_NONE && lease__counts_downtime(node);
}

/* --- when it began --- */

void lease__begin_downtime(struct replica *r)
{
    uint64_t outage_ms = max_u64(OUTAGE_MIN_MS, OUTAGE_ELECTIONS * r->config.election_us / 1000);

    r->lease->downtime =
        (struct downtime){.phase = r->role == RAFT_LEADER ? DOWNTIME_MEASURING : DOWNTIME_NONE,
                          .before = r->state,
                          .ended_us = r->now_us,
                          .ignored_ms = r->lease->has_had_leader ? outage_ms : 0};
}

void lease__restore_proposed(struct replica *r, raft_index index, uint64_t backup_time_s)
{
    /* The backup's time is rounded down. */
    bool has_time = kv_time_is_plausible(backup_time_s * 1000);

    r->lease->downtime = (struct downtime){
        .before = {.index = index, .has_time = has_time, .time_ms = (backup_time_s + 1) * 1000},
        .is_of_restore = true,
        .ended_us = r->now_us};
}

void lease__rebase_downtime(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;

    if (d->is_of_restore && d->phase == DOWNTIME_NONE && r->state.index == d->before.index) {
        d->before.base = r->state.base;
        d->phase = DOWNTIME_MEASURING;
    } else if (d->phase == DOWNTIME_MEASURING && !d->is_of_restore && r->state.term < r->term) {
        d->before = r->state;
    } else {
        d->phase = DOWNTIME_NONE;
    }
}

/* A batch may go on into this leader's term, so the state after it can have a later time. */
static void follow_earlier_entry(struct kv_state *before, const struct raft_entry *entry)
{
    struct kv_trailer trailer;
    unsigned version;
    size_t len;

    before->index = entry->index;
    if (entry->type == RAFT_ENTRY_DATA &&
        kv_trailer_split(entry->data, entry->len, &trailer, &len, &version))
        (void)kv_state_take_time(before, &trailer);
}

void lease__follow_downtime(struct replica *r, const struct kv_batch *batch)
{
    struct downtime *d = &r->lease->downtime;

    for (size_t i = 0; d->phase != DOWNTIME_NONE && i < batch->count; i++) {
        const struct raft_entry *entry = &batch->entries[i];

        if (entry->term < r->term && entry->index > d->before.index)
            follow_earlier_entry(&d->before, entry);
        else if (entry->term == r->term && entry->type == RAFT_ENTRY_DATA &&
                 kv_command_peek_op(entry->data, entry->len) == KV_OP_SHORTEN)
            d->is_partial |= kv_result_outcome(&batch->results[i]) == KV_OUTCOME_PARTIAL;
    }
}

/* --- how long it was --- */

static void measure(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;
    uint64_t from_ms = kv_state_time_ms(&d->before), led_us = r->now_us - d->ended_us;
    uint64_t led_ms = led_us / 1000 + 1, passed_ms;

    d->phase = DOWNTIME_NONE;
    if (from_ms == 0 || r->state.leases == 0 || replica_common_version(r) < KV_SINCE_DOWNTIME)
        return;
    passed_ms = time__passed_since_ms(r, from_ms);
    if (passed_ms > led_ms + d->ignored_ms) {
        d->phase = DOWNTIME_SHORTENING;
        d->taken = (struct kv_downtime){passed_ms - led_ms, kv_state_revision(&d->before)};
        d->position = d->next_position = r->lease->timers.count;
    } else if (led_us < CLOCKS_WAIT_US && time__lacks_a_clock(r)) {
        d->phase = DOWNTIME_MEASURING;
    }
}

/* --- the entries --- */

struct shortening {
    struct kv_timer leases[KV_EXPIRE_MAX];
    size_t count;
    raft_index index; /* of its last entry */
    bool is_refused;
};

static void flush(struct replica *r, struct shortening *s)
{
    if (s->count == 0)
        return;
    s->index = replica__propose_command(
        r, kv_shorten_encode(r->lease->downtime.taken, s->leases, s->count));
    s->is_refused |= s->index == 0;
    s->count = 0;
}

static bool add(struct replica *r, struct shortening *s, const struct timer_node *node)
{
    if (!lease__counts_downtime(node))
        return false;
    s->leases[s->count++] = node->timer;
    if (s->count == KV_EXPIRE_MAX)
        flush(r, s);
    return true;
}

/* It goes from the end of the table to its beginning, because a removal moves a timer only in that
 * direction.  A round is repeated until all its leases were within the limits of their entries. */
static void propose_round(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;
    const struct timers *timers = &r->lease->timers;
    struct shortening s = {0};
    uint32_t at;

    if (!d->is_partial)
        d->position = d->next_position;
    at = d->position = (uint32_t)min_u64(d->position, timers->count);
    if (at == 0)
        d->phase = DOWNTIME_NONE;
    for (size_t leases = 0; at > 0 && leases < ROUND_LEASES && d->position - at < ROUND_TIMERS;)
        leases += add(r, &s, &timers->nodes[--at]);
    flush(r, &s);
    d->index = s.index;
    d->next_position = at;
    d->is_partial = s.is_refused;
    r->needs_turn |= !s.is_refused && s.index == 0;
}

void lease__count_downtime(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;

    dkv_assert(r->role == RAFT_LEADER && r->state.term == r->term && lease__is_current(r));
    if (d->phase == DOWNTIME_MEASURING)
        measure(r);
    if (d->phase == DOWNTIME_SHORTENING && d->index <= r->state.index && !replica__lacks_space(r))
        propose_round(r);
}

static bool shorten_renewed(struct replica *r, struct list *renewals)
{
    struct shortening s = {0};

    FOR_EACH (request_renew, renewal, renewals, write.head.link)
        (void)add(r, &s, lease__find(r, renewal));
    flush(r, &s);
    return !s.is_refused;
}

bool lease__shorten_before(struct replica *r, struct list *renewals)
{
    return r->lease->downtime.phase != DOWNTIME_SHORTENING || shorten_renewed(r, renewals);
}
