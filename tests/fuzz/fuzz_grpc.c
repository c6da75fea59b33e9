/* A client of gRPC that sends any frames, reads when it likes, and may leave, while the cluster
 * stalls, time passes and the node stops.  The server keeps the rules of grpc_client.h.  Once the
 * client reads and the cluster answers, each call whose input is complete ends, but for watches.
 * One that stalls loses the calls that hold much input.  When the client has gone, no call and
 * none of its memory is left.
 *
 * The input is a byte of options, and then steps: a letter and its arguments. */
#include <event2/buffer.h>

#include "grpc_client.h"
#include "input.h"

enum {
    STEPS_MAX = 128,
    LARGE_PUTS_MAX = 6,
    PINGS = 1500, /* more than the server queues */
    PING_BYTES = 8,
    EMPTY_MESSAGES = 1200,              /* more than a turn handles */
    CONNECTION_SHARE_BYTES = 128 << 10, /* as in rpc.c */
    FREE_INPUT_BYTES = 4 << 10,         /* of a call, as in rpc_input.c */
    TIME_STEP_US = 10 * 1000 * 1000,
    /* Options, beside those of the world. */
    SMALL_WINDOW = 8,
    CLOSES_AT_ONCE = 16,
    STALLS = 32
};

struct run {
    struct etcd_world *world;
    struct grpc_client client;
    struct dkv_slice input;
    unsigned large_puts;
    bool has_sent_pings;
    bool has_sent_any_frame; /* It may have ended any call, or left a header block open. */
};

/* NULL before the first call. */
static struct grpc_call *take_call(struct run *r)
{
    size_t number = input_byte(&r->input);

    return r->client.call_count == 0 ? NULL : &r->client.calls[number % r->client.call_count];
}

static struct grpc_call *open_call(struct run *r)
{
    static const char *const tokens[] = {API_WORLD_TOKEN, NULL, "wrong", "Bearer " API_WORLD_TOKEN};
    unsigned byte = input_byte(&r->input);

    return grpc_client_call(&r->client, byte % 64, tokens[byte / 64]);
}

static void step_open(struct run *r)
{
    (void)open_call(r);
}

static void step_unary(struct run *r)
{
    struct grpc_call *call = open_call(r);
    struct dkv_slice message = input_piece(&r->input);

    if (call == NULL)
        return;
    grpc_client_send_message(&r->client, call, message, 0);
    grpc_client_send_end(&r->client, call);
}

static void step_message(struct run *r)
{
    const struct grpc_call *call = take_call(r);
    size_t piece = input_byte(&r->input);
    struct dkv_slice message = input_piece(&r->input);

    if (call != NULL)
        grpc_client_send_message(&r->client, call, message, piece);
}

static void step_data(struct run *r)
{
    const struct grpc_call *call = take_call(r);
    struct dkv_slice data = input_piece(&r->input);

    if (call != NULL)
        grpc_client_send_frame(&r->client, NGHTTP2_DATA, 0, call->stream_id, data);
}

static void step_empty_messages(struct run *r)
{
    static const uint8_t zeros[EMPTY_MESSAGES * RPC_PREFIX_BYTES];
    const struct grpc_call *call = take_call(r);

    if (call != NULL)
        grpc_client_send_frame(&r->client, NGHTTP2_DATA, 0, call->stream_id,
                               (struct dkv_slice){zeros, sizeof(zeros)});
}

static void step_end(struct run *r)
{
    struct grpc_call *call = take_call(r);

    if (call != NULL)
        grpc_client_send_end(&r->client, call);
}

static void step_reset(struct run *r)
{
    struct grpc_call *call = take_call(r);

    if (call == NULL)
        return;
    call->is_canceled = true;
    grpc_client_send_number(&r->client, NGHTTP2_RST_STREAM, call->stream_id, NGHTTP2_CANCEL);
}

static void step_window(struct run *r)
{
    const struct grpc_call *call = take_call(r);
    uint32_t bytes = input_byte(&r->input);

    if (call != NULL)
        grpc_client_send_number(&r->client, NGHTTP2_WINDOW_UPDATE, call->stream_id, bytes * bytes);
}

/* Any frame: on the connection, on a new stream, or on an old one. */
static void step_frame(struct run *r)
{
    uint8_t type = input_byte(&r->input), flags = input_byte(&r->input);
    uint8_t where = input_byte(&r->input);
    const struct grpc_call *call = NULL;

    if (where > 0)
        call = where == 1 ? grpc_client_add_call(&r->client) : take_call(r);
    r->has_sent_any_frame = true;
    grpc_client_send_frame(&r->client, type, flags, call != NULL ? call->stream_id : 0,
                           input_piece(&r->input));
}

/* A few of these make responses that fill every buffer on their way. */
static void step_large_put(struct run *r)
{
    static uint8_t value[ETCD_WORLD_VALUE_MAX];
    uint8_t key = input_byte(&r->input);
    Pb__PutRequest put = PB__PUT_REQUEST__INIT;
    struct buf message = {0};
    struct grpc_call *call;

    if (r->large_puts++ >= LARGE_PUTS_MAX)
        return;
    call = grpc_client_call(&r->client, CALL_PUT, API_WORLD_TOKEN);
    if (call == NULL)
        return;
    put.key = (ProtobufCBinaryData){1, &key};
    put.value = (ProtobufCBinaryData){sizeof(value), value};
    message_add_to_buf(&message, &put);
    grpc_client_send_message(&r->client, call, (struct dkv_slice){message.data, message.len}, 0);
    grpc_client_send_end(&r->client, call);
    buf_fini(&message);
}

