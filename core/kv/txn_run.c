#include "kv/txn_run.h"

#include "base/assert.h"
#include "base/mem.h"
#include "kv/append.h"
#include "kv/txn_run_private.h"

/* --- the effects --- */

/* The first write of a key, which has this record in the source (NULL: none).  Gives NULL beyond
 * the limits of an entry. */
static struct kv_write *add_write(struct kv_txn_run *run, struct dkv_slice key,
                                  const struct kv_record *old)
{
    struct kv_effects *effects = run->effects;
    size_t at = kv_effects_position(effects, key),
           size = old != NULL ? kv_change_size(key, old) : 0;
    struct kv_write *write;

    if (effects->write_count == KV_CHANGE_KEYS_MAX || run->old_bytes + size > KV_CHANGE_BYTES_MAX)
        return NULL;
    /* These bytes are in the cache, and move much faster than those of a record. */
    budget_spend(run->budget, (effects->write_count - at) * sizeof(*effects->order) / 16);
    write = kv_effects_insert(effects, at);
    *write = (struct kv_write){.key = key, .existed = old != NULL};
    if (old != NULL) {
        write->old_record = write->record = *old;
        write->exists = !old->is_expired && !run__is_revoked(run, old->lease);
        run->needs_clock |= old->is_expired;
    }
    run->old_bytes += size;
    return write;
}

static int add_lease_op(struct kv_txn_run *run, const struct kv_txn_op *op)
{
    struct kv_effects *effects = run->effects;

    if (effects->lease_op_count == KV_LEASE_OPS_MAX)
        return run__refuse(run, KV_OUTCOME_TOO_MANY);
    if (effects->lease_ops == NULL)
        effects->lease_ops = (const struct kv_txn_op **)xcalloc(KV_LEASE_OPS_MAX, sizeof(void *));
    effects->lease_ops[effects->lease_op_count++] = op;
    return DKV_OK;
}

/* --- conditions --- */

static int judge(struct kv_txn_run *run, const struct kv_condition *condition, bool sees_writes,
                 bool *holds_out)
{
    const struct kv_source_read read = {.range = &condition->range,
                                        .needs_values = kv_condition_reads_value(condition)};
    struct kv_record record;
    struct dkv_slice key;
    int64_t number;
    int status = pass__begin(run, read, sees_writes);

    *holds_out = true;
    while (status == DKV_OK && *holds_out && (status = pass__next(run, &key, &record)) == DKV_OK) {
        if (read.needs_values) {
            budget_spend(run->budget, KV_DECOMPRESS_WORK * kv_record_value_len(&record));
            status = kv_record_decompress(run->decompressor, &record);
        }
        if (status != DKV_OK)
            return status == DKV_ECORRUPT ? KV_EDAMAGED : status;
        if (condition->target == KV_TARGET_NUMBER && !kv_number_of_record(&record, &number))
            return run__refuse(run, KV_OUTCOME_NOT_A_NUMBER);
        *holds_out = kv_condition_holds(condition, &record);
    }
    if (!run->pass.has_given)
        *holds_out = kv_condition_holds(condition, NULL);
    return pass__end(run, status);
}

/* --- operations --- */

static bool show(const struct kv_txn_run *run, struct dkv_slice key, const struct kv_record *record)
{
    const struct kv_txn_visitor *visitor = run->visitor;

    if (visitor == NULL || visitor->record == NULL)
        return true;
    budget_spend(run->budget, key.len + record->value.len);
    return visitor->record(visitor->ctx, run->op, key, record);
}

/* False: the get wants no more. */
static bool get_record(struct kv_txn_run *run, struct dkv_slice key, struct kv_record record)
{
    const struct kv_txn_op *op = run->op;
    struct kv_op_result *result = &run->op_result;

    if (op->flags & KV_GET_KEYS_ONLY)
        kv_record_drop_value(&record);
    if (!(op->flags & KV_GET_COUNT_ONLY) && !result->has_more)
        result->has_more =
            (op->limit != 0 && result->count == op->limit) || !show(run, key, &record);
    if (result->has_more && !(op->flags & KV_GET_COUNT))
        return false;
    result->count++;
    return true;
}

