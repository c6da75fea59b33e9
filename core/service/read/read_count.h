/* The number of keys in a range, at a cost that does not grow with it.
 *
 * Only the first count after a start or a snapshot scans all its keys.  It is a read like those of
 * revisions.h, and fails as service_read_range does. */
#ifndef SERVICE_READ_READ_COUNT_H
#define SERVICE_READ_READ_COUNT_H

#include "service/read/revisions.h"

/* The caller owns the struct, which starts zeroed, and keeps it until release(). */
struct service_range_count {
    /* Not a KV_RANGE_KEY. */
    struct kv_range keys;
    /* 0 becomes the newest revision, which is then pinned as by service_pin. */
    uint64_t revision;
    /* This scans the blocks that have changed since the revision. */
    bool needs_newest;
    /* Runs while a long count moves on.  It may be NULL, and must not end the operation. */
    void (*on_progress)(struct service_op *op);

    /* Results.  `newest` is the highest revision among the keys. */
    uint64_t count, newest;

    /* The service's own. */
    struct count_state *state;
};

/* done() may start the next read, also with the same struct. */
void service_read_count(struct service_op *op, struct service_range_count *count,
                        service_done_fn *done);
void service_range_count_fini(struct service_range_count *count);

#endif
