/* Watch/Watch: the requests of one stream.
 *
 * A watch starts after a read barrier, which keeps earlier writes out of a watch of the present, and
 * brings the newest rights.  One barrier serves all requests that had arrived when it began.
 *
 * Go's client resumes its watches one at a time, each when the last is confirmed.  So a watch with a
 * start revision is confirmed at once if this node sees no reason to refuse it, and is then held
 * until a barrier has passed.  Everything else about it is decided when it starts. */
#include <stdlib.h>
#include <string.h>

#include "api/etcd/handlers/keys.h"
#include "api/etcd/handlers/watch_stream.h"
#include "api/etcd/methods.h"
#include "base/mem.h"
#include "kv/txn.h"
#include "overload/warning.h"
#include "service/barrier.h"
#include "service/read/revisions.h"

enum {
    TURN_REQUESTS = 1024, /* of all streams; the start of a held watch counts as one */
    ID_TRIES = 64
};

/* --- waiting --- */

/* The call has one op, for which a request may have to wait while the held watches use it. */
static bool is_op_in_use(const struct watch_stream *s)
{
    return s->rpc->op.done != NULL;
}

static void serve_held(struct watch_stream *s);
static bool start_held(struct watch_stream *s);

static void go_on(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);
    struct watch_stream *s = rpc->state;

    if (!rpc_goes_on(rpc, DKV_OK))
        return;
    if (status != DKV_OK)
        watch_stream_end(s, status);
    else if (!rpc->is_busy)
        serve_held(s);
    else if (start_held(s))
        etcd_watch(rpc);
}

/* A watch waits for a leader as long as it takes.  The sweep ends a stream that requires one. */
static void on_settled(struct service_op *op, int status)
{
    rpc_note_progress(rpc_of(op));
    go_on(op, status == DKV_EUNCERTAIN ? DKV_OK : status);
}

static void on_barrier(struct service_op *op, int status)
{
    struct watch_stream *s = rpc_of(op)->state;

    s->barrier_input = s->asked_input;
    go_on(op, status);
}

static void ask_barrier(struct watch_stream *s)
{
    s->asked_input = s->rpc->input_received;
    service_try_barrier(&s->rpc->op, on_barrier);
}

/* False: go_on follows. */
static bool take_budget(struct watch_stream *s)
{
    if (++s->rpc->server->watch_requests <= TURN_REQUESTS)
        return true;
    if (!is_op_in_use(s))
        rpc_yield(s->rpc, go_on);
    return false;
}

/* --- checking a request --- */

/* In etcd's words; NULL if the request is valid. */
static const char *fault_of(const struct watch_stream *s, const Pb__WatchCreate *request)
{
    struct dkv_slice end = message_slice(request->range_end);

    if (request->start_revision < 0)
        return etcd_error_of(SERVICE_ECOMPACTED).text;
    if (end.len > 0 && (end.len > 1 || request->range_end.data[0] != 0) &&
        kv_key_compare(message_slice(request->key), end) >= 0)
        return "mvcc: watcher range is empty";
    if (request->watch_id == NO_WATCH_ID)
        return "dkv: the watch ID -1 stands for all watches of a stream";
    if (request->watch_id != 0 && watch_stream_find(s, request->watch_id) != NULL)
        return "mvcc: duplicate watch ID provided on the WatchStream";
    return NULL;
}

/* The client may have chosen the next ids itself.  False: next_id is not known to be free yet. */
static bool skip_used_ids(struct watch_stream *s)
{
    for (size_t i = 0; i < ID_TRIES; i++, s->next_id++) {
        if (watch_stream_find(s, s->next_id) == NULL)
            return true;
    }
    return false;
}

/* A refusal stands only if the last barrier has reached a leader. */
static int authorize_finally(struct watch_stream *s, const struct kv_range *keys)
{
    struct service_op *op = &s->rpc->op;
    int status = service_watch_authorize(&(struct service_watch){.op = op}, keys);

    return op->is_stale && service_doubts_refusal(op, status) ? SERVICE_ETOKENS_BEHIND : status;
}

/* --- starting a watch --- */

