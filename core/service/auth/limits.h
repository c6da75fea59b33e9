/* The limit of writes of each client, and who writes most.  On the thread of the service. */
#ifndef SERVICE_AUTH_LIMITS_H
#define SERVICE_AUTH_LIMITS_H

#include "access/writers.h"
#include "kv/txn.h"
#include "service/op.h"

/* As access_writers_top. */
size_t service_top_writers(const struct service *service, size_t max,
                           struct access_writer *top_out);
/* By the present tokens; 0 if it has no limit. */
uint32_t service_writer_limit(const struct service *service, const struct access_writer *writer);

/* --- private to core/service --- */

/* The cost borrows the key of a delete. */
struct service_cost limits__cost_of_command(const struct kv_command *command);
struct service_cost limits__cost_of_txn(const struct kv_txn *txn, bool is_unlock);
/* Passes op->write to the replica, or frees its command and fails the operation.  With
 * SERVICE_ERATE_LIMITED, op->limit says for how long. */
void limits__submit(struct service_op *op, struct service_cost cost);
/* Ends the operations whose refusal has been delayed. */
void limits__send_refusals(struct service *service);

#endif
