/* Private to core/api: a write of one key, with its lease and the request's Idempotency-Key. */
#ifndef API_REST_WRITE_H
#define API_REST_WRITE_H

#include "api/rest/call.h"

/* Ends as service_write or service_txn does, and sets the call's headers; service_write_result has
 * the result.  A bad header is answered without done().  With a ttl_ms the key gets a lease of its
 * own.  It may use call->state. */
void write_one_key(struct call *call, const struct kv_command *command, uint64_t lease,
                   uint64_t ttl_ms, service_done_fn *done);

#endif
