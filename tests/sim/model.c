/* The model's leases, receipts and clock, and the promise that none of them expires early. */
#include "model.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/mem.h"
#include "base/minmax.h"

#define U(x) ((unsigned long long)(x))

/* The entry that is applied, and the keys after it. */
struct step {
    struct world *world;
    uint32_t node;
    struct model_version after;
};

static void add_version(struct model *m, const struct model_version *version)
{
    if (m->versions_count == m->versions_max) {
        m->versions_max = m->versions_max == 0 ? 1 : 4 * m->versions_max;
        m->versions = xreallocarray(m->versions, m->versions_max, sizeof(*m->versions));
    }
    m->versions[m->versions_count++] = *version;
}

void model_new(struct world *w)
{
    w->model = xcalloc(1, sizeof(*w->model));
    add_version(w->model, &(struct model_version){0});
    (void)model_new_request(w);
}

void model_free(struct world *w)
{
    free(w->model->requests);
    free(w->model->versions);
    free(w->model);
}

uint64_t model_now_us(const struct world *w)
{
    return w->now_us + w->now_us * w->plan->settings.drift_ppm / 1000000 + w->jumped_us;
}

uint64_t model_new_request(struct world *w)
{
    struct model *m = w->model;

    if (m->requests_count == m->requests_max) {
        m->requests_max = m->requests_max == 0 ? 1 : 4 * m->requests_max;
        m->requests = xreallocarray(m->requests, m->requests_max, sizeof(*m->requests));
    }
    m->requests[m->requests_count] =
        (struct model_request){.asked_us = model_now_us(w), .jumped_more_us = w->jumped_more_us};
    return m->requests_count++;
}

const struct model_version *model_version_at(const struct world *w, uint64_t revision)
{
    size_t low = 0, high = w->model->versions_count;

    while (high - low > 1) {
        size_t middle = low + (high - low) / 2;

        if (w->model->versions[middle].revision <= revision)
            low = middle;
        else
            high = middle;
    }
    return &w->model->versions[low];
}

struct dkv_slice model_key_name(uint32_t key)
{
    static const char names[MODEL_KEYS][3] = {"t0", "t1", "t2", "t3", "t4", "t5"};

    dkv_assert(key < MODEL_KEYS);
    return (struct dkv_slice){names[key], 2};
}

bool model_judges(const struct kv_command *command)
{
    return command->op >= KV_OP_TXN || *(const char *)command->key.data == 't';
}

/* --- timers --- */

static uint64_t clock_of(const struct model *m, enum kv_lease_clock clock)
{
    return m->clock_ms + (clock == KV_CLOCK_TTL ? m->downtime_ms : 0);
}

bool model_lease_is_expired(const struct model *m, uint64_t id)
{
    const struct model_request *of = &m->requests[id];

    return of->lease.exists && of->clock == KV_CLOCK_TTL &&
           of->lease.deadline_ms < clock_of(m, KV_CLOCK_TTL);
}

bool model_key_is_expired(const struct model *m, const struct model_key *key)
{
    const struct model_request *of = &m->requests[key->lease];

    if (key->lease == 0 || of->clock != KV_CLOCK_UNDECIDED)
        return model_lease_is_expired(m, key->lease);
    return m->has_version_9 && !key->is_lock && key->created <= of->lease.begun &&
           of->lease.deadline_ms < clock_of(m, KV_CLOCK_TTL);
}

/* An undecided lease belongs on the TTL clock unless it holds a lock. */
static enum kv_lease_clock decided_clock(const struct step *s, uint64_t id)
{
    if (s->world->model->requests[id].clock != KV_CLOCK_UNDECIDED)
        return s->world->model->requests[id].clock;
    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (s->after.keys[i].lease == id && s->after.keys[i].is_lock)
            return KV_CLOCK_LEASE;
    }
    return KV_CLOCK_TTL;
}

static void check_promise(struct world *w, uint32_t node, const struct model_timer *timer,
                          uint64_t number)
{
    const struct model_request *of = &w->model->requests[number];
    bool counts_downtime = timer == &of->lease && of->clock != KV_CLOCK_LEASE;
    uint64_t jumped_us = counts_downtime ? w->jumped_more_us - of->jumped_more_us : 0;

    if (timer->expired_us != 0 && timer->expired_us + jumped_us < timer->promised_us)
        world_fail(w, node, "L-1: entry %llu ends the %s of request %llu too early, by %llu us",
                   U(timer->ended),
                   timer == &w->model->requests[number].lease ? "lease" : "receipt", U(number),
                   U(timer->promised_us - timer->expired_us));
}

