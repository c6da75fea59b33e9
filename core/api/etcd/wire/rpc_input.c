/* From the bytes of a call to the requests that its handler gets, one at a time. */
#define ZLIB_CONST
#include <event2/buffer.h>
#include <string.h>
#include <zlib.h>

#include "api/etcd/wire/rpc.h"
#include "http/http.h"
#include "service/auth/rights.h"

enum {
    /* Several of the longest requests, and more renewals than share a commit. */
    STREAM_WINDOW_BYTES = 4 * RPC_SMALL_REQUEST_MAX,
    REQUESTS_PER_TURN = 512,
    INPUT_US_PER_BYTE = 1000 /* the lowest rate, as for bodies of HTTP/1.1 */
};

static bool is_stream(const struct rpc *rpc)
{
    return rpc->method->kind == RPC_BIDIRECTIONAL;
}

static void open_window(struct rpc *rpc, uint64_t end)
{
    if (end <= rpc->window_end || rpc->transport->open_window == NULL)
        return;
    rpc->transport->open_window(rpc, end - rpc->window_end);
    rpc->window_end = end;
}

/* The window follows the requests that have been handled, which limits the stream's queue. */
static void move_stream_window(struct rpc *rpc)
{
    uint64_t end = rpc->input_taken + STREAM_WINDOW_BYTES;

    if (rpc->input_received > RPC_SHORT_REQUEST_BYTES &&
        end >= rpc->window_end + STREAM_WINDOW_BYTES / 4)
        open_window(rpc, end);
}

/* Thousands of streams with a full output each would far exceed etcd.max_response_bytes. */
static bool has_room_for_response(const struct rpc *rpc)
{
    return evbuffer_get_length(rpc->output) < RPC_SHORT_RESPONSE_BYTES ||
           (!rpc_is_output_full(rpc) && pool_admits(&etcd_responses, rpc->holder, 0));
}

static bool may_take(const struct rpc *rpc)
{
    return !rpc->has_ended && !rpc->is_busy && !rpc->is_doubted && rpc->lane == NULL &&
           rpc->transport != NULL && has_room_for_response(rpc);
}

static size_t request_max(const struct rpc *rpc)
{
    return rpc->method->has_values ? KV_TXN_BYTES_MAX : RPC_SMALL_REQUEST_MAX;
}

/* A late range does no harm, and a stream is no request that a client repeats elsewhere. */
static uint64_t stall_of(const struct rpc *rpc)
{
    if (rpc->has_ended || rpc->is_busy || rpc->method->kind != RPC_UNARY ||
        rpc->method->request == &pb__range_request__descriptor)
        return 0;
    return rpc->transport->client(rpc).stall_us;
}

/* A few bytes can inflate to megabytes, so the size of the input does not bound a turn.  After a stall,
 * the call's cancellation may be among the input that is still unread. */
static bool must_yield(const struct rpc *rpc)
{
    return (rpc->encoding == RPC_GZIP && budget_is_spent(&rpc->server->inflated)) ||
           (rpc->stream_id != 0 && rpc->server->now_us < rpc->began_us + stall_of(rpc) / 2);
}

/* DKV_ETOOBIG as soon as `to` has more than len_max bytes. */
static int gzip_inflate(struct dkv_slice compressed, size_t len_max, struct buf *to)
{
    enum { GZIP_WINDOW_BITS = 16 + MAX_WBITS, STEP_BYTES = 32 << 10 };
    z_stream stream = {.next_in = compressed.data, .avail_in = (uInt)compressed.len};
    int result = inflateInit2(&stream, GZIP_WINDOW_BITS);

    dkv_assert(to->len == 0 && stream.avail_in == compressed.len);
    while (result == Z_OK && to->len <= len_max) {
        stream.next_out = buf_reserve(to, STEP_BYTES);
        stream.avail_out = STEP_BYTES;
        result = inflate(&stream, Z_NO_FLUSH);
        to->len += STEP_BYTES - stream.avail_out;
        /* gzip allows several members in a row. */
        if (result == Z_STREAM_END && stream.avail_in > 0)
            result = inflateReset(&stream);
    }
    (void)inflateEnd(&stream);
    if (to->len > len_max)
        return DKV_ETOOBIG;
    if (result == Z_MEM_ERROR)
        return DKV_ENOMEM;
    return result == Z_STREAM_END ? DKV_OK : ETCD_EBAD_GZIP;
}

static int unpack_plain(struct rpc *rpc, struct dkv_slice message)
{
    rpc_meter(rpc, METER_RECEIVED_BYTES, message.len);
    rpc->request = NULL;
    message_arena_reset(&rpc->arena, message.len);
    return message_unpack(&rpc->arena, rpc->method->request, message, &rpc->request);
}

/* Takes a result of find_message, which its prefix precedes. */
static int unpack(struct rpc *rpc, struct dkv_slice message)
{
    const uint8_t *prefix = (const uint8_t *)message.data - RPC_PREFIX_BYTES;
    struct buf plain = {0};
    int status;

    if (prefix[0] == 0)
        return unpack_plain(rpc, message);
    status = gzip_inflate(message, request_max(rpc), &plain);
    budget_spend(&rpc->server->inflated, plain.len);
    if (status == DKV_OK)
        status = unpack_plain(rpc, (struct dkv_slice){plain.data, plain.len});
    buf_fini(&plain);
    return status;
}

/* Since the call began, its token may have expired or been revoked, and the leader may be gone. */
static int readmit(struct rpc *rpc)
{
    if (rpc->server->now_us == rpc->began_us)
        return DKV_OK;
    if (rpc->requires_leader && etcd_server_is_leaderless(rpc->server))
        return DKV_EUNAVAIL;
    return rpc->method->needs == NEEDS_NOTHING ? DKV_OK : rpc__admit(rpc);
}

