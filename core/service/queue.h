/* Private to core/service: operations that wait, in an order that lets no client shut out another.
 *
 * It serves hosts round-robin, and within a host its gRPC connections.  Only the operations of one
 * connection, or the REST requests of one host, keep their order.
 *
 * It belongs to the thread of its service, and starts zeroed.  It borrows each op and its link. */
#ifndef SERVICE_QUEUE_H
#define SERVICE_QUEUE_H

#include "service/op.h"

/* Hosts, and likewise connections, share a place if their hashes collide. */
enum { SERVICE_QUEUE_HOSTS = 32, SERVICE_QUEUE_LANES = 16 };

struct service_queue_host {
    struct list lanes[SERVICE_QUEUE_LANES]; /* by the hash of the connection */
    uint32_t used_lanes;                    /* A list is valid only while its bit is set here. */
    unsigned last_lane;                     /* that was served */
};

struct service_queue {
    struct service_queue_host hosts[SERVICE_QUEUE_HOSTS];
    uint32_t used_hosts; /* a bit for each that has a used lane */
    unsigned last_host;  /* that was served */
    size_t count;
};

void service_queue_push(struct service_queue *queue, struct service_op *op);
/* NULL if it is empty. */
struct service_op *service_queue_pop(struct service_queue *queue);
/* Moves the operations whose request timeout has passed to `overdue`. */
void service_queue_take_overdue(struct service_queue *queue, struct list *overdue);

#endif
