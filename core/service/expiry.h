/* The time that is left to keys on leases: after a get, after a write, and for a page of a list.
 *
 * The operations follow the contract of op.h.  The front end owns the structs, which start zeroed, and
 * calls their fini functions in release(). */
#ifndef SERVICE_EXPIRY_H
#define SERVICE_EXPIRY_H

#include "base/array.h"
#include "service/op.h"

struct service_timed_record {
    struct kv_record record;
    bool has_expiry;
    uint64_t left_ms; /* It may exceed the TTL, because frequent renewals get a reserve. */

    struct buf value; /* the service's own */
};

/* Continues a service_get from its done(), and copies its record if the status is DKV_OK.  next() gets
 * the status once it may start another operation. */
void service_keep_record(struct service_op *op, int status, struct service_timed_record *kept_out,
                         service_done_fn *next);
void service_timed_record_fini(struct service_timed_record *kept);

/* --- one key --- */

struct service_expiry {
    struct service_timed_record found; /* the result with DKV_OK */

    /* The service's own. */
    service_done_fn *done;
    struct dkv_slice key;
    uint64_t revision; /* of the write */
    unsigned attempts;
    uint8_t lease_key[KV_LEASE_KEY_BYTES];
};

/* Continues a linearizable service_get from its done(), if that has a record with a lease.  It ends
 * with the statuses of the get, and finds a later record if the first has lost its lease meanwhile. */
void service_read_expiry(struct service_op *op, struct service_expiry *expiry,
                         service_done_fn *done);
/* Finds only the lease and the expiry of a key, once this node has applied the revision of a write.
 * A key on a lease that has ended since has no time left.  It asks no other node, and ends with DKV_OK
 * even if it cannot tell.  It borrows the key. */
void service_read_expiry_after(struct service_op *op, struct service_expiry *expiry,
                               struct dkv_slice key, uint64_t revision, service_done_fn *done);
void service_expiry_fini(struct service_expiry *expiry);

/* --- a page --- */

struct service_ttl {
    uint64_t lease;
    size_t place; /* the front end's own */
    /* Results.  Both are 0 unless a write with a TTL has made the lease. */
    uint64_t ttl_ms, left_ms;
};

struct service_ttls {
    ARRAY(struct service_ttl) items;

    /* The service's own. */
    struct service_op *op;
    service_done_fn *done;
    uint64_t revision;
    size_t next;
    bool has_ended; /* The storage no longer has the next lease. */
    int status;
    struct service_loop loop;
    uint8_t lease_key[KV_LEASE_KEY_BYTES];
};

/* Notes the lease of a listed key, unless the key has none or is a lock. */
void service_ttls_add(struct service_ttls *ttls, struct dkv_slice key,
                      const struct kv_record *record, size_t place);
/* Reads the leases of a page with this revision.  The time counts from now to the last deadline, also
 * of a lease that has ended since.  It fails as service_read_key does. */
void service_read_ttls(struct service_op *op, struct service_ttls *ttls, uint64_t revision,
                       service_done_fn *done);
void service_ttls_fini(struct service_ttls *ttls);

#endif
