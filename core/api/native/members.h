/* Private to core/api: a change of the members, asked for on behalf of a call. */
#ifndef API_NATIVE_MEMBERS_H
#define API_NATIVE_MEMBERS_H

#include "api/rest/call.h"
#include "service/members.h"

/* done() answers the call, whose state is then the struct service_change. */
void members_ask(struct call *call, const struct request_members *wish, service_done_fn *done);
/* Reads the parameter `force`.  If it returns false, it has answered. */
bool members_take_force(struct call *call, bool *is_forced_out);

#endif
