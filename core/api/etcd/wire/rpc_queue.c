/* Calls beyond the limits in flight wait, at three points.
 *
 * 1. A request that is longer than its stream's first window waits for a reservation of its whole
 *    length.  Only then does the window open.  So half-received requests never wait for each other's
 *    memory, and the connection's window, which watches and keep-alives need too, stays open.
 * 2. A complete request waits for a slot.  Slots come free without the help of any client.
 * 3. A read whose response finds no memory drops it, and waits for a reservation.
 *
 * Connections take turns, so that a burst on one delays a call on another by one call. */
#include "api/etcd/wire/rpc.h"

#include "overload/warning.h"

/* A connection may send slowly, so it leaves this many times its reservations free. */
enum { RESERVATION_HEADROOM = 3 };
/* A client that cancels a waiting call sooner has not given up because of the wait. */
enum { NOTICEABLE_WAIT_US = 100 * 1000 };

/* Watches and renewals must not wait behind a burst, and probes ask just when the node is full. */
static bool is_exempt(const struct rpc *rpc)
{
    return rpc->method->kind == RPC_BIDIRECTIONAL || rpc->method->needs == NEEDS_NOTHING;
}

/* --- lanes --- */

static void join(struct rpc *rpc, enum rpc_wait what)
{
    dkv_assert(rpc->lane == NULL && !rpc->is_in_flight);
    rpc->lane = rpc->share != NULL ? &rpc->share->lanes[what] : &rpc->own_lane;
    if (rpc->lane->count++ == 0) {
        list_init(&rpc->lane->calls);
        list_push(&rpc->server->queues[what], &rpc->lane->link);
    }
    list_push(&rpc->lane->calls, &rpc->in_lane);
    rpc->awaited = what;
    rpc__count_bytes(rpc);
}

static void leave(struct rpc *rpc)
{
    list_remove(&rpc->in_lane);
    if (rpc->lane != NULL && --rpc->lane->count == 0)
        list_remove(&rpc->lane->link);
    rpc->lane = NULL;
    pool_set(&rpc->server->messages, rpc->holder, &rpc->reserved_bytes, 0);
}

/* --- reservations and slots --- */

static size_t message_bytes_of(const struct rpc *rpc)
{
    dkv_assert(rpc->input.len >= RPC_PREFIX_BYTES && rpc->input_offset == 0);
    return RPC_PREFIX_BYTES + rpc_message_len(rpc->input.data);
}

/* A short call needs no reservation, and takes hardly any memory. */
static bool has_memory_for_slot(const struct rpc *rpc)
{
    bool is_short = rpc->input_received <= RPC_SHORT_REQUEST_BYTES && rpc->encoding == RPC_IDENTITY;

    return is_short || rpc->server->request_bytes < rpc->server->messages.limit;
}

static bool is_admitted(const struct rpc *rpc, enum rpc_wait what, bool is_first)
{
    struct etcd_server *server = rpc->server;
    struct overload_request request = {.is_behind_others = !is_first};

    if (what == RPC_FOR_RESPONSE) {
        request.amount = rpc->wanted_bytes;
        return pool_admits_request(&etcd_responses, rpc->holder, &request);
    }
    if (what == RPC_FOR_REQUEST) {
        request.amount = message_bytes_of(rpc);
        request.headroom =
            server->request_bytes + RESERVATION_HEADROOM * rpc->holder->held[POOL_MESSAGES];
        return pool_admits_request(&server->messages, rpc->holder, &request);
    }
    request.amount = 1;
    return has_memory_for_slot(rpc) && pool_admits_request(&server->calls, rpc->holder, &request);
}

static void grant(struct rpc *rpc, enum rpc_wait what)
{
    if (what == RPC_FOR_REQUEST)
        pool_set(&rpc->server->messages, rpc->holder, &rpc->reserved_bytes, message_bytes_of(rpc));
    else
        rpc__set_in_flight(rpc, true);
    rpc->granted_bytes = rpc->wanted_bytes;
    rpc->wanted_bytes = 0;
}

