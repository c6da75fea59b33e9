#include "service/barrier.h"

#include "base/refusals.h"
#include "service/private.h"
#include "service/read/revisions.h"

enum {
    TRY_WAIT_MAX_US = 1000 * 1000,
    /* `dkvd --health` and Kubernetes give up after 1 or 2 s, which is sooner than a client. */
    PROBE_WAIT_MAX_US = 1500 * 1000,
    PROBE_RESULT_AGE_MAX_US = 2 * PROBE_WAIT_MAX_US,
    /* Probes need no token, so they must not use up the clients' share of requests in flight. */
    PROBES_WAITING_MAX = 64
};

static struct service_op *op_of(struct request *request)
{
    return container_of(request, struct service_op, barrier.head);
}

static void ask_barrier(struct service_op *op, void (*done)(struct request *request),
                        uint64_t wait_max_us)
{
    op->barrier.head = (struct request){.kind = REQUEST_BARRIER, .done = done};
    op->barrier.wait_max_us = wait_max_us;
    op->barrier.ignores_fence = op->barrier.is_only_slow = op->barrier.is_local = false;
    service__ask(op->service, &op->barrier.head);
}

/* --- reads --- */

static void on_read_barrier(struct request *request)
{
    struct service_op *op = op_of(request);
    int status = request->status == DKV_OK ? service__reauthorize(op) : request->status;

    if (status != DKV_OK) {
        service__finish(op, status);
        return;
    }
    op->revision = op->barrier.revision;
    op->proceed(op);
}

static int begin_stale_read(struct service_op *op)
{
    struct node_view view;

    service_node_view(op->service, &view);
    if (view.conflict.is_fenced)
        return REQUEST_EFENCED;
    if (view.restore.is_founding)
        return REQUEST_ERESTORING;
    if (view.content != VIEW_CONTENT_THERE)
        return view.content == VIEW_CONTENT_LOST ? SERVICE_EREBUILDING : SERVICE_ESTARTING;
    /* With threads the view lags behind the window, from which other answers have their revision. */
    op->revision = service_newest_revision(op->service);
    op->is_stale = true;
    op->stale_index = op->revision;
    op->stale_age_us = view.contact_age_us;
    return DKV_OK;
}

void service__when_readable(struct service_op *op, enum service_consistency consistency,
                            void (*proceed)(struct service_op *op))
{
    int status;

    dkv_assert(op->done != NULL);
    if (consistency == SERVICE_LINEARIZABLE) {
        op->is_stale = false;
        op->proceed = proceed;
        ask_barrier(op, on_read_barrier, 0);
        return;
    }
    status = op->tokens_changed ? service__reauthorize(op) : DKV_OK;
    if (status == DKV_OK)
        status = begin_stale_read(op);
    if (status == DKV_OK)
        proceed(op);
    else
        service__finish(op, status);
}

void service_await_readable(struct service_op *op, enum service_consistency consistency,
                            service_done_fn *done)
{
    service__begin(op, done);
    service__when_readable(op, consistency, service__succeed);
}

static void on_barrier(struct request *request)
{
    service__finish(op_of(request), request->status);
}

void service_barrier(struct service_op *op, service_done_fn *done)
{
    service__begin(op, done);
    ask_barrier(op, on_barrier, 0);
}

void service_read_clock(struct service_op *op, service_done_fn *done)
{
    service__begin(op, done);
    op->barrier.head = (struct request){.kind = REQUEST_BARRIER, .done = on_barrier};
    op->barrier.is_local = true;
    service__ask(op->service, &op->barrier.head);
}

static void on_tried_barrier(struct request *request)
{
    struct service_op *op = op_of(request);
    bool is_late = request->status == DKV_EUNAVAIL || request->status == DKV_EUNCERTAIN;

    service__finish(op, is_late ? begin_stale_read(op) : request->status);
}

void service_try_barrier(struct service_op *op, service_done_fn *done)
{
    struct service_header header;

    service__begin(op, done);
    op->is_stale = false;
    header = service_header(op->service);
    if (header.leader_id == 0)
        service__finish(op, begin_stale_read(op));
    else
        ask_barrier(op, on_tried_barrier, TRY_WAIT_MAX_US);
}

/* --- probes --- */

static void on_probe_barrier(struct request *request)
{
    struct service *service = op_of(request)->service;

    dkv_assert(service->probes_waiting > 0);
    service->probes_waiting--;
    service->probe_status = op_of(request)->barrier.is_only_slow ? DKV_OK : request->status;
    service->probe_us = service__now_us(service);
    service__finish(op_of(request), service->probe_status);
}

void service_probe(struct service_op *op, service_done_fn *done)
{
    struct service *service = op->service;
    struct node_view view;

    service__begin(op, done);
    service_node_view(service, &view);
    if (view.leader[0] == '\0') {
        service__finish(op, SERVICE_ELEADERLESS);
    } else if (service->probes_waiting < PROBES_WAITING_MAX) {
        service->probes_waiting++;
        ask_barrier(op, on_probe_barrier, PROBE_WAIT_MAX_US);
    } else if (service->probe_us != 0 &&
               service__now_us(service) - service->probe_us < PROBE_RESULT_AGE_MAX_US) {
        service__finish(op, service->probe_status);
    } else {
        LOG_OVERLOADED("probes that wait for the cluster (fixed)",
                       "the limit is reached, and the node has no recent result",
                       LOG_U64("limit", PROBES_WAITING_MAX), LOG_END);
        service__finish(op, SERVICE_EPROBES);
    }
}

/* --- refusals --- */

bool service_doubts_refusal(const struct service_op *op, int status)
{
    enum service_credentials_kind shown;

    if ((status != SERVICE_EUNAUTHENTICATED && status != SERVICE_EFORBIDDEN) || !op->may_catch_up ||
        op->is_free || op->tokens_changed || op->done != NULL || op->is_held)
        return false;
    shown = op->front_end->credentials(op).kind;
    return shown == CREDENTIALS_TOKEN || shown == CREDENTIALS_CERTIFICATE;
}

static void on_caught_up(struct service_op *op, int status)
{
    if (status != DKV_OK || op->barrier.is_only_slow)
        status = SERVICE_ETOKENS_BEHIND;
    else if (access_guard_refresh(op->service->backend->guard) == op->caller_version)
        status = op->refusal;
    op->confirmed(op, status);
}

void service_confirm_refusal(struct service_op *op, int status, service_done_fn *done)
{
    op->may_catch_up = false;
    op->refusal = status;
    op->confirmed = done;
    if (op->service->probes_waiting < PROBES_WAITING_MAX)
        service_probe(op, on_caught_up);
    else
        done(op, SERVICE_ETOKENS_BEHIND);
}
