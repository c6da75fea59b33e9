#include "service/service.h"

#include <stdlib.h>
#include <string.h>

#include "base/mem.h"
#include "base/refusals.h"
#include "replica/stats.h"
#include "service/auth/limits.h"
#include "service/auth/passwords.h"
#include "service/private.h"
#include "service/read/expired.h"
#include "service/read/admission.h"
#include "service/watch/watch.h"

struct service *service_new(struct service_backend *backend)
{
    struct service *service = xcalloc(1, sizeof(*service));

    dkv_assert(backend->key_max <= KV_KEY_BYTES_MAX);
    service->backend = backend;
    list_init(&service->gets.ops);
    list_init(&service->lists.ops);
    list_init(&service->history_jobs.running.ops);
    list_init(&service->read_admission.continuing);
    list_init(&service->listeners);
    list_init(&service->awaiting);
    list_init(&service->edits);
    list_init(&service->flood);
    list_init(&service->values.short_writes);
    list_init(&service->values.long_writes);
    return service;
}

void service_free(struct service **service)
{
    if (*service == NULL)
        return;
    watch__free(*service);
    lock__free(*service);
    passwords__free(*service);
    history_jobs__free(*service);
    values__free(*service);
    free(*service);
    *service = NULL;
}

/* --- the life of an op --- */

void service_op_init(struct service_op *op, struct service *service,
                     const struct service_front_end *front_end)
{
    op->service = service;
    op->front_end = front_end;
    list_init(&op->link);
    op->done = NULL;
    op->is_write = false;
    op->may_catch_up = true;
    op->barrier = (struct request_barrier){0};
    op->is_stale = false;
    op->stale_index = 0;
    op->query = NULL;
    op->key = (struct dkv_slice){0};
    op->is_list = false;
    op->is_held = false;
    op->is_closed = false;
    op->is_free = false;
    op->tokens_changed = false;
    op->rights = 0;
    op->limit.has_passed = false;
    op->past.is_pinned = false;
    op->past.value = (struct buf){0};
    op->expired.search = NULL;
    op->expired.is_exact = false;
}

void service_op_close(struct service_op *op)
{
    dkv_assert(op->done == NULL && !op->is_closed);
    op->is_closed = true;
    service_unpin(op);
    buf_fini(&op->past.value);
    if (!op->is_held)
        service__release(op);
}

void service__release(struct service_op *op)
{
    expired_fini(op);
    op->front_end->release(op);
}

bool service_op_is_overdue(const struct service_op *op)
{
    const struct service_backend *backend = op->service->backend;

    return op->front_end->age_us != NULL &&
           op->front_end->age_us(op) >= backend->request_timeout_us + backend->header->grace_us;
}

uint64_t service_stall_max_us(const struct service *service)
{
    return min_u64(service->backend->request_timeout_us,
                   (uint64_t)service->backend->idempotency_ttl_ms * 1000 / 2);
}

bool service_awaits_tokens(const struct service_op *op, int status)
{
    return (status == SERVICE_ETOKENS_BEHIND || status == REQUEST_EOUTDATED) &&
           !op->service->is_draining && !service_op_is_overdue(op);
}

void service__succeed(struct service_op *op)
{
    service__finish(op, DKV_OK);
}

bool service__loop(struct service_loop *loop, bool (*step)(struct service_loop *loop))
{
    bool goes_on = true;

    loop->is_due = true;
    if (loop->is_running)
        return false;
    loop->is_running = true;
    while (goes_on && loop->is_due) {
        loop->is_due = false;
        goes_on = step(loop);
    }
    loop->is_running = false;
    return !goes_on;
}

/* --- turns --- */

void service__defer(struct service_op *op, void (*proceed)(struct service_op *op))
{
    struct service *service = op->service;

    dkv_assert(op->done != NULL && !op->is_held);
    op->proceed = proceed;
    op->is_cleanup = false;
    service_queue_push(&service->deferred, op);
    service->backend->turn_wanted(service->backend);
}

void service_defer(struct service_op *op, service_done_fn *done)
{
    service__begin(op, done);
    service__defer(op, service__succeed);
}

void service_defer_cleanup(struct service_op *op, service_done_fn *done)
{
    service_defer(op, done);
    op->is_cleanup = true;
}

void service__pause(struct service_op *op, service_done_fn *done)
{
    service__begin(op, done);
    op->proceed = service__succeed;
    op->is_cleanup = false;
    service_queue_push(&op->service->deferred, op);
    op->service->backend->sweep_wanted(op->service->backend);
}

void service_fill_turn(struct service *service)
{
    service->turn_bytes = SERVICE_TURN_BYTES_MAX;
}

void service_spend(struct service *service, size_t work)
{
    service->turn_bytes += work;
}

bool service_is_turn_full(const struct service *service)
{
    return service->turn_bytes >= SERVICE_TURN_BYTES_MAX;
}

