/* Locks: a lock is a key on a lease, and its fencing token is the revision that created the key.
 *
 * Its record is marked as that of a lock (kv_txn_takes_lock).  It is not free while the lock of
 * election.h with its name has candidates.
 *
 * The operations follow the contract of op.h, on the thread of the service.  They check their
 * arguments and rights, and fail, as service_txn does.  The front end owns the struct, which starts
 * zeroed, keeps it and all that it points to until release(), and then calls service_lock_fini. */
#ifndef SERVICE_LOCK_LOCK_H
#define SERVICE_LOCK_LOCK_H

#include "base/status.h"
#include "service/lock/lock_queue.h"
#include "service/txn/txn.h"
#include "service/watch/watch.h"

struct service_lock {
    struct dkv_slice key, value;
    /* One of these.  With a TTL, the attempt that succeeds grants a lease that ends with the key. */
    uint64_t lease, ttl_ms;
    uint64_t wait_ms;
    struct dkv_slice idempotency_key; /* only without a wait and a ticket */
    /* The client's unique name for this acquisition, or empty.  Requests that share it share their
     * place in the queue, and their new lease. */
    struct dkv_slice ticket;
    bool keeps_ticket; /* The place outlasts the end of the wait, for the next request. */

    /* Results with DKV_OK, besides `lease`.  `fence` is the argument of service_unlock. */
    uint64_t fence;
    bool is_replayed;

    /* The service's own. */
    service_done_fn *done;
    struct service_txn txn;
    struct kv_txn_block request; /* an attempt without regard to the queue */
    struct kv_condition conditions[3];
    struct kv_txn_op ops[4];
    uint8_t attempt; /* the kind of the last one */
    struct service_watch watch;
    struct service_watch_scope scope;
    struct lock_scan scan;
    struct lock_waiter waiter;
    uint64_t taken, freed; /* the newest revisions at which the key existed, and may not have */
    int end_status;        /* why it will not wait any longer */
    bool is_trying, is_at_gate, has_read_key;
    bool must_try; /* even if it is not the first in its queue */
    uint8_t lease_key[KV_LEASE_KEY_BYTES];
};

/* Succeeds also if the lease has the lock already.  Fails with SERVICE_ELOCKED when the wait is over,
 * or as a watch ends. */
void service_lock(struct service_op *op, struct service_lock *lock, service_done_fn *done);
/* The client has left.  The operation ends now, or after the attempt that is in flight. */
void service_lock_abandon(struct service_lock *lock);

/* Takes `key`, `fence`, which is not 0, and `idempotency_key`. */
void service_unlock(struct service_op *op, struct service_lock *lock, service_done_fn *done);

void service_lock_fini(struct service_lock *lock);

#endif
