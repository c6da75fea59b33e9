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

static bool holds_for(const struct kv_condition *c, const struct model_key *key)
{
    const uint64_t numbers[] = {
        [KV_TARGET_EXISTS] = key->revision != 0, [KV_TARGET_VERSION] = key->changes,
        [KV_TARGET_CREATED] = key->created,      [KV_TARGET_REVISION] = key->revision,
        [KV_TARGET_LEASE] = key->lease,          [KV_TARGET_VALUE] = key->value};
    bool is_value = c->target == KV_TARGET_VALUE;
    uint64_t left = numbers[c->target];
    uint64_t right = is_value ? *(const uint8_t *)c->value.data : c->number;
    const bool results[] = {[KV_EQUAL] = left == right,
                            [KV_NOT_EQUAL] = left != right,
                            [KV_LESS] = (left < right),
                            [KV_GREATER] = (left > right)};

    return results[c->relation] && (!is_value || key->revision != 0);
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
    if (!of->lease.exists)
        return KV_OUTCOME_NO_LEASE;
    if (of->owner == 0 || (run->txn->flags & KV_TXN_ADMIN) != 0)
        return 0;
    return compare(caller, (struct dkv_slice){&of->owner, 1}) == 0 ? 0 : KV_OUTCOME_NOT_OWNER;
}

static uint32_t key_of(const struct kv_txn_op *op)
{
    return (uint32_t)(((const char *)op->range.key.data)[1] - '0');
}

static unsigned put(struct model_run *run, const struct kv_txn_op *op)
{
    struct model_key *key = &run->after.keys[key_of(op)];
    unsigned refusal = op->lease == 0 ? 0 : use_lease(run, op->lease);

    if (refusal != 0)
        return refusal;
    if (key->revision == 0 && (op->flags & (KV_PUT_IGNORE_VALUE | KV_PUT_IGNORE_LEASE)) != 0)
        return KV_OUTCOME_NO_KEY;
    if (key->revision == 0) {
        key->created = run->after.revision;
        key->is_lock = op->lease != 0 && kv_txn_takes_lock(run->txn);
    } else if ((op->flags & KV_PUT_IGNORE_LEASE) == 0 && op->lease != key->lease) {
        key->is_lock = false;
    }
    key->revision = run->after.revision;
    key->changes++;
    if ((op->flags & KV_PUT_IGNORE_VALUE) == 0)
        key->value = *(const uint8_t *)op->value.data;
    if ((op->flags & KV_PUT_IGNORE_LEASE) == 0)
        key->lease = op->lease;
    return 0;
}

static unsigned delete_keys(struct model_run *run, const struct kv_txn_op *op)
{
    bool is_revoke = op->kind == KV_TXN_REVOKE;
    unsigned refusal = is_revoke ? use_lease(run, op->lease) : 0;

    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (is_revoke ? run->after.keys[i].lease == op->lease : is_in(&op->range, i))
            run->after.keys[i] = (struct model_key){0};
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
        return holds(op->condition, &run->after) ? 0 : KV_OUTCOME_REQUIRE;
    case KV_TXN_INNER:
        return run_block(run, op->inner);
    default:
        break;
    }
    return 0;
}

static unsigned run_block(struct model_run *run, const struct kv_txn_block *block)
{
    bool is_then = all_hold(run, block);
    unsigned refusal = 0;

    for (size_t i = 0; i < (is_then ? block->then_count : block->else_count) && refusal == 0; i++)
        refusal = run_op(run, is_then ? &block->then_ops[i] : &block->else_ops[i]);
    return refusal;
}

static struct kv_result plain_result(const struct model_run *run, bool is_then)
{
    const struct kv_txn_block *block = &run->txn->block;
    const struct kv_txn_op *op = &block->then_ops[block->then_count - 1];
    uint64_t had = run->before->keys[key_of(op)].revision;

    if (!is_then)
        return (struct kv_result){.outcome = KV_OUTCOME_CONDITION, .revision = had};
    if (op->kind == KV_TXN_PUT)
        return (struct kv_result){.outcome = had == 0 ? KV_OUTCOME_CREATED : KV_OUTCOME_REPLACED,
                                  .revision = run->after.revision};
    return had == 0
               ? (struct kv_result){.outcome = KV_OUTCOME_NOT_FOUND, .revision = 0}
               : (struct kv_result){.outcome = KV_OUTCOME_DELETED, .revision = run->after.revision};
}

struct kv_result model_run_txn(struct model_run *run)
{
    bool is_then = all_hold(run, &run->txn->block);
    uint32_t outcome = run_block(run, &run->txn->block);

    if (outcome != 0)
        return (struct kv_result){.outcome = outcome, .revision = run->after.revision};
    if ((run->txn->flags & KV_TXN_PLAIN) != 0)
        return plain_result(run, is_then);
    outcome = is_then ? KV_OUTCOME_SUCCEEDED : KV_OUTCOME_ELSE;
    for (uint32_t i = 0; i < MODEL_KEYS; i++) {
        if (run->before->keys[i].revision != 0 && run->after.keys[i].revision == 0)
            outcome += 1u << KV_RESULT_DELETED_SHIFT;
    }
    return (struct kv_result){.outcome = outcome, .revision = run->after.revision};
}
