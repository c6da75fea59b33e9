/* GET /locks: a page of the locks that are held, with their holders and waiters. */
#include "api/rest/auth.h"
#include "api/rest/routes.h"

#include <inttypes.h>

#include "api/rest/json_bytes.h"
#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "service/lock/lock_list.h"

enum { PAGE_JSON_BYTES = 1 << 20 };

struct locks_state {
    struct service_lock_list list;
    struct buf answer;
};

static void state_fini(void *state)
{
    struct locks_state *s = state;

    service_lock_list_fini(&s->list);
    buf_fini(&s->answer);
}

static void add_candidate(struct buf *to, const struct lock_candidate *candidate)
{
    char lease[PARAMS_LEASE_TEXT_SIZE];

    buf_add_u8(to, '{');
    if (candidate->key.len > 0) {
        json_bytes_add(to, "key", (struct dkv_slice){candidate->key.data, candidate->key.len});
        buf_add_u8(to, ',');
        json_bytes_add(
            to, "value",
            (struct dkv_slice){candidate->value.len > 0 ? (const void *)candidate->value.data : "",
                               candidate->value.len});
        buf_addf(to, ",\"value_bytes\":%zu,", candidate->value_bytes);
    }
    if (candidate->lease != 0)
        buf_addf(to, "\"lease\":\"%s\",", params_format_lease(candidate->lease, lease));
    buf_addf(to, "\"revision\":%" PRIu64 "}", candidate->revision);
}

static void add_lock(struct service_lock_list *list, const struct lock_report *report)
{
    struct buf *to = &container_of(list, struct locks_state, list)->answer;

    json_bytes_separate(to);
    buf_add_u8(to, '{');
    json_bytes_add(to, "name", report->name);
    buf_addf(to, ",\"kind\":\"%s\",\"holder\":", report->kind == LOCK_KIND_ETCD ? "etcd" : "dkv");
    add_candidate(to, &report->candidates[0]);
    buf_addf(to, ",\"waiter_count\":%" PRIu64 ",\"waiters\":[", report->total - 1);
    for (size_t i = 1; i < report->count; i++) {
        json_bytes_separate(to);
        add_candidate(to, &report->candidates[i]);
    }
    buf_add_text(to, "]}");
    list->is_full = to->len >= PAGE_JSON_BYTES;
}

static void on_listed(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct locks_state *s = call->state;

    if (!call_succeeded(call, status))
        return;
    buf_add_text(&s->answer, s->list.has_more ? "]," : "]");
    if (s->list.has_more)
        json_bytes_add(&s->answer, "next", s->list.last);
    buf_add_text(&s->answer, "}\n");
    reply_text(call, 200, "application/json", s->answer.data, s->answer.len);
}

void route_locks(struct call *call, struct dkv_slice rest)
{
    static const char *const parameters[] = {"prefix", "after", "after_b64", "limit", NULL};
    struct locks_state *s = call_new_state(call, sizeof(*s), state_fini);

    (void)rest;
    s->list.item = add_lock;
    buf_add_text(&s->answer, "{\"locks\":[");
    if (call_check_method(call, "GET") &&
        call_check_no_condition(call, "a list has no ETag, and takes no condition") &&
        call_check_query(call, parameters) &&
        params_take_bounds(call, &s->list.prefix, &s->list.after) &&
        params_take_limit(call, LOCK_LIST_MAX, &s->list.limit) &&
        auth_may_list(call, (struct dkv_slice){s->list.prefix.data, s->list.prefix.len}, false))
        service_lock_list(&call->op, &s->list, on_listed);
}
