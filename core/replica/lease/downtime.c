/* A leader takes the time in which the cluster was down from the leases that writes with a TTL have
 * made (docs/internals/decisions/0041-replicated-clock.md).
 *
 * The downtime begins at the last time that an earlier leader has logged, or at that of a restored
 * backup.  The leader's first entry with a time hides it from the next leader.  So if it fails amid
 * its rounds, the other leases end late, and none is shortened twice. */
#include "replica/lease/state.h"

#include "base/assert.h"
#include "kv/log_time.h"
#include "replica/addon.h"
#include "replica/identity/identity.h"
#include "replica/space.h"
#include "replica/time/api.h"

enum {
    /* A shorter gap between two leaders is a failover, which sessions outlast. */
    OUTAGE_MIN_MS = 10 * 1000,
    OUTAGE_ELECTIONS = 4,
    /* So long a leader waits for a further clock, if those that it knows cannot decide. */
    CLOCKS_WAIT_US = 10 * 1000 * 1000,
    /* Requests wait for it only as long as members that were started together need to connect. */
    CLOCKS_HOLD_US = 2 * 1000 * 1000,
    /* The other members serve again if the leader applies nothing for so long. */
    STALL_HOLD_US = 30 * 1000 * 1000,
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
    bool has_heard = r->now_us < replica__leader_contact_us(r) + outage_ms * 1000;

    r->lease->downtime =
        (struct downtime){.phase = r->role == RAFT_LEADER ? DOWNTIME_MEASURING : DOWNTIME_NONE,
                          .before = r->state,
                          .backup_ms = r->lease->backup_ms,
                          .ended_us = r->now_us,
                          .progress_us = r->now_us,
                          .ignored_ms = r->lease->has_had_leader ? outage_ms : 0,
                          .is_failover = r->lease->has_had_leader && has_heard};
}

/* A backup's time is rounded down. */
static uint64_t backup_ms_of(uint64_t time_s)
{
    return kv_time_is_plausible(time_s * 1000) ? (time_s + 1) * 1000 : 0;
}

void lease__restore_proposed(struct replica *r, raft_index index, uint64_t backup_time_s)
{
    uint64_t backup_ms = backup_ms_of(backup_time_s);

    r->lease->downtime =
        (struct downtime){.phase = backup_ms != 0 ? DOWNTIME_RESTORING : DOWNTIME_NONE,
                          .before.index = index,
                          .backup_ms = backup_ms,
                          .ended_us = r->now_us,
                          .progress_us = r->now_us};
}

void lease__rebase_downtime(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;

    r->lease->backup_ms = 0;
    if (d->phase == DOWNTIME_RESTORING && r->state.index == d->before.index) {
        d->before = r->state;
        d->phase = DOWNTIME_MEASURING;
    } else if (d->phase == DOWNTIME_MEASURING && r->state.term < r->term) {
        d->before = r->state;
        d->backup_ms = 0;
    } else {
        d->phase = DOWNTIME_NONE;
    }
}

void lease__restored(struct replica *r, uint64_t backup_time_s)
{
    r->lease->backup_ms = backup_ms_of(backup_time_s);
    if (r->state.term < r->term)
        r->lease->downtime.backup_ms = r->lease->backup_ms;
}

/* A batch may go on into this leader's term, so the state after it can have a later time. */
static void follow_earlier_entry(struct downtime *d, const struct raft_entry *entry)
{
    struct kv_trailer trailer;
    unsigned version;
    size_t len;

    d->before.index = entry->index;
    if (entry->type != RAFT_ENTRY_DATA)
        return;
    d->backup_ms = 0;
    if (kv_trailer_split(entry->data, entry->len, &trailer, &len, &version))
        (void)kv_state_take_time(&d->before, &trailer);
}

void lease__follow_downtime(struct replica *r, const struct kv_batch *batch)
{
    struct downtime *d = &r->lease->downtime;

    for (size_t i = 0; r->lease->backup_ms != 0 && i < batch->count; i++) {
        if (batch->entries[i].type == RAFT_ENTRY_DATA)
            r->lease->backup_ms = 0;
    }
    for (size_t i = 0; d->phase != DOWNTIME_NONE && i < batch->count; i++) {
        const struct raft_entry *entry = &batch->entries[i];

        if (entry->term < r->term && entry->index > d->before.index)
            follow_earlier_entry(d, entry);
        else if (entry->term == r->term && entry->type == RAFT_ENTRY_DATA &&
                 kv_command_peek_op(entry->data, entry->len) == KV_OP_SHORTEN)
            d->is_partial |= kv_result_outcome(&batch->results[i]) == KV_OUTCOME_PARTIAL;
    }
}

/* Returns 0 if it is not known. */
static uint64_t began_ms(const struct downtime *d)
{
    return d->backup_ms != 0 ? d->backup_ms : kv_state_time_ms(&d->before);
}

/* --- how long it was --- */

/* `passed_ms` is the time since it began. */
static bool is_outage(const struct replica *r, uint64_t passed_ms)
{
    const struct downtime *d = &r->lease->downtime;

    return passed_ms >
           (r->now_us - d->ended_us) / 1000 + 1 + (d->backup_ms == 0 ? d->ignored_ms : 0);
}

/* A clock that is behind may show a part of the downtime, and a lease is shortened only once. */
static bool may_await_clock(const struct replica *r)
{
    const struct downtime *d = &r->lease->downtime;

    return d->ignored_ms == 0 && r->now_us < d->ended_us + CLOCKS_HOLD_US;
}

static void begin_pass(struct replica *r)
{
    r->lease->downtime.position = r->lease->downtime.next_position = r->lease->timers.count;
}

