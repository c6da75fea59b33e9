/* Any bytes as the query of a request: the first chooses the path.  A list has exactly the keys that the
 * query asks for, no more than its limit; a refusal says why; and a query means the same however its bytes
 * are encoded. */
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "api_world.h"
#include "base/assert.h"
#include "http/http.h"
#include "kv/txn.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { QUERY_MAX = 6000, PAGE_MAX = 1000 }; /* encoded, it fits into the line of a request */

static const char *const paths[] = {"/kv/",     "/kv/a",  "/key/a",  "/access/tokens", "/node",
                                    "/cluster", "/livez", "/readyz", "/health",        "/status"};

static struct api_world *make_world(void)
{
    static const char *const keys[] = {"/kv/app%2F1",    "/kv/app%2F2", "/kv/app%2F2%20b",
                                       "/kv/app%2F%FFx", "/kv/%C3%A9",  "/kv/b%2Bc%26d"};
    struct api_world *w = api_world_new(false);

    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        dkv_assert(api_world_ask(w, "PUT", slice_of(keys[i]), slice_of(API_WORLD_TOKEN),
                                 slice_of("value")) == 201);
    return w;
}

/* --- what the query says --- */

struct wish {
    struct buf prefix, after, separator;
    uint64_t limit;
    bool has_keys_only, is_count;
};

static bool take(struct dkv_slice query, const char *name, struct buf *to)
{
    struct dkv_slice value;
    size_t len = 0;

    if (!http_query_find(query, name, &value))
        return false;
    if (value.len > 0)
        dkv_assert(http_query_decode(value, buf_reserve(to, value.len), &len) == DKV_OK);
    to->len += len;
    return true;
}

static void read_wish(struct dkv_slice query, struct wish *wish)
{
    struct buf text = {0};

    *wish = (struct wish){.limit = PAGE_MAX};
    (void)take(query, "prefix", &wish->prefix);
    (void)take(query, "separator", &wish->separator);
    if (take(query, "after_b64", &text)) {
        for (size_t i = 0; i < text.len; i++)
            text.data[i] = text.data[i] == ' ' ? '+' : text.data[i];
        dkv_assert(text_decode_base64(&wish->after, (const char *)text.data, text.len));
    } else {
        (void)take(query, "after", &wish->after);
    }
    buf_reset(&text);
    if (take(query, "limit", &text)) {
        buf_add_u8(&text, '\0');
        wish->limit = strtoull((const char *)text.data, NULL, 10);
    }
    buf_reset(&text);
    wish->has_keys_only = take(query, "keys", &text) && text.data[0] == '1';
    wish->is_count = http_query_find(query, "count", &(struct dkv_slice){0});
    buf_fini(&text);
}

/* --- what comes back --- */

static void take_bytes(const json_t *object, const char *name, const char *name_b64, struct buf *to)
{
    const json_t *text = json_object_get(object, name), *b64 = json_object_get(object, name_b64);

    dkv_assert((text != NULL) != (b64 != NULL));
    if (text != NULL)
        buf_add(to, json_string_value(text), json_string_length(text));
    else
        dkv_assert(text_decode_base64(to, json_string_value(b64), json_string_length(b64)));
}

static void check_key(const json_t *item, struct dkv_slice wanted)
{
    struct buf key = {0};

    if (json_is_string(item))
        buf_add(&key, json_string_value(item), json_string_length(item));
    else
        take_bytes(item, "key", "key_b64", &key);
    dkv_assert(key.len == wanted.len && memcmp(key.data, wanted.data, key.len) == 0);
    buf_fini(&key);
}

static bool has_prefix(const struct wish *wish, const struct fake_pair *pair)
{
    return pair->key[0] == KV_SPACE_USER && pair->key_len - 1 >= wish->prefix.len &&
           (wish->prefix.len == 0 ||
            memcmp(pair->key + 1, wish->prefix.data, wish->prefix.len) == 0);
}

/* If the key has the separator, it is cut to its common prefix. */
static bool roll_up(const struct wish *wish, struct dkv_slice *key)
{
    size_t len = wish->separator.len;

    for (size_t at = wish->prefix.len; len > 0 && at + len <= key->len; at++) {
        if (memcmp((const uint8_t *)key->data + at, wish->separator.data, len) == 0) {
            key->len = at + len;
            return true;
        }
    }
    return false;
}

