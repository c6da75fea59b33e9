/* Private to core/api: a write of one key, with the request's Idempotency-Key. */
#ifndef API_REST_WRITE_H
#define API_REST_WRITE_H

#include "api/rest/call.h"
#include "service/txn/key_write.h"

/* Ends as service_write_key does, and sets the call's headers.  A bad header is answered without
 * done(). */
void write_one_key(struct call *call, struct service_key_write *write, service_done_fn *done);

#endif
