/* Private to core/service: operations that wait, in the fair order of service/lanes.h.
 *
 * It belongs to the thread of its service, and starts zeroed.  It borrows each op and its link. */
#ifndef SERVICE_QUEUE_H
#define SERVICE_QUEUE_H

#include "service/lanes.h"

struct service_queue {
    struct service_lanes lanes;
    size_t count;
};

void service_queue_push(struct service_queue *queue, struct service_op *op);
/* NULL if it is empty. */
struct service_op *service_queue_pop(struct service_queue *queue);
/* Moves the operations whose request timeout has passed to `overdue`. */
void service_queue_take_overdue(struct service_queue *queue, struct list *overdue);

#endif
