/* The life of a call, its responses, and the memory that they hold. */
#include "api/etcd/wire/rpc.h"

#include <event2/buffer.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/etcd/wire/routes.h"
#include "api/etcd/limit_log.h"
#include "api/meter.h"
#include "base/mem.h"
#include "api/rest/api.h"
#include "base/slowlog.h"
#include "http/http.h"
#include "service/op.h"
#include "service/read/revisions.h"
#include "service/service.h"
#include "service/watch/watch.h"

enum { SPARE_MAX = 256, DRAIN_STREAMS_US = 2 * 1000 * 1000, TURN_US = 2 * 1000 };

/* --- what the service asks --- */

static const struct rpc *owner_of(const struct service_op *op)
{
    return container_of(op, const struct rpc, op);
}

static const char *peer(const struct service_op *op)
{
    const struct rpc *rpc = owner_of(op);

    return rpc->transport != NULL ? rpc->transport->client(rpc).address : "";
}

static bool is_connected(const struct service_op *op)
{
    return owner_of(op)->transport != NULL && !owner_of(op)->has_ended;
}

static uint64_t age_us(const struct service_op *op)
{
    return owner_of(op)->server->clock_us() - owner_of(op)->since_us;
}

static void retire_if_over(struct rpc *rpc)
{
    rpc__count_bytes(rpc);
    if (rpc->transport != NULL || !rpc->is_released)
        return;
    list_remove(&rpc->in_due);
    list_remove(&rpc->link);
    list_push(&rpc->server->over, &rpc->link);
}

static void release(struct service_op *op)
{
    struct rpc *rpc = rpc_of(op);

    if (rpc->hooks != NULL && rpc->hooks->fini != NULL)
        rpc->hooks->fini(rpc);
    rpc->hooks = NULL;
    rpc->state_bytes = 0;
    message_arena_reset(&rpc->arena, 0);
    buf_fini(&rpc->input);
    rpc->input_offset = 0;
    rpc__set_in_flight(rpc, false);
    rpc->is_released = true;
    rpc->server->canceled -= rpc->transport == NULL;
    retire_if_over(rpc);
}

/* A read that waits for the deletes of expired keys ends by itself, so it stays in flight. */
static bool park(struct service_op *op)
{
    struct rpc *rpc = rpc_of(op);

    if (rpc->method->may_park || op->is_write)
        return rpc_park(rpc);
    rpc_note_progress(rpc);
    return true;
}

static const struct service_front_end front_end = {.overwrites_candidates = true,
                                                   .credentials = rpc__credentials,
                                                   .peer = peer,
                                                   .connection = rpc__connection,
                                                   .is_connected = is_connected,
                                                   .age_us = age_us,
                                                   .release = release,
                                                   .park = park};

/* --- the beginning --- */

struct rpc *rpc_new(struct etcd_server *server, const struct rpc_transport *transport,
                    void *channel, struct rpc_share *share, struct pool_holder *holder)
{
    struct rpc *rpc;

    if (!rpc__may_open(server, share, holder))
        return NULL;
    if (server->spare_count > 0) {
        rpc = container_of(list_pop(&server->spare), struct rpc, link);
        server->spare_count--;
    } else {
        rpc = xmalloc(sizeof(*rpc));
        rpc->output = message_buffer_new();
        rpc->arena.chunks = NULL;
        message_arena_reset(&rpc->arena, 0);
    }
    memset(rpc, 0, offsetof(struct rpc, op));
    rpc->server = server;
    rpc->transport = transport;
    rpc->channel = channel;
    rpc->share = share;
    rpc->holder = holder;
    holder->references++;
    rpc->window_end = RPC_FIRST_WINDOW_BYTES;
    rpc->began_us = rpc->since_us = rpc->input_us = server->now_us;
    list_init(&rpc->in_due);
    list_init(&rpc->in_channel);
    list_init(&rpc->in_lane);
    list_push(&server->rpcs, &rpc->link);
    server->rpc_count++;
    service_op_init(&rpc->op, server->service, &front_end);
    rpc__count_bytes(rpc);
    return rpc;
}

