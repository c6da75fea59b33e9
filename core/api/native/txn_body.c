#include "api/native/txn_body.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "api/native/bounds.h"
#include "api/native/txn_fields.h"
#include "api/rest/body.h"
#include "base/mem.h"
#include "base/slice.h"

/* The margin lets a list that is somewhat too long get its count. */
enum { VALUES_MARGIN = 18000, VALUES_PER_LIST_PLACE = 16 };

/* A write after the grant for its ttl, or after the `require` for "keep".  They are an inner
 * transaction, so that they take one place in their list. */
struct op_pair {
    struct kv_txn_block block;
    struct kv_txn_op ops[2];
    struct kv_condition exists;
};

static const char *const op_names[] = {"put", "get", "delete", "add", "append", NULL};

struct reader {
    struct call *call;
    struct txn_body *body;
    struct service_txn *txn;
};

/* --- operations --- */

/* Moves the operation to the second place of its pair.  The caller fills the first. */
static struct op_pair *make_pair(struct txn_body *body, struct kv_txn_op *op)
{
    struct op_pair *pair;

    if (body->pairs == NULL)
        body->pairs = xcalloc(body->op_count, sizeof(*pair));
    pair = &body->pairs[op - body->ops];
    pair->ops[1] = *op;
    pair->block = (struct kv_txn_block){.then_ops = pair->ops, .then_count = 2};
    *op = (struct kv_txn_op){.kind = KV_TXN_INNER, .inner = &pair->block};
    return pair;
}

static void add_grant(const struct reader *r, struct kv_txn_op *op, uint64_t ttl_ms)
{
    struct op_pair *pair = make_pair(r->body, op);

    pair->ops[1].lease = service_txn_new_lease(&r->call->op, r->txn);
    pair->ops[0] = kv_grant_for_key(pair->ops[1].lease, ttl_ms);
}

static void keep_lease(const struct reader *r, struct kv_txn_op *op)
{
    struct op_pair *pair = make_pair(r->body, op);

    pair->ops[0] = kv_put_keep_lease(&pair->ops[1], &pair->exists);
}

static bool read_put(const struct reader *r, const struct fields *f, struct kv_txn_op *op)
{
    static const char *const names[] = {"key",   "key_b64", "value", "value_b64",
                                        "lease", "ttl",     NULL};
    bool keeps_lease = slice_is(body_text(body_get(f->object, "lease")), "keep");
    uint64_t ttl_ms = 0;

    op->kind = KV_TXN_PUT;
    if (!fields_check(f, names) || !txn_fields_read_key(f, &op->range) ||
        !fields_take_bytes(f, "value", "value_b64", &op->value) ||
        (!keeps_lease && !fields_take_lease(f, "lease", &op->lease)) ||
        !fields_take_ttl(f, "ttl", &ttl_ms))
        return false;
    if (op->value.data == NULL)
        return fields_refuse(f, "value", &problem_bad_body, "it is missing; \"\" is an empty one");
    if ((op->lease != 0 || keeps_lease) && ttl_ms != 0)
        return fields_refuse(f, NULL, &problem_bad_body,
                             "lease and ttl exclude each other; ttl makes a lease of its own");
    if (ttl_ms != 0)
        add_grant(r, op, ttl_ms);
    else if (keeps_lease)
        keep_lease(r, op);
    return true;
}

static bool read_append(const struct reader *r, const struct fields *f, struct kv_txn_op *op)
{
    static const char *const names[] = {"prefix", "prefix_b64", "value", "value_b64", "ttl", NULL};
    uint64_t ttl_ms = 0;

    *op = (struct kv_txn_op){.kind = KV_TXN_APPEND, .range.kind = KV_RANGE_PREFIX};
    if (!fields_check(f, names) ||
        !txn_fields_read_name(f, "prefix", "prefix_b64", &op->range.key) ||
        !fields_take_bytes(f, "value", "value_b64", &op->value) ||
        !fields_take_ttl(f, "ttl", &ttl_ms))
        return false;
    if (op->range.key.len == 0)
        return fields_refuse(f, "prefix", &problem_bad_key, "it is empty");
    if (op->value.data == NULL)
        return fields_refuse(f, "value", &problem_bad_body, "it is missing; \"\" is an empty one");
    if (ttl_ms != 0)
        add_grant(r, op, ttl_ms);
    return true;
}

