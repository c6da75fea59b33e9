/* GET /history/{key} and GET /history/?key=&prefix=: a page of changes, the newest first.
 *
 * The cursor is the base64 of a revision and of the last key that was shown of it. */
#include "api/rest/auth.h"
#include "api/rest/routes.h"

#include <inttypes.h>

#include "access/timestamp.h"
#include "api/rest/json_bytes.h"
#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "base/codec.h"
#include "base/text.h"
#include "kv/lease.h"
#include "service/keys.h"

enum { PAGE_CHANGES = 1000, BY_BYTES_MAX = 255 };

struct history_state {
    struct service *service;
    struct service_changelog log;
    struct buf key, by, body;
    uint64_t marks_since; /* 0 until it is known */
    bool shows_previous;
};

static void state_fini(void *state)
{
    struct history_state *s = state;

    service_changelog_fini(&s->log);
    buf_fini(&s->key);
    buf_fini(&s->by);
    buf_fini(&s->body);
}

/* --- the answer --- */

static void add_time(struct buf *to, const char *name, uint64_t time_ms)
{
    char text[ACCESS_TIME_MS_SIZE];

    if (time_ms != 0)
        buf_addf(to, ",\"%s\":\"%s\"", name, access_time_format_ms((int64_t)time_ms, text));
}

static void add_writer(struct buf *to, struct service_writer writer)
{
    if (writer.name.len > 0) {
        buf_add_u8(to, ',');
        json_bytes_add(to, "by", writer.name);
    }
    if (writer.kind != WRITER_UNKNOWN)
        buf_addf(to, ",\"by_kind\":\"%s\"", service_writer_kind_text(writer.kind));
}

static void add_lock(struct history_state *s, struct dkv_slice key, const struct kv_record *record)
{
    enum kv_lock_verdict verdict;
    struct node_view view;

    if (s->marks_since == 0) {
        service_node_view(s->service, &view);
        s->marks_since = view.version_5_since;
    }
    verdict = kv_lock_verdict(key, record, s->marks_since);
    if (verdict != KV_LOCK_UNKNOWN)
        buf_addf(&s->body, ",\"lock\":%s", verdict == KV_LOCK_YES ? "true" : "false");
}

static void add_content(struct history_state *s, struct dkv_slice key,
                        const struct kv_record *record)
{
    char lease[PARAMS_LEASE_TEXT_SIZE];

    if (record->lease != 0)
        add_lock(s, key, record);
    if (s->log.keys_only)
        return;
    buf_add_u8(&s->body, ',');
    json_bytes_add(&s->body, "value", record->value);
    if (record->lease != 0)
        buf_addf(&s->body, ",\"lease\":\"%s\"", params_format_lease(record->lease, lease));
}

static void add_change(struct service_changelog *log, const struct kv_change *change)
{
    struct history_state *s = container_of(log, struct history_state, log);

    json_bytes_separate(&s->body);
    buf_addf(&s->body, "{\"revision\":%" PRIu64, change->revision);
    add_time(&s->body, "time", log->time_ms);
    buf_addf(&s->body, ",\"type\":\"%s\",", change->has_new ? "put" : "delete");
    json_bytes_add(&s->body, "key", change->key);
    add_writer(&s->body, service_writer_of(change));
    if (change->has_new)
        add_content(s, change->key, &change->new_record);
    if (change->has_old && s->shows_previous) {
        buf_addf(&s->body, ",\"previous\":{\"revision\":%" PRIu64, change->old_record.revision);
        add_content(s, change->key, &change->old_record);
        buf_add_u8(&s->body, '}');
    }
    buf_add_u8(&s->body, '}');
}

static void add_cursor(struct history_state *s)
{
    struct buf cursor = {0};

    buf_add_u64(&cursor, s->log.revision);
    buf_add(&cursor, s->log.after.data, s->log.after.len);
    buf_add_text(&s->body, ",\"next\":\"");
    text_add_base64(&s->body, cursor.data, cursor.len);
    buf_add_u8(&s->body, '"');
    buf_fini(&cursor);
}

static void on_page(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct history_state *s = call->state;
    struct http_reply_fields fields = {.content_type = "application/json", .body_owner = &s->body};

    if (!call_succeeded(call, status))
        return;
    buf_addf(&s->body, "],\"newest_revision\":%" PRIu64 ",\"oldest_revision\":%" PRIu64,
             op->revision, s->log.oldest);
    if (s->log.unknown_writers > 0)
        buf_addf(&s->body, ",\"unknown_writers\":%" PRIu64, s->log.unknown_writers);
    if (s->log.has_more)
        add_cursor(s);
    buf_add_text(&s->body, "}\n");
    reply_with(call, 200, &fields, s->body.data, s->body.len);
}

