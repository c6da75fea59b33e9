#include "host_service.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/blob.h"
#include "base/mem.h"
#include "host.h"
#include "kv/txn.h"
#include "replica/identity/identity.h"
#include "replica/stats.h"

enum { SWEEP_US = 250 * 1000, READS_MAX = 512, IDEMPOTENCY_TTL_MS = 300 * 1000 };

static struct host_service *of_backend(struct service_backend *backend)
{
    return container_of(backend, struct host_service, backend);
}

/* --- requests --- */

static void give_back(struct request_origin *origin, struct request *request)
{
    struct host_service *s = container_of(origin, struct host_service, origin);

    if (s->hooks.answered != NULL)
        s->hooks.answered(s->hooks.ctx, request);
    if (s->hooks.holds_answers && !s->is_stopping)
        list_push(&s->answers, &request->link);
    else
        request->done(request);
}

void host_service_forward(struct host_service *s, struct request *request)
{
    request->origin = &s->origin;
    replica_ask(s->host->replica, request);
}

void host_service_answer(struct request *request, int status)
{
    if (request->kind == REQUEST_WRITE)
        blob_unref(container_of(request, struct request_write, head)->command);
    request->status = status;
    request->done(request);
}

static void ask(struct service_backend *backend, struct request *request)
{
    struct host_service *s = of_backend(backend);

    s->asked[request->kind]++;
    if (s->hooks.ask != NULL && s->hooks.ask(s->hooks.ctx, request))
        return;
    if (!s->is_stopping && (s->hooks.holds_requests || !list_is_empty(&s->held)))
        list_push(&s->held, &request->link);
    else
        host_service_forward(s, request);
}

static void release_requests(struct host_service *s)
{
    struct list *link;

    while ((s->is_stopping || !s->hooks.holds_requests) && (link = list_pop(&s->held)) != NULL)
        host_service_forward(s, container_of(link, struct request, link));
    while ((s->is_stopping || !s->hooks.holds_answers) && (link = list_pop(&s->answers)) != NULL) {
        struct request *request = container_of(link, struct request, link);

        request->done(request);
    }
}

static void node_view(struct service_backend *backend, struct node_view *view_out)
{
    struct host_service *s = of_backend(backend);

    replica_node_view(s->host->replica, view_out);
    replica_view_identity(s->host->replica, view_out);
    if (s->hooks.view != NULL)
        *view_out = *s->hooks.view;
}

static void members(struct service_backend *backend, struct cluster_view *view_out)
{
    struct host_service *s = of_backend(backend);

    replica_members(s->host->replica, view_out);
    if (s->hooks.members != NULL)
        *view_out = *s->hooks.members;
}

/* --- reads of the storage --- */

enum read_kind { READ_GET, READ_SCAN, READ_SCAN_REVERSE };

struct held_read {
    struct list link;
    struct dkv_read *read;
    enum read_kind kind;
};

static int read_now(struct host_service *s, struct dkv_read *read, enum read_kind kind)
{
    struct dkv_reader reader = {.store = &s->host->store->base};
    const struct dkv_storage_ops *ops = reader.store->ops;

    if (s->hooks.read_status != DKV_OK)
        return s->hooks.read_status;
    if (s->host->is_storage_away)
        return DKV_EUNAVAIL;
    if (kind == READ_GET)
        return ops->get(&reader, container_of(read, struct dkv_get, read));
    return (kind == READ_SCAN ? ops->scan : ops->scan_reverse)(
        &reader, container_of(read, struct dkv_scan, read));
}

static int read_or_hold(struct dkv_reader *reader, struct dkv_read *read, enum read_kind kind)
{
    struct host_service *s = container_of(reader->store, struct host_service, store);
    struct held_read *held;

    if (!s->hooks.holds_reads && !(kind != READ_GET && s->hooks.holds_scans))
        return read_now(s, read, kind);
    held = xmalloc(sizeof(*held));
    *held = (struct held_read){.read = read, .kind = kind};
    list_push(&s->reads, &held->link);
    return DKV_PENDING;
}

bool host_service_complete_reads(struct host_service *s)
{
    bool had_any = !list_is_empty(&s->reads);

    while (!list_is_empty(&s->reads)) {
        struct list due;

        list_init(&due);
        list_splice(&due, &s->reads);
        for (struct list *at = due.next; at != &due;) {
            struct held_read *held = container_of(at, struct held_read, link);
            struct dkv_op *op = &held->read->op;

            at = at->next;
            op->done(op, s->is_stopping ? DKV_ECANCELED : read_now(s, held->read, held->kind));
            free(held);
        }
    }
    return had_any;
}

