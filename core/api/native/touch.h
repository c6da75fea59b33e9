/* The TTL of a key under /kv/{key}.  Each function answers and frees its call, now or later. */
#ifndef API_NATIVE_TOUCH_H
#define API_NATIVE_TOUCH_H

#include "api/rest/call.h"

/* POST with the parameter touch, once the key is taken. */
void route_touch(struct call *call);
/* Answers a GET with Dkv-Expires-In.  Call it as service_read_expiry says. */
void route_key_reply_with_expiry(struct call *call);

#endif
