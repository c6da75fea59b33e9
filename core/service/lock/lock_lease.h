/* Private to core/service: the internal leases that make up the queue of a lock.
 *
 * A ticket is one waiter's place, and the revision of its grant is its position.  The gate exists
 * while a lock has waiters, and for one TTL longer.  Ids and owners are shared between nodes and
 * versions (docs/internals/formats.md).  A keeper grants, renews and revokes such leases on the thread of its
 * service.  It repeats what fails, except for a revocation: that lease expires. */
#ifndef SERVICE_LOCK_LOCK_LEASE_H
#define SERVICE_LOCK_LOCK_LEASE_H

#include "base/list.h"
#include "kv/lease.h"

struct service_backend;

enum {
    LOCK_LEASE_TTL_MS = 4000,
    LOCK_OWNER_BYTES = 17,
    LOCK_ID_PREFIX_BYTES = 3 /* that all leases of a lock share */
};

struct lock_name {
    uint64_t gate;
    uint8_t owner[LOCK_OWNER_BYTES]; /* a zero byte, and a hash of the key */
};

void lock_name_init(struct lock_name *name, struct dkv_slice key);
/* Uses the low 40 bits. */
uint64_t lock_ticket_id(const struct lock_name *name, uint64_t random);
bool lock_has_ticket(const struct lock_name *name, const struct kv_lease *lease);
/* Whether it is the gate or a ticket of any lock. */
bool lock_lease_is_internal(const struct kv_lease *lease);

struct lock_keeper {
    struct service_backend *backend;
    struct list ready;   /* leases whose next request is due, in the order of their arrival */
    struct list resting; /* the others, in the order of their due times */
    size_t in_flight;
};

struct lock_lease;

void lock_keeper_init(struct lock_keeper *keeper, struct service_backend *backend);
/* All leases are closed, and the backend has answered all requests. */
void lock_keeper_fini(struct lock_keeper *keeper);
/* Only this asks the backend, because the other functions also run while the node closes.  Call it
 * in each turn, and some times a second while a lease is open. */
void lock_keeper_turn(struct lock_keeper *keeper, uint64_t now_us);

/* Keeps the lease alive, whether it exists already or not.  refused(), which may be NULL, is called
 * each time that the cluster has no room for it. */
struct lock_lease *lock_lease_open(struct lock_keeper *keeper, const struct lock_name *name,
                                   uint64_t id, void (*refused)(void *ctx), void *ctx);
bool lock_lease_is_refused(const struct lock_lease *lease);
/* Takes the lease.  Unless it is revoked, it expires. */
void lock_lease_close(struct lock_lease *lease, bool revokes);

#endif
