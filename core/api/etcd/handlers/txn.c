/* KV/Txn: runs the plan, and packs the response of each step that ran. */
#include <event2/buffer.h>
#include <stdlib.h>

#include "api/etcd/methods.h"
#include "api/etcd/handlers/plan.h"
#include "api/etcd/handlers/range.h"
#include "api/etcd/handlers/write.h"
#include "service/op.h"
#include "service/txn/txn.h"
#include "base/array.h"
#include "base/mem.h"

enum { RESPONSES_FIELD = 3 }; /* of TxnResponse */

struct range_result {
    struct selection selection;
    Pb__Header header;
    uint64_t count;
};

struct txn {
    struct range_read past; /* range.h wants it first */
    const struct service *service;
    struct service_txn request;
    struct kv_txn_visitor visitor;
    struct plan plan;
    ARRAY(struct plan_step *) ran; /* the steps that have a response, in their order */
    size_t completed;              /* of `ran` */
    size_t bytes;                  /* of the responses */
    int past_error;                /* of the first range whose revision is out of reach */

    /* The visitor's place. */
    const struct plan_branch *branches[KV_TXN_DEPTH_MAX];
    size_t depth;
    const struct plan_step *step; /* that has begun, and is not in `bytes` yet */
    bool has_changed;             /* an earlier step has written a key */
};

static bool has_succeeded(const struct txn *t)
{
    return kv_result_outcome(&t->request.result) != KV_OUTCOME_ELSE;
}

/* A step's header has only the revision of the state that the step has left. */
static Pb__Header *step_header(const struct txn *t, Pb__Header *header_out)
{
    uint64_t revision = t->request.result.revision - (t->plan.writes && !t->has_changed);

    revision = service_header_revision(t->service, revision);
    *header_out = (Pb__Header)PB__HEADER__INIT;
    header_out->revision = revision > 0 ? (int64_t)revision : 1;
    return header_out;
}

static size_t step_bytes(const struct plan_step *step)
{
    return evbuffer_get_length(step->response) +
           (step->range != NULL ? selection_bytes(&step->range->selection) : 0);
}

static void free_range(struct plan_step *step)
{
    if (step->range != NULL)
        selection_fini(&step->range->selection);
    free(step->range);
    step->range = NULL;
}

/* False: the budget is spent first. */
static bool pack_range(struct plan_step *step, struct budget *budget)
{
    struct range_result *range = step->range;

    if (!selection_pack(&range->selection, budget))
        return false;
    selection_finish(&range->selection, &range->header, range->count, step->response);
    free_range(step);
    return true;
}

/* --- the visitor --- */

static struct plan_step *step_of(const struct txn *t, const struct kv_txn_op *op)
{
    const struct plan_branch *branch =
        t->depth == 0 ? &t->plan.root.branches[has_succeeded(t)] : t->branches[t->depth - 1];

    dkv_assert(op >= branch->ops && op < branch->ops + branch->count);
    return &branch->steps[op - branch->ops];
}

static void begin_step(void *ctx, const struct kv_txn_op *op, bool succeeded)
{
    struct txn *t = ctx;
    struct plan_step *step = step_of(t, op);

    t->step = step;
    step->follows_change = t->has_changed;
    step->response = message_buffer_new();
    ARRAY_PUSH(&t->ran, step);
    if (op->kind == KV_TXN_INNER) {
        dkv_assert(t->depth < KV_TXN_DEPTH_MAX);
        step->succeeded = succeeded;
        t->branches[t->depth++] = &step->inner->branches[succeeded];
    } else if (op->kind == KV_TXN_GET && !step->is_past) {
        step->range = xmalloc(sizeof(*step->range));
        selection_init(&step->range->selection, step->request->request_range);
    }
}

static bool take_record(void *ctx, const struct kv_txn_op *op, struct dkv_slice key,
                        const struct kv_record *record)
{
    struct txn *t = ctx;
    const struct plan_step *step = step_of(t, op);

    if (op->kind != KV_TXN_GET)
        etcd_add_previous(step->response, op, key, record);
    return step->range == NULL || selection_offer(&step->range->selection, key, record);
}

