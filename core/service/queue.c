#include "service/queue.h"

#include <string.h>

#include "base/assert.h"
#include "base/xxh3.h"
#include "service/private.h"

static uint32_t bit(unsigned number)
{
    return UINT32_C(1) << number;
}

/* The first bit that is set after `last`, going round. */
static unsigned next_used(uint32_t used, unsigned last)
{
    uint32_t later = used & ~(bit(last) | (bit(last) - 1));

    dkv_assert(used != 0);
    return (unsigned)__builtin_ctz(later != 0 ? later : used);
}

static unsigned host_of(const struct service_op *op)
{
    const char *address = service__peer(op);

    return (unsigned)(XXH3_64bits(address, strlen(address)) % SERVICE_QUEUE_HOSTS);
}

void service_queue_push(struct service_queue *queue, struct service_op *op)
{
    unsigned number = host_of(op), lane = service__client_hash(op) % SERVICE_QUEUE_LANES;
    struct service_queue_host *host = &queue->hosts[number];

    if ((host->used_lanes & bit(lane)) == 0)
        list_init(&host->lanes[lane]);
    list_push(&host->lanes[lane], &op->link);
    host->used_lanes |= bit(lane);
    queue->used_hosts |= bit(number);
    queue->count++;
}

static void take(struct service_queue *queue, unsigned number, unsigned lane, struct service_op *op)
{
    struct service_queue_host *host = &queue->hosts[number];

    list_remove(&op->link);
    queue->count--;
    if (list_is_empty(&host->lanes[lane]))
        host->used_lanes &= ~bit(lane);
    if (host->used_lanes == 0)
        queue->used_hosts &= ~bit(number);
}

struct service_op *service_queue_pop(struct service_queue *queue)
{
    struct service_queue_host *host;
    struct service_op *op;

    if (queue->count == 0)
        return NULL;
    queue->last_host = next_used(queue->used_hosts, queue->last_host);
    host = &queue->hosts[queue->last_host];
    host->last_lane = next_used(host->used_lanes, host->last_lane);
    op = container_of(host->lanes[host->last_lane].next, struct service_op, link);
    take(queue, queue->last_host, host->last_lane, op);
    return op;
}

/* An operation can be older than those before it, because it may have waited elsewhere. */
static void take_overdue_of_lane(struct service_queue *queue, unsigned number, unsigned lane,
                                 struct list *overdue)
{
    FOR_EACH (service_op, op, &queue->hosts[number].lanes[lane], link) {
        if (service_op_is_overdue(op)) {
            take(queue, number, lane, op);
            list_push(overdue, &op->link);
        }
    }
}

void service_queue_take_overdue(struct service_queue *queue, struct list *overdue)
{
    for (unsigned number = 0; number < SERVICE_QUEUE_HOSTS && queue->count > 0; number++) {
        for (unsigned lane = 0; lane < SERVICE_QUEUE_LANES; lane++) {
            if ((queue->hosts[number].used_lanes & bit(lane)) != 0)
                take_overdue_of_lane(queue, number, lane, overdue);
        }
    }
}
