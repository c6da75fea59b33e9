/* From the bytes of a call to the requests that its handler gets, one at a time. */
#include <event2/buffer.h>
#include <string.h>

#include "api/etcd/wire/rpc.h"
#include "service/rights.h"

enum {
    /* Input of this size is counted with the call, and never refused. */
    FREE_INPUT_BYTES = 4 << 10,
    REQUESTS_PER_TURN = 512,
    INPUT_US_PER_BYTE = 1000 /* the lowest rate, as for bodies of HTTP/1.1 */
};

static bool is_stream(const struct rpc *rpc)
{
    return rpc->method->kind == RPC_BIDIRECTIONAL;
}

static void consume(struct rpc *rpc, size_t len)
{
    if (len > 0 && rpc->transport != NULL && rpc->transport->consumed != NULL)
        rpc->transport->consumed(rpc, len);
}

/* Thousands of streams with a full output each would far exceed etcd.max_response_bytes. */
static bool has_room_for_response(const struct rpc *rpc)
{
    return evbuffer_get_length(rpc->output) < RPC_SHORT_RESPONSE_BYTES ||
           (!rpc_is_output_full(rpc) && rpc_may_hold(rpc, 0));
}

static bool may_take(const struct rpc *rpc)
{
    return !rpc->has_ended && !rpc->is_busy && rpc->transport != NULL && has_room_for_response(rpc);
}

/* One request alone may exceed the limit, which can be less than an entry of the log. */
int rpc_check_request_bytes(struct rpc *rpc)
{
    const struct etcd_server *server = rpc->server;

    rpc__count_bytes(rpc);
    return server->request_bytes > server->limits.request_bytes_max &&
                   server->request_bytes > rpc->request_bytes &&
                   rpc->request_bytes > FREE_INPUT_BYTES
               ? DKV_ENOMEM
               : DKV_OK;
}

/* Clients never resume a watch after status 8, and probes ask just when the node is full. */
static bool has_too_many_calls(const struct rpc *rpc)
{
    uint64_t max = rpc->server->limits.calls_max;

    return !is_stream(rpc) &&
           rpc->server->calls >= (rpc->method->needs == NEEDS_NOTHING ? max + max / 8 + 1 : max);
}

static int unpack(struct rpc *rpc, struct dkv_slice message)
{
    int status;

    if (has_too_many_calls(rpc))
        return DKV_ENOMEM;
    message_arena_reset(&rpc->arena, message.len);
    status = message_unpack(&rpc->arena, rpc->method->request, message, &rpc->request);
    return status == DKV_OK ? rpc_check_request_bytes(rpc) : status;
}

static void dispatch(struct rpc *rpc)
{
    rpc->is_busy = true;
    rpc->since_us = rpc->server->now_us;
    rpc__set_in_flight(rpc, true);
    rpc__handle_when_settled(rpc);
}

/* DKV_PENDING: the message is not whole yet. */
static int find_message(const struct rpc *rpc, struct dkv_slice input,
                        struct dkv_slice *message_out)
{
    const uint8_t *bytes = input.data;
    size_t len;

    if (input.len < RPC_PREFIX_BYTES)
        return DKV_PENDING;
    if (bytes[0] != 0)
        return bytes[0] == 1 ? ETCD_ECOMPRESSED : ETCD_EMALFORMED;
    len = rpc_message_len(bytes);
    if (len > (rpc->method->has_values ? KV_TXN_BYTES_MAX : RPC_SMALL_REQUEST_MAX))
        return DKV_ETOOBIG;
    *message_out = (struct dkv_slice){bytes + RPC_PREFIX_BYTES, len};
    return len <= input.len - RPC_PREFIX_BYTES ? DKV_OK : DKV_PENDING;
}

static struct dkv_slice waiting_input(const struct rpc *rpc)
{
    if (rpc->input.len == 0)
        return (struct dkv_slice){"", 0};
    return (struct dkv_slice){rpc->input.data + rpc->input_offset,
                              rpc->input.len - rpc->input_offset};
}

