/* What time does to watches: deadlines, progress notices, expired tokens, a node that has lost
 * touch with the cluster, and one that stops. */
#include "base/clock.h"
#include "service/watch_private.h"

enum {
    SWEEPS_PER_SECOND = 4,
    PROGRESS_MS = 4500, /* A watch is visited once a second, so this makes 5 s. */
    PROBE_US = 1000 * 1000
};

/* --- whether this node is current --- */

/* A barrier fails for every reason for which changes could pass this node by: no leader, a full
 * disk, a storage that hangs, a fence.  One serves all watches of the thread. */
static void on_probed(struct request *request)
{
    struct watchers *w = container_of(request, struct watchers, probe.head);
    uint64_t now_us = clock_now_us();
    int status = request->status;
    struct node_view view;

    w->is_probing = false;
    if (w->count == 0)
        return;
    service_node_view(w->service, &view);
    if (status == DKV_OK && view.storage_trouble[0] != '\0')
        status = SERVICE_EAWAY;
    if (status == DKV_OK) {
        w->healthy_us = now_us;
        w->trouble = DKV_OK;
    } else if (now_us - w->healthy_us >= w->service->backend->request_timeout_us) {
        w->trouble = status;
        w->failed_probes++;
    }
}

static void probe(struct watchers *w, uint64_t now_us)
{
    struct service_backend *backend = w->service->backend;

    if (w->is_probing || now_us - w->probed_us < PROBE_US)
        return;
    w->is_probing = true;
    w->probed_us = now_us;
    w->probe = (struct request_barrier){.head = {.kind = REQUEST_BARRIER, .done = on_probed}};
    backend->ops->ask(backend, &w->probe.head);
}

/* --- visits --- */

static void tell_progress(struct watchers *w, struct service_watch *watch)
{
    if (watch->ops->progress == NULL)
        return;
    w->spent += WATCH_CALLBACK_COST;
    watch->ops->progress(watch, service_watch_position(watch));
}

static void visit(struct watchers *w, struct service_watch *watch, uint32_t now_ms)
{
    w->spent += WATCH_LOOK_COST;
    if (w->trouble != DKV_OK && watch->failed_probes != w->failed_probes) {
        watch__end(w, watch, w->trouble);
        return;
    }
    if (!watch__keeps_rights(w, watch))
        return;
    if ((int32_t)(now_ms - watch->progress_ms) < PROGRESS_MS)
        return;
    watch->progress_ms = now_ms;
    if (watch->state != WATCH_PAUSED && watch->state != WATCH_STALLED)
        tell_progress(w, watch);
}

void watch__visit(struct watchers *w)
{
    uint32_t now_ms = (uint32_t)(clock_now_us() / 1000);

    while (watch__has_budget(w) && !list_is_empty(&w->overdue))
        watch__end(w, container_of(w->overdue.next, struct watch_timer, link)->watch,
                   SERVICE_EWAIT_OVER);
    if (w->visits_due == 0 && list_is_empty(&w->overdue))
        return;
    watch__refresh_rights(w);
    for (; w->visits_due > 0 && w->count > 0 && watch__has_budget(w); w->visits_due--) {
        struct list *first = list_pop(&w->all);

        list_push(&w->all, first);
        visit(w, container_of(first, struct service_watch, in_all), now_ms);
    }
    if (w->count == 0)
        w->visits_due = 0;
    if (w->visits_due > 0 || !list_is_empty(&w->overdue))
        watch__want_turn(w);
}

static void find_overdue(struct watchers *w, uint64_t now_us)
{
    for (struct list *at = w->timed.next, *next; at != &w->timed; at = next) {
        next = at->next;
        if (container_of(at, struct watch_timer, link)->deadline_us <= now_us) {
            list_remove(at);
            list_push(&w->overdue, at);
        }
    }
}

bool service_sweep_watches(struct service *service)
{
    struct watchers *w = service->watchers;
    uint64_t now_us = clock_now_us();
    struct list *node;

    if (service_watch_count(service) == 0)
        return false;
    probe(w, now_us);
    find_overdue(w, now_us);
    while ((node = list_pop(&w->stalled)) != NULL)
        watch__place(w, container_of(node, struct service_watch, link));
    if (w->visits_due < w->count)
        w->visits_due += w->count / SWEEPS_PER_SECOND + 1;
    watch__want_turn(w);
    return true;
}

void service_drain(struct service *service)
{
    struct watchers *w = service->watchers;

    service->is_draining = true;
    if (service_watch_count(service) == 0)
        return;
    w->spent = 0;
    watch__follow(w);
    while (w->count > 0) {
        struct service_watch *watch = container_of(w->all.next, struct service_watch, in_all);

        w->current = watch;
        tell_progress(w, watch);
        if (w->current != NULL)
            watch__end(w, watch, DKV_ECANCELED);
    }
}