void model_promise(struct world *w, uint32_t node, uint64_t lease, uint64_t until_us)
{
    struct model_timer *timer = &w->model->requests[lease].lease;

    if (until_us > timer->promised_us)
        timer->promised_us = until_us;
    check_promise(w, node, timer, lease);
}

static void begin_timer(struct step *s, struct model_timer *timer, uint64_t number, uint64_t ttl_ms)
{
    const struct model *m = s->world->model;

    dkv_assert(!timer->exists);
    *timer = (struct model_timer){.exists = true,
                                  .lives = timer->lives + 1,
                                  .deadline_ms = m->clock_ms + ttl_ms,
                                  .begun = s->after.revision,
                                  .written = s->after.revision,
                                  .promised_us = m->requests[number].asked_us + 1000 * ttl_ms};
}

static void end_lease(struct step *s, uint64_t id)
{
    struct model_timer *lease = &s->world->model->requests[id].lease;

    dkv_assert(lease->exists);
    lease->exists = false;
    lease->ended = s->after.revision;
    s->world->model->leases--;
    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (s->after.keys[i].lease == id)
            s->after.keys[i] = (struct model_key){0};
    }
}

/* The leases and receipts of the service have ids far above the numbers of requests. */
static bool is_known(const struct world *w, uint64_t number)
{
    dkv_assert(number < w->model->requests_count || w->key_changes != NULL);
    return number < w->model->requests_count;
}

static void end_timer(struct step *s, struct model_timer *timer, uint64_t number)
{
    struct model *m = s->world->model;

    if (timer == &m->requests[number].lease)
        end_lease(s, number);
    else
        m->receipts--;
    timer->exists = false;
    timer->ended = s->after.revision;
    timer->expired_us = model_now_us(s->world);
    s->world->totals.expired++;
    check_promise(s->world, s->node, timer, number);
}

static void expire(struct step *s, const struct kv_timer *named)
{
    struct model *m = s->world->model;
    uint64_t number = get_u64(named->id);
    struct model_timer *timer;

    if (!is_known(s->world, number))
        return;
    timer =
        named->kind == KV_TIMER_LEASE ? &m->requests[number].lease : &m->requests[number].receipt;
    if (timer->exists &&
        timer->deadline_ms <
            clock_of(m, named->kind == KV_TIMER_LEASE ? decided_clock(s, number) : KV_CLOCK_LEASE))
        end_timer(s, timer, number);
}

/* The model has far fewer leases than a SWEEP may end. */
static void sweep(struct step *s)
{
    struct model *m = s->world->model;

    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        uint64_t id = s->after.keys[i].lease;

        if (model_lease_is_expired(m, id))
            end_timer(s, &m->requests[id].lease, id);
    }
}

static void shorten(struct step *s, uint64_t id, struct kv_downtime downtime)
{
    struct model *m = s->world->model;
    struct model_timer *lease = &m->requests[id].lease;

    if (!lease->exists || m->requests[id].clock != KV_CLOCK_UNDECIDED ||
        lease->written > downtime.revision)
        return;
    lease->written = s->after.revision;
    if (decided_clock(s, id) == KV_CLOCK_LEASE)
        return;
    if (lease->deadline_ms >= m->clock_ms + downtime.ms && lease->deadline_ms > downtime.ms)
        lease->deadline_ms -= downtime.ms;
    else
        end_timer(s, lease, id);
}

/* False: the lease has to be converted first. */
static bool renew(struct step *s, const struct kv_renewal *renewal)
{
    const struct model *m = s->world->model;
    struct model_request *of = &m->requests[renewal->lease];
    uint64_t deadline_ms = clock_of(m, of->clock) + of->ttl_ms + renewal->extra_ms;

    if (of->lease.exists && of->clock == KV_CLOCK_UNDECIDED && m->downtime_ms != 0)
        return false;
    if (!of->lease.exists || model_lease_is_expired(m, renewal->lease) ||
        deadline_ms <= of->lease.deadline_ms)
        return true;
    of->lease.deadline_ms = deadline_ms;
    of->lease.written = s->after.revision;
    return true;
}

