/* The bounds with which a client narrows a prefix.  Any one thread. */
#ifndef SERVICE_READ_BOUNDS_H
#define SERVICE_READ_BOUNDS_H

#include "base/buf.h"
#include "kv/txn.h"

/* It starts zeroed.  Each bound has at most KV_KEY_BYTES_MAX bytes, and an empty one is no bound. */
struct service_bounds {
    struct buf from; /* included */
    struct buf to;   /* excluded */
};

/* The keys with the prefix that lie within the bounds, which the client has given within the prefix.
 * It fills in a missing bound, which a second call does not change.  The result borrows both. */
struct kv_range service_bounds_narrow(struct service_bounds *bounds, struct dkv_slice prefix);
void service_bounds_fini(struct service_bounds *bounds);

/* Sets `end` to the first key after all that begin with the prefix; empty if there is none. */
void service_bounds_end_of_prefix(struct buf *end, struct dkv_slice prefix);

#endif
