/* How a run reads a key or a range: the records of its source, merged with its own writes. */
#include "kv/txn_run_private.h"

int run__charge(struct kv_txn_run *run, size_t keys, size_t bytes)
{
    run->read_keys += keys;
    run->read_bytes += bytes;
    return run->read_keys > KV_READ_KEYS_MAX || run->read_bytes > KV_READ_BYTES_MAX
               ? run__refuse(run, KV_OUTCOME_TOO_MANY)
               : DKV_OK;
}

/* The machine skips gets, so they must not count against the limits. */
static bool is_get(const struct kv_source_read *read)
{
    return read->op != NULL && read->op->kind == KV_TXN_GET;
}

int pass__begin(struct kv_txn_run *run, struct kv_source_read read, bool sees_writes)
{
    struct kv_txn_pass *pass = &run->pass;

    if (pass->read.range != NULL)
        return DKV_OK;
    *pass = (struct kv_txn_pass){.read = read,
                                 .sees_writes = sees_writes,
                                 .next_write = kv_effects_position(run->effects, read.range->key)};
    if (read.range->kind == KV_RANGE_KEY) {
        pass->is_source_done =
            sees_writes && kv_effects_find(run->effects, read.range->key) != NULL;
        return DKV_OK;
    }
    run->source->seek(run->source, read.range);
    return is_get(&read) ? DKV_OK : run__charge(run, KV_RANGE_COST_KEYS, 0);
}

int pass__end(struct kv_txn_run *run, int status)
{
    if (status != DKV_OK && status != DKV_ENOENT)
        return status;
    run->pass.read.range = NULL;
    return DKV_OK;
}

static int peek_source(struct kv_txn_run *run)
{
    struct kv_txn_pass *pass = &run->pass;
    bool is_one_key = pass->read.range->kind == KV_RANGE_KEY;
    int status;

    if (pass->has_record || pass->is_source_done)
        return DKV_OK;
    pass->key = pass->read.range->key;
    status = is_one_key ? run->source->get(run->source, &pass->read, &pass->record)
                        : run->source->next(run->source, &pass->read, &pass->key, &pass->record);
    if (status != DKV_OK && status != DKV_ENOENT)
        return status;
    pass->has_record = status == DKV_OK;
    pass->is_source_done = is_one_key || !pass->has_record;
    if (!pass->has_record || is_get(&pass->read))
        return DKV_OK;
    return run__charge(run, 1, kv_change_size(pass->key, &pass->record));
}

/* The next write of the range, unless the source's record comes first.  It hides one of its key. */
static const struct kv_write *take_write(struct kv_txn_run *run)
{
    struct kv_txn_pass *pass = &run->pass;
    const struct kv_write *write;
    int order;

    if (!pass->sees_writes || pass->next_write == run->effects->write_count)
        return NULL;
    write = kv_effects_at(run->effects, pass->next_write);
    order = pass->has_record ? kv_key_compare(write->key, pass->key) : -1;
    if (order > 0 || !kv_range_contains(pass->read.range, write->key))
        return NULL;
    pass->next_write++;
    if (order == 0)
        pass->has_record = false;
    return write;
}

/* A delete of a range takes expired keys along, or each of its steps would pass them again. */
static bool gives_expired(const struct kv_source_read *read)
{
    return read->op != NULL && read->op->kind == KV_TXN_DELETE && read->range->kind != KV_RANGE_KEY;
}

int pass__next(struct kv_txn_run *run, struct dkv_slice *key_out, struct kv_record *record_out)
{
    struct kv_txn_pass *pass = &run->pass;

    for (bool exists = false; !exists;) {
        int status = budget_is_spent(run->budget) ? KV_EYIELD : peek_source(run);
        const struct kv_write *write;

        if (status != DKV_OK)
            return status;
        write = take_write(run);
        if (write != NULL) {
            *key_out = write->key;
            *record_out = write->record;
            exists = write->exists;
        } else if (pass->has_record) {
            pass->has_record = false;
            *key_out = pass->key;
            *record_out = pass->record;
            exists = record_out->is_expired
                         ? gives_expired(&pass->read)
                         : !pass->sees_writes || !run__is_revoked(run, record_out->lease);
            run->needs_clock |= record_out->is_expired;
        } else {
            return DKV_ENOENT;
        }
        budget_spend(run->budget, BUDGET_KEY + key_out->len);
    }
    pass->has_given = true;
    return DKV_OK;
}
