/* Private to core/service: a list for each client, and an order that lets none shut out another.
 *
 * A lane is the list of one gRPC connection, or of the REST requests of one host.  Hosts are served
 * round-robin, and so are the lanes of each host.
 *
 * The struct belongs to the thread of its service, and starts zeroed.  It borrows the links in its
 * lanes, and their owners may remove them at any time. */
#ifndef SERVICE_LANES_H
#define SERVICE_LANES_H

#include "service/op.h"

/* Hosts, and likewise connections, share a place if their hashes collide. */
enum {
    SERVICE_HOSTS = 32,
    SERVICE_HOST_LANES = 16,
    SERVICE_LANES = SERVICE_HOSTS * SERVICE_HOST_LANES
};

struct service_host_lanes {
    struct list lanes[SERVICE_HOST_LANES]; /* by the hash of the connection */
    uint32_t used_lanes;                   /* A list is valid only while its bit is set here. */
    unsigned last_lane;                    /* that was served */
};

struct service_lanes {
    struct service_host_lanes hosts[SERVICE_HOSTS];
    uint32_t used_hosts; /* a bit for each that has a used lane */
    unsigned last_host;  /* that was served */
};

/* Appends the link to the lane of the op's client. */
void service_lanes_push(struct service_lanes *lanes, const struct service_op *op,
                        struct list *link);
/* The lane that is served next, which is not empty.  NULL if all are. */
struct list *service_lanes_next(struct service_lanes *lanes);
/* For a visit of all lanes, which leaves their order as it is.  NULL if that one is empty. */
struct list *service_lanes_at(struct service_lanes *lanes, unsigned index);
bool service_lanes_are_empty(struct service_lanes *lanes);

#endif
