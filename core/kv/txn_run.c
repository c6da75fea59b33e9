#include "kv/txn_run.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

enum { EREFUSED = -2210 }; /* ends a run with evaluation.refusal, and never leaves this file */

struct evaluation {
    const struct kv_txn_run *run;
    struct kv_effects *effects;
    size_t read_keys, read_bytes; /* against KV_READ_* */
    size_t old_bytes;             /* of the writes, against KV_CHANGE_BYTES_MAX */
    bool has_revoked, is_partial;
    uint64_t last_count; /* of the operation that ran last */
    enum kv_txn_outcome refusal;
};

static int refuse(struct evaluation *e, enum kv_txn_outcome refusal)
{
    e->refusal = refusal;
    return EREFUSED;
}

/* --- the effects --- */

void kv_effects_fini(struct kv_effects *effects)
{
    free(effects->writes);
    free((void *)effects->lease_ops);
    *effects = (struct kv_effects){0};
}

/* The position of the first write whose key is not less. */
static size_t position_of(const struct kv_effects *effects, struct dkv_slice key)
{
    size_t low = 0, high = effects->write_count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (kv_key_compare(effects->writes[middle].key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct kv_write *kv_effects_find(const struct kv_effects *effects, struct dkv_slice key)
{
    size_t at = position_of(effects, key);

    return at < effects->write_count && kv_key_compare(effects->writes[at].key, key) == 0
               ? &effects->writes[at]
               : NULL;
}

bool kv_effects_have(const struct kv_effects *effects, enum kv_txn_op_kind kind, uint64_t lease)
{
    for (size_t i = 0; i < effects->lease_op_count; i++) {
        if (effects->lease_ops[i]->kind == kind && effects->lease_ops[i]->lease == lease)
            return true;
    }
    return false;
}

static bool is_revoked(const struct evaluation *e, uint64_t lease)
{
    return e->has_revoked && lease != 0 && kv_effects_have(e->effects, KV_TXN_REVOKE, lease);
}

/* The first write of a key, which has this record in the source (NULL: none).  Gives NULL beyond
 * the limits of an entry. */
static struct kv_write *add_write(struct evaluation *e, struct dkv_slice key,
                                  const struct kv_record *old)
{
    struct kv_effects *effects = e->effects;
    size_t at = position_of(effects, key), size = old != NULL ? kv_change_size(key, old) : 0;
    struct kv_write *write;

    if (effects->write_count == KV_CHANGE_KEYS_MAX || e->old_bytes + size > KV_CHANGE_BYTES_MAX)
        return NULL;
    if (effects->write_count == effects->write_cap) {
        effects->write_cap = effects->write_cap == 0 ? 8 : 2 * effects->write_cap;
        effects->writes = xreallocarray(effects->writes, effects->write_cap, sizeof(*write));
    }
    write = &effects->writes[at];
    memmove(write + 1, write, (effects->write_count++ - at) * sizeof(*write));
    *write = (struct kv_write){.key = key, .existed = old != NULL};
    if (old != NULL) {
        write->old_record = write->record = *old;
        write->exists = !is_revoked(e, old->lease);
    }
    e->old_bytes += size;
    return write;
}

static int add_lease_op(struct evaluation *e, const struct kv_txn_op *op)
{
    struct kv_effects *effects = e->effects;

    if (effects->lease_op_count == KV_LEASE_OPS_MAX)
        return refuse(e, KV_OUTCOME_TOO_MANY);
    if (effects->lease_ops == NULL)
        effects->lease_ops = (const struct kv_txn_op **)xcalloc(KV_LEASE_OPS_MAX, sizeof(void *));
    effects->lease_ops[effects->lease_op_count++] = op;
    return DKV_OK;
}

/* --- reading --- */

static int charge(struct evaluation *e, size_t keys, size_t bytes)
{
    e->read_keys += keys;
    e->read_bytes += bytes;
    return e->read_keys > KV_READ_KEYS_MAX || e->read_bytes > KV_READ_BYTES_MAX
               ? refuse(e, KV_OUTCOME_TOO_MANY)
               : DKV_OK;
}

/* One pass over a range, which merges the writes so far into what the source has. */
struct pass {
    struct evaluation *e;
    const struct kv_range *range;
    const struct kv_txn_op *get; /* the machine skips gets, so they must not count as reads */
    bool sees_writes;
    kv_record_fn *each;
    void *ctx;
    size_t next; /* of the writes */
    bool wants_more;
    int status;
};

/* Gives the writes of the range up to and including `key` (NULL: all).  True: `key` is one. */
static bool pass_writes(struct pass *pass, const struct dkv_slice *key)
{
    const struct kv_effects *effects = pass->e->effects;

    while (pass->sees_writes && pass->wants_more && pass->next < effects->write_count) {
        const struct kv_write *write = &effects->writes[pass->next];
        int order = key != NULL ? kv_key_compare(write->key, *key) : -1;

        if (order > 0 || !kv_range_contains(pass->range, write->key))
            break;
        pass->next++;
        if (write->exists)
            pass->wants_more = pass->each(pass->ctx, write->key, &write->record);
        if (order == 0)
            return true;
    }
    return false;
}

static bool pass_record(void *ctx, struct dkv_slice key, const struct kv_record *record)
{
    struct pass *pass = ctx;
    size_t write_count = pass->e->effects->write_count;

    if (pass->get == NULL)
        pass->status = charge(pass->e, 1, kv_change_size(key, record));
    if (pass->status != DKV_OK)
        return false;
    if (pass_writes(pass, &key) || !pass->wants_more)
        return pass->wants_more;
    if (pass->sees_writes && is_revoked(pass->e, record->lease))
        return true;
    pass->wants_more = pass->each(pass->ctx, key, record);
    /* A delete has inserted its write at the merge position. */
    pass->next += pass->e->effects->write_count - write_count;
    return pass->wants_more;
}

static int pass_source(struct pass *pass)
{
    struct kv_source *source = pass->e->run->source;
    const struct kv_source_scan scan = {pass->range, pass->get, pass_record, pass};
    struct kv_record record;
    int status;

    if (pass->range->kind != KV_RANGE_KEY) {
        status = pass->get == NULL ? charge(pass->e, KV_RANGE_COST_KEYS, 0) : DKV_OK;
        return status == DKV_OK ? source->scan(source, &scan) : status;
    }
    if (pass->sees_writes && kv_effects_find(pass->e->effects, pass->range->key) != NULL)
        return DKV_OK;
    status = source->get(source, pass->range->key, &record);
    if (status == DKV_OK)
        (void)pass_record(pass, pass->range->key, &record);
    return status == DKV_ENOENT ? DKV_OK : status;
}

static int run_pass(struct pass pass)
{
    int status;

    pass.next = position_of(pass.e->effects, pass.range->key);
    pass.wants_more = true;
    status = pass_source(&pass);
    if (status == DKV_OK)
        status = pass.status;
    if (status == DKV_OK)
        (void)pass_writes(&pass, NULL);
    return status;
}

/* --- conditions --- */

struct verdict {
    const struct kv_condition *condition;
    bool is_empty, holds;
};

static uint64_t number_of(enum kv_target target, const struct kv_record *record)
{
    if (record == NULL)
        return 0;
    switch (target) {
    case KV_TARGET_VERSION:
        return record->changes;
    case KV_TARGET_CREATED:
        return record->create_revision;
    case KV_TARGET_REVISION:
        return record->revision;
    case KV_TARGET_LEASE:
        return record->lease;
    case KV_TARGET_EXISTS:
    case KV_TARGET_VALUE:
        break;
    }
    return 1;
}

static bool holds_for(const struct kv_condition *condition, const struct kv_record *record)
{
    uint64_t number = number_of(condition->target, record);
    int order = (number > condition->number) - (number < condition->number);

    /* Clients of etcd's API may choose negative ids. */
    if (condition->target == KV_TARGET_LEASE && (number ^ condition->number) >> 63 != 0)
        order = -order;
    if (condition->target == KV_TARGET_VALUE) {
        if (record == NULL)
            return false;
        order = kv_key_compare(record->value, condition->value);
    }
    if (condition->relation == KV_LESS || condition->relation == KV_GREATER)
        return condition->relation == KV_LESS ? order < 0 : order > 0;
    return (order == 0) == (condition->relation == KV_EQUAL);
}

static bool judge_record(void *ctx, struct dkv_slice key, const struct kv_record *record)
{
    struct verdict *verdict = ctx;

    (void)key;
    verdict->is_empty = false;
    verdict->holds = holds_for(verdict->condition, record);
    return verdict->holds;
}

static int judge(struct evaluation *e, const struct kv_condition *condition, bool sees_writes,
                 bool *holds_out)
{
    struct verdict verdict = {.condition = condition, .is_empty = true};
    int status = run_pass((struct pass){.e = e,
                                        .range = &condition->range,
                                        .sees_writes = sees_writes,
                                        .each = judge_record,
                                        .ctx = &verdict});

    *holds_out = verdict.is_empty ? holds_for(condition, NULL) : verdict.holds;
    return status;
}

static int judge_block(struct evaluation *e, const struct kv_txn_block *block, bool *holds_out)
{
    int status = DKV_OK;

    *holds_out = true;
    for (size_t i = 0; i < block->condition_count && *holds_out && status == DKV_OK; i++)
        status = judge(e, &block->conditions[i], false, holds_out);
    return status;
}

/* --- operations --- */

struct step {
    struct evaluation *e;
    const struct kv_txn_op *op;
    struct kv_op_result result;
};

static bool show(const struct step *step, struct dkv_slice key, const struct kv_record *record)
{
    const struct kv_txn_visitor *visitor = step->e->run->visitor;

    return visitor == NULL || visitor->record == NULL ||
           visitor->record(visitor->ctx, step->op, key, record);
}

static bool get_record(void *ctx, struct dkv_slice key, const struct kv_record *record)
{
    struct step *step = ctx;
    const struct kv_txn_op *op = step->op;
    struct kv_record shown = *record;

    if (op->flags & KV_GET_KEYS_ONLY)
        shown.value.len = 0;
    if (!(op->flags & KV_GET_COUNT_ONLY) && !step->result.has_more)
        step->result.has_more =
            (op->limit != 0 && step->result.count == op->limit) || !show(step, key, &shown);
    if (step->result.has_more && !(op->flags & KV_GET_COUNT))
        return false;
    step->result.count++;
    return true;
}

static bool delete_record(void *ctx, struct dkv_slice key, const struct kv_record *record)
{
    struct step *step = ctx;
    struct kv_write *write = kv_effects_find(step->e->effects, key);

    if (write == NULL)
        write = add_write(step->e, key, record);
    if (write == NULL) {
        step->result.has_more = true;
        return false;
    }
    if (step->op->flags & KV_OP_PREVIOUS)
        (void)show(step, key, record);
    write->exists = false;
    step->result.count++;
    return true;
}

static int run_range(struct step *step, kv_record_fn *each)
{
    return run_pass((struct pass){.e = step->e,
                                  .range = &step->op->range,
                                  .get = step->op->kind == KV_TXN_GET ? step->op : NULL,
                                  .sees_writes = true,
                                  .each = each,
                                  .ctx = step});
}

static int run_delete(struct step *step)
{
    int status = run_range(step, delete_record);

    if (status != DKV_OK || !step->result.has_more)
        return status;
    if (!(step->op->flags & KV_DELETE_STEP))
        return refuse(step->e, KV_OUTCOME_TOO_MANY);
    step->e->is_partial = true;
    return DKV_OK;
}

/* The caller may attach to the lease, or revoke it. */
static int check_lease(struct evaluation *e, uint64_t id)
{
    const struct kv_txn *txn = e->run->txn;
    struct kv_source *source = e->run->source;
    const struct kv_lease *lease;

    if (is_revoked(e, id))
        return refuse(e, KV_OUTCOME_NO_LEASE);
    if (source->lease == NULL || kv_effects_have(e->effects, KV_TXN_GRANT, id))
        return DKV_OK;
    lease = source->lease(source, id);
    if (lease == NULL)
        return refuse(e, KV_OUTCOME_NO_LEASE);
    if (!kv_lease_allows(lease->owner, txn->caller, txn->flags & KV_TXN_ADMIN))
        return refuse(e, KV_OUTCOME_NOT_OWNER);
    return DKV_OK;
}

static int write_of(struct evaluation *e, struct dkv_slice key, struct kv_write **write_out)
{
    struct kv_source *source = e->run->source;
    struct kv_record old;
    int status;

    *write_out = kv_effects_find(e->effects, key);
    if (*write_out != NULL)
        return DKV_OK;
    status = source->get(source, key, &old);
    if (status == DKV_OK)
        status = charge(e, 1, kv_change_size(key, &old));
    if (status != DKV_OK && status != DKV_ENOENT)
        return status;
    *write_out = add_write(e, key, status == DKV_OK ? &old : NULL);
    return *write_out != NULL ? DKV_OK : refuse(e, KV_OUTCOME_TOO_MANY);
}

static int run_put(struct step *step)
{
    const struct kv_txn_op *op = step->op;
    uint64_t revision = step->e->run->revision;
    struct kv_write *write = NULL;
    int status = op->lease != 0 ? check_lease(step->e, op->lease) : DKV_OK;

    if (status == DKV_OK)
        status = write_of(step->e, op->range.key, &write);
    if (status != DKV_OK)
        return status;
    if (!write->exists && (op->flags & (KV_PUT_IGNORE_VALUE | KV_PUT_IGNORE_LEASE)))
        return refuse(step->e, KV_OUTCOME_NO_KEY);
    if (!write->exists)
        write->record = (struct kv_record){.create_revision = revision};
    else if (op->flags & KV_OP_PREVIOUS)
        (void)show(step, write->key, &write->record);
    step->result.count = write->exists;
    write->exists = true;
    write->record.changes++;
    write->record.revision = revision;
    if (!(op->flags & KV_PUT_IGNORE_VALUE))
        write->record.value = op->value;
    if (!(op->flags & KV_PUT_IGNORE_LEASE))
        write->record.lease = op->lease;
    return DKV_OK;
}

static int run_grant(struct evaluation *e, const struct kv_txn_op *op)
{
    struct kv_source *source = e->run->source;

    if (kv_effects_have(e->effects, KV_TXN_GRANT, op->lease) ||
        (source->lease != NULL && source->lease(source, op->lease) != NULL))
        return refuse(e, KV_OUTCOME_LEASE_EXISTS);
    return add_lease_op(e, op);
}

static int run_revoke(struct evaluation *e, const struct kv_txn_op *op)
{
    int status = check_lease(e, op->lease);

    if (status != DKV_OK)
        return status;
    for (size_t i = 0; i < e->effects->write_count; i++) {
        if (e->effects->writes[i].record.lease == op->lease)
            e->effects->writes[i].exists = false;
    }
    e->has_revoked = true;
    return add_lease_op(e, op);
}

static int run_require(struct evaluation *e, const struct kv_txn_op *op)
{
    bool holds;
    int status = judge(e, op->condition, true, &holds);

    return status == DKV_OK && !holds ? refuse(e, KV_OUTCOME_REQUIRE) : status;
}

static int run_branch(struct evaluation *e, const struct kv_txn_block *block, bool succeeded);

static int run_step(struct step *step)
{
    switch (step->op->kind) {
    case KV_TXN_GET:
        return step->e->run->visitor != NULL ? run_range(step, get_record) : DKV_OK;
    case KV_TXN_PUT:
        return run_put(step);
    case KV_TXN_DELETE:
        return run_delete(step);
    case KV_TXN_GRANT:
        return run_grant(step->e, step->op);
    case KV_TXN_REVOKE:
        return run_revoke(step->e, step->op);
    case KV_TXN_REQUIRE:
        return run_require(step->e, step->op);
    case KV_TXN_INNER:
        return run_branch(step->e, step->op->inner, step->result.succeeded);
    }
    return DKV_EINVAL;
}

static int run_op(struct evaluation *e, const struct kv_txn_op *op)
{
    const struct kv_txn_visitor *visitor = e->run->visitor;
    struct step step = {.e = e, .op = op};
    int status =
        op->kind == KV_TXN_INNER ? judge_block(e, op->inner, &step.result.succeeded) : DKV_OK;

    if (status != DKV_OK)
        return status;
    if (visitor != NULL && visitor->begin != NULL)
        visitor->begin(visitor->ctx, op, step.result.succeeded);
    status = run_step(&step);
    if (status == DKV_OK && visitor != NULL && visitor->end != NULL)
        visitor->end(visitor->ctx, op, &step.result);
    e->last_count = step.result.count;
    return status;
}

static int run_branch(struct evaluation *e, const struct kv_txn_block *block, bool succeeded)
{
    const struct kv_txn_op *ops = succeeded ? block->then_ops : block->else_ops;
    size_t count = succeeded ? block->then_count : block->else_count;
    int status = DKV_OK;

    for (size_t i = 0; i < count && status == DKV_OK; i++)
        status = run_op(e, &ops[i]);
    return status;
}

/* --- the result --- */

static int plain_result(const struct evaluation *e, bool succeeded, struct kv_result *result_out)
{
    const struct kv_txn_block *block = &e->run->txn->block;
    const struct kv_txn_op *op;
    struct kv_record record;
    int status;

    dkv_assert(block->then_count > 0);
    op = &block->then_ops[block->then_count - 1];
    *result_out = (struct kv_result){KV_OUTCOME_DELETED, e->run->revision};
    if (succeeded && op->kind == KV_TXN_PUT)
        result_out->outcome = e->last_count > 0 ? KV_OUTCOME_REPLACED : KV_OUTCOME_CREATED;
    else if (succeeded && e->last_count == 0)
        *result_out = (struct kv_result){KV_OUTCOME_NOT_FOUND, 0};
    if (succeeded)
        return DKV_OK;
    status = e->run->source->get(e->run->source, op->range.key, &record);
    *result_out = (struct kv_result){KV_OUTCOME_CONDITION, status == DKV_OK ? record.revision : 0};
    return status == DKV_ENOENT ? DKV_OK : status;
}

static int evaluate(struct evaluation *e, struct kv_result *result_out)
{
    const struct kv_txn *txn = e->run->txn;
    uint32_t outcome, deleted = 0;
    bool succeeded;
    int status = judge_block(e, &txn->block, &succeeded);

    if (status == DKV_OK)
        status = run_branch(e, &txn->block, succeeded);
    if (status != DKV_OK)
        return status;
    if (txn->flags & KV_TXN_PLAIN)
        return plain_result(e, succeeded, result_out);
    for (size_t i = 0; i < e->effects->write_count; i++)
        deleted += e->effects->writes[i].existed && !e->effects->writes[i].exists;
    outcome = succeeded ? KV_OUTCOME_SUCCEEDED : KV_OUTCOME_ELSE;
    if (e->is_partial)
        outcome = KV_OUTCOME_PARTIAL;
    *result_out =
        (struct kv_result){outcome | deleted << KV_RESULT_DELETED_SHIFT, e->run->revision};
    return DKV_OK;
}

int kv_txn_run(const struct kv_txn_run *run, struct kv_result *result_out)
{
    struct kv_effects unwanted = {0};
    struct evaluation e = {.run = run, .effects = run->effects != NULL ? run->effects : &unwanted};
    int status;

    e.effects->write_count = e.effects->lease_op_count = 0;
    status = evaluate(&e, result_out);
    if (status == EREFUSED) {
        dkv_assert(e.refusal >= KV_OUTCOME_REQUIRE);
        *result_out = (struct kv_result){e.refusal, run->revision};
        status = DKV_OK;
        e.effects->write_count = e.effects->lease_op_count = 0;
    }
    kv_effects_fini(&unwanted);
    return status;
}