static void step_pings(struct run *r)
{
    for (unsigned i = 0; i < PINGS && !r->has_sent_pings; i++)
        grpc_client_send_frame(&r->client, NGHTTP2_PING, 0, 0,
                               (struct dkv_slice){"12345678", PING_BYTES});
    r->has_sent_pings = true;
}

static void step_turn(struct run *r)
{
    (void)etcd_world_turn(r->world);
}

static void step_settle(struct run *r)
{
    etcd_world_settle(r->world);
}

static void step_pause(struct run *r)
{
    r->client.socket->is_paused = !r->client.socket->is_paused;
}

static void step_leave(struct run *r)
{
    etcd_socket_close(r->client.socket);
}

static void step_hold(struct run *r)
{
    r->world->node->ask.holds_requests = !r->world->node->ask.holds_requests;
}

static void step_lose_leader(struct run *r)
{
    etcd_world_lose_leader(r->world);
}

static void step_time(struct run *r)
{
    etcd_world_pass_time(r->world, input_byte(&r->input) * (uint64_t)TIME_STEP_US);
}

static void step_drain(struct run *r)
{
    /* A connection that has not shown its preface yet gets no answer in HTTP/2. */
    (void)etcd_world_turn(r->world);
    etcd_world_drain(r->world);
}

static void take_step(struct run *r)
{
    static void (*const steps['z' - 'a' + 1])(struct run *) = {['b' - 'a'] = step_large_put,
                                                               ['d' - 'a'] = step_data,
                                                               ['e' - 'a'] = step_end,
                                                               ['f' - 'a'] = step_frame,
                                                               ['g' - 'a'] = step_pings,
                                                               ['h' - 'a'] = step_hold,
                                                               ['k' - 'a'] = step_empty_messages,
                                                               ['l' - 'a'] = step_leave,
                                                               ['m' - 'a'] = step_message,
                                                               ['n' - 'a'] = step_lose_leader,
                                                               ['o' - 'a'] = step_open,
                                                               ['p' - 'a'] = step_pause,
                                                               ['q' - 'a'] = step_drain,
                                                               ['r' - 'a'] = step_reset,
                                                               ['s' - 'a'] = step_settle,
                                                               ['t' - 'a'] = step_turn,
                                                               ['u' - 'a'] = step_unary,
                                                               ['w' - 'a'] = step_window,
                                                               ['z' - 'a'] = step_time};
    size_t at = (uint8_t)(input_byte(&r->input) - 'a') % (sizeof(steps) / sizeof(steps[0]));

    (steps[at] != NULL ? steps[at] : step_turn)(r);
}

static void check_calls_end(struct run *r)
{
    struct grpc_client *client = &r->client;

    client->socket->is_paused = r->world->node->ask.holds_requests = false;
    grpc_client_set_window(client, GRPC_CLIENT_WINDOW_LARGE);
    etcd_world_settle(r->world);
    grpc_client_check(client);
    if (r->has_sent_any_frame || client->socket->fd < 0 || client->has_goaway)
        return;
    for (size_t i = 0; i < client->call_count; i++) {
        const struct grpc_call *call = &client->calls[i];
        bool is_watch = call->method != NULL && call->method->outlives_input;

        if (call->has_sent_end && !is_watch && !call->is_canceled && !call->is_reset)
            dkv_assert(call->status != GRPC_NO_STATUS);
    }
}

/* Short responses count against etcd.max_response_bytes too.  One large revision may exceed it. */
static void check_held_bytes(const struct run *r)
{
    const struct etcd_server *server = r->world->server;
    size_t most = server->limits.response_bytes_max + CONNECTION_SHARE_BYTES, held = 0;

    for (const struct list *at = server->rpcs.next; at != &server->rpcs; at = at->next) {
        held += evbuffer_get_length(container_of(at, const struct rpc, link)->output);
        most += RPC_SHORT_RESPONSE_BYTES;
    }
    dkv_assert(held <= most || r->large_puts > 0);
}

/* A client without a token must not take the memory for the requests of others. */
static void check_input_without_token(const struct run *r)
{
    const struct list *rpcs = &r->world->server->rpcs;

    for (const struct list *at = rpcs->next; at != rpcs; at = at->next) {
        const struct rpc *rpc = container_of(at, const struct rpc, link);

        if (!rpc->has_ended && rpc->secret_kind == CREDENTIALS_NONE)
            dkv_assert(rpc->input.cap <= FREE_INPUT_BYTES);
    }
}

/* Otherwise a client that never reads could keep all others from sending large requests. */
static void check_stalled_client(struct run *r)
{
    const struct etcd_server *server = r->world->server;

    r->world->node->ask.holds_requests = false;
    etcd_world_settle(r->world);
    etcd_world_pass_time(r->world, server->limits.write_timeout_us);
    etcd_world_settle(r->world);
    dkv_assert(server->request_bytes == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct run r = {.input = {data, size}};
    unsigned options = input_byte(&r.input);

    r.world = etcd_world_new(options);
    grpc_client_init(&r.client, r.world,
                     (options & SMALL_WINDOW) != 0 ? 7 : GRPC_CLIENT_WINDOW_LARGE);
    for (unsigned i = 0; i < STEPS_MAX && r.input.len > 0; i++)
        take_step(&r);
    grpc_client_check(&r.client);
    check_held_bytes(&r);
    if ((options & ETCD_WORLD_ONLY_TOKENS) != 0)
        check_input_without_token(&r);
    if ((options & STALLS) != 0)
        check_stalled_client(&r);
    if ((options & CLOSES_AT_ONCE) == 0) {
        check_calls_end(&r);
        etcd_world_check_idle(r.world);
    }
    grpc_client_fini(&r.client);
    etcd_world_free(&r.world);
    return 0;
}
