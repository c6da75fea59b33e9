#include "api/native/txn_fields.h"

#include "api/native/bounds.h"
#include "api/rest/body.h"
#include "base/slice.h"

/* --- keys --- */

bool txn_fields_read_name(const struct fields *f, const char *name, const char *name_b64,
                          struct dkv_slice *name_out)
{
    if (!fields_take_bytes(f, name, name_b64, name_out))
        return false;
    if (name_out->data == NULL)
        return fields_refuse(f, name, &problem_bad_body, "it is missing");
    /* In text a control byte is most likely a mistake, but etcd's clients can make such keys. */
    if (body_get(f->object, name_b64) == NULL && slice_find_control(*name_out) != NULL)
        return fields_refuse(
            f, name, &problem_bad_key,
            "it has a control byte (below 0x20, or 0x7f); if that is meant, use %s", name_b64);
    return true;
}

bool txn_fields_read_key(const struct fields *f, struct kv_range *range_out)
{
    return txn_fields_read_name(f, "key", "key_b64", &range_out->key);
}

static bool has_either(const struct fields *f, const char *name, const char *name_b64)
{
    return body_get(f->object, name) != NULL || body_get(f->object, name_b64) != NULL;
}

static bool read_range(const struct fields *f, struct kv_range *range_out)
{
    bool has_key = has_either(f, "key", "key_b64");

    if (!fields_take_bytes(f, "prefix", "prefix_b64", &range_out->key))
        return false;
    if (has_key == (range_out->key.data != NULL))
        return fields_refuse(f, NULL, &problem_bad_body, "give either key or prefix");
    range_out->kind = has_key ? KV_RANGE_KEY : KV_RANGE_PREFIX;
    return !has_key || txn_fields_read_key(f, range_out);
}

static bool read_bound(const struct fields *f, const char *name, const char *name_b64,
                       bool may_be_empty, struct buf *bound_out)
{
    struct dkv_slice bound = {0};

    if (!fields_take_bytes(f, name, name_b64, &bound))
        return false;
    if (bound.data != NULL && bound.len == 0 && !may_be_empty)
        return fields_refuse(f, name, &problem_bad_body, BOUNDS_EMPTY_IN_DELETE);
    buf_set(bound_out, bound);
    return true;
}

bool txn_fields_read_keys(const struct fields *f, struct kv_txn_op *op,
                          struct service_bounds *bounds_out)
{
    bool may_be_empty = op->kind == KV_TXN_GET;
    struct bounds_fault fault;

    if (!has_either(f, "from", "from_b64") && !has_either(f, "to", "to_b64"))
        return read_range(f, &op->range);
    if (has_either(f, "key", "key_b64"))
        return fields_refuse(f, NULL, &problem_bad_body, "from and to do not go with key");
    op->range = (struct kv_range){.kind = KV_RANGE_BETWEEN, .key = {"", 0}};
    if (!fields_take_bytes(f, "prefix", "prefix_b64", &op->range.key) ||
        !read_bound(f, "from", "from_b64", may_be_empty, &bounds_out->from) ||
        !read_bound(f, "to", "to_b64", may_be_empty, &bounds_out->to))
        return false;
    return bounds_check(bounds_out, op->range.key, &fault) ||
           fields_refuse(f, fault.name, &problem_bad_body, "%s", fault.detail);
}

/* --- conditions --- */

static const struct target {
    const char *name;
    enum kv_target target;
} targets[] = {{"exists", KV_TARGET_EXISTS},   {"revision", KV_TARGET_REVISION},
               {"created", KV_TARGET_CREATED}, {"value", KV_TARGET_VALUE},
               {"value_b64", KV_TARGET_VALUE}, {"lease", KV_TARGET_LEASE}};

/* NULL unless there is exactly one. */
static const struct target *find_target(const json_t *object)
{
    const struct target *found = NULL;

    for (size_t i = 0; i < sizeof(targets) / sizeof(targets[0]); i++) {
        if (body_get(object, targets[i].name) == NULL)
            continue;
        if (found != NULL)
            return NULL;
        found = &targets[i];
    }
    return found;
}

/* A string compares bytes, and a number compares numbers. */
static bool read_value(const struct fields *f, struct kv_condition *condition)
{
    const json_t *value = body_get(f->object, "value");
    int64_t number = 0;

    if (!json_is_number(value))
        return fields_take_bytes(f, "value", "value_b64", &condition->value);
    if (!fields_take_integer(f, "value", &number))
        return false;
    condition->target = KV_TARGET_NUMBER;
    condition->number = (uint64_t)number;
    return true;
}

static bool read_operand(const struct fields *f, const char *name, struct kv_condition *condition)
{
    bool exists = false;

    if (condition->target == KV_TARGET_VALUE)
        return read_value(f, condition);
    if (condition->target == KV_TARGET_LEASE)
        return slice_is(body_text(body_get(f->object, name)), "0000000000000000") ||
               fields_take_lease(f, name, &condition->number);
    if (condition->target != KV_TARGET_EXISTS)
        return fields_take_number(f, name, &condition->number);
    if (!fields_take_bool(f, name, &exists))
        return false;
    condition->number = exists;
    return true;
}

static bool read_relation(const struct fields *f, struct kv_condition *condition)
{
    static const char *const signs[] = {
        [KV_EQUAL] = "=", [KV_NOT_EQUAL] = "!=", [KV_LESS] = "<", [KV_GREATER] = ">"};
    bool has_order = condition->target != KV_TARGET_EXISTS && condition->target != KV_TARGET_LEASE;
    unsigned last = has_order ? KV_GREATER : KV_NOT_EQUAL;
    struct dkv_slice sign = {"=", 1};

    if (!fields_take_text(f, "is", &sign))
        return false;
    for (unsigned i = 0; i <= last; i++) {
        condition->relation = (enum kv_relation)i;
        if (slice_is(sign, signs[i]))
            return true;
    }
    return fields_refuse(f, "is", &problem_bad_body, "%s",
                         has_order ? "write =, !=, < or >"
                                   : "with exists and lease, write = or !=");
}

bool txn_fields_read_condition(const struct fields *f, struct kv_condition *condition)
{
    static const char *const names[] = {"key",   "key_b64",   "exists", "revision", "created",
                                        "value", "value_b64", "lease",  "is",       NULL};
    const struct target *target;

    if (!fields_check(f, names) || !txn_fields_read_key(f, &condition->range))
        return false;
    target = find_target(f->object);
    if (target == NULL)
        return fields_refuse(f, NULL, &problem_bad_body,
                             "give exactly one of exists, revision, created, value and lease");
    condition->target = target->target;
    return read_operand(f, target->name, condition) && read_relation(f, condition);
}
