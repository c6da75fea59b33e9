#include "model.h"

#include "base/codec.h"
#include "rig.h"

const char *const model_keys[MODEL_KEYS] = {"a", "a/", "a/1", "a/2", "a0", "b", "b\xff", "\xff"};

size_t model_key_index(struct dkv_slice key)
{
    for (size_t k = 0; k < MODEL_KEYS; k++) {
        if (key.len == strlen(model_keys[k]) && memcmp(key.data, model_keys[k], key.len) == 0)
            return k;
    }
    fail_msg("unknown key");
    return 0;
}

static void hear_begin(void *ctx, const struct kv_txn_op *op, bool succeeded)
{
    buf_addf(ctx, "(%d %d", op->kind, succeeded);
}

static bool hear_record(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                        const struct kv_record *record)
{
    (void)op;
    buf_addf(ctx, " %zu=%.*s,%u,%u,%u,%u", model_key_index(key), (int)record->value.len,
             (const char *)record->value.data, record->changes, (unsigned)record->create_revision,
             (unsigned)record->revision, (unsigned)record->lease);
    return true;
}

static void hear_end(void *ctx, const struct kv_txn_op *op, const struct kv_op_result *result)
{
    (void)op;
    buf_addf(ctx, " %u %d)", (unsigned)result->count, result->has_more);
}

struct kv_txn_visitor model_visitor(struct buf *heard)
{
    return (struct kv_txn_visitor){hear_begin, hear_record, hear_end, heard};
}

/* The slices of ranges are C strings too. */
static bool has(const struct model *m, const struct kv_range *range, size_t k)
{
    const char *key = model_keys[k];

    if (m->records[k].revision == 0)
        return false;
    if (range->kind == KV_RANGE_KEY)
        return strcmp(key, range->key.data) == 0;
    if (range->kind == KV_RANGE_PREFIX)
        return strncmp(key, range->key.data, range->key.len) == 0;
    return strcmp(key, range->key.data) >= 0 &&
           (range->end.len == 0 || strcmp(key, range->end.data) < 0);
}

static bool holds_for(const struct kv_condition *c, const struct kv_record *r)
{
    const uint64_t numbers[] = {r->revision != 0, r->changes, r->create_revision,
                                r->revision,      r->lease,   0};
    int64_t order = (int64_t)(numbers[c->target] - c->number);

    if (c->target == KV_TARGET_VALUE && r->revision == 0)
        return false;
    if (c->target == KV_TARGET_VALUE)
        order = strcmp(r->value.data, c->value.data);
    return (bool[]){order == 0, order != 0, order<0, order> 0}[c->relation];
}

static bool holds(const struct model *m, const struct kv_condition *conditions, size_t count)
{
    bool all = true;

    for (const struct kv_condition *c = conditions; c < conditions + count; c++) {
        size_t found = 0;

        for (size_t k = 0; k < MODEL_KEYS; k++) {
            if (has(m, &c->range, k) && ++found > 0)
                all &= holds_for(c, &m->records[k]);
        }
        all &= found > 0 || holds_for(c, &(struct kv_record){0});
    }
    return all;
}

static void put(struct model *m, size_t k, struct dkv_slice value, uint64_t lease)
{
    struct kv_record *r = &m->records[k];

    *r = (struct kv_record){.changes = r->changes + 1,
                            .create_revision = r->revision != 0 ? r->create_revision : m->revision,
                            .revision = m->revision,
                            .value = value,
                            .lease = lease};
}

static void end_lease(struct model *m, uint64_t id)
{
    m->leases[id] = (struct kv_lease){0};
    for (size_t k = 0; k < MODEL_KEYS; k++) {
        if (m->records[k].lease == id)
            m->records[k] = (struct kv_record){0};
    }
}

static void end_empty_leases(struct model *m)
{
    bool has_key[MODEL_LEASES] = {0};

    for (size_t k = 0; k < MODEL_KEYS; k++)
        has_key[m->records[k].lease] = true;
    for (size_t id = 1; id < MODEL_LEASES; id++) {
        if (m->leases[id].ends_when_empty && !has_key[id])
            end_lease(m, id);
    }
}

struct run {
    struct model *m;
    struct model before;
    const struct kv_txn *txn;
    struct buf *heard;
    bool was_granted[MODEL_LEASES];
};

/* Each of these gives a refusal, or 0. */

static unsigned check_lease(const struct run *r, uint64_t id)
{
    const struct kv_lease *lease = &r->m->leases[id];

    if (lease->id == 0)
        return KV_OUTCOME_NO_LEASE;
    return lease->owner.len == 0 || (r->txn->flags & KV_TXN_ADMIN) ||
                   strcmp(lease->owner.data, r->txn->caller.data) == 0
               ? 0
               : KV_OUTCOME_NOT_OWNER;
}

