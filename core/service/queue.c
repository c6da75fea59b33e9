#include "service/queue.h"

#include "base/assert.h"

void service_queue_push(struct service_queue *queue, struct service_op *op)
{
    service_lanes_push(&queue->lanes, op, &op->link);
    queue->count++;
}

struct service_op *service_queue_pop(struct service_queue *queue)
{
    struct list *lane = service_lanes_next(&queue->lanes);

    dkv_assert((lane == NULL) == (queue->count == 0));
    if (lane == NULL)
        return NULL;
    queue->count--;
    return container_of(list_pop(lane), struct service_op, link);
}

/* An operation can be older than those before it, because it may have waited elsewhere. */
void service_queue_take_overdue(struct service_queue *queue, struct list *overdue)
{
    for (unsigned index = 0; index < SERVICE_LANES && queue->count > 0; index++) {
        struct list *lane = service_lanes_at(&queue->lanes, index);

        if (lane == NULL)
            continue;
        FOR_EACH (service_op, op, lane, link) {
            if (service_op_is_overdue(op)) {
                list_remove(&op->link);
                list_push(overdue, &op->link);
                queue->count--;
            }
        }
    }
}