bool rpc_begin(struct rpc *rpc, const struct rpc_method *method)
{
    dkv_assert(rpc->method == NULL);
    rpc->method = method;
    if (method->may_park)
        rpc__keep_certificate(rpc);
    if (rpc->requires_leader && etcd_server_is_leaderless(rpc->server))
        return rpc_goes_on(rpc, DKV_EUNAVAIL);
    (void)rpc_goes_on(rpc, rpc__admit(rpc));
    return !rpc->has_ended;
}

static unsigned method_index(const struct rpc *rpc)
{
    return (unsigned)(rpc->method - rpc->server->routes->methods);
}

void rpc_meter(const struct rpc *rpc, enum meter_etcd_count count, uint64_t n)
{
    meter_add_etcd(api_meter(rpc->server->api), method_index(rpc), count, n);
}

void *rpc_add_state(struct rpc *rpc, size_t size, const struct rpc_hooks *hooks)
{
    dkv_assert(rpc->state == NULL && !rpc->is_closed);
    rpc->hooks = hooks;
    rpc->state = xcalloc(1, size);
    return rpc->state;
}

/* --- the end --- */

static void keep_if_slow(const struct rpc *rpc, uint64_t elapsed_us)
{
    const char *path = rpc->method->path != NULL ? rpc->method->path : rpc->method->url;
    uint64_t slow_us = rpc->server->limits.slow_request_us;
    struct slow_entry entry;

    if (slow_us == 0 || elapsed_us < slow_us)
        return;
    entry = (struct slow_entry){
        .kind = SLOW_REQUEST,
        .duration_us = elapsed_us,
        .bytes = rpc->input_received,
        .request = {.method = "POST",
                    .status = rpc->code == GRPC_CANCELED ? 0 : etcd_codes[rpc->code].http_status}};
    slowlog_set_path(&entry.request, (const uint8_t *)path, strlen(path));
    slowlog_add(&entry);
}

static void count_call(const struct rpc *rpc)
{
    const struct rpc_method *method = rpc->method;
    uint64_t elapsed_us = UINT64_MAX;

    if (method->kind == RPC_UNARY && !rpc->is_parked) {
        elapsed_us = rpc->server->clock_us() - rpc->began_us;
        keep_if_slow(rpc, elapsed_us);
    }
    meter_count_etcd_call(api_meter(rpc->server->api), method_index(rpc), rpc->code,
                          method->is_data, rpc->op.is_write, elapsed_us);
}

/* An operation that is under way brings the call here again, through rpc_goes_on. */
static void close_op(struct rpc *rpc)
{
    if (!rpc->is_closed && rpc->hooks != NULL && rpc->hooks->stop != NULL)
        rpc->hooks->stop(rpc);
    if (rpc->is_closed || rpc->op.done != NULL)
        return;
    rpc->is_closed = true;
    service_op_close(&rpc->op);
}

static void end_with(struct rpc *rpc, enum grpc_code code)
{
    if (!rpc->has_ended) {
        rpc->has_ended = true;
        rpc->code = code;
        rpc__leave_queue(rpc);
        if (rpc->method != NULL)
            count_call(rpc);
        rpc__log_end(rpc);
        if (rpc->transport != NULL)
            rpc->transport->wake(rpc);
    }
    close_op(rpc);
}

void rpc_fail(struct rpc *rpc, enum grpc_code code, const char *format, ...)
{
    va_list arguments;

    dkv_assert(code != GRPC_OK);
    va_start(arguments, format);
    if (!rpc->has_ended)
        (void)vsnprintf(rpc->text, sizeof(rpc->text), format, arguments);
    va_end(arguments);
    end_with(rpc, code);
}

struct etcd_error rpc_error_of(const struct rpc *rpc, int status)
{
    enum service_credentials_kind shown;

    /* For a read it means that this node is behind, so the client should try another. */
    if (status == DKV_EUNCERTAIN && !rpc->op.is_write)
        return etcd_error_of(DKV_ECANCELED);
    if (status != SERVICE_EUNAUTHENTICATED)
        return etcd_error_of(status);
    /* To etcd the name in a certificate is a user, who may lack all rights. */
    shown = rpc__credentials(&rpc->op).kind;
    if (shown == CREDENTIALS_CERTIFICATE)
        return etcd_error_of(SERVICE_EFORBIDDEN);
    return etcd_error_of(shown == CREDENTIALS_NONE ? ETCD_ENO_USER : status);
}