static bool is_compacted(const struct service *service, uint64_t after)
{
    return after + 1 < service_compacted_revision(service);
}

static int start_watch(struct etcd_watch *watch, const struct service_watch_scope *scope,
                       uint64_t after)
{
    const struct service *service = watch->base.op->service;

    if (!scope->was_synced && is_compacted(service, after))
        return SERVICE_ECOMPACTED;
    return service_watch_start(&watch->base, scope, service_skip_unchanged(service, after));
}

static void send_created(struct watch_stream *s, int64_t id, uint64_t revision)
{
    Pb__WatchResponse response = PB__WATCH_RESPONSE__INIT;

    response.watch_id = id;
    response.created = true;
    rpc_log_request(s->rpc, GRPC_OK);
    rpc_respond(s->rpc, revision, &response, NULL);
}

static void start(struct watch_stream *s, const Pb__WatchCreate *request, struct kv_range keys)
{
    uint64_t newest = service_newest_revision(s->rpc->op.service);
    uint64_t after = request->start_revision > 0 ? (uint64_t)request->start_revision - 1 : newest;
    struct etcd_watch *watch = watch_stream_add(s, request);
    int status = start_watch(watch, &(struct service_watch_scope){.keys = keys}, after);

    /* The start checks the rights again, and another thread may have revoked them just now.  Go's
     * client ignores the cancellation of a watch that was not confirmed, and goes on waiting. */
    if (status == DKV_OK || status == SERVICE_ECOMPACTED || status == SERVICE_EFORBIDDEN)
        send_created(s, watch->id, newest);
    if (status != DKV_OK)
        watch_stream_end_watch(s, watch, status);
}

/* --- held watches --- */

/* A first watch gains nothing, and the gateway sends all its requests with that.  An answer to a
 * progress request waits for all held watches, so their number must fall meanwhile. */
static bool may_hold(struct watch_stream *s, const Pb__WatchCreate *request,
                     const struct kv_range *keys)
{
    if (request->start_revision <= 0 || s->barrier_input == 0 || s->progress_requests > 0)
        return false;
    return fault_of(s, request) == NULL && pool_admits(&etcd_watches, s->rpc->holder, 1) &&
           (request->watch_id != 0 || skip_used_ids(s)) &&
           service_watch_is_allowed(&(struct service_watch){.op = &s->rpc->op}, keys);
}

static struct dkv_slice copy_to(uint8_t *bytes, struct dkv_slice from)
{
    if (from.len > 0)
        memcpy(bytes, from.data, from.len);
    return (struct dkv_slice){bytes, from.len};
}

static void hold(struct watch_stream *s, const Pb__WatchCreate *request, struct kv_range keys)
{
    const struct service *service = s->rpc->op.service;
    uint64_t newest = service_newest_revision(service);
    struct held_request *held = xmalloc(sizeof(*held) + keys.key.len + keys.end.len);
    struct etcd_watch *watch = watch_stream_add(s, request);

    held->input = s->rpc->input_taken;
    held->after = (uint64_t)request->start_revision - 1;
    if (!is_compacted(service, held->after))
        held->after = service_skip_unchanged(service, held->after);
    held->scope =
        (struct service_watch_scope){.keys = {keys.kind, copy_to(held->bytes, keys.key),
                                              copy_to(held->bytes + keys.key.len, keys.end)},
                                     .was_synced = held->after >= newest};
    watch->held = held;
    list_remove(&watch->in_stream);
    list_push(&s->held, &watch->in_stream);
    send_created(s, watch->id, newest);
}

static void release(struct watch_stream *s, struct etcd_watch *watch)
{
    struct held_request *held = watch->held;
    int status = authorize_finally(s, &held->scope.keys);

    list_remove(&watch->in_stream);
    list_push(&s->unchecked, &watch->in_stream);
    if (status == DKV_OK)
        status = start_watch(watch, &held->scope, held->after);
    watch->held = NULL;
    free(held);
    if (status != DKV_OK)
        watch_stream_end_watch(s, watch, status);
}

