/* GET /kv/?prefix=&limit=&after=&keys=1: a page of keys in byte order.
 *
 * A page ends after `limit` items or about a mebibyte of values, whichever comes first, and then
 * says where the next one begins.  Keys and values that are not UTF-8 come as key_b64 and
 * value_b64, and the cursor as next_b64, which goes back as after_b64. */
#include "api/routes.h"

#include <stdlib.h>
#include <string.h>

#include "api/reads.h"
#include "api/reply.h"
#include "api/text.h"
#include "base/mem.h"

enum { PAGE_ITEMS = 1000, PAGE_BYTES = 1 << 20 };

struct list_state {
    struct kv_list list;
    struct call *call;
    struct buf prefix, after;
    json_t *items;
    bool keys_only, is_full;
    uint64_t limit, count, bytes;
    uint64_t fetched; /* bytes of values that are not shown */
    bool is_cut;      /* the storage is asked again for the rest of the page */
    struct buf last;  /* the last key on the page */
};

static void list_state_free(struct call *call)
{
    struct list_state *s = call->state;

    buf_fini(&s->prefix);
    buf_fini(&s->after);
    buf_fini(&s->last);
    if (s->items != NULL)
        json_decref(s->items);
    free(s);
}

/* Sets object[name] or object[name_b64]. */
static void set_bytes(json_t *object, const char *name, struct dkv_slice bytes)
{
    struct buf text = {0};
    char name_b64[32];

    if (text_is_utf8(bytes.data, bytes.len)) {
        json_object_set_new(object, name, json_stringn_nocheck(bytes.data, bytes.len));
        return;
    }
    snprintf(name_b64, sizeof(name_b64), "%s_b64", name);
    text_add_base64(&text, bytes.data, bytes.len);
    json_object_set_new(object, name_b64, json_stringn_nocheck((char *)text.data, text.len));
    buf_fini(&text);
}

static json_t *key_item(struct dkv_slice key)
{
    json_t *object;

    if (text_is_utf8(key.data, key.len))
        return json_stringn_nocheck(key.data, key.len);
    object = json_object();
    set_bytes(object, "key", key);
    return object;
}

static json_t *record_item(struct dkv_slice key, const struct kv_record *record)
{
    json_t *object = json_object();

    set_bytes(object, "key", key);
    set_bytes(object, "value", record->value);
    json_object_set_new(object, "revision", json_integer((json_int_t)record->revision));
    return object;
}

static int add_item(struct kv_list *list, struct dkv_slice key, const struct kv_record *record)
{
    struct list_state *s = container_of(list, struct list_state, list);

    if (s->count == s->limit || s->bytes >= PAGE_BYTES) {
        s->is_full = true;
        return 1;
    }
    if (s->fetched >= PAGE_BYTES) {
        s->is_cut = true;
        return 1;
    }
    json_array_append_new(s->items, s->keys_only ? key_item(key) : record_item(key, record));
    call_shows(s->call, record->revision);
    s->count++;
    s->bytes += key.len + (s->keys_only ? 0 : record->value.len);
    s->fetched += s->keys_only && s->call->is_held ? record->value.len : 0;
    buf_reset(&s->last);
    buf_add(&s->last, key.data, key.len);
    return 0;
}

static void finish(struct call *call, int status)
{
    struct list_state *s = call->state;
    json_t *body;

    if (status == DKV_ENOTSUP) {
        reply_problem(call, &problem_not_supported,
                      "this node's storage plugin cannot list keys in order");
        return;
    }
    if (status == DKV_EUNAVAIL) {
        reads_refuse(call);
        return;
    }
    if (status != DKV_OK) {
        reply_status(call, status);
        return;
    }
    body = json_object();
    json_object_set_new(body, "revision", json_integer((json_int_t)call->barrier.index));
    json_object_set(body, s->keys_only ? "keys" : "items", s->items);
    if (s->is_full)
        set_bytes(body, "next", (struct dkv_slice){s->last.data, s->last.len});
    reply_json(call, body);
}

static void run_list(struct call *call);

/* A storage that fetches values, whether they are shown or not, can give many only while nobody writes.  So
 * keys without values come in parts. */
static void part_is_over(struct call *call, int status)
{
    struct list_state *s = call->state;

    if (status != DKV_OK || !s->is_cut) {
        finish(call, status);
        return;
    }
    s->is_cut = false;
    s->fetched = 0;
    buf_reset(&s->after);
    buf_add(&s->after, s->last.data, s->last.len);
    call_later(call, run_list);
}

