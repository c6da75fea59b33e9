/* Renews the lease of a key: a linearizable read, and then a renewal, or a write for a new TTL.
 *
 * It follows the contract of op.h, and checks the right write on the key itself.  That right suffices
 * for a lease that a write with a TTL has made, and that holds no other key.  Other leases keep the
 * rule of leases.h.  The front end owns the struct, which starts zeroed, and calls service_touch_fini
 * in release(). */
#ifndef SERVICE_TOUCH_H
#define SERVICE_TOUCH_H

#include "service/expiry.h"
#include "service/txn/leases.h"

struct service_touch {
    struct dkv_slice key; /* borrowed until release() */
    /* Unless it is 0, the key gets a lease of its own with this TTL, if it has no such one yet. */
    uint64_t ttl_ms;
    bool wants_value; /* It needs the right read too. */

    /* The result with DKV_OK and wants_value.  op->revision is that of its read. */
    struct service_timed_record found;

    /* The service's own. */
    struct service_op *op;
    service_done_fn *done;
    struct service_lease lease;
    struct service_txn txn;
    struct kv_plain_txn plain;
    uint64_t create_revision, read_revision;
    unsigned attempts;
    struct service_range attachments;
    int status; /* of their scan */
    uint8_t own_key[KV_LEASE_KEY_BYTES];
};

/* With DKV_OK the key lives for at least its TTL from the time of the call, unless it is written.
 *
 *   DKV_ENOENT          there is no such key
 *   SERVICE_ENO_LEASE   the key has no lease, and no ttl_ms is given
 *   SERVICE_ELOCKED     the key is a lock, and a former holder must not renew that of its successor
 *   SERVICE_ENOT_OWNER  the caller may not use the lease, and no ttl_ms is given
 *
 * A new TTL may also fail as service_txn does. */
void service_touch(struct service_op *op, struct service_touch *touch, service_done_fn *done);
void service_touch_fini(struct service_touch *touch);

#endif