static unsigned run_put(struct run *r, const struct kv_txn_op *op, struct kv_op_result *result)
{
    size_t k = model_key_index(op->range.key);
    const struct kv_record old = r->m->records[k];

    if (op->lease != 0 && check_lease(r, op->lease) != 0)
        return check_lease(r, op->lease);
    if (old.revision == 0 && (op->flags & (KV_PUT_IGNORE_LEASE | KV_PUT_IGNORE_VALUE)))
        return KV_OUTCOME_NO_KEY;
    result->count = old.revision != 0;
    if (old.revision != 0 && (op->flags & KV_OP_PREVIOUS))
        (void)hear_record(r->heard, op, op->range.key, &old);
    put(r->m, k, op->flags & KV_PUT_IGNORE_VALUE ? old.value : op->value,
        op->flags & KV_PUT_IGNORE_LEASE ? old.lease : op->lease);
    return 0;
}

static void run_range(struct run *r, const struct kv_txn_op *op, struct kv_op_result *result)
{
    bool shows =
        op->kind == KV_TXN_GET ? !(op->flags & KV_GET_COUNT_ONLY) : op->flags & KV_OP_PREVIOUS;
    uint64_t limit = op->kind == KV_TXN_GET && shows && op->limit != 0 ? op->limit : MODEL_KEYS;

    for (size_t k = 0; k < MODEL_KEYS; k++) {
        struct kv_record record = r->m->records[k];

        if (!has(r->m, &op->range, k))
            continue;
        if (op->flags & KV_GET_KEYS_ONLY)
            record.value.len = 0;
        if (++result->count <= limit && shows)
            (void)hear_record(r->heard, op, text(model_keys[k]), &record);
        if (op->kind == KV_TXN_DELETE)
            r->m->records[k] = (struct kv_record){0};
    }
    result->has_more = result->count > limit;
    if (result->has_more && !(op->flags & KV_GET_COUNT))
        result->count = limit;
}

static unsigned run_lease_op(struct run *r, const struct kv_txn_op *op)
{
    unsigned refusal = check_lease(r, op->lease);

    if (op->kind == KV_TXN_REVOKE) {
        end_lease(r->m, op->lease);
        return refusal;
    }
    if (r->was_granted[op->lease] || r->before.leases[op->lease].id != 0)
        return KV_OUTCOME_LEASE_EXISTS;
    r->was_granted[op->lease] = true;
    r->m->leases[op->lease] = (struct kv_lease){.id = op->lease,
                                                .ttl_ms = op->ttl_ms,
                                                .deadline_ms = r->m->clock_ms + op->ttl_ms,
                                                .ends_when_empty = op->flags != 0,
                                                .owner = r->txn->caller};
    return 0;
}

static unsigned run_block(struct run *r, const struct kv_txn_block *b)
{
    bool succeeded = holds(&r->before, b->conditions, b->condition_count);
    unsigned refusal = 0;

    for (size_t i = 0; i < (succeeded ? b->then_count : b->else_count) && refusal == 0; i++) {
        const struct kv_txn_op *op = succeeded ? &b->then_ops[i] : &b->else_ops[i];
        struct kv_op_result result = {0};

        hear_begin(r->heard, op,
                   op->kind == KV_TXN_INNER &&
                       holds(&r->before, op->inner->conditions, op->inner->condition_count));
        if (op->kind == KV_TXN_PUT)
            refusal = run_put(r, op, &result);
        else if (op->kind == KV_TXN_GET || op->kind == KV_TXN_DELETE)
            run_range(r, op, &result);
        else if (op->kind == KV_TXN_REQUIRE)
            refusal = holds(r->m, op->condition, 1) ? 0 : KV_OUTCOME_REQUIRE;
        else
            refusal = op->kind == KV_TXN_INNER ? run_block(r, op->inner) : run_lease_op(r, op);
        hear_end(r->heard, op, &result);
    }
    return refusal;
}

static struct kv_result plain_result(const struct model *m, bool succeeded, bool is_put,
                                     uint64_t old_revision)
{
    if (!succeeded)
        return (struct kv_result){.outcome = KV_OUTCOME_CONDITION, .revision = old_revision};
    if (old_revision != 0)
        return (struct kv_result){.outcome = is_put ? KV_OUTCOME_REPLACED : KV_OUTCOME_DELETED,
                                  .revision = m->revision};
    return is_put ? (struct kv_result){.outcome = KV_OUTCOME_CREATED, .revision = m->revision}
                  : (struct kv_result){.outcome = KV_OUTCOME_NOT_FOUND, .revision = 0};
}