/* Only its record tells whether a key has expired, or has gone with a revoked lease. */
static bool can_source_count(const struct kv_txn_run *run, const struct kv_txn_op *op)
{
    return run->count != NULL && op->range.kind != KV_RANGE_KEY && !run->has_revoked &&
           run->source->expired_before_ms == 0;
}

/* The source's count of the whole range, corrected by the writes so far. */
static int count_range(struct kv_txn_run *run, const struct kv_range *range)
{
    const struct kv_effects *effects = run->effects;
    uint64_t count;
    int status = run->count(run->source, &run->pass.read, &count);

    if (status != DKV_OK)
        return status;
    for (size_t i = kv_effects_position(effects, range->key); i < effects->write_count; i++) {
        const struct kv_write *write = kv_effects_at(effects, i);

        if (!kv_range_contains(range, write->key))
            break;
        count = count + write->exists - write->existed;
        budget_spend(run->budget, BUDGET_VISIT);
    }
    run->op_result.count = count;
    return DKV_OK;
}

static int run_get(struct kv_txn_run *run, const struct kv_txn_op *op)
{
    struct kv_source_read *read = &run->pass.read;
    struct kv_record record;
    struct dkv_slice key;
    int status = pass__begin(run, (struct kv_source_read){.range = &op->range, .op = op}, true);

    while (status == DKV_OK) {
        bool only_counts = (op->flags & KV_GET_COUNT_ONLY) || run->op_result.has_more;

        if (only_counts && can_source_count(run, op))
            return pass__end(run, count_range(run, &op->range));
        read->needs_values = !only_counts && !(op->flags & KV_GET_KEYS_ONLY);
        /* One key beyond a limit tells whether there are more. */
        read->expected = only_counts || op->limit == 0 ? 0 : op->limit - run->op_result.count + 1;
        status = pass__next(run, &key, &record);
        if (status == DKV_OK && !get_record(run, key, record))
            break;
    }
    return pass__end(run, status);
}

/* False: the key is beyond the limits of an entry. */
static bool delete_record(struct kv_txn_run *run, struct dkv_slice key,
                          const struct kv_record *record)
{
    struct kv_write *write = kv_effects_find(run->effects, key);

    if (write == NULL) {
        write = add_write(run, key, record);
        if (write == NULL)
            return false;
        /* The write was inserted at the merge position. */
        run->pass.next_write++;
    }
    if ((run->op->flags & KV_OP_PREVIOUS) && !record->is_expired)
        (void)show(run, key, record);
    write->exists = false;
    kv_effects_add_step(run->effects, write);
    run->op_result.count += !record->is_expired;
    return true;
}

static int run_delete(struct kv_txn_run *run, const struct kv_txn_op *op)
{
    const struct kv_source_read read = {
        .range = &op->range, .op = op, .needs_values = op->flags & KV_OP_PREVIOUS};
    struct kv_record record;
    struct dkv_slice key;
    int status = pass__begin(run, read, true);

    while (status == DKV_OK && (status = pass__next(run, &key, &record)) == DKV_OK) {
        if (locks__leave(run, key, &record) || delete_record(run, key, &record))
            continue;
        if (!(op->flags & KV_DELETE_STEP))
            return run__refuse(run, KV_OUTCOME_TOO_MANY);
        run->is_partial = run->op_result.has_more = true;
        break;
    }
    return pass__end(run, status);
}