static void end_step(void *ctx, const struct kv_txn_op *op, const struct kv_op_result *result)
{
    Pb__DeleteResponse write = PB__DELETE_RESPONSE__INIT;
    struct txn *t = ctx;
    struct plan_step *step;
    Pb__Header header;

    t->depth -= op->kind == KV_TXN_INNER;
    step = step_of(t, op);
    t->has_changed |= op->kind == KV_TXN_PUT || (op->kind == KV_TXN_DELETE && result->count > 0);
    if (step->is_by_creation && result->has_more) {
        step->is_past = true;
        free_range(step);
    } else if (op->kind == KV_TXN_GET && !step->is_past) {
        (void)step_header(t, &step->range->header);
        step->range->count = result->count;
        /* Sorting may take many turns, and a visitor cannot pause the run. */
        if (step->range->selection.selected <= 1)
            (void)pack_range(step, &(struct budget){0});
    } else if (op->kind == KV_TXN_PUT || op->kind == KV_TXN_DELETE) {
        /* The header is the first field of the response of a put too. */
        write.header = step_header(t, &header);
        write.deleted = op->kind == KV_TXN_DELETE ? (int64_t)result->count : 0;
        message_add(step->response, &write);
    }
    t->bytes += step_bytes(step);
    t->step = NULL;
}

static int on_progress(struct service_op *op, size_t held_bytes)
{
    const struct txn *t = rpc_of(op)->state;

    return etcd_hold_results(rpc_of(op), &t->request,
                             t->bytes + (t->step != NULL ? step_bytes(t->step) : 0), held_bytes);
}

/* --- the response --- */

static void add_block(struct evbuffer *to, const struct plan_block *block, bool succeeded,
                      Pb__Header *header)
{
    const struct plan_branch *branch = &block->branches[succeeded];
    Pb__TxnResponse head = PB__TXN_RESPONSE__INIT;

    head.header = header;
    head.succeeded = succeeded;
    message_add(to, &head);
    for (size_t i = 0; i < branch->count; i++) {
        const struct plan_step *step = &branch->steps[i];
        /* ResponseOp has the numbers of RequestOp. */
        unsigned kind = step->request->op_case;
        Pb__Header empty = PB__HEADER__INIT;
        size_t len;

        dkv_assert(step->response != NULL);
        if (step->inner != NULL)
            add_block(step->response, step->inner, step->succeeded, &empty);
        len = evbuffer_get_length(step->response);
        message_begin_field(to, RESPONSES_FIELD, message_field_size(kind, len));
        message_begin_field(to, kind, len);
        message_move(to, step->response);
    }
}

static void respond(struct rpc *rpc)
{
    const struct txn *t = rpc->state;
    uint64_t revision = t->request.result.revision;
    struct evbuffer *response = message_buffer_new();
    Pb__Header header;

    service_unpin(&rpc->op);
    add_block(response, &t->plan.root, has_succeeded(t),
              rpc_header(rpc, revision > 0 ? revision : 1, &header));
    rpc_send(rpc, NULL, response);
    evbuffer_free(response);
}

/* --- after the run: sorting, and ranges at a revision, which no later write can change --- */

static void complete_steps(struct rpc *rpc);

static void on_turn(struct service_op *op, int status)
{
    struct txn *t = rpc_of(op)->state;

    if (status != DKV_OK && t->plan.writes)
        status = etcd_results_error(status);
    if (!rpc_goes_on(rpc_of(op), status))
        return;
    range_read_fini(&t->past);
    complete_steps(rpc_of(op));
}

/* A read may end before its function returns, and thousands of them must not nest. */
static void on_past(struct range_read *read)
{
    struct txn *t = read->rpc->state;
    const struct plan_step *step = t->ran.at[t->completed++];
    struct evbuffer *response = step->response;
    Pb__Header header;

    t->has_changed = step->follows_change;
    selection_finish(&read->selection, step_header(t, &header), read->count, response);
    t->bytes += evbuffer_get_length(response);
    service_defer(&read->rpc->op, on_turn);
}

static void complete_steps(struct rpc *rpc)
{
    struct txn *t = rpc->state;
    struct budget budget = {0};

    for (; t->completed < t->ran.count; t->completed++) {
        struct plan_step *step = t->ran.at[t->completed];

        if (step->is_past) {
            service_spend(rpc->op.service, budget.spent);
            t->past.other_bytes = t->bytes;
            t->past.revision = t->request.result.revision;
            range_read(rpc, step->request->request_range, SERVICE_STALE, on_past);
            return;
        }
        if (step->range != NULL && !pack_range(step, &budget)) {
            rpc_yield(rpc, on_turn);
            return;
        }
    }
    respond(rpc);
}

/* --- the method --- */