static void list_done(struct kv_list *list, int status)
{
    struct call *call = container_of(list, struct list_state, list)->call;

    if (reads_end(call))
        part_is_over(call, status);
}

static void run_list(struct call *call)
{
    struct list_state *s = call->state;
    int status;

    s->list.item = add_item;
    s->list.done = list_done;
    /* One more than the page holds tells whether there is a next one. */
    if (reads_list(call, &s->list, &s->prefix, &s->after, s->limit - s->count + 1, &status))
        part_is_over(call, status);
}

static void list_now(struct call *call)
{
    call_later(call, run_list);
}

static bool take_limit(struct call *call, struct list_state *s)
{
    struct buf text = {0};
    bool is_bad = false, is_there = call_query_decoded(call, "limit", &text, &is_bad);
    uint64_t n = 0;

    for (size_t i = 0; i < text.len && !is_bad; i++) {
        is_bad = text.data[i] < '0' || text.data[i] > '9' || n > PAGE_ITEMS;
        n = n * 10 + text.data[i] - '0';
    }
    buf_fini(&text);
    s->limit = is_there ? n : PAGE_ITEMS;
    return !is_bad && s->limit >= 1 && s->limit <= PAGE_ITEMS;
}

/* Base64 has no blanks: where one was read, the client had left the '+' as it was. */
static void restore_plus(struct buf *text)
{
    for (size_t i = 0; i < text->len; i++)
        if (text->data[i] == ' ')
            text->data[i] = '+';
}

static bool take_after(struct call *call, struct list_state *s)
{
    struct buf text = {0};
    bool is_bad = false;
    bool is_good = true;

    if (call_query_decoded(call, "after_b64", &text, &is_bad)) {
        restore_plus(&text);
        is_good = text_decode_base64(&s->after, (const char *)text.data, text.len);
    } else {
        (void)call_query_decoded(call, "after", &s->after, &is_bad);
    }
    buf_fini(&text);
    return is_good && !is_bad && s->after.len <= KV_KEY_BYTES_MAX;
}

static bool may_list(struct call *call)
{
    enum http_method method = call->request->method;

    if (method == HTTP_PUT || method == HTTP_DELETE)
        reply_problem(call, &problem_bad_key, "the key is empty; write /kv/KEY");
    else if (method != HTTP_GET && method != HTTP_HEAD)
        reply_method_not_allowed(call, "GET, HEAD");
    else if (call_has_condition(call))
        reply_problem(call, &problem_bad_header,
                      "a list has no ETag; If-Match and If-None-Match are for /kv/KEY");
    else
        return true;
    return false;
}

static bool may_show(struct call *call, const struct list_state *s)
{
    struct dkv_slice prefix = {s->prefix.data, s->prefix.len};

    return rights_on_all(call, ACCESS_LIST, prefix) &&
           (s->keys_only || rights_on_all(call, ACCESS_READ, prefix));
}

void route_list(struct call *call, struct dkv_slice rest)
{
    static const char *const parameters[] = {"prefix", "after",       "after_b64", "limit",
                                             "keys",   "consistency", NULL};
    struct list_state *s;
    struct dkv_slice keys;
    bool is_bad = false;

    (void)rest;
    if (!may_list(call))
        return;
    if (call_query(call, "count").data != NULL) {
        route_count(call);
        return;
    }
    if (!call_check_query(call, parameters))
        return;
    s = xcalloc(1, sizeof(*s));
    s->call = call;
    call->is_list = true;
    s->items = json_array();
    call->state = s;
    call->cleanup = list_state_free;
    keys = call_query(call, "keys");
    s->keys_only = http_query_is(keys, "1");
    if (keys.data != NULL && !s->keys_only && !http_query_is(keys, "0")) {
        reply_problem(call, &problem_bad_query, "keys takes 1, keys without values, or 0");
        return;
    }
    (void)call_query_decoded(call, "prefix", &s->prefix, &is_bad);
    if (is_bad || s->prefix.len > KV_KEY_BYTES_MAX || !take_after(call, s)) {
        reply_problem(call, &problem_bad_query,
                      "prefix and after take a percent-encoded key, after_b64 a cursor as next_b64 "
                      "gave it");
        return;
    }
    if (!take_limit(call, s)) {
        reply_problem(call, &problem_bad_query, "limit takes a number from 1 to %d", PAGE_ITEMS);
        return;
    }
    if (may_show(call, s))
        call_when_readable(call, list_now);
}
