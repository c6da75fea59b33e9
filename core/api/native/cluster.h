/* Private to core/api: what the leader knows of all members, as JSON. */
#ifndef API_NATIVE_CLUSTER_H
#define API_NATIVE_CLUSTER_H

#include <jansson.h>

#include "api/rest/call.h"

/* done() answers the call; status as in struct request, and with DKV_OK a view that is borrowed until it returns.  The
 * call's state is freed first. */
typedef void cluster_done_fn(struct call *call, int status, const struct cluster_view *view);
void cluster_ask(struct call *call, cluster_done_fn *done);

json_t *cluster_members(const struct cluster_view *view, bool with_joining);

#endif