/* --- transactions --- */

static void grant(struct step *s, const struct kv_txn *txn, const struct kv_txn_op *op)
{
    struct model_request *of = &s->world->model->requests[op->lease];

    begin_timer(s, &of->lease, op->lease, op->ttl_ms);
    of->ttl_ms = op->ttl_ms;
    of->ends_when_empty = (op->flags & KV_GRANT_UNTIL_EMPTY) != 0;
    of->clock = of->ends_when_empty && !kv_txn_takes_lock(txn) ? KV_CLOCK_TTL : KV_CLOCK_LEASE;
    if (of->ends_when_empty && !s->world->model->has_version_9)
        of->clock = KV_CLOCK_UNDECIDED;
    of->lease.deadline_ms = clock_of(s->world->model, of->clock) + op->ttl_ms;
    of->owner = txn->caller.len == 0 ? 0 : *(const uint8_t *)txn->caller.data;
    s->world->model->leases++;
}

static void end_if_empty(struct step *s, uint64_t id)
{
    const struct model_request *of = &s->world->model->requests[id];

    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (s->after.keys[i].lease == id)
            return;
    }
    if (of->lease.exists && of->ends_when_empty)
        end_lease(s, id);
}

/* An expired key stays stored until it is written or its lease ends. */
static void commit(struct step *s, const struct model_run *run, struct kv_result *result)
{
    const struct model *m = s->world->model;
    const struct model_version stored = s->after;

    s->after = run->after;
    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (!model_key_is_expired(m, &stored.keys[i]) || (run->written >> i & 1))
            continue;
        s->after.keys[i] = stored.keys[i];
        if (stored.keys[i].lease == run->revoked && !(run->txn->flags & KV_TXN_PLAIN))
            result->outcome += 1u << KV_RESULT_DELETED_SHIFT;
    }
    if (run->grant != NULL)
        grant(s, run->txn, run->grant);
    if (run->revoked != 0)
        end_lease(s, run->revoked);
    for (uint32_t i = 0; i < MODEL_KEYS; i++)
        end_if_empty(s, stored.keys[i].lease);
    if (run->grant != NULL)
        end_if_empty(s, run->grant->lease);
    s->world->model->has_added |= run->has_added;
    s->world->totals.adds += run->has_added;
}

static struct model_version without_expired(const struct model *m, struct model_version version)
{
    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (model_key_is_expired(m, &version.keys[i]))
            version.keys[i] = (struct model_key){0};
    }
    return version;
}

static struct kv_result apply_txn(struct step *s, const struct kv_txn *txn)
{
    struct model *m = s->world->model;
    uint64_t number = (txn->flags & KV_TXN_RECEIPT) != 0 ? get_u64(txn->receipt_name) : 0;
    struct model_request *of = &m->requests[number];
    const struct model_version visible = without_expired(m, s->after);
    struct model_run run = {.model = m, .txn = txn, .before = &visible, .after = visible};
    struct kv_result result;

    if (of->receipt.exists && of->receipt_request != txn->receipt_request[0])
        return (struct kv_result){.outcome = KV_OUTCOME_KEY_REUSED, .revision = s->after.revision};
    if (of->receipt.exists) {
        s->world->totals.replays++;
        result = of->result;
        result.outcome |= KV_RESULT_REPLAYED;
        return result;
    }
    result = model_run_txn(&run);
    if (kv_result_outcome(&result) < KV_OUTCOME_REQUIRE)
        commit(s, &run, &result);
    if (number != 0 &&
        (kv_result_outcome(&result) <= KV_OUTCOME_REQUIRE || kv_result_has_member(&result))) {
        begin_timer(s, &of->receipt, number, txn->receipt_ttl_ms);
        of->receipt_request = txn->receipt_request[0];
        of->result = result;
        m->receipts++;
    }
    return result;
}

static struct kv_result apply_encoded_txn(struct step *s, struct dkv_slice payload)
{
    struct kv_txn *txn = NULL;
    struct kv_result result;

    if (kv_txn_decode(payload, &txn) != DKV_OK)
        world_fail(s->world, s->node, "I-3: entry %llu is no transaction", U(s->after.revision));
    result = apply_txn(s, txn);
    free(txn);
    return result;
}

