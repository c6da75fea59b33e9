/* What calls hold of the pools.  Open streams, their input, queued calls and responses each have
 * their own, so that a leak of one kind stops no other, and unread responses end no lease. */
#include <event2/buffer.h>

#include "api/etcd/limit_log.h"
#include "api/etcd/wire/rpc.h"
#include "base/minmax.h"
#include "base/refusals.h"
#include "overload/warning.h"

enum {
    /* The struct, and what nghttp2 has for a stream. */
    CALL_BYTES = sizeof(struct rpc) + (1 << 10),
    OPEN_CALL_BYTES = CALL_BYTES + RPC_SHORT_REQUEST_BYTES,
    ANONYMOUS_STREAMS_MAX = 16, /* of a connection that has not shown a required token */
    FREE_STREAMS = 4,
    CANCELED_MAX = 16384,
    FEW_CANCELLATIONS = 1000
};

struct pool etcd_streams = POOL_SHARED(etcd_streams, POOL_STREAMS);
struct pool etcd_stream_input = POOL_SHARED(etcd_stream_input, POOL_STREAM_INPUT);
struct pool etcd_responses = POOL_SHARED(etcd_responses, POOL_RESPONSES);
struct pool etcd_watches = POOL_SHARED(etcd_watches, POOL_WATCHES);

