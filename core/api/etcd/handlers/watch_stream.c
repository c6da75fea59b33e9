#include "api/etcd/handlers/watch_stream.h"

#include <stdlib.h>
#include <sys/random.h>

#include <event2/buffer.h>

#include "api/etcd/methods.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "service/auth/rights.h"
#include "service/read/revisions.h"

enum {
    /* Each of the stream's watches may add one revision to an output that is full. */
    OUTPUT_BYTES_MAX = 16 << 20,
    PROGRESS_REQUESTS_MAX = 64,
    /* So many watches of a stream are looked at in one step, and so many are freed. */
    STEP_WATCHES = 4096,
    STEP_FREES = 256
};

/* In service_watch.options, above the form of its events. */
enum { WANTS_PROGRESS = EVENTS_FORMS, MAY_FRAGMENT = 2 * EVENTS_FORMS };

static struct etcd_watch *watch_of(struct service_watch *base)
{
    return container_of(base, struct etcd_watch, base);
}

static struct watch_stream *stream_of(const struct etcd_watch *watch)
{
    return rpc_of(watch->base.op)->state;
}

/* --- the table --- */

static struct dkv_slice id_of(const struct kv_table_link *link)
{
    return (struct dkv_slice){&container_of(link, const struct etcd_watch, link)->id,
                              sizeof(int64_t)};
}

static uint64_t hash_of(const struct watch_stream *s, int64_t id)
{
    return kv_table_hash(&s->watches, (struct dkv_slice){&id, sizeof(id)});
}

struct etcd_watch *watch_stream_find(const struct watch_stream *s, int64_t id)
{
    struct kv_table_link *link =
        kv_table_find(&s->watches, hash_of(s, id), (struct dkv_slice){&id, sizeof(id)});

    return link == NULL ? NULL : container_of(link, struct etcd_watch, link);
}

static struct etcd_watch *first_of(const struct list *watches)
{
    dkv_assert(!list_is_empty(watches));
    return container_of(watches->next, struct etcd_watch, in_stream);
}

static void move_to(struct list *watches, struct etcd_watch *watch)
{
    list_remove(&watch->in_stream);
    list_push(watches, &watch->in_stream);
}

static void send_batch_of(struct watch_stream *s, const struct etcd_watch *watch)
{
    if (s->batch.watch_id == watch->id)
        events_batch_send(s->rpc, &s->batch);
}

void watch_stream_remove(struct watch_stream *s, struct etcd_watch *watch)
{
    send_batch_of(s, watch);
    kv_table_remove(&s->watches, &watch->link);
    list_remove(&watch->in_stream);
    service_watch_cancel(&watch->base);
    pool_add(&etcd_watches, s->rpc->holder, -1);
    watch_encoder_reset(&watch->encoder);
    rpc_set_state_bytes(s->rpc, s->batch.bytes);
    free(watch->held);
    free(watch);
}

/* A client of the gateway can send no further request, and Patroni overlooks a cancellation. */
void watch_stream_end_if_exhausted(struct watch_stream *s)
{
    struct rpc *rpc = s->rpc;
    bool is_gateway = rpc->share == NULL;

    if (is_gateway && !rpc->has_ended && s->watches.count == 0 && !rpc->is_busy &&
        rpc->input_taken == rpc->input_received)
        rpc_end(rpc, DKV_OK);
}

/* --- progress --- */

static void send_notice(struct watch_stream *s, int64_t id, uint64_t revision)
{
    Pb__WatchResponse notice = PB__WATCH_RESPONSE__INIT;

    notice.watch_id = id;
    events_batch_send(s->rpc, &s->batch);
    s->notice_revision = revision;
    rpc_respond(s->rpc, revision, &notice, NULL);
}