static struct kv_result run_txn(struct model *m, const struct kv_txn *txn, struct buf *heard)
{
    struct run r = {.m = m, .before = *m, .txn = txn, .heard = heard};
    bool succeeded = holds(m, txn->block.conditions, txn->block.condition_count);
    uint32_t outcome = run_block(&r, &txn->block);

    if (outcome != 0) {
        *m = r.before;
        return (struct kv_result){.outcome = outcome, .revision = m->revision};
    }
    end_empty_leases(m);
    if (txn->flags & KV_TXN_PLAIN) {
        const struct kv_txn_op *op = &txn->block.then_ops[txn->block.then_count - 1];

        return plain_result(m, succeeded, op->kind == KV_TXN_PUT,
                            r.before.records[model_key_index(op->range.key)].revision);
    }
    outcome = succeeded ? KV_OUTCOME_SUCCEEDED : KV_OUTCOME_ELSE;
    for (size_t k = 0; k < MODEL_KEYS; k++) {
        if (r.before.records[k].revision != 0 && m->records[k].revision == 0)
            outcome += 1u << KV_RESULT_DELETED_SHIFT;
    }
    return (struct kv_result){.outcome = outcome, .revision = m->revision};
}

struct kv_result model_txn(struct model *m, const struct kv_txn *txn, struct buf *heard)
{
    struct kv_receipt *receipt = &m->receipts[txn->receipt_name[0]];
    struct kv_result result;

    m->revision++;
    if ((txn->flags & KV_TXN_RECEIPT) && receipt->deadline_ms != 0)
        return receipt->request[0] != txn->receipt_request[0]
                   ? (struct kv_result){.outcome = KV_OUTCOME_KEY_REUSED, .revision = m->revision}
                   : (struct kv_result){.outcome = receipt->result.outcome | KV_RESULT_REPLAYED,
                                        .revision = receipt->result.revision};
    result = run_txn(m, txn, heard);
    if ((txn->flags & KV_TXN_RECEIPT) && kv_result_outcome(&result) <= KV_OUTCOME_REQUIRE)
        *receipt = (struct kv_receipt){.request = {txn->receipt_request[0]},
                                       .result = result,
                                       .deadline_ms = m->clock_ms + txn->receipt_ttl_ms};
    return result;
}

struct kv_result model_plain(struct model *m, const struct kv_command *command)
{
    size_t k = model_key_index(command->key);
    uint64_t old = m->records[k].revision;
    bool succeeded = command->flags == 0 || (command->flags == KV_IF_ABSENT) == (old == 0);

    m->revision++;
    succeeded &= command->flags != KV_IF_REVISION || command->match == old;
    if (succeeded && command->op == KV_OP_PUT)
        put(m, k, command->value, 0);
    else if (succeeded)
        m->records[k] = (struct kv_record){0};
    end_empty_leases(m);
    return plain_result(m, succeeded, command->op == KV_OP_PUT, old);
}

struct kv_result model_other(struct model *m, const struct kv_command *command)
{
    struct kv_result result = {.outcome = KV_OUTCOME_SUCCEEDED, .revision = ++m->revision};
    struct kv_renewal renewal;
    struct kv_timer timer;

    if (command->op == KV_OP_TICK)
        m->clock_ms += kv_tick_elapsed_ms(command);
    for (size_t i = 0; command->op == KV_OP_RENEW && kv_renew_at(command, i, &renewal); i++) {
        struct kv_lease *lease = &m->leases[renewal.lease];

        if (lease->id != 0 && lease->deadline_ms < m->clock_ms + lease->ttl_ms + renewal.extra_ms)
            lease->deadline_ms = m->clock_ms + lease->ttl_ms + renewal.extra_ms;
    }
    for (size_t i = 0; command->op == KV_OP_EXPIRE && kv_expire_at(command, i, &timer); i++) {
        if (timer.kind == KV_TIMER_LEASE && m->leases[timer.id[0]].deadline_ms < m->clock_ms)
            end_lease(m, timer.id[0]);
        if (timer.kind == KV_TIMER_RECEIPT && m->receipts[timer.id[0]].deadline_ms < m->clock_ms)
            m->receipts[timer.id[0]].deadline_ms = 0;
    }
    if (command->op == KV_OP_COMPACT) {
        uint64_t revision = get_u64(command->payload.data);

        if (revision <= m->compacted || revision >= m->revision)
            result.outcome = revision <= m->compacted ? KV_OUTCOME_COMPACTED : KV_OUTCOME_FUTURE;
        else
            m->compacted = revision;
    }
    return result;
}