/* The caller may attach to the lease, or revoke it. */
static int check_lease(struct kv_txn_run *run, uint64_t id)
{
    const struct kv_txn *txn = run->txn;
    struct kv_source *source = run->source;
    struct kv_lease lease;
    int status;

    if (run__is_revoked(run, id))
        return run__refuse(run, KV_OUTCOME_NO_LEASE);
    if (source->lease == NULL || kv_effects_have(run->effects, KV_TXN_GRANT, id))
        return DKV_OK;
    status = source->lease(source, id, &lease);
    if (status != DKV_OK && status != DKV_ENOENT)
        return status;
    if (status == DKV_ENOENT || kv_lease_is_expired(&lease, source->expired_before_ms))
        return run__refuse(run, KV_OUTCOME_NO_LEASE);
    if (!kv_lease_allows(lease.owner, txn->caller, txn->flags & KV_TXN_ADMIN))
        return run__refuse(run, KV_OUTCOME_NOT_OWNER);
    return DKV_OK;
}

static int write_of(struct kv_txn_run *run, const struct kv_txn_op *op, struct kv_write **write_out)
{
    bool needs_values =
        kv_op_has(op, KV_READS_KEYS) || (op->flags & (KV_OP_PREVIOUS | KV_PUT_IGNORE_VALUE));
    const struct kv_source_read read = {
        .range = &op->range, .op = op, .needs_values = needs_values};
    struct dkv_slice key = op->range.key;
    struct kv_source *source = run->source;
    struct kv_record old;
    int status;

    *write_out = kv_effects_find(run->effects, key);
    if (*write_out != NULL)
        return locks__check_write(run, op, *write_out);
    status = source->get(source, &read, &old);
    if (status == DKV_OK)
        status = run__charge(run, 1, kv_change_size(key, &old));
    if (status != DKV_OK && status != DKV_ENOENT)
        return status;
    *write_out = add_write(run, key, status == DKV_OK ? &old : NULL);
    return *write_out != NULL ? locks__check_write(run, op, *write_out)
                              : run__refuse(run, KV_OUTCOME_TOO_MANY);
}

/* Begins the next version of a key.  A new key gets the lease of the operation. */
static void store(struct kv_txn_run *run, const struct kv_txn_op *op, struct kv_write *write)
{
    if (!write->exists)
        write->record = (struct kv_record){.is_lock = run->marks_lock && op->lease != 0,
                                           .create_revision = run->revision,
                                           .lease = op->lease};
    run->op_result.count = write->exists;
    write->exists = true;
    kv_effects_add_step(run->effects, write);
    write->record.changes++;
    write->record.revision = run->revision;
}

static int run_put(struct kv_txn_run *run, const struct kv_txn_op *op)
{
    struct kv_write *write = NULL;
    int status = op->lease != 0 ? check_lease(run, op->lease) : DKV_OK;

    if (status == DKV_OK)
        status = write_of(run, op, &write);
    if (status != DKV_OK)
        return status;
    if (!write->exists && (op->flags & (KV_PUT_IGNORE_VALUE | KV_PUT_IGNORE_LEASE)))
        return run__refuse(run, KV_OUTCOME_NO_KEY);
    if (write->exists && (op->flags & KV_OP_PREVIOUS))
        (void)show(run, write->key, &write->record);
    store(run, op, write);
    if (!(op->flags & KV_PUT_IGNORE_VALUE)) {
        write->record.value = op->value;
        write->record.plain_len = op->plain_len;
    }
    if (!(op->flags & KV_PUT_IGNORE_LEASE) && op->lease != write->record.lease) {
        write->record.lease = op->lease;
        write->record.is_lock = false;
    }
    return DKV_OK;
}