static bool read_add(const struct reader *r, const struct fields *f, struct kv_txn_op *op)
{
    static const char *const names[] = {"key", "key_b64", "by", "min", "max", "ttl", NULL};
    struct kv_addition *addition = &op->addition;
    uint64_t ttl_ms = 0;

    op->kind = KV_TXN_ADD;
    *addition = kv_addition_unbounded(0);
    if (!fields_check(f, names) || !txn_fields_read_key(f, &op->range) ||
        !fields_take_integer(f, "by", &addition->by) ||
        !fields_take_integer(f, "min", &addition->min) ||
        !fields_take_integer(f, "max", &addition->max) || !fields_take_ttl(f, "ttl", &ttl_ms))
        return false;
    if (body_get(f->object, "by") == NULL)
        return fields_refuse(f, "by", &problem_bad_body, "it is missing; write a number such as 1");
    if (addition->min > addition->max)
        return fields_refuse(f, "min", &problem_bad_body, "it is above max, so no sum can fit");
    if (ttl_ms != 0)
        add_grant(r, op, ttl_ms);
    return true;
}

/* The range of the operation borrows from these bounds. */
static struct service_bounds *bounds_of(struct txn_body *body, const struct kv_txn_op *op)
{
    if (body->bounds == NULL)
        body->bounds = xcalloc(body->op_count, sizeof(*body->bounds));
    return &body->bounds[op - body->ops];
}

/* Two empty bounds without a prefix stay a range, as in the receipts that 0.11 has stored. */
static void narrow(struct kv_range *range, struct service_bounds *bounds)
{
    if (range->kind == KV_RANGE_BETWEEN &&
        (range->key.len > 0 || bounds->from.len + bounds->to.len > 0))
        *range = service_bounds_narrow(bounds, range->key);
}

static bool read_get(const struct reader *r, const struct fields *f, struct kv_txn_op *op)
{
    static const char *const names[] = {"key",      "key_b64", "prefix", "prefix_b64", "from",
                                        "from_b64", "to",      "to_b64", "limit",      NULL};
    struct service_bounds *bounds = bounds_of(r->body, op);

    op->kind = KV_TXN_GET;
    op->limit = TXN_PAGE_ITEMS;
    if (!fields_check(f, names) || !txn_fields_read_keys(f, op, bounds) ||
        !fields_take_number(f, "limit", &op->limit))
        return false;
    narrow(&op->range, bounds);
    return (op->limit >= 1 && op->limit <= TXN_PAGE_ITEMS) ||
           fields_refuse(f, "limit", &problem_bad_body, "write a number from 1 to %d",
                         TXN_PAGE_ITEMS);
}

static bool read_locks(const struct fields *f, struct kv_txn_op *op)
{
    const json_t *locks = body_get(f->object, "locks");

    if (locks == NULL)
        return true;
    if (!slice_is(body_text(locks), "end"))
        return fields_refuse(f, "locks", &problem_bad_body, "write \"end\", or leave it out");
    op->flags |= KV_DELETE_ENDS_LOCKS;
    return op->range.kind != KV_RANGE_KEY ||
           fields_refuse(f, "locks", &problem_bad_body,
                         "leave it out; the delete of one key always ends its lock");
}

static bool read_delete(const struct reader *r, const struct fields *f, struct kv_txn_op *op)
{
    static const char *const names[] = {"key",  "key_b64",  "prefix", "prefix_b64",
                                        "from", "from_b64", "to",     "to_b64",
                                        "all",  "locks",    NULL};
    struct service_bounds *bounds = bounds_of(r->body, op);
    bool is_all = false, is_empty;

    op->kind = KV_TXN_DELETE;
    if (!fields_check(f, names) || !txn_fields_read_keys(f, op, bounds) ||
        !fields_take_bool(f, "all", &is_all) || !read_locks(f, op))
        return false;
    is_empty = op->range.kind != KV_RANGE_KEY && op->range.key.len == 0;
    if (is_empty && !is_all && bounds_need_all(bounds, op->range.key))
        return fields_refuse(
            f, "prefix", &problem_bad_key, "it is empty; to delete every key%s, add \"all\":true",
            op->range.kind == KV_RANGE_BETWEEN ? " on that side of the bound" : "");
    narrow(&op->range, bounds);
    return is_empty || !is_all ||
           fields_refuse(f, "all", &problem_bad_body, "it goes only with an empty prefix");
}

/* NULL unless the object has exactly one operation. */
static const char *name_of_op(const json_t *object)
{
    const char *found = NULL;

    for (size_t i = 0; op_names[i] != NULL; i++) {
        if (body_get(object, op_names[i]) == NULL)
            continue;
        if (found != NULL)
            return NULL;
        found = op_names[i];
    }
    return found;
}

