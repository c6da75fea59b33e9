/* POST /kv/{key}?touch=1, and the header Dkv-Expires-In. */
#include "api/native/touch.h"

#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "api/rest/routes.h"
#include "service/expiry.h"
#include "service/touch.h"

static const struct problem problem_permanent = {409, "no_lease", "The key has no lease",
                                                 OUTCOME_NONE};

static void reply_found(struct call *call, int status, const struct service_timed_record *found)
{
    call->has_expiry = status == DKV_OK && found->has_expiry;
    call->expires_in_ms = found->left_ms;
    route_key_reply(call, status, &found->record);
}

/* --- touch --- */

static void touch_fini(void *state)
{
    service_touch_fini(state);
}

static void touch_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct service_touch *touch = call->state;

    if (status == DKV_OK && touch->wants_value)
        reply_found(call, status, &touch->found);
    else if (status == DKV_ENOENT)
        reply_problem(call, &problem_not_found, "there is no such key; it may have expired");
    else if (status == SERVICE_ENO_LEASE)
        reply_problem(call, &problem_permanent,
                      "the key never expires, so there is nothing to renew; give the touch a ttl");
    else if (status == SERVICE_ELOCKED)
        reply_problem(call, &problem_locked,
                      "the key is a lock, which its holder renews with POST /leases/ID/renew");
    else if (status == DKV_EUNCERTAIN)
        reply_problem(call, &problem_timeout,
                      "the touch was not confirmed in time; repeat it, which is always safe");
    else if (call_succeeded(call, status))
        reply_empty(call, 204, 0);
}

static bool check_request(struct call *call)
{
    static const char *const names[] = {"touch", "ttl", "get", NULL};

    if (!call_check_query(call, names) ||
        !call_check_no_condition(call, "a touch takes neither If-Match nor If-None-Match"))
        return false;
    if (!http_query_is(call_query(call, "touch"), "1"))
        reply_problem(call, &problem_bad_query, "touch takes only 1");
    else if (call->request->body.len > 0)
        reply_problem(call, &problem_bad_body,
                      "a touch has no body; PUT with lease=keep changes the value");
    else
        return true;
    return false;
}

void route_touch(struct call *call)
{
    struct service_touch *touch;

    if (!check_request(call))
        return;
    touch = call_new_state(call, sizeof(*touch), touch_fini);
    touch->key = call_key(call);
    if (params_take_ttl(call, &touch->ttl_ms) &&
        params_take_switch(call, "get", &touch->wants_value))
        service_touch(&call->op, touch, touch_done);
}

/* --- the time that is left --- */

static void expiry_fini(void *state)
{
    service_expiry_fini(state);
}

static void expiry_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct service_expiry *expiry = call->state;

    reply_found(call, status, &expiry->found);
}

void route_key_reply_with_expiry(struct call *call)
{
    service_read_expiry(&call->op, call_new_state(call, sizeof(struct service_expiry), expiry_fini),
                        expiry_done);
}
