/* Private to core/api: what handlers tell the access log beyond the head of their request. */
#ifndef API_REST_LOG_H
#define API_REST_LOG_H

#include "api/access_log.h"
#include "api/rest/call.h"

/* The client is the one to whom this secret belongs. */
void call_log_login(struct call *call, const char *secret);
/* Writes the line of a watch that has begun, which then gets none at its end. */
void call_log_watch(struct call *call);

#endif