static bool read_op(const struct reader *r, const struct fields *f, struct kv_txn_op *op)
{
    struct fields inner = *f;

    if (!fields_check(f, op_names))
        return false;
    inner.member = name_of_op(f->object);
    if (inner.member == NULL)
        return fields_refuse(f, NULL, &problem_bad_body,
                             "give exactly one of put, get, delete, add and append");
    inner.object = json_object_get(f->object, inner.member);
    if (strcmp(inner.member, "put") == 0)
        return read_put(r, &inner, op);
    if (strcmp(inner.member, "append") == 0)
        return read_append(r, &inner, op);
    if (strcmp(inner.member, "add") == 0)
        return read_add(r, &inner, op);
    return strcmp(inner.member, "get") == 0 ? read_get(r, &inner, op) : read_delete(r, &inner, op);
}

/* --- the three lists --- */

static bool count_list(const struct fields *top, const char *name, size_t *count_out)
{
    const json_t *list = body_get(top->object, name);
    uint32_t list_max = service_txn_list_max(top->call->op.service);

    if (list != NULL && !json_is_array(list))
        return fields_refuse_type(top, name, "a list, […]");
    *count_out = json_array_size(list);
    return *count_out <= list_max || fields_refuse(top, name, &problem_too_many_ops,
                                                   "it has %zu members, and the most is %u; split "
                                                   "the transaction, or raise cluster.max_txn_ops",
                                                   *count_out, list_max);
}

static struct fields member_at(const struct txn_body *body, struct call *call, const char *list,
                               size_t index)
{
    return (struct fields){call, json_array_get(json_object_get(body->json, list), index), list,
                           index, NULL};
}

static struct fields op_at(const struct txn_body *body, struct call *call, size_t i)
{
    return i < body->then_count ? member_at(body, call, "then", i)
                                : member_at(body, call, "else", i - body->then_count);
}

static bool read_lists(const struct reader *r)
{
    struct txn_body *body = r->body;

    for (size_t i = 0; i < body->condition_count; i++) {
        const struct fields member = member_at(body, r->call, "if", i);

        if (!txn_fields_read_condition(&member, &body->conditions[i]))
            return false;
    }
    for (size_t i = 0; i < body->op_count; i++) {
        const struct fields member = op_at(body, r->call, i);

        if (!read_op(r, &member, &body->ops[i]))
            return false;
    }
    return true;
}

/* A receipt names the request with its default limits, as the stored ones of 0.10 do. */
static void keep_request(struct txn_body *body, struct service_txn *txn)
{
    if (body->request_ops != NULL)
        return;
    body->request_ops = xreallocarray(NULL, body->op_count, sizeof(*body->ops));
    memcpy(body->request_ops, body->ops, body->op_count * sizeof(*body->ops));
    body->request = txn->txn.block;
    body->request.then_ops = body->request_ops;
    body->request.else_ops = body->request_ops + body->request.then_count;
    txn->receipt_block = &body->request;
}

/* A get without a limit shows all the keys that the transaction goes on to replace. */
static void lift_default_limits(struct txn_body *body, struct call *call, struct service_txn *txn)
{
    if (kv_txn_is_read_only(&txn->txn))
        return;
    for (size_t i = 0; i < body->op_count; i++) {
        struct kv_txn_op *op = &body->ops[i];

        if (op->kind == KV_TXN_GET && op->range.kind != KV_RANGE_KEY &&
            body_get(json_object_get(op_at(body, call, i).object, "get"), "limit") == NULL &&
            service_txn_writes_after(txn, op)) {
            keep_request(body, txn);
            op->limit = 0;
        }
    }
}

bool txn_body_read(struct call *call, struct txn_body *body, struct service_txn *txn)
{
    static const char *const names[] = {"if", "then", "else", NULL};
    static const char example[] = "{\"then\":[{\"put\":{\"key\":\"a\",\"value\":\"x\"}}]}";
    size_t values_max =
        VALUES_MARGIN + (size_t)VALUES_PER_LIST_PLACE * service_txn_list_max(call->op.service);
    const struct fields top = {.call = call, .object = fields_load(call, values_max, example)};
    size_t else_count = 0;

    if (top.object == NULL)
        return false;
    body->json = top.object;
    if (!fields_check(&top, names) || !count_list(&top, "if", &body->condition_count) ||
        !count_list(&top, "then", &body->then_count) || !count_list(&top, "else", &else_count))
        return false;
    body->op_count = body->then_count + else_count;
    body->conditions = xcalloc(body->condition_count + 1, sizeof(*body->conditions));
    body->ops = xcalloc(body->op_count + 1, sizeof(*body->ops));
    txn->txn.block = (struct kv_txn_block){.conditions = body->conditions,
                                           .then_ops = body->ops,
                                           .else_ops = body->ops + body->then_count,
                                           .condition_count = body->condition_count,
                                           .then_count = body->then_count,
                                           .else_count = else_count};
    if (!read_lists(&(struct reader){call, body, txn}))
        return false;
    lift_default_limits(body, call, txn);
    return true;
}

