/* The memory of calls.  Each byte counts against one of three limits:
 *
 *   http.max_bytes_in_flight  requests that are in flight, or that have a reservation (rpc_queue.c)
 *   queued_bytes_max          calls that wait, so that they take no memory from responses
 *   etcd.max_response_bytes   all else: open calls, the input of streams, and responses */
#include <event2/buffer.h>
#include <stdatomic.h>

#include "api/etcd/wire/rpc.h"

enum {
    /* The struct, and what nghttp2 has for a stream. */
    CALL_BYTES = sizeof(struct rpc) + (1 << 10),
    OPEN_CALL_BYTES = CALL_BYTES + RPC_SHORT_REQUEST_BYTES,
    ANONYMOUS_BYTES_MAX = 128 << 10, /* of a connection that has not shown a required token */
    /* Input and renewals may exceed the last limit by this part, so that unread answers end no lease. */
    URGENT_PART = 16,
    CANCELED_MAX = 16384,
    FEW_CANCELLATIONS = 1000
};

/* Of all threads, because one connection may need nearly all of the limit. */
static atomic_size_t held_bytes;

static size_t all_held_bytes(void)
{
    return atomic_load_explicit(&held_bytes, memory_order_relaxed);
}

void rpc_count_held(size_t *counted, size_t len)
{
    if (len != *counted)
        atomic_fetch_add_explicit(&held_bytes, len - *counted, memory_order_relaxed);
    *counted = len;
}

static void recount(size_t *sum, size_t *counted, size_t len)
{
    *sum += len - *counted;
    *counted = len;
}

/* On the gateway, which has no shares, base64 will add a third. */
static size_t response_bytes(const struct rpc *rpc)
{
    size_t len = evbuffer_get_length(rpc->output) + rpc->state_bytes;

    return rpc->share == NULL ? len + len / 3 : len;
}

static size_t backlog_bytes(const struct rpc *rpc)
{
    bool is_bidirectional = rpc->method != NULL && rpc->method->kind == RPC_BIDIRECTIONAL;

    return is_bidirectional ? evbuffer_get_length(rpc->output) : 0;
}

void rpc__count_bytes(struct rpc *rpc)
{
    size_t request = rpc->reserved_bytes > 0 ? 0 : rpc->input.cap + rpc->arena.bytes;
    size_t held = OPEN_CALL_BYTES + response_bytes(rpc);
    /* The HTTP server counts what waits on the gateway. */
    size_t queued = rpc->lane != NULL && rpc->share != NULL ? CALL_BYTES + request : 0;

    if (rpc->lane != NULL || (rpc->transport == NULL && rpc->is_released))
        held = 0;
    else if (!rpc->is_in_flight && request > RPC_SHORT_REQUEST_BYTES)
        held += request;
    if (rpc->share != NULL) {
        rpc->share->held_bytes += held - rpc->held_bytes;
        recount(&rpc->share->backlog_bytes, &rpc->backlog_bytes, backlog_bytes(rpc));
    }
    rpc_count_held(&rpc->held_bytes, held);
    recount(&rpc->server->request_bytes, &rpc->request_bytes, rpc->is_in_flight ? request : 0);
    recount(&rpc->server->queued_bytes, &rpc->queued_bytes, queued);
}

static bool may_hold(const struct etcd_server *server, size_t own_bytes, size_t len)
{
    return own_bytes + len <= server->limits.connection_bytes ||
           all_held_bytes() + len <= server->limits.response_bytes_max;
}

bool rpc_may_hold(const struct rpc *rpc, size_t len)
{
    return may_hold(rpc->server, rpc->share != NULL ? rpc->share->held_bytes : rpc->held_bytes,
                    len);
}

bool rpc_may_hold_urgent(const struct rpc *rpc, size_t len)
{
    uint64_t max = rpc->server->limits.response_bytes_max;

    return all_held_bytes() + len <= max + max / URGENT_PART || rpc_may_hold(rpc, len);
}

/* A connection leaves as much memory free as its backlog takes.  That holds only while memory is
 * scarce, because only then does the write time-out end a stream that blocks those beside it. */
bool rpc_may_hold_events(const struct rpc *rpc, size_t len)
{
    size_t own = backlog_bytes(rpc);

    if (own + len > RPC_SHORT_RESPONSE_BYTES && rpc__is_memory_scarce(rpc->server))
        len += rpc->share != NULL ? rpc->share->backlog_bytes : own;
    return rpc_may_hold(rpc, len);
}

void rpc_set_state_bytes(struct rpc *rpc, size_t len)
{
    rpc->state_bytes = len;
    rpc__count_bytes(rpc);
}

bool rpc__may_keep_input(const struct rpc *rpc)
{
    if (rpc->share == NULL || rpc->reserved_bytes > 0)
        return true;
    if (rpc->lane != NULL)
        return rpc->server->queued_bytes <= rpc->server->limits.queued_bytes_max;
    return rpc->input.cap <= RPC_SHORT_REQUEST_BYTES || rpc_may_hold_urgent(rpc, 0);
}

bool rpc__may_open(const struct etcd_server *server, const struct rpc_share *share)
{
    if (share == NULL)
        return true;
    /* A canceled call frees its stream at once, but may still wait for the cluster. */
    if (server->canceled >= CANCELED_MAX && share->cancellations > FEW_CANCELLATIONS)
        return false;
    /* Clients without a token must not take the memory of those that have one. */
    if (share->held_bytes + OPEN_CALL_BYTES > ANONYMOUS_BYTES_MAX && !share->is_authenticated &&
        service_requires_tokens(server->service))
        return false;
    return may_hold(server, share->held_bytes, OPEN_CALL_BYTES);
}

bool rpc__is_memory_scarce(const struct etcd_server *server)
{
    return all_held_bytes() > server->limits.response_bytes_max / 2;
}
