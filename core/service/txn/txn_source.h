/* Private to core/service: the state at one revision, as the source of a kv_txn_run.
 *
 * It holds one key's record and one piece of a range.  When the run returns DKV_PENDING, the owner
 * calls txn_source_fetch, passes the status to txn_source_fetched, and resumes the run.  All
 * happens on the thread of the service. */
#ifndef SERVICE_TXN_TXN_SOURCE_H
#define SERVICE_TXN_TXN_SOURCE_H

#include "kv/machine/arena.h"
#include "kv/txn_run.h"
#include "service/read/read_count.h"

struct txn_source {
    struct kv_source base;
    struct service_op *op;
    uint64_t revision;
    struct kv_source_read wanted;
    struct kv_arena kept; /* what the run's writes borrow */

    struct dkv_slice key;           /* that was read last */
    const struct kv_record *record; /* NULL if that key is absent */
    struct buf value;               /* of that record; the owner frees it before a long wait */

    struct service_range range;
    struct buf piece;
    size_t offset, count; /* in the piece, and of its items */
    bool has_more;        /* after the piece */

    struct service_range_count total;
    bool wants_total; /* of the cursor's range; the next fetch counts it */

    /* The lease that was read last, to tell whether a key has expired. */
    uint64_t lease;
    bool wants_lease; /* The next fetch reads it. */
    uint8_t lease_key[KV_LEASE_KEY_BYTES];
    struct kv_record lease_record; /* Its value is empty if the lease does not exist. */
    struct buf lease_value;
};

/* The owner may then set base.expired_before_ms. */
void txn_source_init(struct txn_source *source, struct service_op *op, uint64_t revision);
/* The storage must not hold the op. */
void txn_source_fini(struct txn_source *source);
/* For kv_txn_run.count. */
int txn_source_count(struct kv_source *base, const struct kv_source_read *read,
                     uint64_t *count_out);
/* An operation on the op. */
void txn_source_fetch(struct txn_source *source, service_done_fn *done);
/* DKV_OK, or the error of the read. */
int txn_source_fetched(struct txn_source *source, int status);
size_t txn_source_bytes(const struct txn_source *source);

#endif
