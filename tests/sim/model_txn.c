/* The model's own evaluation of a transaction, on a copy of all its keys. */
#include "model.h"

#include <string.h>

#include "base/assert.h"

static int compare(struct dkv_slice a, struct dkv_slice b)
{
    size_t common = a.len < b.len ? a.len : b.len;
    int order = common == 0 ? 0 : memcmp(a.data, b.data, common);

    return order != 0 ? order : (a.len > b.len) - (a.len < b.len);
}

static bool is_in(const struct kv_range *range, uint32_t key)
{
    struct dkv_slice name = model_key_name(key);

    if (range->kind == KV_RANGE_BETWEEN)
        return compare(range->key, name) <= 0 &&
               (range->end.len == 0 || compare(name, range->end) < 0);
    if (range->kind == KV_RANGE_PREFIX && range->key.len < name.len)
        name.len = range->key.len;
    return compare(range->key, name) == 0;
}

static bool relates(uint64_t left, enum kv_relation relation, uint64_t right)
{
    const bool results[] = {[KV_EQUAL] = left == right,
                            [KV_NOT_EQUAL] = left != right,
                            [KV_LESS] = (left < right),
                            [KV_GREATER] = (left > right)};

    return results[relation];
}

static bool holds_for(const struct kv_condition *c, const struct model_key *key)
{
    const uint64_t numbers[] = {
        [KV_TARGET_EXISTS] = key->revision != 0, [KV_TARGET_VERSION] = key->changes,
        [KV_TARGET_CREATED] = key->created,      [KV_TARGET_REVISION] = key->revision,
        [KV_TARGET_LEASE] = key->lease,          [KV_TARGET_VALUE] = key->value};
    bool is_value = c->target == KV_TARGET_VALUE;
    uint64_t right = is_value ? *(const uint8_t *)c->value.data : c->number;

    return relates(numbers[c->target], c->relation, right) && (!is_value || key->revision != 0);
}

static bool holds(const struct kv_condition *c, const struct model_version *version)
{
    bool is_empty = true;

    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (version->keys[i].revision == 0 || !is_in(&c->range, i))
            continue;
        if (!holds_for(c, &version->keys[i]))
            return false;
        is_empty = false;
    }
    return !is_empty || holds_for(c, &(struct model_key){0});
}

static bool all_hold(const struct model_run *run, const struct kv_txn_block *block)
{
    for (size_t i = 0; i < block->condition_count; i++) {
        if (!holds(&block->conditions[i], run->before))
            return false;
    }
    return true;
}

/* Each of these returns a refusal, or 0. */

static unsigned use_lease(const struct model_run *run, uint64_t id)
{
    const struct model_request *of = &run->model->requests[id];
    const struct dkv_slice caller = run->txn->caller;

    if (id == run->revoked)
        return KV_OUTCOME_NO_LEASE;
    if (run->grant != NULL && run->grant->lease == id)
        return 0;
    if (!of->lease.exists || model_lease_is_expired(run->model, id))
        return KV_OUTCOME_NO_LEASE;
    if (of->owner == 0 || (run->txn->flags & KV_TXN_ADMIN) != 0)
        return 0;
    return compare(caller, (struct dkv_slice){&of->owner, 1}) == 0 ? 0 : KV_OUTCOME_NOT_OWNER;
}

static uint32_t key_of(const struct kv_range *range)
{
    return (uint32_t)(((const char *)range->key.data)[1] - '0');
}

/* Begins the next version of a key. */
static void store(struct model_run *run, const struct kv_txn_op *op, struct model_key *key)
{
    if (key->revision == 0)
        *key = (struct model_key){.created = run->after.revision,
                                  .lease = op->lease,
                                  .is_lock = op->lease != 0 && kv_txn_takes_lock(run->txn)};
    run->written |= 1u << (key - run->after.keys);
    key->revision = run->after.revision;
    key->changes++;
}

static unsigned put(struct model_run *run, const struct kv_txn_op *op)
{
    struct model_key *key = &run->after.keys[key_of(&op->range)];
    unsigned refusal = op->lease == 0 ? 0 : use_lease(run, op->lease);

    if (refusal != 0)
        return refusal;
    if (key->revision == 0 && (op->flags & (KV_PUT_IGNORE_VALUE | KV_PUT_IGNORE_LEASE)) != 0)
        return KV_OUTCOME_NO_KEY;
    if (run->model->has_version_9 && key->is_lock && (op->flags & KV_PUT_IGNORE_LEASE) == 0 &&
        op->lease != key->lease)
        return KV_OUTCOME_LOCKED;
    store(run, op, key);
    if ((op->flags & KV_PUT_IGNORE_VALUE) == 0)
        key->value = *(const uint8_t *)op->value.data;
    if ((op->flags & KV_PUT_IGNORE_LEASE) == 0 && op->lease != key->lease) {
        key->lease = op->lease;
        key->is_lock = false;
    }
    return 0;
}

static bool read_number(const struct model_key *key, int64_t *number_out)
{
    *number_out = key->revision == 0 ? 0 : key->value - '0';
    return *number_out >= 0 && *number_out <= 9;
}

static unsigned add(struct model_run *run, const struct kv_txn_op *op)
{
    struct model_key *key = &run->after.keys[key_of(&op->range)];
    bool attaches = key->revision == 0 || (key->lease == 0 && run->txn->flags & KV_TXN_ADDS_ATTACH);
    unsigned refusal = op->lease != 0 && attaches ? use_lease(run, op->lease) : 0;

    if (refusal != 0)
        return refusal;
    if (!read_number(key, &run->sum))
        return KV_OUTCOME_NOT_A_NUMBER;
    run->sum += op->addition.by;
    if (run->sum < op->addition.min || run->sum > op->addition.max)
        return KV_OUTCOME_OUT_OF_BOUNDS;
    store(run, op, key);
    key->value = (uint8_t)('0' + run->sum);
    if (attaches)
        key->lease = op->lease;
    run->has_added = true;
    return 0;
}

