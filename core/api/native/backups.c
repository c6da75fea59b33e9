/* GET /backups: a page of the backups that this node has saved.  GET /backups/NAME: one of them. */
#include "api/rest/routes.h"

#include <string.h>

#include "access/timestamp.h"
#include "api/native/snapshot.h"
#include "api/rest/params.h"

static void state_fini(void *state)
{
    struct service_backup *backup = state;

    buf_fini(&backup->request.data);
}

static json_t *describe(const struct backup_entry *entry)
{
    /* A file that somebody has renamed may have any digits for its time. */
    uint64_t time_s = entry->time_s > (uint64_t)ACCESS_TIME_MAX_S ? 0 : entry->time_s;

    return json_pack(
        "{so so so sI so ss sb}", "name", snapshot_text(entry->name), "file",
        snapshot_text(entry->path), "time", snapshot_time(time_s), "revision",
        (json_int_t)entry->revision, "size_bytes",
        entry->bytes == UINT64_MAX ? json_null() : json_integer((json_int_t)entry->bytes), "kind",
        entry->is_replaced ? "replaced" : "scheduled", "other_identity", entry->has_other_identity);
}

static void on_listed(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    const struct request_backup *request = &((struct service_backup *)call->state)->request;
    const struct backup_entry *entries = (const void *)request->data.data;
    size_t count = request->data.len / sizeof(*entries);
    struct node_view node;
    json_t *answer;

    if (status != DKV_OK) {
        snapshot_reply_status(call, status, request->why);
        return;
    }
    service_node_view(op->service, &node);
    answer = json_pack("{ss s[]}", "node", node.name, "backups");
    for (size_t i = 0; i < count; i++)
        json_array_append_new(json_object_get(answer, "backups"), describe(&entries[i]));
    if (!request->is_last)
        json_object_set_new(answer, "next", snapshot_text(entries[count - 1].name));
    reply_json(call, answer);
}

static bool take_page(struct call *call, struct backup_page *page)
{
    struct buf after = {0};
    uint64_t limit;
    bool is_good;

    if (!params_take_limit(call, BACKUP_LIST_MAX, &limit))
        return false;
    page->limit = (size_t)limit;
    is_good = call_query_decode(call, "after", sizeof(page->after) - 1, &after);
    if (!is_good)
        reply_problem(call, &problem_bad_query, "after takes next of the previous page");
    else if (after.len > 0)
        memcpy(page->after, after.data, after.len);
    buf_fini(&after);
    return is_good;
}

static void list_backups(struct call *call)
{
    static const char *const parameters[] = {"after", "limit", NULL};
    struct service_backup *backup = call_new_state(call, sizeof(*backup), state_fini);

    if (call_check_query(call, parameters) && take_page(call, &backup->request.page))
        service_backup_list(&call->op, backup, on_listed);
}

void route_backups(struct call *call, struct dkv_slice rest)
{
    if (!call_check_method(call, "GET") ||
        !call_check_no_condition(call, "/backups has no ETag, and takes no condition"))
        return;
    if (rest.len == 0)
        list_backups(call);
    else if (call_check_query(call, call_no_parameters))
        snapshot_send_file(call, (struct dkv_slice){(const char *)rest.data + 1, rest.len - 1});
}
