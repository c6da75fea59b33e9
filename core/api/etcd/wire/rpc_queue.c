/* Calls beyond the limits in flight wait, at two points.
 *
 * 1. A request that is longer than its stream's first window waits for a reservation of its whole
 *    length.  Only then does the window open.  So half-received requests never wait for each other's
 *    memory, and the connection's window, which watches and keep-alives need too, stays open.
 * 2. A complete request waits for a slot.  Slots come free without the help of any client.
 *
 * Connections take turns, so that a burst on one delays a call on another by one call. */
#include "api/etcd/wire/rpc.h"

/* A connection that sends slowly holds at most this part of the reservations, or one. */
enum { CONNECTION_PART = 4 };

void rpc_share_init(struct rpc_share *share)
{
    *share = (struct rpc_share){0};
    rpc_lane_init(&share->for_bytes);
    rpc_lane_init(&share->for_slot);
}

/* Watches and renewals must not wait behind a burst, and probes ask just when the node is full. */
static bool is_exempt(const struct rpc *rpc)
{
    return rpc->method->kind == RPC_BIDIRECTIONAL || rpc->method->needs == NEEDS_NOTHING;
}

/* --- lanes --- */

static void join(struct rpc *rpc, struct list *queue, struct rpc_lane *lane)
{
    dkv_assert(rpc->lane == NULL && !rpc->is_in_flight);
    if (list_is_empty(&lane->calls))
        list_push(queue, &lane->link);
    list_push(&lane->calls, &rpc->in_lane);
    rpc->lane = lane;
}

static void leave_lane(struct rpc *rpc)
{
    list_remove(&rpc->in_lane);
    if (list_is_empty(&rpc->lane->calls))
        list_remove(&rpc->lane->link);
    rpc->lane = NULL;
}

static struct rpc *first_of(const struct list *lane_link)
{
    return container_of(container_of(lane_link, const struct rpc_lane, link)->calls.next,
                        struct rpc, in_lane);
}

static void take_turn(struct rpc *rpc, struct list *queue)
{
    list_remove(&rpc->lane->link);
    list_push(queue, &rpc->lane->link);
    leave_lane(rpc);
}

/* --- reservations --- */

static size_t wanted_bytes(const struct rpc *rpc)
{
    dkv_assert(rpc->input.len >= RPC_PREFIX_BYTES && rpc->input_offset == 0);
    return RPC_PREFIX_BYTES + rpc_message_len(rpc->input.data);
}

static bool fits_connection(const struct rpc *rpc)
{
    size_t reserved = rpc->share->reserved_bytes;

    return reserved == 0 ||
           reserved + wanted_bytes(rpc) <= rpc->server->limits.request_bytes_max / CONNECTION_PART;
}

/* One request alone may exceed the limit, which can be less than an entry of the log. */
static bool fits_server(const struct rpc *rpc)
{
    const struct etcd_server *server = rpc->server;

    return server->reserved_bytes == 0 ||
           server->reserved_bytes + server->request_bytes + wanted_bytes(rpc) <=
               server->limits.request_bytes_max;
}

static void set_reserved(struct rpc *rpc, size_t len)
{
    rpc->server->reserved_bytes += len - rpc->reserved_bytes;
    rpc->share->reserved_bytes += len - rpc->reserved_bytes;
    rpc->reserved_bytes = len;
}

/* A short request must not overtake a long one for ever, so the search ends at the first that only
 * the server's limit holds back. */
static struct rpc *next_for_bytes(const struct etcd_server *server)
{
    for (const struct list *at = server->for_bytes.next; at != &server->for_bytes; at = at->next) {
        if (fits_connection(first_of(at)))
            return fits_server(first_of(at)) ? first_of(at) : NULL;
    }
    return NULL;
}

bool rpc__acquire_bytes(struct rpc *rpc)
{
    if (rpc->reserved_bytes > 0 || is_exempt(rpc))
        return true;
    if (list_is_empty(&rpc->server->for_bytes) && fits_connection(rpc) && fits_server(rpc))
        set_reserved(rpc, wanted_bytes(rpc));
    else
        join(rpc, &rpc->server->for_bytes, &rpc->share->for_bytes);
    return rpc->lane == NULL;
}

/* --- slots --- */

static bool has_free_slot(const struct etcd_server *server)
{
    return server->calls < server->limits.calls_max &&
           server->request_bytes < server->limits.request_bytes_max;
}

void rpc__set_in_flight(struct rpc *rpc, bool is_in_flight)
{
    is_in_flight = is_in_flight && !is_exempt(rpc) && !rpc->is_parked;
    rpc->server->calls += (size_t)is_in_flight - (size_t)rpc->is_in_flight;
    rpc->is_in_flight = is_in_flight;
    if (rpc->reserved_bytes > 0)
        set_reserved(rpc, 0);
}

bool rpc_park(struct rpc *rpc)
{
    dkv_assert(rpc->method->may_park || rpc->op.is_write);
    rpc_note_progress(rpc);
    if (rpc->is_parked || rpc->transport == NULL)
        return true;
    if (!rpc_may_hold(rpc, rpc->request_bytes) ||
        (rpc->transport->park != NULL && !rpc->transport->park(rpc)))
        return false;
    rpc->is_parked = true;
    rpc__set_in_flight(rpc, false);
    rpc__count_bytes(rpc);
    return true;
}

static struct rpc *next_for_slot(const struct etcd_server *server)
{
    return !list_is_empty(&server->for_slot) && has_free_slot(server)
               ? first_of(server->for_slot.next)
               : NULL;
}

bool rpc__acquire_slot(struct rpc *rpc)
{
    struct etcd_server *server = rpc->server;

    if (rpc->is_in_flight || is_exempt(rpc))
        return true;
    if (list_is_empty(&server->for_slot) && has_free_slot(server))
        rpc__set_in_flight(rpc, true);
    else
        join(rpc, &server->for_slot,
             rpc->share != NULL ? &rpc->share->for_slot : &server->gateway_lane);
    return rpc->is_in_flight;
}

/* --- the end of a wait --- */

bool rpc_may_dequeue(const struct etcd_server *server)
{
    return next_for_bytes(server) != NULL || next_for_slot(server) != NULL;
}

struct rpc *rpc__dequeue(struct etcd_server *server)
{
    struct rpc *rpc = next_for_bytes(server);

    if (rpc != NULL) {
        take_turn(rpc, &server->for_bytes);
        set_reserved(rpc, wanted_bytes(rpc));
        return rpc;
    }
    rpc = next_for_slot(server);
    if (rpc != NULL) {
        take_turn(rpc, &server->for_slot);
        rpc__set_in_flight(rpc, true);
    }
    return rpc;
}

void rpc__leave_queue(struct rpc *rpc)
{
    if (rpc->lane != NULL)
        leave_lane(rpc);
    if (rpc->reserved_bytes > 0)
        set_reserved(rpc, 0);
}
