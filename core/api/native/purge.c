/* POST /purge, GET /purge and GET /purge/archive. */
#include "api/rest/routes.h"

#include "api/native/archive.h"
#include "api/native/snapshot.h"
#include "service/barrier.h"
#include "service/purge.h"

static void state_fini(void *state)
{
    buf_fini(&((struct service_purge *)state)->request.data);
}

static const struct request_purge *request_of(const struct call *call)
{
    return &((const struct service_purge *)call->state)->request;
}

static void ask(struct call *call, enum purge_action action, service_done_fn *done)
{
    struct service_purge *purge = call->state;

    buf_reset(&purge->request.data);
    service_purge_ask(&call->op, purge, action, done);
}

static bool are_all_done(const struct request_purge *request)
{
    const struct purge_member *members = (const void *)request->data.data;

    for (size_t i = 0; i < request->data.len / sizeof(*members); i++) {
        if (members[i].report.progress != PURGE_DONE)
            return false;
    }
    return true;
}

static json_t *describe_member(const struct purge_member *member)
{
    static const char *const states[] = {
        [PURGE_WAITING] = "waiting", [PURGE_AT_LOG] = "log", [PURGE_AT_STORAGE] = "storage",
        [PURGE_BLOCKED] = "blocked", [PURGE_DONE] = "done",  [PURGE_DOWN] = "down"};
    const struct purge_report *report = &member->report;

    return json_pack("{ss ss sI sI so}", "name", member->name, "state", states[report->progress],
                     "copied_keys", (json_int_t)report->copied_keys, "keys",
                     (json_int_t)report->keys, "error", snapshot_text(report->error));
}

static void on_members(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct request_purge *request = request_of(call);
    const struct purge_member *members = (const void *)request->data.data;
    json_t *list;

    if (!call_succeeded(call, status))
        return;
    list = json_array();
    for (size_t i = 0; i < request->data.len / sizeof(*members); i++)
        json_array_append_new(list, describe_member(&members[i]));
    reply_json(call, json_pack("{sI sb so}", "revision", (json_int_t)request->revision, "done",
                               are_all_done(request) && request->revision != 0, "members", list));
}

static void on_current(struct service_op *op, int status)
{
    if (call_succeeded(call_of(op), status))
        ask(call_of(op), PURGE_LIST_MEMBERS, on_members);
}

/* A node that is behind may know neither the newest purge nor all members, so "done" needs a
 * barrier. Progress must not, because a node applies nothing while it copies its storage. */
static void on_first_look(struct service_op *op, int status)
{
    struct service_purge *purge = call_of(op)->state;

    if (status == DKV_OK && are_all_done(&purge->request))
        service_await_readable(op, SERVICE_LINEARIZABLE, on_current);
    else
        on_members(op, status);
}

static void on_begun(struct service_op *op, int status)
{
    if (call_succeeded(call_of(op), status))
        reply_json(call_of(op),
                   json_pack("{sI}", "revision", (json_int_t)op->write.result.revision));
}

void route_purge(struct call *call, struct dkv_slice rest)
{
    (void)rest;
    if (!call_check_method(call, "GET, POST") || !call_check_query(call, call_no_parameters))
        return;
    if (call->request->method == HTTP_POST) {
        service_purge_begin(&call->op, on_begun);
        return;
    }
    (void)call_new_state(call, sizeof(struct service_purge), state_fini);
    ask(call, PURGE_LIST_MEMBERS, on_first_look);
}

static json_t *describe_versions(enum purge_versions versions)
{
    if (versions == PURGE_VERSIONS_UNKNOWN)
        return json_null();
    return json_boolean(versions == PURGE_VERSIONS_KEPT);
}

static void on_objects(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct request_purge *request = request_of(call);
    const struct purge_objects *folders = (const void *)request->data.data;
    json_t *list;

    if (status != DKV_OK) {
        archive_reply_status(call, status, request->why);
        return;
    }
    list = json_array();
    for (size_t i = 0; i < request->data.len / sizeof(*folders); i++)
        json_array_append_new(list,
                              json_pack("{ss ss sI sI}", "first", folders[i].first, "last",
                                        folders[i].last, "count", (json_int_t)folders[i].count,
                                        "size_bytes", (json_int_t)folders[i].bytes));
    reply_json(call, json_pack("{sI so so}", "revision", (json_int_t)request->revision, "objects",
                               list, "keeps_versions", describe_versions(request->versions)));
}

void route_purge_archive(struct call *call, struct dkv_slice rest)
{
    (void)rest;
    if (!call_check_method(call, "GET") || !call_check_query(call, call_no_parameters))
        return;
    http_request_set_lengthy(call->request);
    (void)call_new_state(call, sizeof(struct service_purge), state_fini);
    ask(call, PURGE_LIST_ARCHIVE, on_objects);
}