static int run_append(struct kv_txn_run *run, const struct kv_txn_op *op)
{
    struct kv_txn_op *put = &run->put_of_append;
    int status;

    if (run->sequence > KV_SEQUENCE_MAX)
        return run__refuse(run, KV_OUTCOME_NO_SEQUENCE);
    if (run->append_count == KV_CHANGE_KEYS_MAX)
        return run__refuse(run, KV_OUTCOME_TOO_MANY);
    if (run->op_result.key.len == 0)
        run->op_result.key = kv_append_key(kv_arena_alloc(&run->effects->sums, kv_op_key_len(op)),
                                           op->range.key, run->sequence, run->append_count);
    *put = *op;
    put->kind = KV_TXN_PUT;
    put->range = (struct kv_range){.key = run->op_result.key};
    status = run_put(run, put);
    run->append_count += status == DKV_OK;
    return status;
}

static bool add_attaches(const struct kv_txn_run *run, const struct kv_txn_op *op,
                         const struct kv_write *write)
{
    bool takes_permanent = (run->txn->flags & KV_TXN_ADDS_ATTACH) != 0;

    return op->lease != 0 && (!write->exists || (takes_permanent && write->record.lease == 0));
}

static int run_add(struct kv_txn_run *run, const struct kv_txn_op *op)
{
    struct kv_write *write = NULL;
    int status = write_of(run, op, &write);
    bool attaches = status == DKV_OK && add_attaches(run, op, write);
    int64_t number, sum;

    if (attaches)
        status = check_lease(run, op->lease);
    if (status != DKV_OK)
        return status;
    if (!kv_number_of_record(write->exists ? &write->record : NULL, &number))
        return run__refuse(run, KV_OUTCOME_NOT_A_NUMBER);
    if (!kv_addition_apply(&op->addition, number, &sum))
        return run__refuse(run, KV_OUTCOME_OUT_OF_BOUNDS);
    store(run, op, write);
    if (attaches)
        write->record.lease = op->lease;
    write->record.value =
        kv_number_format(kv_arena_alloc(&run->effects->sums, KV_NUMBER_TEXT_SIZE), sum);
    run->last_sum = run->op_result.sum = sum;
    run->has_added = true;
    return DKV_OK;
}

static int run_grant(struct kv_txn_run *run, const struct kv_txn_op *op)
{
    struct kv_source *source = run->source;
    struct kv_lease lease;
    int status = source->lease != NULL ? source->lease(source, op->lease, &lease) : DKV_ENOENT;

    if (status != DKV_OK && status != DKV_ENOENT)
        return status;
    if (status == DKV_OK || kv_effects_have(run->effects, KV_TXN_GRANT, op->lease))
        return run__refuse(run, KV_OUTCOME_LEASE_EXISTS);
    return add_lease_op(run, op);
}

static int run_revoke(struct kv_txn_run *run, const struct kv_txn_op *op)
{
    int status = check_lease(run, op->lease);

    if (status != DKV_OK)
        return status;
    for (size_t i = 0; i < run->effects->write_count; i++) {
        if (run->effects->writes[i].record.lease == op->lease)
            run->effects->writes[i].exists = false;
    }
    run->has_revoked = true;
    return add_lease_op(run, op);
}

static int run_require(struct kv_txn_run *run, const struct kv_txn_op *op)
{
    bool holds;
    int status = judge(run, op->condition, true, &holds);

    return status == DKV_OK && !holds ? run__refuse(run, KV_OUTCOME_REQUIRE) : status;
}

static int run_op(struct kv_txn_run *run, const struct kv_txn_op *op)
{
    switch (op->kind) {
    case KV_TXN_GET:
        run->needs_clock = true;
        return run->visitor != NULL ? run_get(run, op) : DKV_OK;
    case KV_TXN_PUT:
        return run_put(run, op);
    case KV_TXN_DELETE:
        return run_delete(run, op);
    case KV_TXN_ADD:
        return run_add(run, op);
    case KV_TXN_APPEND:
        return run_append(run, op);
    case KV_TXN_GRANT:
        return run_grant(run, op);
    case KV_TXN_REVOKE:
        return run_revoke(run, op);
    case KV_TXN_REQUIRE:
        return run_require(run, op);
    case KV_TXN_INNER:
        break;
    }
    return DKV_EINVAL;
}