static void measure(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;
    uint64_t from_ms = began_ms(d), passed_ms;
    bool lacks_clock;

    d->phase = DOWNTIME_NONE;
    if (from_ms == 0 || r->lease->aging == 0)
        return;
    passed_ms = time__passed_since_ms(r, from_ms);
    /* The clocks run, so a second answer could differ, and both branches would be skipped. */
    lacks_clock = time__lacks_a_clock(r);
    if (is_outage(r, passed_ms) && !(lacks_clock && may_await_clock(r))) {
        d->phase = DOWNTIME_ENDING;
        d->taken = (struct kv_downtime){passed_ms - d->counted_us / 1000 - 1,
                                        kv_state_revision(&d->before)};
        begin_pass(r);
    } else if (r->now_us < d->ended_us + CLOCKS_WAIT_US && lacks_clock) {
        d->phase = DOWNTIME_MEASURING;
    }
}

/* --- the requests that wait --- */

/* A load shows no progress, and is late only once another member has finished it. */
static bool is_loading_in_time(const struct replica *r)
{
    const struct downtime *d = &r->lease->downtime;
    bool is_in_time = d->phase == DOWNTIME_RESTORING;

    for (size_t i = 0; is_in_time && i < r->peers_count; i++)
        is_in_time = r->peers[i].applied_index < d->before.index;
    return is_in_time;
}

void lease__watch_downtime(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;

    if (d->applied_index != r->state.index || is_loading_in_time(r))
        d->progress_us = r->now_us;
    d->applied_index = r->state.index;
}

static bool is_restore_next(const struct replica *r)
{
    const struct raft_entry *entry = raft_entry_at(r->raft, r->state.index + 1);

    return entry != NULL && entry->type == RAFT_ENTRY_DATA &&
           kv_command_peek_op(entry->data, entry->len) == KV_OP_RESTORE;
}

/* Reads must go on in a cluster that cannot delete.  The survivor of a cluster reads its own
 * content before it writes. */
static bool can_end_keys(const struct replica *r)
{
    const struct downtime *d = &r->lease->downtime;

    return r->now_us < d->progress_us + STALL_HOLD_US && !r->storage_is_full &&
           !replica__lacks_reserve(r) && !replica_is_fenced(r) &&
           (d->backup_ms != 0 || is_restore_next(r) || !hooks__ask(r, ADDON_AWAITS_CONTENT));
}

static bool may_be_outage(const struct replica *r, uint64_t from_ms)
{
    return is_outage(r, may_await_clock(r) && time__lacks_a_clock(r)
                            ? time__may_have_passed_ms(r, from_ms)
                            : time__passed_since_ms(r, from_ms));
}

/* This needs no entry to be applied, so the reads of followers do not wait after a failover. */
static bool may_have_ended_keys(const struct replica *r)
{
    const struct downtime *d = &r->lease->downtime;
    uint64_t from_ms = began_ms(d);
    bool has_keys = lease__is_current(r) ? r->lease->aging > 0 : r->state.leases > 0;

    /* Entries of earlier leaders can bring leases, times and versions. */
    if (r->state.term != r->term && raft_term_at(r->raft, r->state.index + 1) != r->term) {
        if (is_restore_next(r))
            return true;
        if (!d->is_failover)
            return from_ms == 0 || may_be_outage(r, from_ms);
    }
    return (has_keys || d->phase == DOWNTIME_RESTORING) && from_ms != 0 &&
           may_be_outage(r, from_ms);
}

bool lease__holds_requests(const struct replica *r)
{
    const struct downtime *d = &r->lease->downtime;

    if (d->phase == DOWNTIME_NONE || d->phase == DOWNTIME_SHORTENING)
        return false;
    return can_end_keys(r) && (d->phase == DOWNTIME_ENDING || may_have_ended_keys(r));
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

/* Requests wait for the first pass, so it takes the other leases only if one round has them all.
 * A full log keeps its reserve for the leases that end. */
static bool takes_only_ended(const struct replica *r)
{
    return r->lease->downtime.phase == DOWNTIME_ENDING &&
           (r->lease->aging > ROUND_LEASES || replica__lacks_space(r));
}

static void end_pass(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;

    d->phase = d->phase == DOWNTIME_ENDING && d->has_skipped ? DOWNTIME_SHORTENING : DOWNTIME_NONE;
    begin_pass(r);
    r->needs_turn = true;
}

/* It goes from the end of the table to its beginning, because a removal moves a timer only in that
 * direction.  A round is repeated until all its leases were within the limits of their entries. */
static void propose_round(struct replica *r)
{
    struct downtime *d = &r->lease->downtime;
    const struct timers *timers = &r->lease->timers;
    uint64_t before_ms = takes_only_ended(r) ? r->state.clock_ms + d->taken.ms : UINT64_MAX;
    struct shortening s = {0};
    uint32_t at;

    if (!d->is_partial)
        d->position = d->next_position;
    at = d->position = (uint32_t)min_u64(d->position, timers->count);
    if (at == 0) {
        end_pass(r);
        return;
    }
    for (size_t leases = 0; at > 0 && leases < ROUND_LEASES && d->position - at < ROUND_TIMERS;) {
        const struct timer_node *node = &timers->nodes[--at];

        if (node->deadline_ms < before_ms)
            leases += add(r, &s, node);
        else
            d->has_skipped = true;
    }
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
    if (d->index <= r->state.index &&
        (d->phase == DOWNTIME_ENDING ||
         (d->phase == DOWNTIME_SHORTENING && !replica__lacks_space(r))))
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
    return r->lease->downtime.phase < DOWNTIME_ENDING || shorten_renewed(r, renewals);
}