bool rpc__acquire(struct rpc *rpc, enum rpc_wait what)
{
    const bool has[RPC_WAITS] = {[RPC_FOR_REQUEST] = rpc->reserved_bytes > 0,
                                 [RPC_FOR_RESPONSE] = rpc->wanted_bytes == 0,
                                 [RPC_FOR_SLOT] = rpc->is_in_flight};

    if (has[what] || is_exempt(rpc) || rpc->lane != NULL)
        return rpc->lane == NULL;
    if (what == RPC_FOR_RESPONSE)
        rpc__set_in_flight(rpc, false);
    if (what != RPC_FOR_RESPONSE && list_is_empty(&rpc->server->queues[what]) &&
        is_admitted(rpc, what, true))
        grant(rpc, what);
    else
        join(rpc, what);
    return rpc->lane == NULL;
}

void rpc__set_in_flight(struct rpc *rpc, bool is_in_flight)
{
    is_in_flight = is_in_flight && !is_exempt(rpc) && !rpc->is_parked;
    pool_add(&rpc->server->calls, rpc->holder, is_in_flight - rpc->is_in_flight);
    rpc->is_in_flight = is_in_flight;
    pool_set(&rpc->server->messages, rpc->holder, &rpc->reserved_bytes, 0);
}

bool rpc_park(struct rpc *rpc)
{
    dkv_assert(rpc->method->may_park || rpc->op.is_write);
    rpc_note_progress(rpc);
    if (rpc->is_parked || rpc->transport == NULL)
        return true;
    if (!overload_admit_or_log(&etcd_stream_input, rpc->holder, rpc->request_bytes) ||
        (rpc->transport->park != NULL && !rpc->transport->park(rpc)))
        return false;
    rpc->is_parked = true;
    rpc__set_in_flight(rpc, false);
    rpc__count_bytes(rpc);
    return true;
}

/* --- the end of a wait --- */

static const struct pool *awaited_pool(const struct rpc *rpc)
{
    if (rpc->awaited == RPC_FOR_RESPONSE)
        return &etcd_responses;
    if (rpc->awaited == RPC_FOR_SLOT && has_memory_for_slot(rpc))
        return &rpc->server->calls;
    return &rpc->server->messages;
}

/* Most clients cancel a call at its deadline, before a sweep finds it. */
static bool has_waited_in_vain(const struct rpc *rpc)
{
    if (rpc->lane == NULL || rpc->server->draining_us != 0)
        return false;
    return rpc__is_past_deadline(rpc) ||
           rpc->server->clock_us() >= rpc->began_us + NOTICEABLE_WAIT_US;
}

void rpc__leave_queue(struct rpc *rpc)
{
    if (has_waited_in_vain(rpc))
        overload_log_refusal(awaited_pool(rpc), rpc->holder);
    leave(rpc);
}

/* A short call must not overtake a long one for ever, unless its client holds little, or the long
 * one waits for its own connection. */
static struct rpc *find_next(struct etcd_server *server, enum rpc_wait *what_out)
{
    for (*what_out = 0; *what_out < RPC_WAITS; ++*what_out) {
        bool is_first = true;

        FOR_EACH (rpc_lane, lane, &server->queues[*what_out], link) {
            struct rpc *rpc = container_of(lane->calls.next, struct rpc, in_lane);

            if (is_admitted(rpc, *what_out, is_first))
                return rpc;
            if (rpc->holder->held[POOL_MESSAGES] == 0)
                is_first = false;
        }
    }
    return NULL;
}

bool rpc_may_dequeue(struct etcd_server *server)
{
    return find_next(server, &(enum rpc_wait){0}) != NULL;
}

struct rpc *rpc__dequeue(struct etcd_server *server)
{
    enum rpc_wait what;
    struct rpc *rpc = find_next(server, &what);

    if (rpc == NULL)
        return NULL;
    list_remove(&rpc->lane->link);
    list_push(&server->queues[what], &rpc->lane->link);
    if (rpc__is_past_deadline(rpc))
        overload_log_refusal(awaited_pool(rpc), rpc->holder);
    leave(rpc);
    grant(rpc, what);
    return rpc;
}