static void refuse_overdue(struct service_op *op)
{
    LOG_OVERLOADED("the time of a serving thread (threads.workers)",
                   "it has waited for http.request_timeout", LOG_STR("client", service__peer(op)),
                   LOG_END);
    service__finish(op, DKV_ENOMEM);
}

void service_turn(struct service *service)
{
    values__turn(service);
    lock__turn(service);
    watch__turn(service);
    service->turn_bytes = 0;
    read_admission_turn(service);
    service->turn_bytes = 0;
    while (!service_is_turn_full(service) && service->deferred.count > 0) {
        struct service_op *op = service_queue_pop(&service->deferred);

        if (!op->is_cleanup && service_op_is_overdue(op))
            refuse_overdue(op);
        else
            op->proceed(op);
    }
    if (service->deferred.count > 0)
        service->backend->turn_wanted(service->backend);
}

void service_cancel(struct service *service)
{
    do
        service_drain(service);
    while (service_watch_count(service) > 0);
    passwords__cancel(service);
    limits__send_refusals(service);
    users__run_edits(service);
    service__cancel_waits(service);
    read_admission_cancel(service);
    while (service->deferred.count > 0)
        service__finish(service_queue_pop(&service->deferred), DKV_ECANCELED);
    values__cancel(service);
}

/* --- what the node knows at once --- */

uint64_t service_now_us(const struct service *service)
{
    return service__now_us(service);
}

uint32_t service_key_max(const struct service *service)
{
    return service->backend->key_max;
}

uint32_t service_value_max(const struct service *service)
{
    return service->backend->value_max;
}

struct service_header service_header(const struct service *service)
{
    const struct node_header *header = service->backend->header;

    return (struct service_header){.cluster_id = header->cluster_id,
                                   .member_id = header->member_id,
                                   .leader_id = header->leader_id,
                                   .leader_lost_us = header->leader_lost_us,
                                   .term = header->term};
}

void service_node_view(const struct service *service, struct node_view *view_out)
{
    service->backend->ops->node_view(service->backend, view_out);
}

void service_node_stats(const struct service *service, struct node_stats *stats_out)
{
    service->backend->ops->stats(service->backend, stats_out);
}

void service_add_peer_warnings(const struct service *service, struct warning_list *list)
{
    if (service->backend->ops->add_peer_warnings != NULL)
        service->backend->ops->add_peer_warnings(service->backend, list);
}

void service_known_members(const struct service *service, struct cluster_view *view_out)
{
    uint32_t count = 0;

    service->backend->ops->members(service->backend, view_out);
    /* A node that asks to join has a nameless voter in place of the members. */
    for (uint32_t i = 0; i < view_out->members_count; i++) {
        if (view_out->members[i].name[0] != '\0')
            view_out->members[count++] = view_out->members[i];
    }
    view_out->members_count = count;
}

int64_t service_certificate_expires(const struct service *service)
{
    return service->backend->certificate_expires(service->backend);
}

void service_storage_stats(const struct service *service,
                           void (*each)(void *ctx, const char *name, uint64_t value), void *ctx)
{
    kv_reader_stats(service->backend->reader, each, ctx);
}

void service_note_storage_size(void *ctx, const char *name, uint64_t value)
{
    struct storage_size *size = ctx;

    if (strcmp(name, "size_bytes") == 0 || strcmp(name, "server_used_bytes") == 0) {
        size->bytes = value;
    } else if (strcmp(name, "limit_bytes") == 0 || strcmp(name, "server_limit_bytes") == 0) {
        size->limit_bytes = value;
    } else if (strcmp(name, "file_bytes") == 0) {
        size->total_bytes = value;
        size->has_files = true;
    } else if (strcmp(name, "reserve_bytes") == 0) {
        size->reserve_bytes = value;
    }
}

struct storage_size service_storage_size(const struct service *service)
{
    struct storage_size size = {0};
    struct node_stats stats;
    uint64_t fitting_bytes;

    service_storage_stats(service, service_note_storage_size, &size);
    service_node_stats(service, &stats);
    size.total_bytes = max_u64(size.total_bytes, size.bytes);
    size.disk_bytes = stats.system.storage_disk_bytes;
    size.quota_bytes = size.limit_bytes;
    fitting_bytes = size.total_bytes + stats.system.storage_disk_available_bytes;
    if (size.has_files && stats.system.storage_disk_bytes != 0 &&
        (size.limit_bytes == 0 || fitting_bytes < size.limit_bytes))
        size.quota_bytes = fitting_bytes;
    return size;
}

uint64_t service_storage_estimate(const struct service *service)
{
    enum { GUESSED_BYTES_PER_KEY = 256 };
    uint64_t bytes = service_storage_size(service).bytes;
    struct node_view view;

    if (bytes != 0)
        return bytes;
    /* A plugin need not report its size.  The machine's own state counts as one key. */
    service_node_view(service, &view);
    return (view.keys + 1) * GUESSED_BYTES_PER_KEY;
}
