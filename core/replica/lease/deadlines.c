/* Keeps the table of deadlines equal to the records in the storage, by the machine's reports.
 *
 * Followers keep it too, so that a new leader has nothing to load.  The report after a start or a
 * snapshot has all deadlines, and is read in slices between which the Raft loop turns.
 * Leases of the TTL clock are not in the table, because the storage has their queue. */
#include "replica/lease/state.h"

/* A slice takes a few milliseconds. */
enum { SLICE = 4096 };

/* A lease that has left this cache only needs an entry for its next renewal. */
enum { RENEWED_TTLS_MAX = 1 << 16 };

bool lease__is_current(const struct replica *r)
{
    return !r->lease->awaits_report && r->lease->backlog.bytes.len == 0;
}

struct timer_node *lease__find_node(const struct replica *r, uint64_t lease)
{
    struct kv_timer timer = kv_timer_of_lease(lease);
    struct timer_node *node = timers_find(&r->lease->timers, &timer);

    return node != NULL ? node : timers_find(&r->lease->renewed_ttls, &timer);
}

uint64_t lease__ttl_ms(const struct replica *r, uint64_t lease)
{
    const struct timer_node *node = lease__find_node(r, lease);

    return node != NULL ? node->ttl_ms : 0;
}

uint64_t lease__expired(const struct replica *r)
{
    return r->lease->expired;
}

void lease__content_replaced(struct replica *r)
{
    r->lease->awaits_report = true;
    /* The leases of a restored backup must not pay for the time before the restore. */
    r->lease->clock.counted_us = 0;
    r->lease->clock.projected_ms = 0;
    timers_clear(&r->lease->renewing);
    r->lease->downtime = (struct downtime){0};
    lease__begin_measuring(r);
    lease__forget_downtime(r);
}

/* Clients may choose the ids of leases, so the hash has a secret key. */
void lease__prepare_table(struct replica *r, struct timers *t)
{
    if (t->hash_key[0] != 0 || t->count > 0)
        return;
    t->hash_key[0] = r->env->ops->random(r->env);
    t->hash_key[1] = r->env->ops->random(r->env);
}

/* A client cannot renew before its grant is answered, so a slow commit must not use up the TTL. */
static void set_deadline(struct replica *r, const struct kv_deadline *deadline)
{
    struct lease_state *s = r->lease;
    uint64_t due_ms = s->clock.projected_ms + deadline->ttl_ms;
    uint32_t count = s->timers.count;
    struct timer_node *node;

    lease__prepare_table(r, &s->timers);
    node = timers_set(&s->timers, &deadline->timer, deadline->deadline_ms, deadline->ttl_ms);
    node->use = (uint8_t)deadline->use;
    node->clock = (uint8_t)deadline->clock;
    if (s->timers.count > count && due_ms > deadline->deadline_ms && lease__is_current(r))
        timers_postpone(&s->timers, node, due_ms);
}

/* Returns whether the table had the timer, and it was due. */
static bool remove_timer(struct replica *r, const struct kv_timer *timer)
{
    struct timer_node *node = timers_find(&r->lease->timers, timer);
    bool was_due = node != NULL && node->deadline_ms < r->state.clock_ms;

    if (node != NULL)
        timers_remove(&r->lease->timers, node);
    return was_due;
}

static void cache_ttl(struct replica *r, const struct kv_deadline *deadline)
{
    struct timers *cache = &r->lease->renewed_ttls;
    struct timer_node *node;

    /* The lease may just have been converted. */
    (void)remove_timer(r, &deadline->timer);
    lease__prepare_table(r, cache);
    node = timers_set(cache, &deadline->timer, deadline->deadline_ms, deadline->ttl_ms);
    node->use = KV_LEASE_OF_KEY;
    node->clock = KV_CLOCK_TTL;
}

static void end_timer(struct replica *r, const struct kv_deadline *deadline)
{
    struct timer_node *cached = timers_find(&r->lease->renewed_ttls, &deadline->timer);
    bool was_due = remove_timer(r, &deadline->timer);

    if (cached != NULL)
        timers_remove(&r->lease->renewed_ttls, cached);
    if (deadline->timer.kind == KV_TIMER_LEASE && (was_due || deadline->has_expired))
        r->lease->expired++;
    r->lease->expired_ttls += deadline->has_expired;
}

static void note(struct replica *r, const struct kv_deadline *deadline)
{
    if (deadline->deadline_ms == 0)
        end_timer(r, deadline);
    else if (deadline->clock == KV_CLOCK_TTL)
        cache_ttl(r, deadline);
    else
        set_deadline(r, deadline);
}

static void read_backlog(struct replica *r, size_t count)
{
    struct lease_state *s = r->lease;
    struct kv_deadline deadline;

    for (size_t i = 0; i < count; i++) {
        if (!kv_deadlines_next(&s->backlog, &s->backlog_at, &deadline)) {
            kv_deadlines_fini(&s->backlog);
            s->backlog_at = 0;
            return;
        }
        note(r, &deadline);
    }
    r->needs_turn = true;
}

void lease__read_backlog(struct replica *r)
{
    if (r->lease->backlog.bytes.len > 0)
        read_backlog(r, SLICE);
}

/* Each deadline that is added takes one out, so the backlog cannot grow. */
static void append_to_backlog(struct replica *r, const struct kv_deadlines *report)
{
    struct kv_deadline deadline;
    size_t count = 0;

    for (size_t at = 0; kv_deadlines_next(report, &at, &deadline); count++)
        kv_deadlines_add(&r->lease->backlog, &deadline);
    read_backlog(r, count);
}

void lease__take_report(struct replica *r, struct kv_deadlines *report)
{
    struct lease_state *s = r->lease;
    struct kv_deadline deadline;

    s->awaits_report = false;
    /* The renewals of this report are answered from the cache, so it shrinks only before that. */
    while (s->renewed_ttls.count > RENEWED_TTLS_MAX)
        timers_remove(&s->renewed_ttls, timers_first(&s->renewed_ttls));
    if (report->replaces_all) {
        timers_clear(&s->renewed_ttls);
        timers_clear(&s->timers);
        kv_deadlines_fini(&s->backlog);
        s->backlog = *report;
        s->backlog_at = 0;
        *report = (struct kv_deadlines){0};
        read_backlog(r, SLICE);
    } else if (s->backlog.bytes.len > 0) {
        append_to_backlog(r, report);
    } else {
        for (size_t at = 0; kv_deadlines_next(report, &at, &deadline);)
            note(r, &deadline);
    }
    kv_deadlines_fini(report);
}