/* Whether it is a stream of watches or an Observe that has been admitted. */
static bool is_watching(const struct rpc *rpc)
{
    return rpc->method->outlives_input ? rpc->state != NULL
                                       : rpc->method->kind == RPC_SERVER_STREAM && rpc->is_parked;
}

void rpc_end(struct rpc *rpc, int status)
{
    struct etcd_error error;

    if (status == DKV_OK) {
        end_with(rpc, GRPC_OK);
        return;
    }
    /* Clients resume a watch after `server stopped`, but never after status 8. */
    if (status == DKV_ENOMEM && rpc->method != NULL && rpc->method->outlives_input)
        status = DKV_ECANCELED;
    etcd_log_limit(rpc->op.service, status);
    error = rpc_error_of(rpc, status);
    /* Clients log in again and resume a watch after status 14, and give it up after any other. */
    if (status == SERVICE_EUNAUTHENTICATED && is_watching(rpc))
        error.code = GRPC_UNAVAILABLE;
    /* The statuses after which clients retry stay as they are. */
    if (rpc->method != NULL && rpc->method->is_recipe &&
        (error.code == GRPC_INVALID_ARGUMENT || error.code == GRPC_NOT_FOUND ||
         error.code == GRPC_PERMISSION_DENIED))
        error.code = GRPC_UNKNOWN;
    rpc_fail(rpc, error.code, "%s", error.text);
}

bool rpc_goes_on(struct rpc *rpc, int status)
{
    if (status == DKV_OK && !rpc->has_ended && rpc->transport != NULL)
        return true;
    if (!rpc_retry_with_tokens(rpc, status))
        rpc_end(rpc, rpc->transport == NULL || rpc->has_ended ? SERVICE_EGONE : status);
    return false;
}

void rpc_detach(struct rpc *rpc)
{
    dkv_assert(rpc->transport != NULL);
    rpc__leave_queue(rpc);
    rpc->server->canceled += !rpc->is_released;
    if (rpc->share != NULL)
        rpc->share->cancellations += !rpc->is_released;
    rpc->share = NULL;
    rpc->transport = NULL;
    rpc->channel = NULL;
    list_remove(&rpc->in_channel);
    (void)evbuffer_drain(rpc->output, evbuffer_get_length(rpc->output));
    if (!rpc->has_ended)
        rpc_schedule(rpc);
    retire_if_over(rpc);
}

/* --- responses --- */

Pb__Header *rpc_header(const struct rpc *rpc, uint64_t revision, Pb__Header *header_out)
{
    bool has_revision = revision != 0 || service_is_settled(rpc->op.service);
    struct service_header known = service_header(rpc->op.service);

    revision = service_header_revision(
        rpc->op.service, revision != 0 ? revision : service_newest_revision(rpc->op.service));
    pb__header__init(header_out);
    header_out->cluster_id = known.cluster_id;
    header_out->member_id = known.member_id;
    /* Clients take 0 for "the newest". */
    if (has_revision)
        header_out->revision = revision > 0 ? (int64_t)revision : 1;
    header_out->raft_term = known.term;
    return header_out;
}

/* False: the call has ended.  Otherwise the caller appends the rest of the message. */
static bool begin_message(struct rpc *rpc, const void *message, size_t rest_len)
{
    size_t len = rest_len + (message != NULL ? protobuf_c_message_get_packed_size(message) : 0);
    uint8_t prefix[RPC_PREFIX_BYTES];

    if (!rpc_goes_on(rpc, rpc__may_send(rpc, len) ? DKV_OK : DKV_ENOMEM))
        return false;
    if (evbuffer_get_length(rpc->output) == 0)
        rpc->output_us = rpc->server->now_us;
    rpc_meter(rpc, METER_SENT_BYTES, len);
    rpc_put_prefix(prefix, len);
    message_add_bytes(rpc->output, prefix, sizeof(prefix));
    if (message != NULL)
        message_add(rpc->output, message);
    return true;
}

static void end_message(struct rpc *rpc)
{
    if (rpc->method->kind == RPC_UNARY) {
        rpc->state_bytes = 0;
        end_with(rpc, GRPC_OK);
    } else {
        rpc->transport->wake(rpc);
    }
    rpc__count_bytes(rpc);
}

