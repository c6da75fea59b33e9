/* Following the history window, and choosing the revision of a read. */
#include "service/read/revisions.h"

#include "base/minmax.h"
#include "history/files.h"
#include "service/private.h"

struct history *service_history(const struct service *service)
{
    return service->backend->history;
}

uint64_t service_newest_revision(const struct service *service)
{
    return history_visible(service_history(service));
}

uint64_t service_oldest_revision(const struct service *service)
{
    return history_get_reach(service_history(service)).floor;
}

int service_check_reach(const struct service *service, uint64_t revision)
{
    return history_files_check(service_history(service), revision);
}

uint64_t service_compacted_revision(const struct service *service)
{
    return history_compacted(service_history(service));
}

uint64_t service_header_revision(const struct service *service, uint64_t revision)
{
    return min_u64(revision, history_key_revision(service_history(service)));
}

uint64_t service_skip_unchanged(const struct service *service, uint64_t revision)
{
    uint64_t newest = service_newest_revision(service);

    return revision < service_header_revision(service, newest) ? revision
                                                               : max_u64(revision, newest);
}

bool service_may_show(const struct service *service, uint64_t revision)
{
    const struct node_header *header = service->backend->header;
    const struct history *history = service_history(service);

    if (header->is_behind)
        return false;
    revision = service_header_revision(service, revision);
    return !header->leaves_floor || revision > history_reset_floor(history) ||
           (revision == history_key_revision(history) && !history_needs_revision(history));
}

bool service_is_settled(const struct service *service)
{
    return service_may_show(service, service_newest_revision(service));
}

/* --- listeners --- */

void service_listen(struct service *service, struct service_listener *listener)
{
    dkv_assert(listener->moved != NULL);
    if (service->listener_count++ == 0) {
        /* In this order, a move is either seen here or wakes the thread. */
        atomic_store(&service->backend->follows_history, true);
        service->history_version = history_version(service_history(service));
    }
    list_init(&listener->link);
    list_push(&service->listeners, &listener->link);
}

void service_unlisten(struct service *service, struct service_listener *listener)
{
    dkv_assert(service->listener_count > 0);
    list_remove(&listener->link);
    if (--service->listener_count == 0)
        atomic_store(&service->backend->follows_history, false);
}

void service_follow_history(struct service *service)
{
    struct list due, *node;
    uint64_t version;

    if (service->listener_count == 0)
        return;
    version = history_version(service_history(service));
    if (version == service->history_version)
        return;
    service->history_version = version;
    list_init(&due);
    list_splice(&due, &service->listeners);
    while ((node = list_pop(&due)) != NULL) {
        struct service_listener *listener = container_of(node, struct service_listener, link);

        list_push(&service->listeners, node);
        listener->moved(listener);
    }
}

/* --- waiting for a revision to be applied --- */

/* In place of a revision: the first one at which the node is settled. */
#define REVISION_SETTLED UINT64_MAX

static bool awaits_settled(const struct service_op *op)
{
    return op->past.revision == REVISION_SETTLED;
}

static bool is_applied(const struct service_op *op)
{
    if (awaits_settled(op))
        return service_is_settled(op->service);
    return op->past.revision <= service_newest_revision(op->service);
}

static bool is_any(const struct service_op *op)
{
    (void)op;
    return true;
}

/* A done() may begin another wait, so the operations leave the queue first. */
static void end_waits(struct service *service, bool (*is_over)(const struct service_op *op),
                      int status)
{
    struct list over, *node;

    if (list_is_empty(&service->awaiting))
        return;
    list_init(&over);
    FOR_EACH (service_op, op, &service->awaiting, link) {
        if (is_over(op)) {
            list_remove(&op->link);
            list_push(&over, &op->link);
        }
    }
    if (list_is_empty(&service->awaiting))
        service_unlisten(service, &service->awaiting_listener);
    while ((node = list_pop(&over)) != NULL)
        service__finish(container_of(node, struct service_op, link), status);
}

static void on_moved(struct service_listener *listener)
{
    end_waits(container_of(listener, struct service, awaiting_listener), is_applied, DKV_OK);
}

void service_await_applied(struct service_op *op, uint64_t revision, service_done_fn *done)
{
    struct service *service = op->service;
    bool is_first = list_is_empty(&service->awaiting);

    service__begin(op, done);
    op->past.revision = revision;
    if (is_applied(op)) {
        service__succeed(op);
        return;
    }
    list_push(&service->awaiting, &op->link);
    if (!is_first)
        return;
    service->awaiting_listener.moved = on_moved;
    service_listen(service, &service->awaiting_listener);
    service->backend->sweep_wanted(service->backend);
    /* The window may have moved before anybody listened. */
    on_moved(&service->awaiting_listener);
}

void service_await_settled(struct service_op *op, service_done_fn *done)
{
    struct node_view view;

    service_node_view(op->service, &view);
    if (view.content != VIEW_CONTENT_LOST) {
        service_await_applied(op, REVISION_SETTLED, done);
        return;
    }
    service__begin(op, done);
    service__finish(op, SERVICE_EREBUILDING);
}

bool service__sweep_waits(struct service *service)
{
    /* A node can settle without a change of its window. */
    end_waits(service, is_applied, DKV_OK);
    end_waits(service, service_op_is_overdue, DKV_EUNCERTAIN);
    return !list_is_empty(&service->awaiting);
}

void service__cancel_waits(struct service *service)
{
    end_waits(service, awaits_settled, DKV_ECANCELED);
    end_waits(service, is_any, DKV_EUNCERTAIN);
}

/* --- choosing a revision --- */

void service_unpin(struct service_op *op)
{
    if (op->past.is_pinned)
        history_unpin(service_history(op->service), &op->past.pin);
    op->past.is_pinned = false;
}

static void pin_at(struct service_op *op, uint64_t revision)
{
    service_unpin(op);
    history_pin(service_history(op->service), &op->past.pin, revision);
    op->past.is_pinned = true;
}

void service_pin(struct service_op *op)
{
    pin_at(op, UINT64_MAX);
}

static int choose(struct service_op *op)
{
    uint64_t wanted = op->past.revision, newest;

    pin_at(op, wanted == 0 ? UINT64_MAX : wanted);
    newest = wanted == 0 ? op->past.pin.revision : service_newest_revision(op->service);
    if (wanted > newest)
        return SERVICE_EFUTURE;
    if (wanted != 0 && wanted < service_oldest_revision(op->service))
        return SERVICE_ECOMPACTED;
    op->revision = newest;
    service__note_shown(op, newest);
    return DKV_OK;
}

static void on_readable(struct service_op *op)
{
    int status = choose(op);

    /* A revocation is published before its revision, so only a check after the choice sees it. */
    if (status == DKV_OK)
        status = service__reauthorize(op);
    if (status == DKV_OK) {
        op->past.proceed(op);
        return;
    }
    service_unpin(op);
    service__finish(op, status);
}

void service__when_at(struct service_op *op, uint64_t revision,
                      enum service_consistency consistency, void (*proceed)(struct service_op *op))
{
    op->past.revision = revision;
    op->past.proceed = proceed;
    /* Another node may have given the revision, and only a barrier can rule that out. */
    if (revision > service_newest_revision(op->service))
        consistency = SERVICE_LINEARIZABLE;
    service__when_readable(op, consistency, on_readable);
}

void service_await_revision(struct service_op *op, uint64_t revision,
                            enum service_consistency consistency, service_done_fn *done)
{
    service__begin(op, done);
    service__when_at(op, revision, consistency, service__succeed);
}
