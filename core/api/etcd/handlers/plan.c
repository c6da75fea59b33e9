#include "api/etcd/handlers/plan.h"

#include "api/etcd/handlers/selection.h"
#include "base/minmax.h"
#include "service/service.h"

/* Up to so many keys, a scan costs less than a search by creation. */
enum { SHORT_QUEUE_KEYS = 16 };

struct planner {
    struct plan *plan;
    struct message_arena *arena;
    size_t key_max, members_max, members;
};

/* --- conditions --- */

static void set_constant(struct kv_condition *condition, bool holds)
{
    condition->target = KV_TARGET_EXISTS;
    condition->relation = holds ? KV_LESS : KV_GREATER;
    condition->number = 2;
}

/* An operand of another target counts as zero. */
static int64_t number_of(const Pb__Compare *compare)
{
    if (compare->target == PB__COMPARE__TARGET__VERSION)
        return compare->operand_case == PB__COMPARE__OPERAND_VERSION ? compare->version : 0;
    if (compare->target == PB__COMPARE__TARGET__CREATE)
        return compare->operand_case == PB__COMPARE__OPERAND_CREATE_REVISION
                   ? compare->create_revision
                   : 0;
    if (compare->target == PB__COMPARE__TARGET__MOD)
        return compare->operand_case == PB__COMPARE__OPERAND_MOD_REVISION ? compare->mod_revision
                                                                          : 0;
    return compare->operand_case == PB__COMPARE__OPERAND_LEASE ? compare->lease : 0;
}

/* etcd lets an unknown relation hold, and finds an unknown target equal. */
static void set_comparison(struct kv_condition *condition, const Pb__Compare *compare)
{
    static const enum kv_target targets[] = {KV_TARGET_VERSION, KV_TARGET_CREATED,
                                             KV_TARGET_REVISION, KV_TARGET_VALUE, KV_TARGET_LEASE};
    static const enum kv_relation relations[] = {KV_EQUAL, KV_GREATER, KV_LESS, KV_NOT_EQUAL};

    if ((unsigned)compare->result > PB__COMPARE__RESULT__NOT_EQUAL) {
        condition->target = KV_TARGET_EXISTS;
        condition->relation = KV_NOT_EQUAL;
        condition->number = compare->target == PB__COMPARE__TARGET__VALUE ? 0 : 2;
        return;
    }
    if ((unsigned)compare->target > PB__COMPARE__TARGET__LEASE) {
        set_constant(condition, compare->result == PB__COMPARE__RESULT__EQUAL);
        return;
    }
    condition->target = targets[compare->target];
    condition->relation = relations[compare->result];
    if (condition->target == KV_TARGET_VALUE) {
        if (compare->operand_case == PB__COMPARE__OPERAND_VALUE)
            condition->value = message_slice(compare->value);
        return;
    }
    condition->number = (uint64_t)number_of(compare);
    /* The service compares only leases with a sign. */
    if (number_of(compare) < 0 && condition->target != KV_TARGET_LEASE &&
        (condition->relation == KV_LESS || condition->relation == KV_GREATER))
        set_constant(condition, condition->relation == KV_GREATER);
}

static int plan_conditions(struct planner *p, const Pb__TxnRequest *request,
                           struct kv_txn_block *block)
{
    struct kv_condition *conditions =
        message_arena_alloc(p->arena, request->n_compare, sizeof(*conditions));

    if (conditions == NULL)
        return DKV_ETOOBIG;
    for (size_t i = 0; i < request->n_compare; i++) {
        Pb__Compare *compare = request->compare[i];

        if (compare->key.len == 0)
            return SERVICE_EKEY_EMPTY;
        conditions[i] = (struct kv_condition){
            .range = etcd_keys(&compare->key, &compare->range_end, p->key_max), .value = {"", 0}};
        set_comparison(&conditions[i], compare);
    }
    block->conditions = conditions;
    block->condition_count = request->n_compare;
    return DKV_OK;
}