static void dispatch(struct rpc *rpc)
{
    rpc->is_logged = false;
    if (rpc__is_past_deadline(rpc)) {
        rpc__end_for_deadline(rpc);
        return;
    }
    if (!rpc_goes_on(rpc, readmit(rpc)))
        return;
    rpc->is_busy = true;
    rpc->since_us = rpc->server->now_us;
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
    if (bytes[0] > 1 || (bytes[0] == 1 && rpc->encoding == RPC_IDENTITY))
        return ETCD_EMALFORMED;
    if (bytes[0] == 1 && rpc->encoding != RPC_GZIP)
        return ETCD_ECOMPRESSED;
    len = rpc_message_len(bytes);
    if (len > request_max(rpc))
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
    if (left == 0 || !is_stream(rpc)) {
        buf_fini(&rpc->input);
        rpc->input_offset = 0;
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

/* `len` is that of the message, or 0 while its prefix is incomplete. */
static void await_rest(struct rpc *rpc, size_t len)
{
    if (rpc->has_input_ended)
        end_of_input(rpc);
    else if (!is_stream(rpc) && RPC_PREFIX_BYTES + len > rpc->window_end &&
             rpc__acquire(rpc, RPC_FOR_REQUEST))
        open_window(rpc, RPC_PREFIX_BYTES + len);
}

static void take_requests(struct rpc *rpc)
{
    for (unsigned taken = 0; may_take(rpc); taken++) {
        struct dkv_slice message = {0};
        int status = find_message(rpc, waiting_input(rpc), &message);

        if (status == DKV_PENDING) {
            await_rest(rpc, message.len);
            return;
        }
        if (taken == REQUESTS_PER_TURN || must_yield(rpc)) {
            rpc_schedule(rpc);
            return;
        }
        if (status == DKV_OK && !rpc__acquire(rpc, RPC_FOR_SLOT))
            return;
        if (!rpc_goes_on(rpc, status == DKV_OK ? unpack(rpc, message) : status))
            return;
        drop_input(rpc, RPC_PREFIX_BYTES + message.len);
        dispatch(rpc);
    }
}

void rpc__take_input(struct rpc *rpc)
{
    take_requests(rpc);
    if (!rpc->has_ended && rpc->transport != NULL && is_stream(rpc))
        move_stream_window(rpc);
    rpc__count_bytes(rpc);
}

static void keep_input(struct rpc *rpc, const uint8_t *data, size_t len)
{
    buf_add(&rpc->input, data, len);
    /* A caller without a token must not use up the memory of the others. */
    if (rpc->method->needs == NEEDS_NOTHING && rpc->input.cap > RPC_SHORT_REQUEST_BYTES &&
        !rpc_goes_on(rpc, service_admit(&rpc->op, NEEDS_TOKEN)))
        return;
    rpc__take_input(rpc);
    if (!rpc->has_ended && !rpc__may_keep_input(rpc))
        rpc_end(rpc, DKV_ENOMEM);
}

void rpc_receive(struct rpc *rpc, const uint8_t *data, size_t len)
{
    uint64_t stall_us = stall_of(rpc);
    struct dkv_slice message;

    if (stall_us != 0 && (stall_us > service_stall_max_us(rpc->op.service) ||
                          (rpc->deadline_us != 0 && rpc->began_us + stall_us >= rpc->deadline_us)))
        rpc_fail(rpc, GRPC_UNAVAILABLE, "dkv: this node has stalled, and has not begun the call");
    if (rpc->has_ended)
        return;
    dkv_assert(rpc->method != NULL);
    if (rpc->is_busy && !is_stream(rpc))
        return;
    if (rpc->input.len == 0 && !rpc->is_busy)
        rpc->since_us = rpc->server->now_us;
    rpc->input_us = rpc->server->now_us;
    rpc->input_received += len;
    /* Most requests come in one piece, and need no copy. */
    if (rpc->input.len == 0 && !is_stream(rpc) && !rpc->is_doubted && !must_yield(rpc) &&
        find_message(rpc, (struct dkv_slice){data, len}, &message) == DKV_OK &&
        rpc__acquire(rpc, RPC_FOR_SLOT)) {
        if (rpc_goes_on(rpc, unpack(rpc, message)))
            dispatch(rpc);
        rpc__count_bytes(rpc);
        return;
    }
    keep_input(rpc, data, len);
}

void rpc_end_input(struct rpc *rpc)
{
    rpc->has_input_ended = true;
    rpc__take_input(rpc);
}

/* A request that is not valid stays, and ends the stream when it is its turn. */
bool rpc_take_another(struct rpc *rpc)
{
    struct dkv_slice message;

    dkv_assert(is_stream(rpc) && rpc->is_busy && !rpc->has_ended);
    if (must_yield(rpc) || find_message(rpc, waiting_input(rpc), &message) != DKV_OK ||
        unpack(rpc, message) != DKV_OK)
        return false;
    drop_input(rpc, RPC_PREFIX_BYTES + message.len);
    if (rpc->transport != NULL)
        move_stream_window(rpc);
    return true;
}

void rpc_next(struct rpc *rpc)
{
    dkv_assert(is_stream(rpc) && rpc->is_busy);
    if (rpc->has_ended)
        return;
    rpc->is_busy = false;
    rpc->is_logged = true;
    rpc->request = NULL;
    message_arena_reset(&rpc->arena, 0);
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
