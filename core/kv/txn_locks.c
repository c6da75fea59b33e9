/* What a run may do to locks.  A lock is a key with the mark of one, or in etcd's API a row of
 * candidates (kv/lease.h).  Only its lease, or a delete that names its key, ends it unasked. */
#include "kv/txn_run_private.h"

static bool is_protected(const struct kv_txn_run *run, struct dkv_slice key,
                         const struct kv_record *record)
{
    return kv_lock_is_protected(key, record, run->txn->flags & KV_TXN_KEEPS_CANDIDATES);
}

bool locks__leave(struct kv_txn_run *run, struct dkv_slice key, const struct kv_record *record)
{
    const struct kv_txn_op *op = run->op;

    if (!run->protects_locks || op->range.kind == KV_RANGE_KEY ||
        (op->flags & KV_DELETE_ENDS_LOCKS) || !is_protected(run, key, record))
        return false;
    run->op_result.locks_left++;
    run->locks_left++;
    return true;
}

/* The read counts against no limit, so that etcd's clients can do all that they could without it. */
static int check_not_marked(struct kv_txn_run *run, struct dkv_slice name)
{
    const struct kv_range range = {.kind = KV_RANGE_KEY, .key = name};
    const struct kv_write *write = kv_effects_find(run->effects, name);
    struct kv_record record;
    int status;

    if (write != NULL) {
        record = write->record;
        status = write->exists ? DKV_OK : DKV_ENOENT;
    } else {
        status = run->source->get(run->source, &(struct kv_source_read){.range = &range}, &record);
    }
    if (status == DKV_OK && record.is_lock && !record.is_expired &&
        !run__is_revoked(run, record.lease))
        return run__refuse(run, KV_OUTCOME_NAME_TAKEN);
    return status == DKV_ENOENT ? DKV_OK : status;
}

/* The key joins the lease of the operation, which may make it a lock of either kind. */
static int check_name(struct kv_txn_run *run, const struct kv_txn_op *op,
                      const struct kv_write *write)
{
    struct kv_source *source = run->source;
    struct dkv_slice name = write->key;

    if (op->lease == 0 || source->has_candidates == NULL)
        return DKV_OK;
    if (run->marks_lock && !write->exists && source->has_candidates(source, name))
        return run__refuse(run, KV_OUTCOME_NAME_TAKEN);
    if (kv_lock_strip_lease(&name, op->lease) && name.len > 0)
        return check_not_marked(run, name);
    return DKV_OK;
}

int locks__check_write(struct kv_txn_run *run, const struct kv_txn_op *op,
                       const struct kv_write *write)
{
    bool sets_lease = op->kind == KV_TXN_PUT && !(op->flags & KV_PUT_IGNORE_LEASE);

    if (!run->protects_locks ||
        (write->exists && (!sets_lease || op->lease == write->record.lease)))
        return DKV_OK;
    if (write->exists && is_protected(run, write->key, &write->record))
        return run__refuse(run, KV_OUTCOME_LOCKED);
    return check_name(run, op, write);
}
