#include "api/native/bounds.h"

#include <stdio.h>

#include "api/rest/params.h"
#include "api/rest/reply.h"

static bool is_within(struct dkv_slice bound, struct dkv_slice prefix, const char *name,
                      struct bounds_fault *fault_out)
{
    if (bound.len == 0 || (bound.len >= prefix.len &&
                           kv_key_compare((struct dkv_slice){bound.data, prefix.len}, prefix) == 0))
        return true;
    fault_out->name = name;
    (void)snprintf(fault_out->detail, sizeof(fault_out->detail),
                   "\"%.*s\" lies outside the prefix; a bound is a whole key, such as \"%.*s%.*s\"",
                   params_quoted_len(bound), (const char *)bound.data, (int)prefix.len,
                   (const char *)prefix.data, (int)bound.len, (const char *)bound.data);
    return false;
}

bool bounds_check(const struct service_bounds *bounds, struct dkv_slice prefix,
                  struct bounds_fault *fault_out)
{
    const struct dkv_slice from = {bounds->from.data, bounds->from.len};
    const struct dkv_slice to = {bounds->to.data, bounds->to.len};

    if (!is_within(from, prefix, "from", fault_out) || !is_within(to, prefix, "to", fault_out))
        return false;
    if (to.len == 0 || kv_key_compare(from, to) <= 0)
        return true;
    *fault_out =
        (struct bounds_fault){"from", "it is above to; from is the lower bound in either order"};
    return false;
}

static bool take_bound(struct call *call, const char *name, struct buf *bound_out)
{
    if (call_query_decode(call, name, KV_KEY_BYTES_MAX, bound_out))
        return true;
    reply_problem(call, &problem_bad_query, "%s takes a percent-encoded key of up to %d bytes",
                  name, KV_KEY_BYTES_MAX);
    return false;
}

bool bounds_take(struct call *call, struct dkv_slice prefix, struct service_bounds *bounds_out)
{
    struct bounds_fault fault;

    if (!take_bound(call, "from", &bounds_out->from) || !take_bound(call, "to", &bounds_out->to))
        return false;
    if (bounds_check(bounds_out, prefix, &fault))
        return true;
    reply_problem(call, &problem_bad_query, "%s: %s", fault.name, fault.detail);
    return false;
}

bool bounds_need_all(const struct service_bounds *bounds, struct dkv_slice prefix)
{
    return prefix.len == 0 && (bounds->from.len == 0 || bounds->to.len == 0);
}