void txn_body_fini(struct txn_body *body)
{
    for (size_t i = 0; body->bounds != NULL && i < body->op_count; i++)
        service_bounds_fini(&body->bounds[i]);
    free(body->bounds);
    json_decref(body->json);
    free(body->conditions);
    free(body->ops);
    free(body->pairs);
    free(body->request_ops);
}

/* --- the way back, for the service's refusals --- */

static const char *field_of_range(const struct kv_range *range)
{
    if (range->kind == KV_RANGE_BETWEEN)
        return range->key.len == 0 || range->end.len > KV_KEY_BYTES_MAX ? "to" : "from";
    return range->kind == KV_RANGE_PREFIX ? "prefix" : "key";
}

static const char *place_of_op(const struct txn_body *body, size_t i, const char *field,
                               char text[FIELDS_PLACE_SIZE])
{
    struct fields member = op_at(body, NULL, i);

    member.member = name_of_op(member.object);
    /* The ttl of an append puts it into a pair, which has no range. */
    if (field == NULL && strcmp(member.member, "append") == 0)
        field = "prefix";
    return fields_place(&member, field != NULL ? field : field_of_range(&body->ops[i].range), text);
}

/* The index counts the conditions, and then the operations. */
static const char *place_of_member(const struct txn_body *body, size_t index,
                                   char text[FIELDS_PLACE_SIZE])
{
    struct fields condition;

    if (index >= body->condition_count + body->op_count)
        return NULL;
    if (index >= body->condition_count)
        return place_of_op(body, index - body->condition_count, NULL, text);
    condition = member_at(body, NULL, "if", index);
    return fields_place(&condition, "key", text);
}

/* The state machine does not say which `require` has failed, so there must be only one. */
static const char *place_of_keep(const struct txn_body *body, char text[FIELDS_PLACE_SIZE])
{
    const char *place = NULL;

    for (size_t i = 0; body->pairs != NULL && i < body->op_count; i++) {
        if (body->pairs[i].ops[0].kind != KV_TXN_REQUIRE)
            continue;
        if (place != NULL)
            return NULL;
        place = place_of_op(body, i, NULL, text);
    }
    return place;
}

static bool is_at_fault(const struct txn_body *body, size_t i, const struct service_txn *txn)
{
    const struct op_pair *pair = body->pairs != NULL ? &body->pairs[i] : NULL;

    return txn->bad_op == &body->ops[i] ||
           (pair != NULL && (txn->bad_op == &pair->ops[0] || txn->bad_op == &pair->ops[1] ||
                             txn->bad_condition == &pair->exists));
}

/* The state machine does not say which lease it has refused. */
static const char *place_of_lease(const struct txn_body *body, char text[FIELDS_PLACE_SIZE])
{
    uint64_t first = 0;

    for (size_t i = 0; i < body->op_count; i++) {
        uint64_t lease = body->ops[i].lease;

        if (lease != 0 && first == 0) {
            first = lease;
            (void)place_of_op(body, i, "lease", text);
        } else if (lease != 0 && lease != first) {
            size_t used = strlen(text);

            snprintf(text + used, FIELDS_PLACE_SIZE - used, ", or the lease of a later put");
            break;
        }
    }
    return first != 0 ? text : NULL;
}

const char *txn_body_place(const struct txn_body *body, const struct service_txn *txn, int status,
                           char text[FIELDS_PLACE_SIZE])
{
    if (status == SERVICE_ENO_LEASE || status == SERVICE_ENOT_OWNER ||
        status == SERVICE_ELEASE_FULL)
        return place_of_lease(body, text);
    if (kv_result_has_member(&txn->result))
        return place_of_member(body, kv_result_member(&txn->result), text);
    if (kv_result_outcome(&txn->result) == KV_OUTCOME_REQUIRE)
        return place_of_keep(body, text);
    for (size_t i = 0; i < body->op_count; i++) {
        if (is_at_fault(body, i, txn))
            return place_of_op(body, i, status == SERVICE_EVALUE_TOO_LONG ? "value" : NULL, text);
    }
    if (txn->bad_condition == NULL)
        return NULL;
    return place_of_member(body, (size_t)(txn->bad_condition - body->conditions), text);
}