/* --- operations --- */

int plan_put(const Pb__PutRequest *request, struct kv_txn_op *op_out)
{
    if (request->key.len == 0)
        return SERVICE_EKEY_EMPTY;
    if (request->ignore_value && request->value.len > 0)
        return SERVICE_EVALUE_GIVEN;
    if (request->ignore_lease && request->lease != 0)
        return SERVICE_ELEASE_GIVEN;
    *op_out =
        (struct kv_txn_op){.kind = KV_TXN_PUT,
                           .flags = (request->prev_kv ? KV_OP_PREVIOUS : 0) |
                                    (request->ignore_value ? KV_PUT_IGNORE_VALUE : 0) |
                                    (request->ignore_lease ? KV_PUT_IGNORE_LEASE : 0),
                           .range = {.kind = KV_RANGE_KEY, .key = message_slice(request->key)},
                           .value = message_slice(request->value),
                           .lease = (uint64_t)request->lease};
    return DKV_OK;
}

static int plan_range(struct planner *p, struct plan_step *step, struct kv_txn_op *op_out)
{
    Pb__RangeRequest *request = step->request->request_range;
    int status = selection_check(request);

    if (status != DKV_OK)
        return status;
    step->is_past = request->revision > 0;
    p->plan->reads_past |= step->is_past;
    p->plan->is_serializable &= request->serializable != 0;
    *op_out = (struct kv_txn_op){.kind = KV_TXN_GET,
                                 .flags = selection_needs_values(request) ? 0 : KV_GET_KEYS_ONLY,
                                 .range = etcd_keys(&request->key, &request->range_end, p->key_max),
                                 .limit = step->is_past ? 1 : selection_read_limit(request)};
    p->plan->drops_records |=
        op_out->limit == 0 && (request->limit > 0 || selection_has_filters(request));
    /* A get for the past is there only for its place in the order, and for its rights. */
    if (!step->is_past)
        op_out->flags |= request->count_only ? KV_GET_COUNT_ONLY : KV_GET_COUNT;
    return DKV_OK;
}

static int plan_delete(const struct planner *p, Pb__DeleteRequest *request,
                       struct kv_txn_op *op_out)
{
    if (request->key.len == 0)
        return SERVICE_EKEY_EMPTY;
    *op_out =
        (struct kv_txn_op){.kind = KV_TXN_DELETE,
                           .flags = request->prev_kv ? KV_OP_PREVIOUS : 0,
                           .range = etcd_keys(&request->key, &request->range_end, p->key_max)};
    return DKV_OK;
}

/* What the outer levels leave to a transaction. */
struct allowance {
    size_t list_max;
    unsigned levels;
};

static int plan_block(struct planner *p, const Pb__TxnRequest *request, struct allowance left,
                      struct plan_block *block);

static int plan_inner(struct planner *p, struct plan_step *step, struct allowance left,
                      struct kv_txn_op *op_out)
{
    if (left.levels == 0)
        return SERVICE_ETOO_DEEP;
    step->inner = message_arena_alloc(p->arena, 1, sizeof(*step->inner));
    if (step->inner == NULL)
        return DKV_ETOOBIG;
    *op_out = (struct kv_txn_op){.kind = KV_TXN_INNER, .inner = &step->inner->kv};
    return plan_block(p, step->request->request_txn, left, step->inner);
}

static int plan_step(struct planner *p, struct plan_step *step, struct allowance left,
                     struct kv_txn_op *op_out)
{
    const Pb__RequestOp *request = step->request;