static bool has_due_reads(const struct host_service *s)
{
    return !s->hooks.holds_reads && !s->hooks.holds_scans && !list_is_empty(&s->reads);
}

static int store_get(struct dkv_reader *reader, struct dkv_get *get)
{
    return read_or_hold(reader, &get->read, READ_GET);
}

static int store_scan(struct dkv_reader *reader, struct dkv_scan *scan)
{
    return read_or_hold(reader, &scan->read, READ_SCAN);
}

static int store_scan_reverse(struct dkv_reader *reader, struct dkv_scan *scan)
{
    return read_or_hold(reader, &scan->read, READ_SCAN_REVERSE);
}

static int reader_open(struct dkv_store *store, struct event_base *base,
                       struct dkv_reader **reader_out, struct dkv_error *err)
{
    (void)base;
    (void)err;
    *reader_out = xcalloc(1, sizeof(**reader_out));
    (*reader_out)->store = store;
    return DKV_OK;
}

static void reader_close(struct dkv_reader *reader)
{
    (void)host_service_complete_reads(container_of(reader->store, struct host_service, store));
    free(reader);
}

/* --- clocks, chance and jobs --- */

static uint64_t now_us(struct service_backend *backend)
{
    return of_backend(backend)->host->e.now_us;
}

static int64_t wall_s(struct service_backend *backend)
{
    return of_backend(backend)->hooks.wall_offset_s + (int64_t)(now_us(backend) / 1000000);
}

static void fill_random(struct service_backend *backend, void *bytes_out, size_t len)
{
    for (size_t i = 0; i < len; i++)
        ((uint8_t *)bytes_out)[i] = (uint8_t)rng_next(&of_backend(backend)->rng);
}

static void turn_wanted(struct service_backend *backend)
{
    of_backend(backend)->wants_turn = true;
}

static void sweep_wanted(struct service_backend *backend)
{
    if (of_backend(backend)->sweep_us == 0)
        of_backend(backend)->sweep_us = now_us(backend) + SWEEP_US;
}

static int offload(struct service_backend *backend, struct env_job *job)
{
    if (of_backend(backend)->is_stopping)
        return DKV_ECANCELED;
    list_push(&of_backend(backend)->jobs, &job->link);
    of_backend(backend)->offloaded++;
    return DKV_OK;
}

static void no_stats(struct service_backend *backend, struct node_stats *stats_out)
{
    (void)backend;
    *stats_out = (struct node_stats){0};
}

static int64_t no_certificate(struct service_backend *backend)
{
    (void)backend;
    return 0;
}

static bool take_hash(struct service_backend *backend, struct service_hash *hash)
{
    struct host_service *s = of_backend(backend);

    dkv_assert(s->hash == NULL);
    if (!s->is_stopping)
        s->hash = hash;
    return !s->is_stopping;
}

bool host_service_run_job(struct host_service *s)
{
    struct list *link = list_pop(&s->jobs);
    struct env_job *job;

    if (link == NULL)
        return false;
    job = container_of(link, struct env_job, link);
    job->work(job);
    job->done(job);
    return true;
}

/* A job that another one starts waits for the next pass. */
static void run_jobs(struct host_service *s)
{
    struct service_hash *hash = s->hash;
    const struct list *last = s->jobs.prev;

    for (bool is_done = list_is_empty(&s->jobs); !is_done;) {
        is_done = s->jobs.next == last;
        (void)host_service_run_job(s);
    }
    if (hash == NULL)
        return;
    s->hash = NULL;
    hash->job.work(&hash->job);
    hash->job.done(&hash->job);
}

/* --- the loop --- */

void host_service_sync_tokens(struct host_service *s)
{
    token_sync_turn(&s->tokens, s->is_stopping);
    if (s->tokens.is_whole)
        auth_mark_store(&s->mark, s->tokens.env, access_board_is_enabled(s->board));
}

static void sweep(struct host_service *s)
{
    s->sweep_us = 0;
    if (service_sweep(s->service))
        sweep_wanted(&s->backend);
    if (service_sweep_watches(s->service))
        sweep_wanted(&s->backend);
}

void host_service_turn(struct host_service *s)
{
    if (s->hooks.holds_turns)
        return;
    release_requests(s);
    if (has_due_reads(s))
        (void)host_service_complete_reads(s);
    if (!s->hooks.holds_jobs)
        run_jobs(s);
    if (s->sweep_us != 0 && s->sweep_us <= now_us(&s->backend))
        sweep(s);
    if (s->wants_turn) {
        s->wants_turn = false;
        service_turn(s->service);
    }
    service_follow_history(s->service);
}

