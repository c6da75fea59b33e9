/* A range is deleted in steps, and other requests go on between them.
 *
 * Most deletes fit into one entry, so that is tried first, and deletes all keys or none.  Half a delete
 * serves nobody.  So the steps need no client, and outlast an election: each has a receipt, and is
 * repeated until its result is known. */
#include <stdlib.h>

#include "base/mem.h"
#include "service/txn/txn_private.h"

enum { REPEAT_US = 60 * 1000 * 1000 };

/* --- standing in for the front end --- */

static const struct service_delete *request_of(const struct service_op *op)
{
    return container_of(op->front_end, const struct service_delete, front_end);
}

/* A token is a part of the request, but the names of a certificate go with the connection. */
static struct service_credentials credentials(const struct service_op *op)
{
    const struct service_delete *request = request_of(op);

    if (request->certificate == NULL || request->client->is_connected(op))
        return request->client->credentials(op);
    return (struct service_credentials){.kind = CREDENTIALS_CERTIFICATE,
                                        .certificate = request->certificate,
                                        .common_name = request->common_name};
}

/* Each step has the whole request timeout. */
static uint64_t age_us(const struct service_op *op)
{
    const struct service_delete *request = request_of(op);

    return min_u64(request->client->age_us(op), service__now_us(op->service) - request->attempt_us);
}

static void keep_certificate(const struct service_op *op, struct service_delete *request)
{
    struct service_credentials shown = op->front_end->credentials(op);

    if (shown.kind != CREDENTIALS_CERTIFICATE)
        return;
    request->certificate = xstrdup(shown.certificate);
    request->common_name = shown.common_name != NULL ? xstrdup(shown.common_name) : NULL;
}

static void stand_in(struct service_op *op, struct service_delete *request)
{
    request->front_end = *request->client;
    request->front_end.credentials = credentials;
    request->front_end.age_us = age_us;
    op->front_end = &request->front_end;
}

/* --- the steps --- */

static void on_step(struct service_op *op, int status);

static void finish(struct service_op *op, struct service_delete *request, int status)
{
    op->front_end = request->client;
    free(request->certificate);
    free(request->common_name);
    request->done(op, status != DKV_OK && request->is_uncertain ? DKV_EUNCERTAIN : status);
}

static void attempt_step(struct service_op *op, int status)
{
    struct service_delete *request = container_of(op->compound, struct service_delete, step);

    if (status == DKV_ECANCELED) {
        finish(op, request, status);
        return;
    }
    if (request->step.visitor != NULL && !request->client->is_connected(op)) {
        request->step.visitor = NULL;
        request->lacks_results = true;
    }
    request->attempt_us = service__now_us(op->service);
    service_txn(op, &request->step, on_step);
}

static void begin_next_step(struct service_op *op, struct service_delete *request)
{
    /* The storage's reader is closed after the service, and nothing may be deferred then. */
    if (op->service->is_draining && request->step.visitor != NULL && request->lacks_results) {
        finish(op, request, DKV_ECANCELED);
        return;
    }
    if (op->is_held) {
        finish(op, request, SERVICE_EAWAY);
        return;
    }
    stand_in(op, request);
    request->delete_op.flags |= KV_DELETE_STEP;
    service__random(op->service, request->step_key, sizeof(request->step_key));
    request->step.idempotency_key =
        (struct dkv_slice){request->step_key, sizeof(request->step_key)};
    request->step.has_receipt_name = false;
    request->step_us = service__now_us(op->service);
    service_defer(op, attempt_step);
}

static uint32_t flags_of(const struct service_delete *request)
{
    return (request->wants_previous ? KV_OP_PREVIOUS : 0) |
           (request->ends_locks ? KV_DELETE_ENDS_LOCKS : 0);
}

static void on_range_measured(struct service_op *op, int status)
{
    struct service_delete *request = container_of(op->compound, struct service_delete, step);

    service_unpin(op);
    request->delete_op.kind = KV_TXN_DELETE;
    request->delete_op.flags = flags_of(request);
    request->step.skips_dry_run = true;
    if (status == DKV_OK)
        begin_next_step(op, request);
    else
        finish(op, request, status);
}

/* The old records of all steps make one answer, so the dry run gets the whole range. */
static void measure_range(struct service_delete *request)
{
    request->delete_op.kind = KV_TXN_GET;
    request->delete_op.flags = 0;
    txn__dry_run(&request->step, SERVICE_LINEARIZABLE, on_range_measured);
}

static bool may_pass(int status)
{
    return status == DKV_EUNAVAIL || status == DKV_EUNCERTAIN || status == DKV_ENOMEM ||
           status == DKV_ECANCELED || status == REQUEST_EOUTDATED ||
           status == SERVICE_ETOKENS_BEHIND;
}

static bool is_in_steps(const struct service_delete *request)
{
    return (request->delete_op.flags & KV_DELETE_STEP) != 0;
}

static bool needs_step(const struct service_txn *last, int status)
{
    /* The client's own receipt cannot stand for several entries. */
    if (status == SERVICE_ETOO_MANY_CHANGES)
        return last->idempotency_key.len == 0;
    return status == DKV_OK && (kv_result_outcome(&last->result) == KV_OUTCOME_PARTIAL);
}

/* A repetition must still find the receipt. */
static bool may_repeat(const struct service_op *op, const struct service_delete *request)
{
    uint64_t receipt_us = (uint64_t)op->service->backend->idempotency_ttl_ms * 1000;

    return is_in_steps(request) && !op->is_held &&
           service__now_us(op->service) - request->step_us < min_u64(REPEAT_US, receipt_us / 2);
}

static void on_step(struct service_op *op, int status)
{
    struct service_delete *request = container_of(op->compound, struct service_delete, step);
    const struct service_txn *step = &request->step;

    request->is_uncertain |= status == DKV_EUNCERTAIN;
    if (status == DKV_OK) {
        request->is_replayed = !is_in_steps(request) && kv_result_is_replayed(&step->result);
        request->deleted += kv_result_deleted(&step->result);
        request->locks_left = kv_result_locks_left(&step->result);
        request->revision = step->result.revision;
        request->lacks_results |= step->visitor != NULL && !step->has_results;
    }
    if (needs_step(step, status) && request->wants_previous && !is_in_steps(request))
        measure_range(request);
    else if (needs_step(step, status))
        begin_next_step(op, request);
    else if (may_pass(status) && may_repeat(op, request))
        service__pause(op, attempt_step);
    else
        finish(op, request, status);
}

void service_delete_range(struct service_op *op, struct service_delete *request,
                          service_done_fn *done)
{
    dkv_assert(done != NULL && request->revision == 0);
    request->done = done;
    request->client = op->front_end;
    request->delete_op = (struct kv_txn_op){
        .kind = KV_TXN_DELETE, .flags = flags_of(request), .range = request->range};
    if (request->range.kind != KV_RANGE_KEY)
        keep_certificate(op, request);
    request->step.txn.block =
        (struct kv_txn_block){.then_ops = &request->delete_op, .then_count = 1};
    service_txn(op, &request->step, on_step);
}
