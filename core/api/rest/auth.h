/* Private to core/api: the HTTP side of authentication.  It reads credentials from a request, and
 * words the service's refusals.  It owns nothing, and runs on the thread of the call. */
#ifndef API_REST_AUTH_H
#define API_REST_AUTH_H

#include "api/rest/reply.h"

/* Borrows from the request.  An Authorization header takes precedence over a certificate. */
struct service_credentials auth_credentials(const struct http_request *request);

/* Whether the caller may list these keys, and see their values unless `keys_only`.  Else it answers. */
bool auth_may_list(struct call *call, struct dkv_slice prefix, bool keys_only);

/* The statuses of credentials, rights and logins, and of changes of tokens, users and roles. */
extern const struct reply_row auth_rows[];

#endif