/* Clients resume after the revision of a notice, so it is never below the start of a watch. */
static void tell_progress(struct etcd_watch *watch)
{
    struct watch_stream *s = stream_of(watch);
    uint64_t at = service_watch_position(&watch->base);

    if (at > 0 && at >= s->notice_revision && at <= service_newest_revision(s->rpc->op.service))
        send_notice(s, watch->id, at);
}

static void on_progress(struct service_watch *base, uint64_t revision)
{
    (void)revision;
    if ((base->options & WANTS_PROGRESS) != 0 && !rpc_is_output_full(rpc_of(base->op)))
        tell_progress(watch_of(base));
}

static void on_fell_behind(struct service_watch *base)
{
    move_to(&stream_of(watch_of(base))->unchecked, watch_of(base));
}

/* Answers if all watches are synced.  None may be held.  Returns the number of steps that it took. */
static size_t answer_progress(struct watch_stream *s)
{
    uint64_t revision = service_synced_revision(s->rpc->op.service);
    uint64_t tokens_version = service_refresh_watch_rights(s->rpc->op.service);
    size_t steps = 0;

    /* The answer tells that no watched key has changed, which a revoked client must not learn. */
    if (tokens_version != s->tokens_version)
        list_splice(&s->unchecked, &s->synced);
    s->tokens_version = tokens_version;
    for (; !list_is_empty(&s->unchecked); steps++) {
        struct etcd_watch *watch = first_of(&s->unchecked);

        if (steps == STEP_WATCHES || !service_watch_is_synced(&watch->base))
            return steps;
        if (service_watch_keeps_rights(&watch->base))
            move_to(&s->synced, watch);
        else if (s->rpc->has_ended || s->watches.count == 0)
            return steps;
    }
    if (!list_is_empty(&s->paused) || revision == 0 || revision < s->progress_revision ||
        revision < s->notice_revision)
        return steps;
    for (; s->progress_requests > 0; s->progress_requests--, steps++)
        send_notice(s, NO_WATCH_ID, revision);
    return steps;
}

static void await_flush(struct watch_stream *s)
{
    if (!s->rpc->has_ended && list_is_empty(&s->in_awaiting))
        list_push(&s->rpc->server->awaiting_progress, &s->in_awaiting);
}

static bool is_batch_due(const struct watch_stream *s)
{
    const struct etcd_watch *watch =
        s->batch.bytes > 0 ? watch_stream_find(s, s->batch.watch_id) : NULL;

    return watch != NULL && (service_watch_is_synced(&watch->base) ||
                             s->rpc->server->now_us >= s->batch.deadline_us);
}

void etcd_watch_answer_progress(struct etcd_server *server)
{
    struct list awaiting;

    list_init(&awaiting);
    list_splice(&awaiting, &server->awaiting_progress);
    for (size_t steps = 0; !list_is_empty(&awaiting);) {
        struct watch_stream *s =
            container_of(list_pop(&awaiting), struct watch_stream, in_awaiting);

        if (is_batch_due(s)) {
            steps += 1 + s->batch.tail.len / RPC_SHORT_RESPONSE_BYTES;
            events_batch_send(s->rpc, &s->batch);
        }
        /* etcd does not answer for a stream without watches either. */
        if (s->watches.count == 0)
            s->progress_requests = 0;
        else if (s->progress_requests > 0 && list_is_empty(&s->held))
            steps += answer_progress(s);
        if (s->progress_requests > 0 || s->batch.bytes > 0)
            await_flush(s);
        if (steps >= STEP_WATCHES) {
            etcd_server_want_turn(server);
            break;
        }
    }
    list_splice(&awaiting, &server->awaiting_progress);
    list_splice(&server->awaiting_progress, &awaiting);
}

void watch_stream_request_progress(struct watch_stream *s)
{
    struct etcd_server *server = s->rpc->server;

    if (s->watches.count == 0)
        return;
    if (s->progress_requests == 0)
        s->progress_revision = service_newest_revision(server->service);
    await_flush(s);
    s->progress_requests += s->progress_requests < PROGRESS_REQUESTS_MAX;
}

