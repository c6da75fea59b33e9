/* Purging old values, and rewriting a storage (replica/request_purge.h).
 *
 * The operations follow the contract of op.h, on the thread of the service. */
#ifndef SERVICE_PURGE_H
#define SERVICE_PURGE_H

#include "replica/request_purge.h"
#include "service/op.h"

/* Commits a PURGE, whose revision is that of the write. The members then do their work. */
void service_purge_begin(struct service_op *op, service_done_fn *done);

/* The front end owns it, zeroed at first, and frees request.data. */
struct service_purge {
    struct request_purge request;
    struct service_op *op;
};

void service_purge_ask(struct service_op *op, struct service_purge *purge, enum purge_action action,
                       service_done_fn *done);

#endif
