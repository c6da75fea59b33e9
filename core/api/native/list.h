/* What the routes of lists and counts share.  The thread of the call. */
#ifndef API_NATIVE_LIST_H
#define API_NATIVE_LIST_H

#include "api/rest/call.h"
#include "service/read/bounds.h"

/* Reads from= and to=, and checks the permissions on the keys that they leave of the prefix.  Both
 * arguments must live as long as the call.  False: the call has been answered. */
bool list_take_range(struct call *call, const struct buf *prefix, struct service_bounds *bounds,
                     bool keys_only);

#endif
