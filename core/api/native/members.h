/* Private to core/api: a change of the members, asked for on behalf of a call. */
#ifndef API_NATIVE_MEMBERS_H
#define API_NATIVE_MEMBERS_H

#include "api/call.h"

/* done() answers the call; the request says how it ended, and is borrowed until it returns. */
typedef void members_done_fn(struct call *call, const struct request_members *request);
void members_ask(struct call *call, const struct request_members *wish, members_done_fn *done);

/* False if no node can have this name. */
bool members_set_name(char to[MEMBER_NAME_MAX], struct dkv_slice name);
/* NULL, or why the others cannot reach a node there, worded to stand behind the quoted address. */
const char *members_set_peer(char to[MEMBER_ADDRESS_MAX], struct dkv_slice address);

#endif
