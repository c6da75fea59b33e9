/* DELETE /kv/?prefix=&from=&to=: all keys that the list with these parameters shows. */
#include "api/rest/routes.h"

#include <inttypes.h>

#include "api/native/bounds.h"
#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "service/txn/txn.h"

struct delete_state {
    struct service_delete request;
    struct buf prefix;
    struct service_bounds bounds;
    bool may_take_steps;
};

static void state_fini(void *state)
{
    struct delete_state *s = state;

    service_txn_fini(&s->request.step);
    buf_fini(&s->prefix);
    service_bounds_fini(&s->bounds);
}

static void delete_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct delete_state *s = call->state;
    const struct service_delete *request = &s->request;

    if (status != DKV_OK && request->revision != 0) {
        reply_problem(call, &problem_partly_deleted,
                      "%" PRIu64 " keys were deleted, and then a step failed; repeat the request "
                      "for the rest",
                      request->deleted);
    } else if (status == SERVICE_ETOO_MANY_CHANGES && s->may_take_steps) {
        /* Only the locks that it leaves can make a step read too much. */
        reply_problem(call, &problem_too_many_changes,
                      "the range has more held locks than a delete can pass, which is about 30000 "
                      "or 64 MiB; delete it in parts with from and to, or end them with locks=end");
    } else if (call_succeeded(call, status)) {
        call->is_replayed = request->is_replayed;
        reply_json(call,
                   json_pack("{s:I, s:I, s:o*}", "revision", (json_int_t)request->revision,
                             "deleted", (json_int_t)request->deleted, "locks_left",
                             request->locks_left > 0 ? json_integer((json_int_t)request->locks_left)
                                                     : NULL));
    }
}

static bool take_prefix(struct call *call, struct buf *prefix)
{
    if (call_query(call, "prefix").data == NULL && call_query(call, "from").data == NULL &&
        call_query(call, "to").data == NULL)
        reply_problem(call, &problem_bad_key,
                      "the key is empty; write /kv/KEY, or /kv/?prefix=PREFIX for several keys");
    else if (!call_query_decode(call, "prefix", KV_KEY_BYTES_MAX, prefix))
        reply_problem(call, &problem_bad_query, "prefix takes a percent-encoded key");
    else
        return true;
    return false;
}

static bool check_not_empty(struct call *call, const char *name)
{
    struct dkv_slice bound = call_query(call, name);

    if (bound.data == NULL || bound.len > 0)
        return true;
    reply_problem(call, &problem_bad_query, "%s: " BOUNDS_EMPTY_IN_DELETE, name);
    return false;
}

static bool check_all(struct call *call, const struct service_bounds *bounds,
                      struct dkv_slice prefix)
{
    struct dkv_slice all = call_query(call, "all");

    if (all.data != NULL && (prefix.len > 0 || !http_query_is(all, "yes")))
        reply_problem(call, &problem_bad_query,
                      "all takes yes, and goes only with an empty prefix");
    else if (all.data == NULL && bounds_need_all(bounds, prefix))
        reply_problem(call, &problem_bad_key,
                      "the prefix is empty; to delete every key%s, add &all=yes",
                      bounds->from.len + bounds->to.len > 0 ? " on that side of the bound" : "");
    else
        return true;
    return false;
}

static bool take_range(struct call *call, struct delete_state *s)
{
    struct dkv_slice prefix;

    if (!take_prefix(call, &s->prefix))
        return false;
    prefix = (struct dkv_slice){s->prefix.len > 0 ? (void *)s->prefix.data : "", s->prefix.len};
    if (!check_not_empty(call, "from") || !check_not_empty(call, "to") ||
        !bounds_take(call, prefix, &s->bounds) || !check_all(call, &s->bounds, prefix))
        return false;
    s->request.range = service_bounds_narrow(&s->bounds, prefix);
    return true;
}

void route_delete_prefix(struct call *call)
{
    static const char *const parameters[] = {"prefix", "from", "to", "all", "locks", NULL};
    struct delete_state *s = call_new_state(call, sizeof(*s), state_fini);

    if (!take_range(call, s) || !call_check_query(call, parameters) ||
        !params_take_locks(call, &s->request.ends_locks) ||
        !params_take_idempotency_key(call, &s->request.step.idempotency_key) ||
        !call_check_no_condition(
            call, "a prefix has no ETag; for a delete with conditions use POST /txn"))
        return;
    s->may_take_steps = s->request.step.idempotency_key.len == 0;
    service_delete_range(&call->op, &s->request, delete_done);
}