/* --- events, and the end of a watch --- */

/* A revision that is larger than the limit must get through too.  A connection leaves as much memory
 * free as its backlog takes, but only while the write time-out ends a stream that blocks the others. */
static bool has_room(const struct rpc *rpc, size_t len)
{
    size_t half = etcd_responses.limit / 2, unsent = evbuffer_get_length(rpc->output);
    const struct overload_request request = {
        .amount = min_u64(len, half),
        .headroom = pool_is_scarce(&etcd_responses) ? rpc->holder->held[POOL_RESPONSES] : 0};

    if (unsent + len <= RPC_SHORT_RESPONSE_BYTES)
        return true;
    return unsent < OUTPUT_BYTES_MAX && pool_admits_request(&etcd_responses, rpc->holder, &request);
}

static enum service_delivery on_changes(struct service_watch *base, struct service_changes *changes)
{
    struct etcd_watch *watch = watch_of(base);
    struct watch_stream *s = stream_of(watch);
    bool may_fragment = (base->options & MAY_FRAGMENT) != 0;
    struct events events;

    if (s->rpc->has_ended)
        return SERVICE_TAKEN_PAUSE;
    if (watch->encoder.fragments == NULL && !has_room(s->rpc, changes->bytes)) {
        send_batch_of(s, watch);
        move_to(&s->unchecked, watch);
        return SERVICE_NOT_TAKEN;
    }
    /* Other threads must not count on the memory that the encoding is about to take. */
    if (changes->bytes > RPC_OUTPUT_HIGH)
        rpc_set_state_bytes(s->rpc, s->batch.bytes + changes->bytes);
    if (!events_pack(&watch->encoder, changes, base->options % EVENTS_FORMS, &events))
        return SERVICE_UNFINISHED;
    if (!service_watch_is_synced(base) &&
        events_batch_add(s->rpc, &s->batch, watch->id, changes->revision, events, may_fragment)) {
        await_flush(s);
    } else {
        send_batch_of(s, watch);
        events_send(s->rpc, watch->id, changes->revision, events, may_fragment);
    }
    watch_encoder_reset(&watch->encoder);
    if (changes->bytes > RPC_OUTPUT_HIGH)
        rpc_set_state_bytes(s->rpc, s->batch.bytes);
    if (s->rpc->has_ended || !rpc_is_output_full(s->rpc))
        return SERVICE_TAKEN;
    move_to(&s->paused, watch);
    rpc_await_room(s->rpc);
    return SERVICE_TAKEN_PAUSE;
}

static void resume(struct rpc *rpc)
{
    struct watch_stream *s = rpc->state;

    for (size_t i = 0; i < STEP_WATCHES && !list_is_empty(&s->paused); i++) {
        struct etcd_watch *watch = first_of(&s->paused);

        move_to(&s->unchecked, watch);
        service_watch_resume(&watch->base);
    }
    if (!list_is_empty(&s->paused))
        rpc_await_room(rpc);
}

/* After `no leader` a client gives up its watches, and after `server stopped` it resumes them. */
void watch_stream_end(struct watch_stream *s, int status)
{
    struct rpc *rpc = s->rpc;
    bool is_leaderless = rpc->requires_leader && etcd_server_is_leaderless(rpc->server);

    if (status != SERVICE_EUNAUTHENTICATED)
        status = is_leaderless ? DKV_EUNAVAIL : DKV_ECANCELED;
    rpc_end(rpc, status);
}

/* A stopping node ends one watch after the other.  The stream ends after the last. */
void watch_stream_end_watch(struct watch_stream *s, struct etcd_watch *watch, int status)
{
    int64_t id = watch->id;

    watch_stream_remove(s, watch);
    if (s->rpc->has_ended)
        return;
    if (status == SERVICE_ECOMPACTED)
        events_send_canceled(s->rpc, id, true, NULL);
    else if (status == SERVICE_EFORBIDDEN)
        events_cancel_for(s->rpc, id, status);
    else if (status != DKV_ECANCELED || s->watches.count == 0)
        watch_stream_end(s, status);
    watch_stream_end_if_exhausted(s);
}

