/* The rules for `from` and `to`, which lists, counts, deletes and transactions share.  The thread of
 * the call. */
#ifndef API_NATIVE_BOUNDS_H
#define API_NATIVE_BOUNDS_H

#include "api/rest/call.h"
#include "service/read/bounds.h"

/* Why the bounds are refused. */
struct bounds_fault {
    const char *name; /* "from" or "to" */
    char detail[400]; /* worded to follow the name and a colon */
};

/* Whether the bounds are in order, and lie within the prefix. */
bool bounds_check(const struct service_bounds *bounds, struct dkv_slice prefix,
                  struct bounds_fault *fault_out);

/* Reads and checks from= and to=.  False: the call has been answered. */
bool bounds_take(struct call *call, struct dkv_slice prefix, struct service_bounds *bounds_out);

/* An empty bound or prefix is more often an unset variable than a wish.  So a delete refuses the
 * first with this text, and needs `all` if the second leaves an end of its range open. */
#define BOUNDS_EMPTY_IN_DELETE "it is empty; to delete without this bound, leave it out"
bool bounds_need_all(const struct service_bounds *bounds, struct dkv_slice prefix);

#endif
