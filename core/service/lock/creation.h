/* Finds a key by the order of creation, at a cost that does not grow with a range that is often
 * searched.
 *
 * It is a read like those of read/revisions.h, and fails as service_read_range does. */
#ifndef SERVICE_LOCK_CREATION_H
#define SERVICE_LOCK_CREATION_H

#include "service/lock/creation_index.h"
#include "service/read/revisions.h"

/* The caller owns the struct, which starts zeroed, and keeps it until release(). */
struct service_creation_search {
    struct kv_range keys;        /* borrowed; not a KV_RANGE_KEY */
    struct creation_query query; /* Its revision is pinned, and is not 0. */
    /* Runs while a long scan moves on.  It may be NULL, and must not end the operation. */
    void (*on_progress)(struct service_op *op);

    struct creation_answer answer; /* with DKV_OK */

    /* The service's own. */
    struct service_op *op;
    service_done_fn *done;
    struct service_range scan;
    struct indexed_range *filled; /* by the scan; or NULL */
    struct list link;
};

/* done() may start the next read, also with the same struct. */
void service_search_creation(struct service_op *op, struct service_creation_search *search,
                             service_done_fn *done);
void service_creation_search_fini(struct service_creation_search *search);

#endif