static void on_done(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);
    const struct txn *t = rpc->state;

    if (status == DKV_OK && kv_result_outcome(&t->request.result) == KV_OUTCOME_REQUIRE)
        status = t->past_error;
    if (status == DKV_OK && !t->request.has_results)
        status = etcd_results_error(t->request.results_error);
    if (!rpc_goes_on(rpc, etcd_check_applied(op, t->request.result.revision, status)))
        return;
    if (!op->is_write && !rpc_read_goes_on(rpc, t->request.result.revision))
        return;
    rpc_set_state_bytes(rpc, t->bytes);
    complete_steps(rpc);
}

static void fini(struct rpc *rpc)
{
    struct txn *t = rpc->state;

    for (size_t i = 0; i < t->ran.count; i++) {
        evbuffer_free(t->ran.at[i]->response);
        free_range(t->ran.at[i]);
    }
    free((void *)t->ran.at);
    range_read_fini(&t->past);
    service_txn_fini(&t->request);
}

/* A range at a revision is read after the writes, when it is too late to fail.  So one that is out of
 * reach is replaced, and the transaction writes nothing if it takes that branch. */
static int check_past_range(struct rpc *rpc, uint64_t revision, struct kv_txn_op *op)
{
    const struct service *service = rpc->op.service;
    struct txn *t = rpc->state;
    struct kv_condition *condition;
    int status = service_check_reach(service, revision);

    if (revision > service_header_revision(service, service_newest_revision(service)))
        status = SERVICE_EFUTURE;
    else if (revision < service_compacted_revision(service) ||
             revision < service_oldest_revision(service))
        status = SERVICE_ECOMPACTED;
    if (status == DKV_OK || status == HISTORY_EFETCHING)
        return status;
    condition = message_arena_alloc(&rpc->arena, 1, sizeof(*condition));
    if (condition == NULL)
        return DKV_ETOOBIG;
    plan_refuse(op, condition);
    if (t->past_error == DKV_OK)
        t->past_error = status;
    return DKV_OK;
}

static int check_past_ranges(struct rpc *rpc, const struct plan_block *block)
{
    int status = DKV_OK;

    for (int succeeded = 1; succeeded >= 0; succeeded--) {
        const struct plan_branch *branch = &block->branches[succeeded];

        for (size_t i = 0; i < branch->count && status == DKV_OK; i++) {
            const struct plan_step *step = &branch->steps[i];

            if (step->inner != NULL)
                status = check_past_ranges(rpc, step->inner);
            else if (step->is_past)
                status = check_past_range(rpc, (uint64_t)step->request->request_range->revision,
                                          &branch->ops[i]);
        }
    }
    return status;
}

static void on_barrier(struct service_op *op, int status)
{
    struct rpc *rpc = rpc_of(op);
    struct txn *t = rpc->state;

    if (rpc_goes_on(rpc, status) && rpc_goes_on(rpc, check_past_ranges(rpc, &t->plan.root)))
        service_txn(op, &t->request, on_done);
}

static void begin(struct rpc *rpc)
{
    static const struct rpc_hooks hooks = {.fini = fini};
    struct txn *t = rpc_add_state(rpc, sizeof(*t), &hooks);
    int status = plan_txn(rpc->request, &rpc->arena, rpc->op.service, &t->plan);

    if (!rpc_goes_on(rpc, status))
        return;
    t->service = rpc->op.service;
    t->visitor = (struct kv_txn_visitor){begin_step, take_record, end_step, t};
    t->request.txn.block = t->plan.root.kv;
    t->request.consistency = t->plan.is_serializable ? SERVICE_STALE : SERVICE_LINEARIZABLE;
    t->request.awaits_apply = t->request.keeps_pin = true;
    t->request.visitor = &t->visitor;
    t->request.on_progress = on_progress;
    t->request.result_bytes_max = rpc->server->limits.response_bytes_max;
    t->request.skips_dry_run = t->plan.drops_records;
    if (t->plan.writes && t->plan.reads_past)
        service_barrier(&rpc->op, on_barrier);
    else
        service_txn(&rpc->op, &t->request, on_done);
}

static void begin_deferred(struct service_op *op, int status)
{
    service_fill_turn(op->service);
    if (rpc_goes_on(rpc_of(op), status))
        begin(rpc_of(op));
}

void etcd_txn(struct rpc *rpc)
{
    /* Unpacking a long request was enough for one step. */
    if (rpc->input_received > BUDGET_STEP)
        service_defer(&rpc->op, begin_deferred);
    else
        begin(rpc);
}
