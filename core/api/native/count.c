/* GET /kv/?count=1&prefix=&from=&to=&revision=: how many keys there are, and the revision of the
 * newest.  undo=1 adds whether their delete could be undone. */
#include "api/rest/routes.h"

#include "api/native/list.h"
#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "service/keys.h"

static void state_fini(void *state)
{
    service_count_fini(state);
}

static void count_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct service_count *s = call->state;
    json_t *json;

    if (!call_succeeded(call, status))
        return;
    json = json_pack("{sI sI sI}", "revision", (json_int_t)s->revision, "count",
                     (json_int_t)s->count, "newest", (json_int_t)s->newest);
    if (s->checks_undo)
        json_object_set_new(json, "undoable", json_boolean(s->is_undoable));
    if (s->is_undoable)
        json_object_set_new(json, "leased", json_integer((json_int_t)s->leased));
    reply_json(call, json);
}

static void count_keys(struct call *call)
{
    struct service_count *s = call->state;

    s->revision = call->moment.revision;
    if (s->checks_undo && s->revision != 0)
        reply_problem(call, &problem_bad_query, "undo=1 does not go with revision or time");
    else
        service_count(&call->op, s, call->moment.consistency, count_done);
}

void route_count(struct call *call)
{
    static const char *const parameters[] = {"count", "prefix", "consistency", "revision", "time",
                                             "undo",  "from",   "to",          NULL};
    struct dkv_slice count = call_query(call, "count");
    struct service_count *s;

    if (!call_check_query(call, parameters))
        return;
    if (!http_query_is(count, "1")) {
        reply_problem(call, &problem_bad_query, "count takes 1");
        return;
    }
    s = call_new_state(call, sizeof(*s), state_fini);
    if (!call_query_decode(call, "prefix", KV_KEY_BYTES_MAX, &s->prefix)) {
        reply_problem(call, &problem_bad_query, "prefix takes a percent-encoded key");
        return;
    }
    if (params_take_switch(call, "undo", &s->checks_undo) &&
        list_take_range(call, &s->prefix, &s->bounds, !s->checks_undo))
        moment_take(call, count_keys);
}