void rpc_send(struct rpc *rpc, const void *message, struct evbuffer *fields)
{
    if (!begin_message(rpc, message, fields != NULL ? evbuffer_get_length(fields) : 0))
        return;
    if (fields != NULL)
        message_move(rpc->output, fields);
    end_message(rpc);
}

void rpc_send_with_bytes(struct rpc *rpc, const void *message, struct dkv_slice fields)
{
    if (!begin_message(rpc, message, fields.len))
        return;
    message_add_bytes(rpc->output, fields.data, fields.len);
    end_message(rpc);
}

void rpc_respond(struct rpc *rpc, uint64_t revision, void *message, struct evbuffer *fields)
{
    const ProtobufCFieldDescriptor *first = ((ProtobufCMessage *)message)->descriptor->fields;
    Pb__Header header, **place = (Pb__Header **)(void *)((char *)message + first->offset);

    dkv_assert(first->descriptor == &pb__header__descriptor);
    *place = rpc_header(rpc, revision, &header);
    rpc_send(rpc, message, fields);
    *place = NULL;
}

void rpc_send_header(struct rpc *rpc, uint64_t revision)
{
    rpc_respond(rpc, revision, &(Pb__HeaderResponse)PB__HEADER_RESPONSE__INIT, NULL);
}

/* --- waiting --- */

bool rpc_is_output_full(const struct rpc *rpc)
{
    return evbuffer_get_length(rpc->output) >= RPC_OUTPUT_HIGH;
}

void rpc_schedule(struct rpc *rpc)
{
    if (!list_is_empty(&rpc->in_due) || (rpc->transport == NULL && rpc->is_released))
        return;
    list_push(&rpc->server->due, &rpc->in_due);
    etcd_server_want_turn(rpc->server);
}

void rpc_await_room(struct rpc *rpc)
{
    rpc->awaits_room = true;
    /* A client that does not read must not take the places of others. */
    if (rpc->op.done == NULL)
        rpc__set_in_flight(rpc, false);
    rpc__count_bytes(rpc);
    if (!rpc_is_output_full(rpc))
        rpc_schedule(rpc);
}

/* The end of the input waits for room as its requests do. */
static bool has_input(const struct rpc *rpc)
{
    return rpc->input.len > 0 || (rpc->has_input_ended && !rpc->method->outlives_input);
}

void rpc_output_taken(struct rpc *rpc)
{
    rpc->output_us = rpc->server->now_us;
    rpc__count_bytes(rpc);
    if (!rpc->has_ended && !rpc_is_output_full(rpc) &&
        (rpc->awaits_room || (has_input(rpc) && !rpc->is_busy)))
        rpc_schedule(rpc);
}

void rpc_note_progress(struct rpc *rpc)
{
    rpc->since_us = rpc->server->clock_us();
}

void rpc_note_record(struct rpc *rpc, uint64_t number, size_t value_len)
{
    enum { RECORDS_PER_PROGRESS = 128, LARGE_VALUE_BYTES = 4096 };

    if (number % RECORDS_PER_PROGRESS == 0 || value_len >= LARGE_VALUE_BYTES)
        rpc_note_progress(rpc);
}

void rpc_yield(struct rpc *rpc, service_done_fn *then)
{
    rpc_note_progress(rpc);
    service_fill_turn(rpc->op.service);
    service_defer(&rpc->op, then);
}

static void run(struct rpc *rpc)
{
    if (rpc->transport != NULL && rpc->transport->turn != NULL)
        rpc->transport->turn(rpc);
    if (rpc->has_ended || !rpc_goes_on(rpc, DKV_OK))
        return;
    if (rpc->must_restart) {
        rpc__restart(rpc);
    } else if (rpc->awaits_room && !rpc_is_output_full(rpc)) {
        rpc->awaits_room = false;
        rpc__set_in_flight(rpc, rpc->is_busy);
        rpc_note_progress(rpc);
        rpc->hooks->has_room(rpc);
    }
    rpc__take_input(rpc);
}

