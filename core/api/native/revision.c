/* GET /revision, which names a moment by its revision, and POST /compact. */
#include "api/rest/routes.h"

#include "api/rest/reply.h"
#include "service/txn/txn.h"

static void on_revision_checked(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    uint64_t revision = call->moment.revision != 0 ? call->moment.revision : op->revision;
    struct history_reach reach;

    if (!call_succeeded(call, status))
        return;
    reach = history_get_reach(service_history(op->service));
    reply_json(call,
               json_pack("{sI sI sI so}", "revision", (json_int_t)revision, "newest_revision",
                         (json_int_t)op->revision, "oldest_revision", (json_int_t)reach.oldest,
                         "oldest_time", moment_json(reach.oldest_ms)));
}

static void check_revision(struct call *call)
{
    service_await_revision(&call->op, call->moment.revision, call->moment.consistency,
                           on_revision_checked);
}

void route_revision(struct call *call, struct dkv_slice rest)
{
    static const char *const parameters[] = {"revision", "time", "consistency", NULL};

    (void)rest;
    if (call_check_method(call, "GET, HEAD") && call_check_query(call, parameters))
        moment_take(call, check_revision);
}

/* A revision that is compacted already is no error, so that the request can be repeated. */
static void on_compacted(struct service_op *op, int status)
{
    struct call *call = call_of(op);

    if (status == DKV_OK && kv_result_outcome(&op->write.result) == KV_OUTCOME_FUTURE)
        status = SERVICE_EFUTURE;
    if (call_succeeded(call, status))
        reply_json(call, json_pack("{sI}", "compacted", (json_int_t)call->moment.revision));
}

static void compact(struct call *call)
{
    if (call->moment.revision == 0)
        reply_problem(call, &problem_bad_query, "give the oldest revision or time that is to stay");
    else
        service_compact(&call->op, call->moment.revision, false, on_compacted);
}

void route_compact(struct call *call, struct dkv_slice rest)
{
    static const char *const parameters[] = {"revision", "time", NULL};

    (void)rest;
    if (call_check_method(call, "POST") && call_check_query(call, parameters))
        moment_take(call, compact);
}
