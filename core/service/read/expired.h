/* Keeps keys whose TTL has passed from linearizable reads.
 *
 * The leader normally deletes them at once.  While it lags, as after an outage, a read first looks
 * at the leases of its own keys, and has those ended that are due.  So no read hides a key that its
 * revision has, and lists and watches agree.  It follows the contract of op.h. */
#ifndef SERVICE_READ_EXPIRED_H
#define SERVICE_READ_EXPIRED_H

#include "service/op.h"

/* Whether the state at the op's barrier may have an expired key that a read must look for. */
bool expired_may_exist(const struct service_op *op);
/* Goes on with a service_get that has found a key on a lease, once that lease is known not to be
 * due, or has ended. */
void expired_check_get(struct service_op *op);
/* Call it once the storage no longer holds the op. */
void expired_fini(struct service_op *op);

#endif