static void on_ended(struct service_watch *base, int status)
{
    watch_stream_end_watch(stream_of(watch_of(base)), watch_of(base), status);
}

/* --- adding a watch --- */

static uint8_t options_of(const Pb__WatchCreate *request)
{
    unsigned form = request->prev_kv ? EVENTS_PREVIOUS : 0;

    for (size_t i = 0; i < request->n_filters; i++) {
        form |= request->filters[i] == PB__WATCH_CREATE__FILTER__NOPUT ? EVENTS_NO_PUT : 0;
        form |= request->filters[i] == PB__WATCH_CREATE__FILTER__NODELETE ? EVENTS_NO_DELETE : 0;
    }
    return (uint8_t)(form | (request->progress_notify ? WANTS_PROGRESS : 0) |
                     (request->fragment ? MAY_FRAGMENT : 0));
}

struct etcd_watch *watch_stream_add(struct watch_stream *s, const Pb__WatchCreate *request)
{
    /* The sweep of calls ends a stream that requires a leader. */
    static const struct service_watch_ops ops = {.changes = on_changes,
                                                 .progress = on_progress,
                                                 .ended = on_ended,
                                                 .fell_behind = on_fell_behind,
                                                 .has_custom_progress = true,
                                                 .outlives_leader = true};
    struct etcd_watch *watch = xcalloc(1, sizeof(*watch));

    watch->base =
        (struct service_watch){.op = &s->rpc->op, .ops = &ops, .options = options_of(request)};
    watch->id = request->watch_id != 0 ? request->watch_id : s->next_id++;
    list_push(&s->unchecked, &watch->in_stream);
    kv_table_add(&s->watches, hash_of(s, watch->id), &watch->link);
    pool_add(&etcd_watches, s->rpc->holder, 1);
    s->was_admitted = true;
    return watch;
}

/* --- the stream --- */

static void free_some(struct service_op *op, int status)
{
    struct watch_stream *s = rpc_of(op)->state;

    (void)status;
    list_splice(&s->unchecked, &s->synced);
    list_splice(&s->unchecked, &s->paused);
    list_splice(&s->unchecked, &s->held);
    for (size_t i = 0; i < STEP_FREES && s->watches.count > 0; i++)
        watch_stream_remove(s, first_of(&s->unchecked));
    rpc_end(s->rpc, SERVICE_EGONE);
}

/* The call stays until its last watch is freed, because it has an operation under way. */
static void stop(struct rpc *rpc)
{
    struct watch_stream *s = rpc->state;

    list_remove(&s->in_awaiting);
    if (s->watches.count > 0 && rpc->op.done == NULL)
        service_defer_cleanup(&rpc->op, free_some);
}

static void fini(struct rpc *rpc)
{
    struct watch_stream *s = rpc->state;

    dkv_assert(s->watches.count == 0 && s->batch.bytes == 0);
    kv_table_fini(&s->watches);
}

struct watch_stream *watch_stream_open(struct rpc *rpc)
{
    static const struct rpc_hooks hooks = {.has_room = resume, .stop = stop, .fini = fini};
    struct watch_stream *s = rpc_add_state(rpc, sizeof(*s), &hooks);
    uint64_t hash_key[2];
    ssize_t got = getrandom(hash_key, sizeof(hash_key), 0);

    dkv_assert(got == sizeof(hash_key));
    s->rpc = rpc;
    s->was_admitted = !service_requires_tokens(rpc->op.service);
    kv_table_init(&s->watches, hash_key, id_of);
    list_init(&s->synced);
    list_init(&s->unchecked);
    list_init(&s->paused);
    list_init(&s->held);
    list_init(&s->in_awaiting);
    return s;
}
