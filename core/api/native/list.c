/* GET /kv/?prefix=&separator=&limit=&after=&keys=1&leases=1&revision=: a page of keys in byte order.
 *
 * A page ends after `limit` items or about a mebibyte of values, whichever comes first, and then
 * says where the next one begins.  Keys and values that are not UTF-8 come as key_b64 and
 * value_b64, and the cursor as next_b64, which goes back as after_b64. */
#include "api/rest/routes.h"

#include <stdlib.h>
#include <string.h>

#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "base/text.h"
#include "base/mem.h"
#include "service/keys.h"

enum { PAGE_ITEMS = 1000 };

struct list_state {
    struct service_list page;
    json_t *items, *prefixes;
    bool shows_leases;
};

static void list_state_free(struct call *call)
{
    struct list_state *s = call->state;

    service_list_fini(&s->page);
    json_decref(s->items);
    json_decref(s->prefixes);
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

static json_t *record_item(const struct list_state *s, struct dkv_slice key,
                           const struct kv_record *record)
{
    char lease[PARAMS_LEASE_TEXT_SIZE];
    json_t *object = json_object();

    set_bytes(object, "key", key);
    set_bytes(object, "value", record->value);
    json_object_set_new(object, "revision", json_integer((json_int_t)record->revision));
    if (s->shows_leases && record->lease != 0)
        json_object_set_new(object, "lease",
                            json_string(params_format_lease(record->lease, lease)));
    return object;
}

static void add_item(struct service_list *page, struct dkv_slice key,
                     const struct kv_record *record)
{
    struct list_state *s = container_of(page, struct list_state, page);

    json_array_append_new(s->items,
                          s->page.keys_only ? key_item(key) : record_item(s, key, record));
}

static void add_prefix(struct service_list *page, struct dkv_slice prefix)
{
    struct list_state *s = container_of(page, struct list_state, page);

    json_array_append_new(s->prefixes, key_item(prefix));
}

static void list_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct list_state *s = call->state;
    json_t *body;

    if (!call_succeeded(call, status))
        return;
    body = json_object();
    json_object_set_new(body, "revision", json_integer((json_int_t)s->page.revision));
    if (!s->page.is_exact)
        json_object_set_new(body, "exact", json_false());
    json_object_set(body, s->page.keys_only ? "keys" : "items", s->items);
    if (s->prefixes != NULL)
        json_object_set(body, "prefixes", s->prefixes);
    if (s->page.has_more)
        set_bytes(body, "next", s->page.last);
    reply_json(call, body);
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
    s->page.limit = is_there ? n : PAGE_ITEMS;
    return !is_bad && s->page.limit >= 1 && s->page.limit <= PAGE_ITEMS;
}

bool route_take_revision(struct call *call, uint64_t *revision_out)
{
    bool is_there;

    if (!params_take_number(call, "revision", revision_out, &is_there))
        return false;
    if (!is_there || *revision_out != 0)
        return true;
    reply_problem(call, &problem_bad_query,
                  "revision takes a number from 1 on; leave it out to read the present");
    return false;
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
        is_good = text_decode_base64(&s->page.after, (const char *)text.data, text.len);
    } else {
        (void)call_query_decoded(call, "after", &s->page.after, &is_bad);
    }
    buf_fini(&text);
    return is_good && !is_bad && s->page.after.len <= KV_KEY_BYTES_MAX;
}

static bool take_separator(struct call *call, struct list_state *s)
{
    struct buf *separator = &s->page.separator;
    bool is_bad = false;

    if (!call_query_decoded(call, "separator", separator, &is_bad))
        return true;
    if (is_bad || separator->len == 0 || separator->len > KV_KEY_BYTES_MAX) {
        reply_problem(call, &problem_bad_query,
                      "separator takes 1 to %d percent-encoded bytes, such as /", KV_KEY_BYTES_MAX);
        return false;
    }
    s->page.common_prefix = add_prefix;
    s->prefixes = json_array();
    return true;
}

static bool take_leases(struct call *call, struct list_state *s)
{
    struct dkv_slice leases = call_query(call, "leases");

    s->shows_leases = http_query_is(leases, "1");
    if (leases.data == NULL || http_query_is(leases, "0") ||
        (s->shows_leases && !s->page.keys_only))
        return true;
    reply_problem(call, &problem_bad_query, "leases takes 0 or 1, and 1 does not go with keys=1");
    return false;
}

static bool may_list(struct call *call)
{
    enum http_method method = call->request->method;

    if (method == HTTP_PUT || method == HTTP_DELETE)
        reply_problem(call, &problem_bad_key, "the key is empty; write /kv/KEY");
    else if (method != HTTP_GET && method != HTTP_HEAD)
        reply_method_not_allowed(call, "GET, HEAD, DELETE");
    else if (call_has_condition(call))
        reply_problem(call, &problem_bad_header,
                      "a list has no ETag; If-Match and If-None-Match are for /kv/KEY");
    else
        return true;
    return false;
}

static bool may_show(struct call *call, const struct list_state *s)
{
    struct dkv_slice prefix = {s->page.prefix.data, s->page.prefix.len};
    int status = service_authorize_prefix(&call->op, ACCESS_LIST, prefix);

    if (status == DKV_OK && !s->page.keys_only)
        status = service_authorize_prefix(&call->op, ACCESS_READ, prefix);
    return call_succeeded(call, status);
}

void route_list(struct call *call, struct dkv_slice rest)
{
    static const char *const parameters[] = {"prefix", "after",       "after_b64", "limit",
                                             "keys",   "consistency", "revision",  "separator",
                                             "leases", NULL};
    struct list_state *s;
    struct dkv_slice keys;
    enum service_consistency consistency;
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
    s->page.item = add_item;
    s->items = json_array();
    call->state = s;
    call->cleanup = list_state_free;
    keys = call_query(call, "keys");
    s->page.keys_only = http_query_is(keys, "1");
    if (keys.data != NULL && !s->page.keys_only && !http_query_is(keys, "0")) {
        reply_problem(call, &problem_bad_query, "keys takes 1, keys without values, or 0");
        return;
    }
    (void)call_query_decoded(call, "prefix", &s->page.prefix, &is_bad);
    if (is_bad || s->page.prefix.len > KV_KEY_BYTES_MAX || !take_after(call, s)) {
        reply_problem(call, &problem_bad_query,
                      "prefix and after take a percent-encoded key, after_b64 a cursor as next_b64 "
                      "gave it");
        return;
    }
    if (!take_limit(call, s)) {
        reply_problem(call, &problem_bad_query, "limit takes a number from 1 to %d", PAGE_ITEMS);
        return;
    }
    if (take_separator(call, s) && take_leases(call, s) &&
        route_take_revision(call, &s->page.revision) && may_show(call, s) &&
        call_take_consistency(call, &consistency))
        service_list(&call->op, &s->page, consistency, list_done);
}
