/* Private to core/kv/txn_run.c, txn_pass.c and txn_locks.c. */
#ifndef KV_TXN_RUN_PRIVATE_H
#define KV_TXN_RUN_PRIVATE_H

#include "kv/txn_run.h"

static inline int run__refuse(struct kv_txn_run *run, enum kv_txn_outcome refusal)
{
    run->refusal = refusal;
    return KV_EREFUSED;
}

static inline bool run__is_revoked(const struct kv_txn_run *run, uint64_t lease)
{
    return run->has_revoked && lease != 0 && kv_effects_have(run->effects, KV_TXN_REVOKE, lease);
}

/* Counts against KV_READ_KEYS_MAX and KV_READ_BYTES_MAX, and refuses the run beyond them. */
int run__charge(struct kv_txn_run *run, size_t keys, size_t bytes);

/* Does nothing for a pass that is resumed. */
int pass__begin(struct kv_txn_run *run, struct kv_source_read read, bool sees_writes);
/* DKV_ENOENT at the end of the range. */
int pass__next(struct kv_txn_run *run, struct dkv_slice *key_out, struct kv_record *record_out);
/* Any other status than DKV_OK and DKV_ENOENT is returned, and leaves the pass to be resumed. */
int pass__end(struct kv_txn_run *run, int status);

/* Refuses the run if an operation that stores a key would take a lock off its lease, or give a name
 * a second holder.  It may pause the run as its source does. */
int locks__check_write(struct kv_txn_run *run, const struct kv_txn_op *op,
                       const struct kv_write *write);
/* Whether the delete that runs leaves this key, which it then counts. */
bool locks__leave(struct kv_txn_run *run, struct dkv_slice key, const struct kv_record *record);

#endif