/* Clients send these without a condition. */
static struct kv_result apply_plain(struct step *s, const struct kv_command *command)
{
    const struct kv_txn_op op = {.kind = command->op == KV_OP_PUT ? KV_TXN_PUT : KV_TXN_DELETE,
                                 .range.key = command->key,
                                 .value = command->value};

    dkv_assert(command->flags == 0);
    return apply_txn(
        s, &(struct kv_txn){.flags = KV_TXN_PLAIN, .block = {.then_ops = &op, .then_count = 1}});
}

/* --- entries --- */

static uint32_t compact(struct step *s, uint64_t revision)
{
    if (revision <= s->world->model->compacted)
        return KV_OUTCOME_COMPACTED;
    if (revision >= s->after.revision)
        return KV_OUTCOME_FUTURE;
    s->world->model->compacted = revision;
    return KV_OUTCOME_SUCCEEDED;
}

static uint32_t apply_to_timers(struct step *s, const struct kv_command *command)
{
    uint32_t outcome = KV_OUTCOME_SUCCEEDED;
    struct kv_renewal renewal;
    struct kv_timer timer;

    for (size_t i = 0; command->op == KV_OP_RENEW && kv_renew_at(command, i, &renewal); i++) {
        if (is_known(s->world, renewal.lease) && !renew(s, &renewal))
            outcome = KV_OUTCOME_PARTIAL;
    }
    for (size_t i = 0; kv_op_lists_timers(command->op) && kv_expire_at(command, i, &timer); i++) {
        uint64_t id = get_u64(timer.id);

        if (command->op == KV_OP_EXPIRE)
            expire(s, &timer);
        else if (is_known(s->world, id) && command->op == KV_OP_SHORTEN)
            shorten(s, id, kv_shorten_downtime(command));
        else if (is_known(s->world, id))
            s->world->model->requests[id].clock = decided_clock(s, id);
    }
    if (command->op == KV_OP_SWEEP)
        sweep(s);
    return outcome;
}

static struct kv_result apply(struct step *s, const struct kv_command *command)
{
    struct model *m = s->world->model;

    if (command->op == KV_OP_PUT || command->op == KV_OP_DELETE)
        return apply_plain(s, command);
    if (command->op == KV_OP_TXN)
        return apply_encoded_txn(s, command->payload);
    if (command->op == KV_OP_PURGE)
        m->compacted = s->after.revision;
    if (command->op == KV_OP_COMPACT || command->op == KV_OP_SOFT_COMPACT)
        return (struct kv_result){.outcome = compact(s, get_u64(command->payload.data)),
                                  .revision = s->after.revision};
    if (command->op == KV_OP_TICK) {
        m->clock_ms += kv_tick_elapsed_ms(command);
        m->ticked_us = s->world->now_us;
    }
    if (command->op == KV_OP_DOWNTIME)
        m->downtime_ms = max_u64(m->downtime_ms, get_u64(command->payload.data));
    return (struct kv_result){.outcome = apply_to_timers(s, command),
                              .revision = s->after.revision};
}

struct kv_result model_apply(struct world *w, uint32_t node, const struct kv_command *command,
                             uint64_t revision)
{
    const struct model_version *before = model_version_at(w, revision);
    struct step step = {.world = w, .node = node, .after = *before};
    struct kv_result result;

    step.after.revision = revision;
    result = apply(&step, command);
    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (step.after.keys[i].revision != before->keys[i].revision) {
            add_version(w->model, &step.after);
            break;
        }
    }
    return result;
}

/* --- restores --- */

static void drop_timer(struct model_timer *timer, uint64_t revision)
{
    if (timer->exists)
        timer->ended = revision;
    timer->exists = false;
}

void model_restore(struct world *w, const struct restored *content)
{
    const struct model_key key = {.created = 1,
                                  .revision = content->key_revision,
                                  .changes = 1,
                                  .value = (uint8_t)content->put};
    struct model_version version = {.revision = content->revision};
    struct model *m = w->model;

    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (restored_has_key(content, i))
            version.keys[i] = key;
    }
    add_version(m, &version);
    for (uint64_t i = 0; i < m->requests_count; i++) {
        drop_timer(&m->requests[i].lease, content->revision);
        drop_timer(&m->requests[i].receipt, content->revision);
    }
    m->clock_ms = content->clock_ms;
    m->downtime_ms = 0;
    m->has_version_9 = content->has_version_9;
    m->compacted = m->leases = m->receipts = 0;
}
