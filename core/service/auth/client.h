/* The name of a request's client, for the access log.  All calls happen on the thread of the
 * service.  They grant nothing, and log and count no refusal. */
#ifndef SERVICE_AUTH_CLIENT_H
#define SERVICE_AUTH_CLIENT_H

#include "service/op.h"

struct service_client {
    const char *kind; /* static: token, user, token_file, certificate or anonymous */
    const char *name; /* valid until control returns to the service; "" if it is anonymous */
};

/* Directly after service_admit, whatever that has returned. */
struct service_client service_client_of(const struct service_op *op);
/* For a request that has not come so far. */
struct service_client service_client_by_credentials(struct service *service,
                                                    struct service_credentials shown);

#endif