/* Starts those that a barrier has followed.  False: the call has ended, or go_on follows. */
static bool start_held(struct watch_stream *s)
{
    while (!s->rpc->has_ended && !list_is_empty(&s->held)) {
        struct etcd_watch *watch = container_of(s->held.next, struct etcd_watch, in_stream);

        if (watch->held->input > s->barrier_input)
            break;
        if (!service_is_settled(s->rpc->op.service)) {
            service_await_settled(&s->rpc->op, on_settled);
            return false;
        }
        if (!take_budget(s))
            return false;
        release(s, watch);
    }
    return !s->rpc->has_ended;
}

static void serve_held(struct watch_stream *s)
{
    if (!is_op_in_use(s) && start_held(s) && !list_is_empty(&s->held))
        ask_barrier(s);
}

/* --- requests --- */

/* False: the request is tried again when the watch can start. */
static bool start_or_wait(struct watch_stream *s, const Pb__WatchCreate *request,
                          struct kv_range keys)
{
    struct rpc *rpc = s->rpc;

    if (!service_is_settled(rpc->op.service) || rpc->input_taken > s->barrier_input) {
        service_await_settled(&rpc->op, on_settled);
    } else if (request->watch_id == 0 && !skip_used_ids(s)) {
        rpc_yield(rpc, go_on);
    } else {
        start(s, request, keys);
        return true;
    }
    return false;
}

/* False: the request waits. */
static bool start_or_refuse(struct watch_stream *s, const Pb__WatchCreate *request,
                            struct kv_range keys)
{
    struct rpc *rpc = s->rpc;
    const char *fault = fault_of(s, request);
    int status = authorize_finally(s, &keys);

    if (status == DKV_OK && !overload_admit_or_log(&etcd_watches, rpc->holder, 1))
        status = ETCD_ETOO_MANY_WATCHES;
    /* A client sends new credentials only on a new stream. */
    if (status == SERVICE_ETOKENS_BEHIND ||
        (status == SERVICE_EUNAUTHENTICATED && s->was_admitted)) {
        watch_stream_end(s, status);
    } else if (status != DKV_OK) {
        rpc_log_request(rpc, rpc_error_of(rpc, status).code);
        events_cancel_for(rpc, NO_WATCH_ID, status);
    } else if (fault != NULL) {
        rpc_log_request(rpc, GRPC_INVALID_ARGUMENT);
        events_send_canceled(rpc, NO_WATCH_ID, false, fault);
    } else {
        return start_or_wait(s, request, keys);
    }
    return true;
}

/* False: the request waits. */
static bool create(struct watch_stream *s, Pb__WatchCreate *request)
{
    struct rpc *rpc = s->rpc;
    struct kv_range keys = etcd_keys(&request->key, &request->range_end, KV_KEY_BYTES_MAX);
    bool needs_barrier = rpc->input_taken > s->barrier_input && service_is_settled(rpc->op.service);

    if (needs_barrier && may_hold(s, request, &keys)) {
        hold(s, request, keys);
        return true;
    }
    if (is_op_in_use(s))
        return false;
    if (!needs_barrier)
        return start_or_refuse(s, request, keys);
    ask_barrier(s);
    return false;
}

static void cancel(struct watch_stream *s, int64_t id)
{
    struct etcd_watch *watch = watch_stream_find(s, id);

    if (watch == NULL)
        return;
    watch_stream_remove(s, watch);
    events_send_canceled(s->rpc, id, false, NULL);
}

void etcd_watch(struct rpc *rpc)
{
    const Pb__WatchRequest *request = rpc->request;
    struct watch_stream *s = rpc->state != NULL ? rpc->state : watch_stream_open(rpc);

    if (!take_budget(s))
        return;
    if (request->kind_case == PB__WATCH_REQUEST__KIND_CANCEL_REQUEST)
        cancel(s, request->cancel_request->watch_id);
    else if (request->kind_case == PB__WATCH_REQUEST__KIND_PROGRESS_REQUEST)
        watch_stream_request_progress(s);
    else if (request->kind_case == PB__WATCH_REQUEST__KIND_CREATE_REQUEST &&
             !create(s, request->create_request))
        return;
    rpc_next(rpc);
    serve_held(s);
    watch_stream_end_if_exhausted(s);
}