void rpc_set_limits(struct etcd_server *server, const struct etcd_limits *limits)
{
    server->limits = *limits;
    server->calls.limit = limits->calls_max;
    server->messages.limit = limits->request_bytes_max;
    server->queued.limit = limits->queued_bytes_max;
    etcd_watches.limit = limits->watches_max;
    etcd_responses.limit = etcd_stream_input.limit = limits->response_bytes_max;
    etcd_responses.allowance = etcd_stream_input.allowance = limits->connection_bytes;
    etcd_streams.limit = limits->response_bytes_max / OPEN_CALL_BYTES;
    etcd_streams.allowance = max_u64(limits->connection_bytes / OPEN_CALL_BYTES, FREE_STREAMS);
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

/* A busy client always has some small call running, which must not count as its large work. */
static size_t only_long(size_t bytes)
{
    return bytes > OVERLOAD_LONG_BYTES ? bytes : 0;
}

void rpc__count_bytes(struct rpc *rpc)
{
    size_t request = rpc->reserved_bytes > 0 ? 0 : rpc->input.cap + rpc->arena.bytes;
    size_t in_flight = rpc->is_in_flight ? request : 0;
    bool is_open = rpc->lane == NULL && (rpc->transport != NULL || !rpc->is_released);
    size_t response = max_u64(response_bytes(rpc), rpc->has_ended ? 0 : rpc->granted_bytes);

    pool_set(&etcd_streams, rpc->holder, &rpc->streams, is_open);
    pool_set(&etcd_responses, rpc->holder, &rpc->held_bytes, is_open ? response : 0);
    pool_set(&etcd_stream_input, rpc->holder, &rpc->input_bytes,
             is_open && !rpc->is_in_flight && request > RPC_SHORT_REQUEST_BYTES ? request : 0);
    /* The HTTP server counts what waits on the gateway. */
    pool_set(&rpc->server->queued, rpc->holder, &rpc->queued_bytes,
             rpc->lane != NULL && rpc->share != NULL ? CALL_BYTES + request : 0);
    pool_holder_add_work(rpc->holder, WORK_GRPC_REQUESTS,
                         (int64_t)(only_long(in_flight) - only_long(rpc->request_bytes)));
    recount(&rpc->server->request_bytes, &rpc->request_bytes, in_flight);
    recount(&rpc->holder->lease_streams, &rpc->lease_streams,
            is_open && rpc->method != NULL && rpc->method->needs == NEEDS_LEASES);
}

/* The length of a response is known only at its end, so each try asks for more than the last had. */
bool rpc_may_hold(struct rpc *rpc, size_t len)
{
    size_t all = response_bytes(rpc) + len, limit = etcd_responses.limit;
    bool can_wait = !rpc->op.is_write && !rpc->has_begun_response && !rpc->is_parked;
    bool fits = all <= max_u64(limit, etcd_responses.allowance);
    const struct overload_request request = {
        .amount = len,
        .begun = response_bytes(rpc),
        .is_short = !can_wait || pool_is_short_response(&etcd_responses, all)};

    if (all <= max_u64(rpc->granted_bytes, RPC_SHORT_RESPONSE_BYTES))
        return true;
    if (fits && pool_admits_request(&etcd_responses, rpc->holder, &request))
        return true;
    rpc->wanted_bytes = fits && can_wait ? min_u64(all + min_u64(all, limit / 16), limit) : 0;
    if (!fits)
        ETCD_LOG_LIMIT("etcd.max_response_bytes", LOG_U64("bytes", limit),
                       LOG_U64("needs_at_least", all), LOG_STR("method", rpc->method->name),
                       LOG_STR("client", rpc->holder->address), LOG_END);
    else if (!can_wait)
        overload_log_refusal(&etcd_responses, rpc->holder);
    return false;
}

bool rpc__may_send(const struct rpc *rpc, size_t len)
{
    if (len <= INT32_MAX)
        return true;
    ETCD_LOG_LIMIT("response size", LOG_U64("bytes", INT32_MAX), LOG_U64("needs_at_least", len),
                   LOG_STR("client", rpc->holder->address), LOG_END);
    return false;
}

/* Events that wait for memory are in no queue, but they contest it. */
static bool are_responses_awaited(const struct rpc *rpc)
{
    return pool_is_scarce(&etcd_responses) ||
           !list_is_empty(&rpc->server->queues[RPC_FOR_RESPONSE]) ||
           pressure_is_contested(rpc->holder->thread->pressure.node);
}

/* A watcher may pause as long as it likes, unless others need its memory. */
bool rpc__must_drop_output(const struct rpc *rpc)
{
    const struct etcd_server *server = rpc->server;

    if (evbuffer_get_length(rpc->output) == 0 ||
        server->now_us - rpc->output_us < server->limits.write_timeout_us)
        return false;
    if (rpc->has_ended || rpc->method == NULL || rpc->method->kind != RPC_BIDIRECTIONAL) {
        ETCD_LOG_LIMIT("http.write_timeout", LOG_STR("client", rpc->holder->address), LOG_END);
        return true;
    }
    if (!are_responses_awaited(rpc))
        return false;
    LOG_OVERLOADED(POOL_PROPERTIES[POOL_RESPONSES].name,
                   "they are scarce, and the client has not read a stream for http.write_timeout",
                   LOG_U64("limit", etcd_responses.limit), LOG_STR("client", rpc->holder->address),
                   LOG_END);
    return true;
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
        return overload_admit_or_log(&rpc->server->queued, rpc->holder, 0);
    return rpc->input.cap <= RPC_SHORT_REQUEST_BYTES ||
           overload_admit_or_log(&etcd_stream_input, rpc->holder, 0);
}

bool rpc__may_open(const struct etcd_server *server, const struct rpc_share *share,
                   struct pool_holder *holder)
{
    if (share == NULL)
        return true;
    /* A canceled call frees its stream at once, but may still wait for the cluster. */
    if (server->canceled >= CANCELED_MAX && share->cancellations > FEW_CANCELLATIONS) {
        ETCD_LOG_LIMIT("canceled calls that have not ended", LOG_U64("calls", CANCELED_MAX),
                       LOG_STR("client", holder->address), LOG_END);
        return false;
    }
    /* Clients without a token must not take the memory of those that have one. */
    if (holder->held[POOL_STREAMS] >= ANONYMOUS_STREAMS_MAX && !share->is_authenticated &&
        service_requires_tokens(server->service)) {
        ETCD_LOG_LIMIT("streams on a connection before a login",
                       LOG_U64("streams", ANONYMOUS_STREAMS_MAX),
                       LOG_STR("client", holder->address), LOG_END);
        return false;
    }
    return overload_admit_or_log(&etcd_streams, holder, 1);
}