/* Calls that schedule themselves again wait for the next turn. */
void rpc_run_due(struct etcd_server *server)
{
    uint64_t until_us = server->clock_us() + TURN_US;
    struct list due, *node;

    list_init(&due);
    list_splice(&due, &server->due);
    while ((node = list_pop(&due)) != NULL) {
        run(container_of(node, struct rpc, in_due));
        if (server->clock_us() >= until_us)
            break;
    }
    list_splice(&due, &server->due);
    list_splice(&server->due, &due);
    if (!list_is_empty(&server->due))
        etcd_server_want_turn(server);
}

void rpc_run_queued(struct etcd_server *server)
{
    uint64_t until_us = server->clock_us() + TURN_US;
    struct rpc *rpc;

    while (server->clock_us() < until_us && (rpc = rpc__dequeue(server)) != NULL) {
        /* The wait does not count against the client. */
        rpc->since_us = rpc->input_us = server->now_us;
        if (rpc->must_restart)
            rpc__restart(rpc);
        else
            rpc__take_input(rpc);
    }
}

/* --- time --- */

/* Watches get their last progress notices over several turns. */
static bool is_stream_drained(const struct rpc *rpc)
{
    return rpc->server->draining_us != 0 &&
           (!rpc->method->outlives_input || service_watch_count(rpc->op.service) == 0);
}

static void sweep_call(struct rpc *rpc, bool is_leaderless)
{
    const struct etcd_server *server = rpc->server;
    enum rpc_kind kind = rpc->method != NULL ? rpc->method->kind : RPC_UNARY;
    bool is_drained =
        server->draining_us != 0 && server->now_us - server->draining_us >= DRAIN_STREAMS_US;

    if (rpc->transport == NULL)
        return;
    if (rpc__must_drop_output(rpc) || (is_drained && rpc->has_ended))
        rpc->transport->reset(rpc);
    else if (rpc->has_ended)
        return;
    else if (rpc__is_past_deadline(rpc))
        rpc__end_for_deadline(rpc);
    else if (rpc__is_input_late(rpc))
        rpc_end(rpc, ETCD_ESLOW_REQUEST);
    else if ((kind == RPC_BIDIRECTIONAL || (kind == RPC_SERVER_STREAM && rpc->is_parked)) &&
             rpc->requires_leader && is_leaderless)
        rpc_end(rpc, DKV_EUNAVAIL);
    else if (kind == RPC_BIDIRECTIONAL ? is_drained || is_stream_drained(rpc)
                                       : is_drained && !rpc->op.is_write)
        rpc_end(rpc, DKV_ECANCELED);
}

/* Each call moves to the end of the list, so the next turn goes on with the first. */
void rpc_continue_sweep(struct etcd_server *server)
{
    bool is_leaderless = etcd_server_is_leaderless(server);
    uint64_t until_us = server->clock_us() + TURN_US;

    for (; server->unswept > 0 && !list_is_empty(&server->rpcs); server->unswept--) {
        struct list *node = server->rpcs.next;

        list_remove(node);
        list_push(&server->rpcs, node);
        sweep_call(container_of(node, struct rpc, link), is_leaderless);
        if (server->clock_us() >= until_us) {
            etcd_server_want_turn(server);
            return;
        }
    }
    server->unswept = 0;
}

void rpc_sweep(struct etcd_server *server)
{
    server->unswept = server->rpc_count;
    rpc_continue_sweep(server);
}

/* --- freeing --- */

static void free_call(struct rpc *rpc)
{
    evbuffer_free(rpc->output);
    free(rpc);
}

void rpc_recycle(struct etcd_server *server)
{
    FOR_EACH (rpc, rpc, &server->over, link) {
        list_remove(&rpc->link);
        server->rpc_count--;
        rpc_wipe_secret(rpc);
        pool_holder_unref(rpc->holder);
        free(rpc->state);
        free(rpc->certificate);
        free(rpc->common_name);
        if (server->spare_count == SPARE_MAX) {
            free_call(rpc);
            continue;
        }
        server->spare_count++;
        list_push_front(&server->spare, &rpc->link);
    }
}

void rpc_close_all(struct etcd_server *server)
{
    struct list *node;

    while ((node = list_pop(&server->due)) != NULL)
        run(container_of(node, struct rpc, in_due));
    dkv_assert(list_is_empty(&server->rpcs));
    rpc_recycle(server);
    FOR_EACH (rpc, rpc, &server->spare, link)
        free_call(rpc);
}
