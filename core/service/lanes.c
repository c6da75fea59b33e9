#include "service/lanes.h"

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

    return (unsigned)(XXH3_64bits(address, strlen(address)) % SERVICE_HOSTS);
}

void service_lanes_push(struct service_lanes *lanes, const struct service_op *op, struct list *link)
{
    unsigned number = host_of(op);
    /* For REST this is the hash of the host again, whose low bits are spent. */
    unsigned lane = service__client_hash(op) / SERVICE_HOSTS % SERVICE_HOST_LANES;
    struct service_host_lanes *host = &lanes->hosts[number];

    if ((host->used_lanes & bit(lane)) == 0)
        list_init(&host->lanes[lane]);
    list_push(&host->lanes[lane], link);
    host->used_lanes |= bit(lane);
    lanes->used_hosts |= bit(number);
}

/* Owners remove their links without a word, so an empty lane is only noticed on the way here.
 * False: all lanes are empty. */
static bool find_next(struct service_lanes *lanes, unsigned *number_out, unsigned *lane_out)
{
    while (lanes->used_hosts != 0) {
        unsigned number = next_used(lanes->used_hosts, lanes->last_host);
        struct service_host_lanes *host = &lanes->hosts[number];
        unsigned lane = next_used(host->used_lanes, host->last_lane);

        if (!list_is_empty(&host->lanes[lane])) {
            *number_out = number;
            *lane_out = lane;
            return true;
        }
        host->used_lanes &= ~bit(lane);
        if (host->used_lanes == 0)
            lanes->used_hosts &= ~bit(number);
    }
    return false;
}

struct list *service_lanes_next(struct service_lanes *lanes)
{
    unsigned number, lane;

    if (!find_next(lanes, &number, &lane))
        return NULL;
    lanes->last_host = number;
    lanes->hosts[number].last_lane = lane;
    return &lanes->hosts[number].lanes[lane];
}

struct list *service_lanes_at(struct service_lanes *lanes, unsigned index)
{
    struct service_host_lanes *host;
    unsigned lane = index % SERVICE_HOST_LANES;

    dkv_assert(index < SERVICE_LANES);
    host = &lanes->hosts[index / SERVICE_HOST_LANES];
    if ((host->used_lanes & bit(lane)) == 0 || list_is_empty(&host->lanes[lane]))
        return NULL;
    return &host->lanes[lane];
}

bool service_lanes_are_empty(struct service_lanes *lanes)
{
    unsigned number, lane;

    return !find_next(lanes, &number, &lane);
}
