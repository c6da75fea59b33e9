/* Waits for the archive.  It follows the contract of op.h, on the thread of the service. */
#ifndef SERVICE_ARCHIVE_H
#define SERVICE_ARCHIVE_H

#include "service/op.h"

/* The front end owns it, zeroes it, and may free it in done(). */
struct service_flush {
    struct request_flush request;
    struct service_op *op;
};

/* Ends as struct request_flush says.  The op was admitted with NEEDS_ADMIN_OF_ALL. */
void service_flush_archive(struct service_op *op, struct service_flush *flush, bool takes_over,
                           service_done_fn *done);

#endif
