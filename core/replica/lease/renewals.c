/* Renewals on the leader.  None is answered from its memory alone.
 *
 * Those of a turn that must move a deadline share one RENEW entry.  The others share one barrier:
 * their lease does not exist, or its stored deadline is a whole TTL away already.  Both are answered
 * from the table once the entry is applied or the barrier has passed.  If the entry is slow,
 * confirm.c takes over. */
#include "replica/lease/state.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "replica/client/api.h"
#include "replica/time/api.h"

static struct request_renew *renewal_at(struct list *link)
{
    return container_of(link, struct request_renew, write.head.link);
}

static struct renewal_round *round_at(struct list *link)
{
    return container_of(link, struct renewal_round, link);
}

static void move(struct list *to, struct request_renew *renewal)
{
    list_remove(&renewal->write.head.link);
    list_push(to, &renewal->write.head.link);
}

void lease__renew(struct replica *r, struct request_renew *renewal)
{
    dkv_assert(r->role == RAFT_LEADER);
    move(&r->lease->renewals, renewal);
}

void lease__keep(struct replica *r, uint64_t lease)
{
    dkv_assert(r->role == RAFT_LEADER);
    r->lease->kept = lease;
}

uint64_t lease__kept(const struct replica *r)
{
    return r->lease->kept;
}

struct timer_node *lease__find(const struct replica *r, const struct request_renew *renewal)
{
    dkv_assert(lease__is_current(r));
    return lease__find_node(r, renewal->lease);
}

/* An undecided lease may be on either clock, so the later one is safe. */
static uint64_t projected_ms(const struct replica *r, const struct timer_node *lease)
{
    return lease->clock == KV_CLOCK_LEASE ? lease__projected_ms(r) : lease__projected_ttl_ms(r);
}

static bool needs_entry(const struct replica *r, const struct timer_node *lease)
{
    /* Only the machine can tell whether the storage has such a lease on the TTL clock. */
    if (lease == NULL)
        return r->state.first_deadline_ms != 0;
    return lease->deadline_ms < projected_ms(r, lease) + lease->ttl_ms;
}

static uint32_t now_ms(const struct replica *r)
{
    return (uint32_t)(r->now_us / 1000);
}

/* A lease that is renewed often gets a reserve, so that its next renewals need no entry. */
static uint64_t extra_ms(const struct replica *r, const struct timer_node *lease)
{
    uint64_t quarter_ms = lease->ttl_ms / 4;

    return lease->renewed_ms != 0 && now_ms(r) - lease->renewed_ms < quarter_ms ? quarter_ms : 0;
}

static void answer(struct replica *r, struct request_renew *renewal, struct timer_node *lease)
{
    if (lease != NULL)
        lease->renewed_ms = now_ms(r);
    client__answer_renewal(r, renewal, lease != NULL ? DKV_OK : DKV_ENOENT,
                           lease != NULL ? lease->ttl_ms : 0);
}

/* --- the end of a round --- */

/* What the round has not answered goes into the next one. */
void lease__end_round(struct replica *r, struct renewal_round *round)
{
    r->needs_turn = r->needs_turn || !list_is_empty(&round->renewals);
    list_splice(&r->lease->renewals, &round->renewals);
    list_remove(&round->link);
    free(round);
}

/* Only then does the table have every lease of the round that exists. */
static bool has_renewed_all(const struct renewal_round *round, const struct kv_batch *batch)
{
    raft_index first = batch->entries[0].index;

    return round->index >= first && round->index - first < batch->count &&
           kv_result_outcome(&batch->results[round->index - first]) == KV_OUTCOME_SUCCEEDED;
}

static void end_applied_rounds(struct replica *r, struct list *rounds, const struct kv_batch *batch)
{
    for (struct list *at = rounds->next; at != rounds && round_at(at)->index <= r->state.index;) {
        struct renewal_round *round = round_at(at);

        at = at->next;
        while (lease__is_current(r) && has_renewed_all(round, batch) &&
               !list_is_empty(&round->renewals)) {
            struct request_renew *renewal = renewal_at(round->renewals.next);

            answer(r, renewal, lease__find(r, renewal));
        }
        lease__end_round(r, round);
    }
}

void lease__end_entry_rounds(struct replica *r, const struct kv_batch *batch)
{
    FOR_EACH (renewal_batch, late, &r->lease->batches, link)
        end_applied_rounds(r, &late->rounds, batch);
    end_applied_rounds(r, &r->lease->entry_rounds, batch);
    while (timers_has_due(&r->lease->renewing, r->state.clock_ms))
        timers_remove(&r->lease->renewing, timers_first(&r->lease->renewing));
}

static bool is_covered(const struct renewal_round *round, const struct timer_node *lease)
{
    return !needs_entry(round->replica, lease) ||
           (round->is_confirmed && lease__may_answer_from_memory(round->replica, lease));
}

/* The round is empty if the role has changed.  A lease may have been granted, or the clock may have
 * moved, since it began. */
static void barrier_done(struct request *request)
{
    struct renewal_round *round = container_of(request, struct renewal_round, barrier.head);
    struct replica *r = round->replica;
    int status = request->status == DKV_EUNCERTAIN ? DKV_EUNAVAIL : request->status;

    FOR_EACH (request_renew, renewal, &round->renewals, write.head.link) {
        if (status != DKV_OK)
            client__answer_renewal(r, renewal, status, 0);
        else if (lease__is_current(r) && r->state.term == r->term &&
                 is_covered(round, lease__find(r, renewal)))
            answer(r, renewal, lease__find(r, renewal));
    }
    lease__end_round(r, round);
}

