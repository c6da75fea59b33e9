/* The time that is left to a key which a get has found on a lease.
 *
 * It follows the contract of op.h.  The front end owns the struct, which starts zeroed, and calls
 * service_expiry_fini in release(). */
#ifndef SERVICE_EXPIRY_H
#define SERVICE_EXPIRY_H

#include "service/op.h"

struct service_expiry {
    /* Results with DKV_OK. */
    struct kv_record record; /* the get's, or a later one if that has lost its lease meanwhile */
    bool is_known;
    uint64_t left_ms; /* It may exceed the TTL, because frequent renewals get a reserve. */

    /* The service's own. */
    service_done_fn *done;
    struct dkv_slice key;
    struct buf value;
    unsigned attempts;
    uint8_t lease_key[KV_LEASE_KEY_BYTES];
};

/* Continues a linearizable service_get from its done(), if that has a record with a lease.  It ends
 * with the statuses of the get. */
void service_read_expiry(struct service_op *op, struct service_expiry *expiry,
                         service_done_fn *done);
void service_expiry_fini(struct service_expiry *expiry);

#endif