    if (request->op_case == PB__REQUEST_OP__OP_REQUEST_RANGE)
        return plan_range(p, step, op_out);
    p->plan->is_serializable = false;
    if (request->op_case == PB__REQUEST_OP__OP_REQUEST_TXN)
        return plan_inner(p, step, left, op_out);
    p->plan->writes = true;
    if (request->op_case == PB__REQUEST_OP__OP_REQUEST_PUT) {
        p->plan->puts++;
        return plan_put(request->request_put, op_out);
    }
    p->plan->deletes++;
    /* etcd answers an empty operation in this way. */
    return request->op_case == PB__REQUEST_OP__OP_REQUEST_DELETE_RANGE
               ? plan_delete(p, request->request_delete_range, op_out)
               : SERVICE_ENO_KEY;
}

static int plan_branch(struct planner *p, Pb__RequestOp *const *requests, size_t count,
                       struct allowance left, struct plan_branch *branch)
{
    int status = DKV_OK;

    branch->ops = message_arena_alloc(p->arena, count, sizeof(*branch->ops));
    branch->steps = message_arena_alloc(p->arena, count, sizeof(*branch->steps));
    branch->count = count;
    if (branch->ops == NULL || branch->steps == NULL)
        return DKV_ETOOBIG;
    for (size_t i = 0; i < count && status == DKV_OK; i++) {
        branch->steps[i] = (struct plan_step){.request = requests[i]};
        status = plan_step(p, &branch->steps[i], left, &branch->ops[i]);
    }
    return status;
}

static int plan_block(struct planner *p, const Pb__TxnRequest *request, struct allowance left,
                      struct plan_block *block)
{
    size_t longest = max_u64(request->n_compare, max_u64(request->n_success, request->n_failure));
    int status;

    p->members += request->n_compare + request->n_success + request->n_failure;
    if (longest > left.list_max || p->members > p->members_max)
        return SERVICE_ETOO_MANY_OPS;
    left = (struct allowance){left.list_max - longest, left.levels - 1};
    *block = (struct plan_block){0};
    status = plan_conditions(p, request, &block->kv);
    if (status == DKV_OK)
        status = plan_branch(p, request->success, request->n_success, left, &block->branches[true]);
    if (status == DKV_OK)
        status =
            plan_branch(p, request->failure, request->n_failure, left, &block->branches[false]);
    block->kv.then_ops = block->branches[true].ops;
    block->kv.then_count = request->n_success;
    block->kv.else_ops = block->branches[false].ops;
    block->kv.else_count = request->n_failure;
    return status;
}

/* The Ranges at the end of a branch see the state that the transaction leaves. */
static void plan_searches(struct plan_branch *branch)
{
    for (size_t i = branch->count; i-- > 0 && branch->ops[i].kind == KV_TXN_GET;) {
        struct plan_step *step = &branch->steps[i];

        step->is_by_creation =
            !step->is_past && selection_is_by_creation(step->request->request_range);
        if (step->is_by_creation) {
            branch->ops[i].limit = SHORT_QUEUE_KEYS;
            branch->ops[i].flags &= ~KV_GET_COUNT;
        }
    }
}

int plan_txn(const Pb__TxnRequest *request, struct message_arena *arena,
             const struct service *service, struct plan *plan_out)
{
    struct planner planner = {plan_out, arena, service_key_max(service),
                              service_txn_members_max(service), 0};
    int status;

    *plan_out = (struct plan){.is_serializable = true};
    status = plan_block(&planner, request,
                        (struct allowance){service_txn_list_max(service), KV_TXN_DEPTH_MAX},
                        &plan_out->root);
    /* Conditions alone ask for no stale read. */
    plan_out->is_serializable &= request->n_success + request->n_failure > 0;
    if (status != DKV_OK)
        return status;
    plan_searches(&plan_out->root.branches[true]);
    plan_searches(&plan_out->root.branches[false]);
    return plan_check_overlap(plan_out);
}

void plan_refuse(struct kv_txn_op *op, struct kv_condition *condition)
{
    *condition = (struct kv_condition){.range = op->range, .value = {"", 0}};
    set_constant(condition, false);
    *op = (struct kv_txn_op){.kind = KV_TXN_REQUIRE, .condition = condition};
}
