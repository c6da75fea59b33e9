/* POST /kv/{key}?add=N: an atomic counter with bounds. */
#include "api/rest/routes.h"

#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "service/txn/key_write.h"

static bool take_addition(struct call *call, struct kv_addition *addition_out)
{
    *addition_out = kv_addition_unbounded(0);
    if (!params_take_integer(call, "add", &addition_out->by) ||
        !params_take_integer(call, "min", &addition_out->min) ||
        !params_take_integer(call, "max", &addition_out->max))
        return false;
    if (addition_out->min <= addition_out->max)
        return true;
    reply_problem(call, &problem_bad_query, "min is above max, so no sum can fit");
    return false;
}

void route_add(struct call *call)
{
    static const char *const names[] = {"add", "min", "max", "ttl", NULL};
    struct kv_addition addition;
    struct service_key_write write = {.command = {.op = KV_OP_PUT, .key = call_key(call)},
                                      .addition = &addition};

    if (!call_check_query(call, names) || !take_addition(call, &addition) ||
        !params_take_ttl(call, &write.ttl_ms))
        return;
    if (call->request->body.len > 0)
        reply_problem(call, &problem_bad_body, "an add has no body; the amount goes into add=N");
    else
        route_key_write(call, &write);
}
