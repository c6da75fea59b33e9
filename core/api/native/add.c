/* POST /kv/{key}?add=N: an atomic counter with bounds. */
#include "api/rest/routes.h"

#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "service/expiry.h"
#include "service/keys.h"
#include "service/txn/key_write.h"

/* --- the answer --- */

static void reply_result(struct call *call)
{
    const struct kv_result *result = service_write_result(&call->op);
    char text[KV_NUMBER_TEXT_SIZE];

    if (kv_result_outcome(result) == KV_OUTCOME_OUT_OF_BOUNDS)
        reply_status(call, SERVICE_EOUT_OF_BOUNDS);
    else
        reply_value(call, result->revision, kv_number_format(text, result->number));
}

static void expiry_fini(void *state)
{
    service_expiry_fini(state);
}

static void expiry_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct service_expiry *expiry = call->state;

    dkv_assert(status == DKV_OK);
    call->has_expiry = expiry->found.has_expiry;
    call->expires_in_ms = expiry->found.left_ms;
    if (call->lease == 0)
        call->lease = expiry->found.record.lease;
    reply_result(call);
}

void route_add_reply(struct call *call)
{
    const struct kv_result *result = service_write_result(&call->op);

    if (kv_result_outcome(result) == KV_OUTCOME_CREATED && call->lease == 0)
        reply_result(call);
    else
        service_read_expiry_after(&call->op,
                                  call_new_state(call, sizeof(struct service_expiry), expiry_fini),
                                  call_key(call), result->revision, expiry_done);
}

/* --- the request --- */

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