/* --- blocks --- */

/* NULL at the end of the branch. */
static const struct kv_txn_op *op_at(const struct kv_txn_frame *frame)
{
    const struct kv_txn_block *block = frame->block;

    if (frame->succeeded)
        return frame->next < block->then_count ? &block->then_ops[frame->next] : NULL;
    return frame->next < block->else_count ? &block->else_ops[frame->next] : NULL;
}

static void begin_op(const struct kv_txn_run *run, const struct kv_txn_frame *frame, bool succeeded)
{
    if (run->visitor != NULL && run->visitor->begin != NULL)
        run->visitor->begin(run->visitor->ctx, op_at(frame), succeeded);
}

static void end_op(struct kv_txn_run *run, struct kv_txn_frame *frame,
                   const struct kv_op_result *result)
{
    if (run->visitor != NULL && run->visitor->end != NULL)
        run->visitor->end(run->visitor->ctx, op_at(frame), result);
    run->op = NULL;
    frame->next++;
}

static void enter_block(struct kv_txn_run *run, const struct kv_txn_block *block)
{
    dkv_assert(run->depth < KV_TXN_DEPTH_MAX);
    run->frames[run->depth++] = (struct kv_txn_frame){.block = block};
}

static int judge_block(struct kv_txn_run *run, struct kv_txn_frame *frame)
{
    bool holds = true;

    for (; holds && frame->next < frame->block->condition_count; frame->next++) {
        int status = judge(run, &frame->block->conditions[frame->next], false, &holds);

        if (status != DKV_OK)
            return status;
    }
    *frame = (struct kv_txn_frame){.block = frame->block, .is_judged = true, .succeeded = holds};
    if (run->depth > 1)
        begin_op(run, frame - 1, holds);
    return DKV_OK;
}

static int advance_branch(struct kv_txn_run *run, struct kv_txn_frame *frame)
{
    const struct kv_txn_op *op = op_at(frame);
    int status;

    if (op == NULL) {
        if (--run->depth > 0)
            end_op(run, frame - 1, &(struct kv_op_result){.succeeded = frame->succeeded});
        return DKV_OK;
    }
    if (op->kind == KV_TXN_INNER) {
        enter_block(run, op->inner);
        return DKV_OK;
    }
    if (run->op == NULL) {
        run->op = op;
        run->op_result = (struct kv_op_result){0};
        begin_op(run, frame, false);
    }
    status = run_op(run, op);
    if (status == DKV_OK)
        end_op(run, frame, &run->op_result);
    return status;
}

static int run_blocks(struct kv_txn_run *run)
{
    int status = DKV_OK;

    while (status == DKV_OK && run->depth > 0) {
        struct kv_txn_frame *frame = &run->frames[run->depth - 1];

        if (budget_is_spent(run->budget))
            return KV_EYIELD;
        status = frame->is_judged ? advance_branch(run, frame) : judge_block(run, frame);
        budget_spend(run->budget, BUDGET_KEY);
    }
    return status;
}

bool kv_txn_run_succeeds(const struct kv_txn_run *run)
{
    dkv_assert(run->frames[0].is_judged);
    return run->frames[0].succeeded;
}

/* --- the result --- */

static int plain_result(const struct kv_txn_run *run, bool succeeded, struct kv_result *result_out)
{
    const struct kv_txn_block *block = &run->txn->block;
    const struct kv_txn_op *op;
    struct kv_record record;
    int status;

    dkv_assert(block->then_count > 0);
    op = &block->then_ops[block->then_count - 1];
    *result_out = (struct kv_result){.outcome = KV_OUTCOME_DELETED, .revision = run->revision};
    if (succeeded && kv_op_stores_key(op))
        result_out->outcome = run->op_result.count > 0 ? KV_OUTCOME_REPLACED : KV_OUTCOME_CREATED;
    else if (succeeded && run->op_result.count == 0)
        *result_out = (struct kv_result){.outcome = KV_OUTCOME_NOT_FOUND, .revision = 0};
    if (succeeded)
        return DKV_OK;
    status = run->source->get(run->source, &(struct kv_source_read){.range = &op->range}, &record);
    *result_out = (struct kv_result){.outcome = KV_OUTCOME_CONDITION};
    if (status == DKV_OK && !record.is_expired)
        result_out->revision = record.revision;
    return status == DKV_ENOENT ? DKV_OK : status;
}