/* The storage of the test keeps its pairs in order. */
static void check_list(struct api_world *w, struct dkv_slice query)
{
    const struct fake_store *store = w->ask.store;
    json_t *body = api_world_json(w);
    struct wish wish;
    const json_t *lists[2]; /* of keys, and of common prefixes */
    struct dkv_slice last;
    size_t count = 0, counts[2] = {0}, shown;

    read_wish(query, &wish);
    lists[0] = json_object_get(body, wish.has_keys_only ? "keys" : "items");
    lists[1] = json_object_get(body, "prefixes");
    shown = json_array_size(lists[0]) + json_array_size(lists[1]);
    last = (struct dkv_slice){wish.after.data, wish.after.len};
    for (size_t i = 0; i < store->count; i++) {
        struct dkv_slice key = {store->pairs[i].key + 1, store->pairs[i].key_len - 1};
        bool is_common = roll_up(&wish, &key);

        if (!has_prefix(&wish, &store->pairs[i]) || kv_key_compare(key, last) <= 0)
            continue;
        if (count++ < shown)
            check_key(json_array_get(lists[is_common], counts[is_common]++), key);
        last = key;
    }
    if (wish.is_count) {
        dkv_assert(json_integer_value(json_object_get(body, "count")) == (json_int_t)count);
    } else {
        dkv_assert(wish.limit >= 1 && wish.limit <= PAGE_MAX);
        dkv_assert(shown == (count < wish.limit ? count : wish.limit));
        dkv_assert((shown < count) == (json_object_get(body, "next") != NULL ||
                                       json_object_get(body, "next_b64") != NULL));
    }
    json_decref(body);
    buf_fini(&wish.prefix);
    buf_fini(&wish.after);
    buf_fini(&wish.separator);
}

/* --- the same in other words --- */

static void add_encoded(struct buf *to, struct dkv_slice part)
{
    uint8_t bytes[QUERY_MAX];
    size_t len = 0;

    if (part.len > 0 && http_query_decode(part, bytes, &len) != DKV_OK)
        buf_add(to, part.data, part.len); /* refused, and it has to stay so */
    else
        api_world_encode(to, bytes, len);
}

static void add_rewritten(struct buf *to, struct dkv_slice query)
{
    struct dkv_slice name, value;

    while (http_query_next(&query, &name, &value)) {
        add_encoded(to, name);
        if (value.data != NULL) {
            buf_add_u8(to, '=');
            add_encoded(to, value);
        }
        buf_add_u8(to, '&');
    }
}

/* --- */

static int ask(struct api_world *w, const char *path, const struct buf *query)
{
    struct buf target = {0};

    buf_addf(&target, "%s?", path);
    buf_add(&target, query->data, query->len);
    (void)api_world_ask(w, "GET", (struct dkv_slice){target.data, target.len},
                        slice_of(API_WORLD_TOKEN), (struct dkv_slice){NULL, 0});
    buf_fini(&target);
    return w->status;
}

static void check(struct api_world *w, const char *path, const struct buf *query)
{
    struct dkv_slice text = {query->data, query->len};
    struct buf rewritten = {0}, first = {0};
    char code[64] = "";
    int status = ask(w, path, query);

    if (status == 200 && strcmp(path, "/kv/") == 0)
        check_list(w, text);
    else if (status >= 400)
        strcpy(code, api_world_problem(w));
    buf_add(&first, w->body.data, w->body.len);
    add_rewritten(&rewritten, text);
    dkv_assert(ask(w, path, &rewritten) == status);
    if (code[0] != '\0')
        dkv_assert(strcmp(code, api_world_problem(w)) == 0);
    else
        dkv_assert(first.len == w->body.len &&
                   (first.len == 0 || memcmp(first.data, w->body.data, first.len) == 0));
    buf_fini(&first);
    buf_fini(&rewritten);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct api_world *w;
    struct buf query = {0};

    if (w == NULL)
        w = make_world();
    if (size == 0 || size > QUERY_MAX / 3)
        return 0;
    /* What cannot stand in a target never gets as far as the API. */
    for (size_t i = 1; i < size; i++) {
        if (data[i] <= 0x20 || data[i] == 0x7f || data[i] == '#')
            api_world_encode(&query, data + i, 1);
        else
            buf_add_u8(&query, data[i]);
    }
    if (query.len > 0)
        check(w, paths[data[0] % (sizeof(paths) / sizeof(paths[0]))], &query);
    buf_fini(&query);
    return 0;
}
