/* GET /kv/?prefix=&from=&to=&reverse=1&separator=&limit=&after=&keys=1&leases=1&ttls=1&revision=: a
 * page of keys in byte order, or in its reverse.
 *
 * A page ends after `limit` items or about a mebibyte of values, whichever comes first, and then
 * says where the next one begins.  Keys and values that are not UTF-8 come as key_b64 and
 * value_b64, and the cursor as next_b64, which goes back as after_b64.
 *
 * With contains=, a page has the matches among a bounded number of keys, so it may be empty and
 * still have a cursor. */
#include "api/native/list.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "api/native/bounds.h"
#include "api/rest/json_bytes.h"
#include "api/rest/params.h"
#include "api/rest/reply.h"
#include "api/rest/routes.h"
#include "service/auth/rights.h"
#include "service/expiry.h"
#include "service/keys.h"

enum { PAGE_ITEMS = 1000, PAGE_JSON_BYTES = 2 << 20, SEARCH_KEYS = 50000, SEARCH_US = 100000 };

struct list_state {
    struct service_list page;
    struct buf items, prefixes; /* the members of JSON arrays */
    bool shows_leases, shows_ttls;
    struct service_ttls ttls; /* Each has the offset of the end of its item. */

    struct buf contains; /* in lower case */
    uint64_t matches_left, search_deadline_us;
};

static void state_fini(void *state)
{
    struct list_state *s = state;

    service_list_fini(&s->page);
    service_ttls_fini(&s->ttls);
    buf_fini(&s->items);
    buf_fini(&s->prefixes);
    buf_fini(&s->contains);
}

static void add_item(struct service_list *page, struct dkv_slice key,
                     const struct kv_record *record)
{
    struct list_state *s = container_of(page, struct list_state, page);
    char lease[PARAMS_LEASE_TEXT_SIZE];

    json_bytes_separate(&s->items);
    if (page->keys_only) {
        json_bytes_add_key(&s->items, key);
        return;
    }
    buf_add_u8(&s->items, '{');
    json_bytes_add(&s->items, "key", key);
    buf_add_u8(&s->items, ',');
    json_bytes_add(&s->items, "value", record->value);
    buf_addf(&s->items, ",\"revision\":%" PRIu64, record->revision);
    if (s->shows_leases && record->lease != 0)
        buf_addf(&s->items, ",\"lease\":\"%s\"", params_format_lease(record->lease, lease));
    if (s->shows_ttls)
        service_ttls_add(&s->ttls, key, record, s->items.len);
    buf_add_u8(&s->items, '}');
    /* Escapes make a value up to six times as long, and a page is encoded in one step. */
    page->is_full = s->items.len >= PAGE_JSON_BYTES;
}

static void copy_in_lower_case(uint8_t *to, const uint8_t *from, size_t len)
{
    for (size_t i = 0; i < len; i++)
        to[i] = from[i] >= 'A' && from[i] <= 'Z' ? (uint8_t)(from[i] - 'A' + 'a') : from[i];
}

static void add_if_match(struct service_list *page, struct dkv_slice key,
                         const struct kv_record *record)
{
    struct list_state *s = container_of(page, struct list_state, page);
    uint64_t now_us = service_now_us(page->op->service);
    uint8_t name[KV_KEY_BYTES_MAX];

    dkv_assert(key.len <= sizeof(name) && s->matches_left > 0);
    copy_in_lower_case(name, key.data, key.len);
    if (memmem(name, key.len, s->contains.data, s->contains.len) != NULL) {
        add_item(page, key, record);
        s->matches_left--;
    }
    /* On a slow storage, a count of keys alone would let the request time out. */
    if (s->search_deadline_us == 0)
        s->search_deadline_us = now_us + SEARCH_US;
    page->is_full |= s->matches_left == 0 || now_us > s->search_deadline_us;
}

static void add_prefix(struct service_list *page, struct dkv_slice prefix)
{
    struct list_state *s = container_of(page, struct list_state, page);

    json_bytes_separate(&s->prefixes);
    json_bytes_add_key(&s->prefixes, prefix);
}

/* The revision is known only at the end.  Moving the items touches no new pages, as a copy would. */
static void prepend_head(struct list_state *s)
{
    char head[80];
    size_t len = (size_t)snprintf(head, sizeof(head), "{\"revision\":%" PRIu64 "%s,\"%s\":[",
                                  s->page.revision, s->page.is_exact ? "" : ",\"exact\":false",
                                  s->page.keys_only ? "keys" : "items");

    (void)buf_reserve(&s->items, len);
    memmove(s->items.data + len, s->items.data, s->items.len);
    memcpy(s->items.data, head, len);
    s->items.len += len;
}

static void list_done(struct service_op *op, int status)
{
    struct call *call = call_of(op);
    struct list_state *s = call->state;
    struct buf *body = &s->items;
    struct http_reply_fields fields = {.content_type = "application/json", .body_owner = body};

    if (status == SERVICE_EUNORDERED && s->page.is_reverse) {
        reply_problem(
            call, &problem_not_supported,
            "this node's storage plugin cannot list keys in reverse; leave out reverse=1");
        return;
    }
    if (!call_succeeded(call, status))
        return;
    prepend_head(s);
    if (s->page.common_prefix != NULL) {
        buf_add_text(body, "],\"prefixes\":[");
        buf_add(body, s->prefixes.data, s->prefixes.len);
    }
    buf_add_text(body, s->page.has_more ? "]," : "]");
    if (s->page.has_more)
        json_bytes_add(body, "next", s->page.last);
    buf_add_text(body, "}\n");
    reply_with(call, 200, &fields, body->data, body->len);
}