static int evaluate(struct kv_txn_run *run, struct kv_result *result_out)
{
    const struct kv_txn *txn = run->txn;
    uint32_t outcome, deleted = 0;
    bool succeeded;
    int status = run_blocks(run);

    if (status != DKV_OK)
        return status;
    succeeded = kv_txn_run_succeeds(run);
    if (txn->flags & KV_TXN_PLAIN)
        return plain_result(run, succeeded, result_out);
    for (size_t i = 0; i < run->effects->write_count; i++) {
        const struct kv_write *write = &run->effects->writes[i];

        deleted += write->existed && !write->old_record.is_expired && !write->exists;
    }
    outcome = succeeded ? KV_OUTCOME_SUCCEEDED : KV_OUTCOME_ELSE;
    if (run->is_partial)
        outcome = KV_OUTCOME_PARTIAL;
    *result_out = (struct kv_result){.outcome = outcome | deleted << KV_RESULT_DELETED_SHIFT,
                                     .revision = run->revision};
    return DKV_OK;
}

/* The index of the outermost condition or operation at which the run stands. */
static uint32_t current_member(const struct kv_txn_run *run)
{
    const struct kv_txn_frame *frame = &run->frames[0];
    size_t before =
        frame->block->condition_count + (frame->succeeded ? 0 : frame->block->then_count);

    _Static_assert(KV_TXN_V4_MEMBERS_MAX <= UINT32_MAX >> KV_RESULT_MEMBER_SHIFT,
                   "it fits a result");
    return (uint32_t)((frame->is_judged ? before : 0) + frame->next);
}

int kv_txn_run(struct kv_txn_run *run, struct kv_result *result_out)
{
    int status;

    if (run->frames[0].block == NULL) {
        run->effects->write_count = run->effects->steps.count = 0;
        run->effects->lease_op_count = 0;
        kv_arena_reset(&run->effects->sums);
        enter_block(run, &run->txn->block);
    }
    status = evaluate(run, result_out);
    if (status == DKV_OK && run->locks_left > 0) {
        result_out->outcome |= KV_RESULT_LEFT_LOCKS | KV_RESULT_HAS_NUMBER;
        result_out->number = (int64_t)run->locks_left;
    }
    if (status == DKV_OK && run->has_added) {
        result_out->outcome |= KV_RESULT_HAS_NUMBER;
        result_out->number = run->last_sum;
    }
    if (status == DKV_OK && run->needs_clock && run->source->expired_before_ms != 0) {
        result_out->outcome |= KV_RESULT_HAS_CLOCK;
        result_out->expired_before_ms = run->source->expired_before_ms;
    }
    if (status == DKV_OK && run->append_count > 0 && run->sequence != run->revision) {
        result_out->outcome |= KV_RESULT_HAS_SEQUENCE;
        result_out->sequence = run->sequence;
    }
    if (status == KV_EREFUSED) {
        dkv_assert(run->refusal >= KV_OUTCOME_REQUIRE);
        *result_out = (struct kv_result){.outcome = run->refusal, .revision = run->revision};
        if (kv_result_has_member(result_out))
            result_out->outcome |= current_member(run) << KV_RESULT_MEMBER_SHIFT;
        status = DKV_OK;
        run->effects->write_count = run->effects->lease_op_count = run->effects->steps.count = 0;
    }
    return status;
}
