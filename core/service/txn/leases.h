/* Operations on leases: grant, renew, revoke, read and list.
 *
 * They follow the contract of txn.h, check rights as it does, and may end with its statuses.  A lease
 * belongs to the name of the token that made it; others get SERVICE_ENOT_OWNER unless they have
 * admin on all keys.  SERVICE_ENO_LEASE is always linearizable. */
#ifndef SERVICE_TXN_LEASES_H
#define SERVICE_TXN_LEASES_H

#include "service/read/revisions.h"
#include "service/txn/txn.h"

struct service_renewal {
    uint64_t id;
    bool is_polled; /* as in struct request_renew */
    /* Results. */
    int status;
    bool may_wait;        /* as in struct request_renew */
    uint64_t wait_max_us; /* likewise */
    uint64_t ttl_ms;

    /* The service's own. */
    struct service_lease *lease;
    struct request_renew request;
};

struct service_lease {
    uint64_t id;           /* grant: 0 lets the service choose, and set it */
    uint64_t ttl_ms;       /* in for grant; out for the others but revoke */
    uint64_t remaining_ms; /* out for read and list; frequent renewals raise it above the TTL */
    uint64_t revision;     /* out for list: of the last write of its record */
    struct buf owner;      /* out for read and list; empty if it has none */
    /* Grant and revoke: the front end may set its idempotency key and awaits_apply, and reads its
     * result. */
    struct service_txn txn;

    /* Read: gets the attached keys on which the caller has any right; NULL if they are not wanted.
     * The key is borrowed.  Keys count only if the status is DKV_OK. */
    void (*key)(struct service_lease *lease, struct dkv_slice key);
    /* Read: any token may ask.  One that does not own the lease needs read on each attached key, if
     * the keys are wanted.  List: the caller gets all leases, and needs read on all their keys. */
    bool is_public;
    bool skips_owner; /* Renew: the service has found already that the caller may. */

    /* List: begins after `id`, and calls item() with the first five fields set. */
    void (*item)(struct service_lease *lease);
    uint64_t limit; /* 0: none */
    bool has_more;  /* out: after `id` */

    /* The service's own. */
    struct service_op *op;
    service_done_fn *done;
    struct kv_txn_op change;
    struct service_renewal renewal; /* for service_lease_renew */
    struct service_renewal *renewals;
    size_t renewal_count, checked, unanswered;
    bool has_barrier;         /* since the renewals were asked for */
    struct service_loop loop; /* over their owners */
    struct service_range range;
    uint8_t own_key[KV_LEASE_KEY_BYTES];
    uint64_t count;
    bool is_shared;  /* Its keys decide whether the caller may use it. */
    bool is_foreign; /* The caller neither owns the lease nor has admin on all keys. */
    int status;      /* that has ended the range, or the reads of owners */
};

/* As in etcd, which never shows more than the TTL. */
static inline uint64_t service_lease_promised_ms(const struct service_lease *lease)
{
    return lease->remaining_ms < lease->ttl_ms ? lease->remaining_ms : lease->ttl_ms;
}

void service_lease_grant(struct service_op *op, struct service_lease *lease, service_done_fn *done);
/* Deletes its keys too. */
void service_lease_revoke(struct service_op *op, struct service_lease *lease,
                          service_done_fn *done);
/* With DKV_OK the lease lives for at least ttl_ms from the time of the call.  The struct may be used
 * for one renewal after another. */
void service_lease_renew(struct service_op *op, struct service_lease *lease, service_done_fn *done);
/* The same for several leases, which then share a log entry.  It borrows the array.  With DKV_OK each
 * item has a status of its own. */
void service_lease_renew_all(struct service_op *op, struct service_lease *lease,
                             struct service_renewal *renewals, size_t count, service_done_fn *done);
/* This and the list are linearizable, and set op->revision. */
void service_lease_read(struct service_op *op, struct service_lease *lease, service_done_fn *done);
/* The leases that the caller may use, in the order of their ids. */
void service_lease_list(struct service_op *op, struct service_lease *lease, service_done_fn *done);

/* In release(). */
void service_lease_fini(struct service_lease *lease);

#endif