static void read_page(struct call *call)
{
    struct history_state *s = call->state;

    if (s->log.revision == 0)
        s->log.revision = call->moment.revision;
    s->service = call->op.service;
    s->log.item = add_change;
    buf_add_text(&s->body, "{\"changes\":[");
    service_changelog(&call->op, &s->log, call->moment.consistency, on_page);
}

/* --- the request --- */

static bool take_keys_of_path(struct call *call, struct dkv_slice rest, struct history_state *s)
{
    if (!call_take_key(call, rest))
        return false;
    s->log.keys = (struct kv_range){.kind = KV_RANGE_KEY, .key = call_key(call)};
    return true;
}

/* Unlike a path, the query can name every key. */
static bool take_keys_of_query(struct call *call, struct history_state *s)
{
    bool is_key = call_query(call, "key").data != NULL;
    if (is_key == (call_query(call, "prefix").data != NULL) ||
        !call_query_decode(call, is_key ? "key" : "prefix", KV_KEY_BYTES_MAX, &s->key)) {
        reply_problem(call, &problem_bad_query,
                      "write /history/KEY, or give either key or prefix, percent-encoded");
        return false;
    }
    s->log.keys.kind = is_key ? KV_RANGE_KEY : KV_RANGE_PREFIX;
    s->log.keys.key = (struct dkv_slice){s->key.len > 0 ? (void *)s->key.data : "", s->key.len};
    return !is_key || call_succeeded(call, service_check_key(call->op.service, s->log.keys.key));
}

static bool take_cursor(struct call *call, struct service_changelog *log)
{
    const size_t head = sizeof(log->revision);
    struct buf cursor = {0};

    if (call_query(call, "after").data == NULL)
        return true;
    if (params_decode_base64(call, "after", &cursor) && cursor.len >= head &&
        cursor.len - head <= KV_KEY_BYTES_MAX) {
        log->revision = get_u64(cursor.data);
        buf_add(&log->after, cursor.data + head, cursor.len - head);
    }
    buf_fini(&cursor);
    if (log->revision != 0)
        return true;
    reply_problem(call, &problem_bad_query, "after takes the field next of the previous page");
    return false;
}

static bool take_writer(struct call *call, struct history_state *s)
{
    if (call_query(call, "by").data == NULL)
        return true;
    if (call_query_decode(call, "by", BY_BYTES_MAX, &s->by))
        s->log.by = service_writer_parse((struct dkv_slice){s->by.data, s->by.len});
    if (s->log.by.name.len > 0)
        return true;
    reply_problem(call, &problem_bad_query, "by takes the name of a token or user");
    return false;
}

/* The past needs the rights of a get or a list of the present. */
static bool may_show(struct call *call, const struct service_changelog *log)
{
    if (log->keys.kind == KV_RANGE_KEY)
        return call_succeeded(call, service_authorize(&call->op, ACCESS_READ, log->keys.key));
    return auth_may_list(call, log->keys.key, log->keys_only);
}

#define PAGE_PARAMETERS                                                                            \
    "revision", "time", "since", "after", "limit", "keys", "previous", "deleted", "by",            \
        "consistency"

void route_history(struct call *call, struct dkv_slice rest)
{
    static const char *const of_path[] = {PAGE_PARAMETERS, NULL};
    static const char *const of_query[] = {"key", "prefix", PAGE_PARAMETERS, NULL};
    struct history_state *s;
    bool has_since;

    if (!call_check_method(call, "GET, HEAD") ||
        !call_check_query(call, rest.len > 0 ? of_path : of_query) ||
        !call_check_no_condition(
            call, "the history has no ETag; If-Match and If-None-Match are for /kv/KEY"))
        return;
    s = call_new_state(call, sizeof(*s), state_fini);
    if (!(rest.len > 0 ? take_keys_of_path(call, rest, s) : take_keys_of_query(call, s)))
        return;
    if (params_take_switch(call, "keys", &s->log.keys_only) &&
        params_take_switch(call, "previous", &s->shows_previous) &&
        params_take_switch(call, "deleted", &s->log.deletes_only) &&
        params_take_number(call, "since", &s->log.since, &has_since) &&
        params_take_limit(call, PAGE_CHANGES, &s->log.limit) && take_cursor(call, &s->log) &&
        take_writer(call, s) && may_show(call, &s->log))
        moment_take(call, read_page);
}