uint64_t host_service_deadline_us(const struct host_service *s)
{
    const struct host_hooks *hooks = &s->hooks;

    if (hooks->holds_turns)
        return UINT64_MAX;
    if (s->wants_turn || (!hooks->holds_requests && !list_is_empty(&s->held)) ||
        (!hooks->holds_answers && !list_is_empty(&s->answers)) || has_due_reads(s) ||
        (!hooks->holds_jobs && (s->hash != NULL || !list_is_empty(&s->jobs))))
        return 0;
    return s->sweep_us != 0 ? s->sweep_us : UINT64_MAX;
}

/* --- its life --- */

static struct access_board *open_board(bool asks_for_tokens, bool was_enabled)
{
    struct access_board *board = access_board_new();
    struct access_hash first;

    access_hash_of((struct dkv_slice){HOST_FIRST_TOKEN, strlen(HOST_FIRST_TOKEN)}, &first);
    access_board_set_mode(board, asks_for_tokens, &first);
    if (was_enabled)
        access_board_presume_enabled(board, false);
    return board;
}

void host_service_prepare(struct host *h, uint64_t seed, struct kv_machine_config *machine,
                          struct replica_config *config)
{
    struct host_service *s = &h->serving;
    const struct host_hooks hooks = s->hooks;
    struct access_board *board = s->board;

    dkv_assert(s->service == NULL && h->history != NULL);
    *s = (struct host_service){.host = h, .hooks = hooks, .origin.give_back = give_back};
    list_init(&s->held);
    list_init(&s->answers);
    list_init(&s->reads);
    list_init(&s->jobs);
    rng_init(&s->rng, ~seed);
    auth_mark_read(&s->mark, &STATE_AUTH, h->fs);
    /* A daemon that rebuilds its storage keeps its process, and with that its board. */
    if (!h->is_damaged)
        access_board_free(&board);
    s->board = board != NULL ? board : open_board(h->asks_for_tokens, s->mark.is_set);
    machine->tokens = token_sync_take;
    machine->tokens_ctx = s->board;
    config->history = h->history;
    config->header = &s->header;
}

void host_service_open(struct host_service *s, const struct replica_config *config)
{
    static const struct service_backend_ops ops = {
        .ask = ask, .node_view = node_view, .members = members, .stats = no_stats};
    static const struct dkv_storage_ops store_ops = {.size = sizeof(struct dkv_storage_ops),
                                                     .reader_open = reader_open,
                                                     .reader_close = reader_close,
                                                     .get = store_get,
                                                     .scan = store_scan,
                                                     .scan_reverse = store_scan_reverse};
    const uint64_t hash_key[2] = {5, 6};
    struct host *h = s->host;
    int status;

    s->tokens = (struct token_sync){.env = &h->e.env, .replica = h->replica, .board = s->board};
    s->store = (struct dkv_store){.ops = &store_ops,
                                  .caps = DKV_CAP_SCAN | DKV_CAP_ORDERED | DKV_CAP_ASYNC};
    s->pressure_thread.node = &s->pressure;
    s->backend = (struct service_backend){.ops = &ops,
                                          .now_us = now_us,
                                          .wall_s = wall_s,
                                          .random = fill_random,
                                          .history = h->history,
                                          .pressure = &s->pressure_thread,
                                          .offload = offload,
                                          .header = &s->header,
                                          .turn_wanted = turn_wanted,
                                          .sweep_wanted = sweep_wanted,
                                          .hash = take_hash,
                                          .certificate_expires = no_certificate,
                                          .txn_ops_max = KV_TXN_LIST_MAX,
                                          .progress_us = UINT64_C(5) * 1000 * 1000,
                                          .guard = access_guard_new(s->board, hash_key),
                                          .key_max = config->limits.key_max,
                                          .value_max = config->limits.value_max,
                                          .request_timeout_us = config->limits.request_timeout_us,
                                          .idempotency_ttl_ms = IDEMPOTENCY_TTL_MS,
                                          .reads_max = READS_MAX};
    status = kv_reader_open(&s->store, NULL, &s->verdict, &s->backend.reader, NULL);
    dkv_assert(status == DKV_OK);
    s->service = service_new(&s->backend);
}

/* The order is that of node__close_rest and rest_close, after a drain that took no time. */
void host_service_close(struct host_service *s)
{
    struct list *link;

    s->is_stopping = true;
    service_drain(s->service);
    release_requests(s);
    replica_cancel(s->host->replica);
    s->hash = NULL;
    while ((link = list_pop(&s->jobs)) != NULL) {
        struct env_job *job = container_of(link, struct env_job, link);

        job->drop(job);
    }
    service_cancel(s->service);
    kv_reader_close(&s->backend.reader);
    if (s->hooks.closing != NULL)
        s->hooks.closing(s->hooks.ctx);
    service_free(&s->service);
    access_guard_free(&s->backend.guard);
}
