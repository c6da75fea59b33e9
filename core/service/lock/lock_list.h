/* A page of the locks that are held, with their holders and waiters.
 *
 * A key NAME/LEASE on that lease is a candidate for the lock NAME of election.h.  Another key on a
 * lease is a lock of lock.h if it has the mark of one, or waiters.  The operation follows the
 * contract of op.h.  The front end owns the struct, which starts zeroed, and calls
 * service_lock_list_fini in release(). */
#ifndef SERVICE_LOCK_LOCK_LIST_H
#define SERVICE_LOCK_LOCK_LIST_H

#include "service/lock/lock_queue.h"

enum { LOCK_LIST_MAX = 100, LOCK_WAITERS_MAX = 100, LOCK_VALUE_BYTES = 256 };

enum lock_kind { LOCK_KIND_DKV = 1 << 0, LOCK_KIND_ETCD = 1 << 1 };

/* A holder or a waiter.  A waiter of LOCK_KIND_DKV has only a revision. */
struct lock_candidate {
    uint64_t revision; /* that created its key or ticket */
    uint64_t lease;
    struct buf key, value; /* the value's first LOCK_VALUE_BYTES */
    size_t value_bytes;
};

struct lock_report {
    struct dkv_slice name;
    enum lock_kind kind;
    struct lock_candidate candidates[1 + LOCK_WAITERS_MAX]; /* the holder, and the first waiters */
    size_t count;
    uint64_t total; /* with those that are left out */
};

struct service_lock_list {
    struct buf prefix, after; /* of names; `after` is exclusive */
    uint64_t limit;           /* of names, each of which may have a lock of both kinds */
    /* Borrows the report.  Items count only if the status is DKV_OK. */
    void (*item)(struct service_lock_list *list, const struct lock_report *report);
    bool is_full; /* item() may set it to end the page. */

    /* Results. */
    bool has_more;
    struct dkv_slice last; /* the last name of the page */

    /* The service's own. */
    service_done_fn *done;
    struct listed_name {
        struct buf name;
        unsigned kinds; /* that are still to be read */
    } names[LOCK_LIST_MAX];
    size_t count, next;
    struct buf unread; /* keys on leases, each after its u32 length */
    size_t unread_at, reads;
    struct dkv_slice key; /* in `unread` */
    struct lock_scan scan;
    struct service_range range;
    struct buf candidate_prefix;
    struct lock_report report;
    bool is_corrupt;
};

/* The caller has checked list and read on the prefix.  The page shows all earlier writes, but no single
 * revision.  It may fail as service_read_range does. */
void service_lock_list(struct service_op *op, struct service_lock_list *list,
                       service_done_fn *done);
void service_lock_list_fini(struct service_lock_list *list);

#endif