static void insert_ttls(struct list_state *s)
{
    struct buf items = {0};
    size_t copied = 0;

    for (size_t i = 0; i < s->ttls.items.count; i++) {
        const struct service_ttl *ttl = &s->ttls.items.at[i];

        buf_add(&items, s->items.data + copied, ttl->place - copied);
        copied = ttl->place;
        if (ttl->ttl_ms != 0)
            buf_addf(&items, ",\"ttl_ms\":%" PRIu64 ",\"remaining_ms\":%" PRIu64, ttl->ttl_ms,
                     ttl->left_ms);
    }
    buf_add(&items, s->items.data + copied, s->items.len - copied);
    buf_fini(&s->items);
    s->items = items;
}

static void ttls_done(struct service_op *op, int status)
{
    if (status == DKV_OK)
        insert_ttls(call_of(op)->state);
    list_done(op, status);
}

static void page_done(struct service_op *op, int status)
{
    struct list_state *s = call_of(op)->state;

    if (status == DKV_OK && s->ttls.items.count > 0)
        service_read_ttls(op, &s->ttls, s->page.revision, ttls_done);
    else
        list_done(op, status);
}

static bool take_separator(struct call *call, struct list_state *s)
{
    struct buf *separator = &s->page.separator;

    if (call_query(call, "separator").data == NULL)
        return true;
    if (!call_query_decode(call, "separator", KV_KEY_BYTES_MAX, separator) || separator->len == 0) {
        reply_problem(call, &problem_bad_query,
                      "separator takes 1 to %d percent-encoded bytes, such as /", KV_KEY_BYTES_MAX);
        return false;
    }
    s->page.common_prefix = add_prefix;
    return true;
}

static bool take_contains(struct call *call, struct list_state *s)
{
    if (call_query(call, "contains").data == NULL)
        return true;
    if (!call_query_decode(call, "contains", KV_KEY_BYTES_MAX, &s->contains) ||
        s->contains.len == 0 || s->page.separator.len > 0) {
        reply_problem(
            call, &problem_bad_query,
            "contains takes 1 to %d percent-encoded bytes, and does not go with separator",
            KV_KEY_BYTES_MAX);
        return false;
    }
    copy_in_lower_case(s->contains.data, s->contains.data, s->contains.len);
    s->matches_left = s->page.limit;
    s->page.limit = SEARCH_KEYS;
    s->page.item = add_if_match;
    return true;
}

static bool take_leases(struct call *call, struct list_state *s)
{
    struct dkv_slice leases = call_query(call, "leases");

    /* Without its lease, a lock in a saved page would be imported as a permanent key. */
    s->shows_leases = !http_query_is(leases, "0");
    if (leases.data == NULL || http_query_is(leases, "0") ||
        (http_query_is(leases, "1") && !s->page.keys_only))
        return true;
    reply_problem(call, &problem_bad_query, "leases takes 0 or 1, and 1 does not go with keys=1");
    return false;
}

static bool take_ttls(struct call *call, struct list_state *s)
{
    if (!params_take_switch(call, "ttls", &s->shows_ttls))
        return false;
    if (!s->shows_ttls || !s->page.keys_only)
        return true;
    reply_problem(call, &problem_bad_query, "ttls=1 does not go with keys=1");
    return false;
}

bool list_take_range(struct call *call, const struct buf *prefix, struct service_bounds *bounds,
                     bool keys_only)
{
    const struct dkv_slice start = {prefix->data, prefix->len};
    struct kv_range keys;

    if (!bounds_take(call, start, bounds))
        return false;
    keys = service_bounds_narrow(bounds, start);
    return call_succeeded(call, service_authorize_range(&call->op, ACCESS_LIST, &keys)) &&
           (keys_only ||
            call_succeeded(call, service_authorize_range(&call->op, ACCESS_READ, &keys)));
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

static void read_page(struct call *call)
{
    struct list_state *s = call->state;

    s->page.revision = call->moment.revision;
    service_list(&call->op, &s->page, call->moment.consistency, page_done);
}

void route_list(struct call *call, struct dkv_slice rest)
{
    static const char *const parameters[] = {
        "prefix", "after", "after_b64", "limit", "keys", "consistency", "revision", "separator",
        "leases", "time",  "contains",  "from",  "to",   "reverse",     "ttls",     NULL};
    struct list_state *s;

    (void)rest;
    if (!may_list(call))
        return;
    if (call_query(call, "count").data != NULL) {
        route_count(call);
        return;
    }
    if (!call_check_query(call, parameters))
        return;
    s = call_new_state(call, sizeof(*s), state_fini);
    s->page.item = add_item;
    if (params_take_switch(call, "keys", &s->page.keys_only) &&
        params_take_switch(call, "reverse", &s->page.is_reverse) &&
        params_take_bounds(call, &s->page.prefix, &s->page.after) &&
        params_take_limit(call, PAGE_ITEMS, &s->page.limit) && take_separator(call, s) &&
        take_contains(call, s) && take_leases(call, s) && take_ttls(call, s) &&
        list_take_range(call, &s->page.prefix, &s->page.bounds, s->page.keys_only))
        moment_take(call, read_page);
}
