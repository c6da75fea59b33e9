/* Private to core/service: whose turn it is at a lock (docs/internals/decisions/0047-lock-queue.md).
 *
 * A thread keeps a copy of the tickets of each lock for which it has waiters.  The order only decides
 * who tries next; mutual exclusion never depends on it.  All calls happen on the thread of the service. */
#ifndef SERVICE_LOCK_LOCK_QUEUE_H
#define SERVICE_LOCK_LOCK_QUEUE_H

#include "service/lock/lock_lease.h"
#include "service/read/revisions.h"

/* Caller-owned, and starts zeroed. */
struct lock_waiter {
    uint64_t ticket;
    /* It may have become the first.  The callback must not join or leave a queue. */
    void (*wake)(struct lock_waiter *waiter);

    /* The queue's own. */
    struct lock_queue *queue; /* NULL unless it has joined */
    struct lock_lease *lease;
    struct list link;
};

/* It takes the place of its ticket if that exists, and otherwise the last one. */
void lock_queue_join(struct service *service, const struct lock_name *name,
                     struct lock_waiter *waiter);
/* Does nothing unless it has joined.  A ticket that is kept holds its place until it expires. */
void lock_queue_leave(struct lock_waiter *waiter, bool keeps_ticket);
bool lock_queue_is_first(const struct lock_waiter *waiter);

/* The caller sets the name, and calls service_range_fini in release(). */
struct lock_scan {
    struct lock_name name;
    struct service_range range;
    uint8_t gate_key[KV_LEASE_KEY_BYTES];
};

/* Gives range.item the leases among which the lock's tickets are, as service_read_range does. */
void lock_scan_start(struct service_op *op, struct lock_scan *scan, service_done_fn *done);
/* The id, or 0 if the record is no ticket of this lock. */
uint64_t lock_scan_ticket_in(const struct lock_scan *scan, struct dkv_slice key,
                             const struct kv_record *record);

/* For a request that has not joined.  It ends as service_read_range does, and range.has_more then says
 * whether this node's storage has a ticket of the lock. */
void lock_queue_find_ticket(struct service_op *op, struct lock_scan *scan, service_done_fn *done);

#endif