/* --- the beginning --- */

struct renewal_round *lease__new_round(struct replica *r, struct list *rounds,
                                       struct list *renewals)
{
    struct renewal_round *round = xcalloc(1, sizeof(*round));

    dkv_assert(!list_is_empty(renewals));
    round->replica = r;
    round->index = NO_ENTRY;
    round->clock_ms = lease__projected_ms(r);
    list_init(&round->renewals);
    list_splice(&round->renewals, renewals);
    list_push(rounds, &round->link);
    return round;
}

struct renewal_round *lease__begin_barrier_round(struct replica *r, struct list *renewals)
{
    struct renewal_round *round = lease__new_round(r, &r->lease->barrier_rounds, renewals);

    round->barrier.head = (struct request){.kind = REQUEST_BARRIER, .done = barrier_done};
    round->barrier.only_confirms = r->lease->kept != 0;
    replica__ask_barrier(r, &round->barrier);
    return round;
}

/* No EXPIRE follows the entry, for it would bar an answer from memory.  If the renewal times out, its
 * repetition gets the reserve, and so a later one is answered however slow the log is. */
static void note_proposed(struct replica *r, struct timer_node *lease)
{
    if (lease == NULL)
        return;
    if (lease->clock != KV_CLOCK_TTL)
        timers_postpone(&r->lease->timers, lease, lease__projected_ms(r) + lease->ttl_ms);
    lease->renewed_ms = now_ms(r);
}

/* If Raft takes no entry now, the renewals stay in the list. */
static void begin_entry_round(struct replica *r, struct list *renewals, size_t count)
{
    struct kv_renewal *members;
    raft_index index;
    size_t i = 0;

    if (!lease__flush_clock(r) || !lease__convert_before(r, renewals))
        return;
    members = xreallocarray(NULL, count, sizeof(*members));
    FOR_EACH (request_renew, renewal, renewals, write.head.link) {
        const struct timer_node *lease = lease__find(r, renewal);

        members[i++] = (struct kv_renewal){renewal->lease, lease != NULL ? extra_ms(r, lease) : 0};
    }
    dkv_assert(i == count);
    index = replica__propose_command(r, kv_renew_encode(members, count));
    free(members);
    if (index == 0)
        return;
    FOR_EACH (request_renew, renewal, renewals, write.head.link)
        note_proposed(r, lease__find(r, renewal));
    lease__new_round(r, &r->lease->entry_rounds, renewals)->index = index;
}

void lease__begin_rounds(struct replica *r)
{
    struct list *waiting = &r->lease->renewals;
    struct list for_entry, for_barrier;
    size_t count = 0;

    list_init(&for_entry);
    list_init(&for_barrier);
    while (!list_is_empty(waiting) && count < KV_RENEW_MAX) {
        struct request_renew *renewal = renewal_at(waiting->next);
        bool is_written = needs_entry(r, lease__find(r, renewal));

        move(is_written ? &for_entry : &for_barrier, renewal);
        count += is_written;
    }
    if (!list_is_empty(&for_barrier))
        (void)lease__begin_barrier_round(r, &for_barrier);
    if (count > 0)
        begin_entry_round(r, &for_entry, count);
    r->lease->is_log_refusing = !list_is_empty(&for_entry);
    if (list_is_empty(&for_entry) && !list_is_empty(waiting))
        r->needs_turn = true;
    list_splice(&for_entry, waiting);
    list_splice(waiting, &for_entry);
}

/* --- other ends --- */

/* A renewal may be repeated, so the next leader gets it even if this one has written it. */
void lease__hand_back_renewals(struct replica *r)
{
    struct lease_state *s = r->lease;

    FOR_EACH (renewal_batch, batch, &s->batches, link) {
        FOR_EACH (renewal_round, round, &batch->rounds, link)
            lease__end_round(r, round);
        free(batch);
    }
    list_init(&s->batches);
    FOR_EACH (renewal_round, round, &s->entry_rounds, link)
        lease__end_round(r, round);
    FOR_EACH (renewal_round, round, &s->barrier_rounds, link)
        list_splice(&s->renewals, &round->renewals);
    if (!list_is_empty(&s->renewals))
        client__retry_writes(r, &s->renewals);
}

static void time_out(struct replica *r, struct list *renewals, uint64_t now_us, int status)
{
    FOR_EACH (request_renew, renewal, renewals, write.head.link) {
        if (renewal->write.head.deadline_us <= now_us)
            client__answer_renewal(r, renewal, status, 0);
    }
}

static void time_out_rounds(struct replica *r, struct list *rounds, uint64_t now_us)
{
    FOR_EACH (renewal_round, round, rounds, link) {
        time_out(r, &round->renewals, now_us, DKV_EUNCERTAIN);
        if (list_is_empty(&round->renewals))
            lease__end_round(r, round);
    }
}

void lease__time_out_renewals(struct replica *r, uint64_t now_us, int status)
{
    struct lease_state *s = r->lease;

    time_out(r, &s->renewals, now_us, status);
    FOR_EACH (renewal_round, round, &s->barrier_rounds, link)
        time_out(r, &round->renewals, now_us, round->is_confirmed ? DKV_EUNCERTAIN : status);
    FOR_EACH (renewal_batch, batch, &s->batches, link)
        time_out_rounds(r, &batch->rounds, now_us);
    time_out_rounds(r, &s->entry_rounds, now_us);
}