/* Clients compare numbers only here, and only of one key. */
static unsigned require(const struct model_run *run, const struct kv_condition *c)
{
    int64_t number;

    if (c->target != KV_TARGET_NUMBER)
        return holds(c, &run->after) ? 0 : KV_OUTCOME_REQUIRE;
    if (!read_number(&run->after.keys[key_of(&c->range)], &number))
        return KV_OUTCOME_NOT_A_NUMBER;
    return relates((uint64_t)number, c->relation, c->number) ? 0 : KV_OUTCOME_REQUIRE;
}

static unsigned delete_keys(struct model_run *run, const struct kv_txn_op *op)
{
    bool is_revoke = op->kind == KV_TXN_REVOKE;
    unsigned refusal = is_revoke ? use_lease(run, op->lease) : 0;
    bool leaves_locks = run->model->has_version_9 && !is_revoke && op->range.kind != KV_RANGE_KEY &&
                        (op->flags & KV_DELETE_ENDS_LOCKS) == 0;

    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (leaves_locks && run->after.keys[i].is_lock)
            run->locks_left += is_in(&op->range, i);
        else if (is_revoke ? run->after.keys[i].lease == op->lease : is_in(&op->range, i))
            run->after.keys[i] = (struct model_key){0};
        if (!is_revoke && op->range.kind != KV_RANGE_KEY && is_in(&op->range, i))
            run->written |= 1u << i;
    }
    if (is_revoke)
        run->revoked = op->lease;
    return refusal;
}

static unsigned run_block(struct model_run *run, const struct kv_txn_block *block);

static unsigned run_op(struct model_run *run, const struct kv_txn_op *op)
{
    switch (op->kind) {
    case KV_TXN_GET:
    case KV_TXN_APPEND: /* Only the clients of the service append. */
        break;
    case KV_TXN_PUT:
        return put(run, op);
    case KV_TXN_DELETE:
    case KV_TXN_REVOKE:
        return delete_keys(run, op);
    case KV_TXN_GRANT:
        dkv_assert(run->grant == NULL);
        run->grant = op;
        return run->model->requests[op->lease].lease.exists ? KV_OUTCOME_LEASE_EXISTS : 0;
    case KV_TXN_REQUIRE:
        return require(run, op->condition);
    case KV_TXN_INNER:
        return run_block(run, op->inner);
    case KV_TXN_ADD:
        return add(run, op);
    }
    return 0;
}

static unsigned run_block(struct model_run *run, const struct kv_txn_block *block)
{
    bool is_then = all_hold(run, block);
    unsigned refusal = 0;

    for (size_t i = 0; i < (is_then ? block->then_count : block->else_count) && refusal == 0; i++) {
        if (block == &run->txn->block)
            run->member =
                (uint32_t)(block->condition_count + (is_then ? 0 : block->then_count) + i);
        refusal = run_op(run, is_then ? &block->then_ops[i] : &block->else_ops[i]);
    }
    return refusal;
}

static struct kv_result plain_result(const struct model_run *run, bool is_then)
{
    const struct kv_txn_block *block = &run->txn->block;
    const struct kv_txn_op *op = &block->then_ops[block->then_count - 1];
    uint64_t had = run->before->keys[key_of(&op->range)].revision;

    if (!is_then)
        return (struct kv_result){.outcome = KV_OUTCOME_CONDITION, .revision = had};
    if (op->kind != KV_TXN_DELETE)
        return (struct kv_result){.outcome = had == 0 ? KV_OUTCOME_CREATED : KV_OUTCOME_REPLACED,
                                  .revision = run->after.revision};
    return had == 0
               ? (struct kv_result){.outcome = KV_OUTCOME_NOT_FOUND, .revision = 0}
               : (struct kv_result){.outcome = KV_OUTCOME_DELETED, .revision = run->after.revision};
}

static struct kv_result block_result(const struct model_run *run, bool is_then)
{
    uint32_t outcome = is_then ? KV_OUTCOME_SUCCEEDED : KV_OUTCOME_ELSE;

    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (run->before->keys[i].revision != 0 && run->after.keys[i].revision == 0)
            outcome += 1u << KV_RESULT_DELETED_SHIFT;
    }
    return (struct kv_result){.outcome = outcome, .revision = run->after.revision};
}

struct kv_result model_run_txn(struct model_run *run)
{
    bool is_then = all_hold(run, &run->txn->block);
    struct kv_result result = {.outcome = run_block(run, &run->txn->block),
                               .revision = run->after.revision};

    if (kv_result_has_member(&result))
        result.outcome |= run->member << KV_RESULT_MEMBER_SHIFT;
    if (result.outcome != 0)
        return result;
    result = (run->txn->flags & KV_TXN_PLAIN) != 0 ? plain_result(run, is_then)
                                                   : block_result(run, is_then);
    if (run->locks_left > 0) {
        result.outcome |= KV_RESULT_LEFT_LOCKS | KV_RESULT_HAS_NUMBER;
        result.number = run->locks_left;
    }
    if (run->has_added) {
        result.outcome |= KV_RESULT_HAS_NUMBER;
        result.number = run->sum;
    }
    return result;
}
