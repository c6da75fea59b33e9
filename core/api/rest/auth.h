/* Private to core/api: the HTTP side of authentication.  It reads credentials from a request, and
 * words the service's refusals.  It owns nothing, and runs on the thread of the call. */
#ifndef API_REST_AUTH_H
#define API_REST_AUTH_H

#include "api/rest/call.h"

/* Borrows from the request.  An Authorization header takes precedence over a certificate. */
struct service_credentials auth_credentials(const struct http_request *request);

/* These answer SERVICE_EUNAUTHENTICATED and SERVICE_EFORBIDDEN, and free the call. */
void auth_reply_unauthenticated(struct call *call);
void auth_reply_forbidden(struct call *call);

/* The statuses of logins, and of changes of tokens, users and roles. */
bool auth_knows_status(int status);
void auth_reply_status(struct call *call, int status);

#endif