static void drop_input(struct rpc *rpc, size_t len)
{
    size_t left = waiting_input(rpc).len - len;

    rpc->input_offset += len;
    rpc->input_taken += len;
    if (is_stream(rpc))
        consume(rpc, len);
    if (left == 0 || !is_stream(rpc)) {
        buf_fini(&rpc->input);
        rpc->input_offset = 0;
        rpc__count_bytes(rpc);
    } else if (rpc->input_offset > left) {
        memmove(rpc->input.data, rpc->input.data + rpc->input_offset, left);
        rpc->input.len = left;
        rpc->input_offset = 0;
    }
}

static void end_of_input(struct rpc *rpc)
{
    if (rpc->input.len > 0 || !is_stream(rpc))
        rpc_end(rpc, ETCD_EINCOMPLETE);
    else if (!rpc->method->outlives_input)
        rpc_end(rpc, DKV_OK);
}

void rpc__take_input(struct rpc *rpc)
{
    for (unsigned taken = 0; may_take(rpc); taken++) {
        struct dkv_slice message = {0};
        int status = find_message(rpc, waiting_input(rpc), &message);

        if (status == DKV_PENDING) {
            if (rpc->has_input_ended)
                end_of_input(rpc);
            return;
        }
        if (taken == REQUESTS_PER_TURN) {
            rpc_schedule(rpc);
            return;
        }
        if (!rpc_goes_on(rpc, status == DKV_OK ? unpack(rpc, message) : status))
            return;
        drop_input(rpc, RPC_PREFIX_BYTES + message.len);
        dispatch(rpc);
    }
}

/* A caller without a token must not use up http.max_bytes_in_flight. */
static int check_waiting_input(struct rpc *rpc)
{
    int status = DKV_OK;

    if (rpc->method->needs == NEEDS_NOTHING && rpc->input.cap > FREE_INPUT_BYTES)
        status = service_admit(&rpc->op, NEEDS_TOKEN);
    return status == DKV_OK ? rpc_check_request_bytes(rpc) : status;
}

void rpc_receive(struct rpc *rpc, const uint8_t *data, size_t len)
{
    struct dkv_slice message;

    if (rpc->has_ended)
        return;
    dkv_assert(rpc->method != NULL);
    /* The window of a stream stays closed until its requests are handled, which limits its queue. */
    if (!is_stream(rpc))
        consume(rpc, len);
    if (rpc->is_busy && !is_stream(rpc))
        return;
    if (rpc->input.len == 0 && !rpc->is_busy)
        rpc->since_us = rpc->server->now_us;
    rpc->input_us = rpc->server->now_us;
    rpc->input_received += len;
    /* Most requests come in one piece, and need no copy. */
    if (rpc->input.len == 0 && !is_stream(rpc) &&
        find_message(rpc, (struct dkv_slice){data, len}, &message) == DKV_OK) {
        if (rpc_goes_on(rpc, unpack(rpc, message)))
            dispatch(rpc);
        return;
    }
    buf_add(&rpc->input, data, len);
    if (rpc_goes_on(rpc, check_waiting_input(rpc)))
        rpc__take_input(rpc);
}

void rpc_end_input(struct rpc *rpc)
{
    rpc->has_input_ended = true;
    rpc__take_input(rpc);
}

void rpc_next(struct rpc *rpc)
{
    dkv_assert(is_stream(rpc) && rpc->is_busy);
    if (rpc->has_ended)
        return;
    rpc->is_busy = false;
    rpc->request = NULL;
    message_arena_reset(&rpc->arena, 0);
    rpc__set_in_flight(rpc, false);
    rpc__count_bytes(rpc);
    if (rpc->input.len > 0 || rpc->has_input_ended)
        rpc_schedule(rpc);
}

bool rpc__is_input_late(const struct rpc *rpc)
{
    uint64_t now_us = rpc->server->now_us, timeout_us = rpc->server->limits.body_timeout_us;
    struct dkv_slice message;

    if (!may_take(rpc))
        return false;
    if (rpc->method != NULL && is_stream(rpc) &&
        (rpc->input.len == 0 || find_message(rpc, waiting_input(rpc), &message) != DKV_PENDING))
        return false;
    /* since_us may have been read from the clock after the sweep began. */
    return (now_us >= rpc->input_us + timeout_us && now_us >= rpc->since_us + timeout_us) ||
           now_us >= rpc->since_us + timeout_us + waiting_input(rpc).len * INPUT_US_PER_BYTE;
}
