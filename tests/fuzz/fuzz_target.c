/* Any bytes as a path segment and as a query: decoding never grows, never reads behind the end, and
 * what was decoded and encoded again decodes to the same bytes.
 *
 * An input with a line feed is also sent to the API: method and target, headers, an empty line, the body.
 * Whatever it is, a client without the right neither sees nor changes a protected key, tokens or members. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "api_world.h"
#include "base/assert.h"
#include "base/mem.h"
#include "http/http.h"
#include "kv/append.h"
#include "kv/lease.h"
#include "kv/machine/machine.h"
#include "kv/receipt.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_decode(struct dkv_slice part)
{
    uint8_t *out = xmalloc(part.len + 1), *again = xmalloc(part.len * 3 + 1), *encoded;
    size_t len = 0, again_len = 0;

    if (http_decode(part, out, &len) == DKV_OK) {
        dkv_assert(len <= part.len);
        encoded = xmalloc(len * 3 + 1);
        for (size_t i = 0; i < len; i++)
            snprintf((char *)encoded + i * 3, 4, "%%%02x", out[i]);
        dkv_assert(http_decode((struct dkv_slice){encoded, len * 3}, again, &again_len) == DKV_OK);
        dkv_assert(again_len == len && memcmp(again, out, len) == 0);
        /* In place gives the same. */
        memcpy(again, part.data, part.len);
        dkv_assert(http_decode((struct dkv_slice){again, part.len}, again, &again_len) == DKV_OK);
        dkv_assert(again_len == len && memcmp(again, out, len) == 0);
        free(encoded);
    }
    free(out);
    free(again);
}

/* --- a whole request --- */

/* The protected value.  It is made from the input, so that no input has it: answers may quote the request. */
static char secret[17];

static void send_request(struct api_world *w, struct dkv_slice input, const char *token)
{
    const char *at = input.data, *end = at + input.len, *feed;
    struct buf request = {0};

    for (; (feed = memchr(at, '\n', (size_t)(end - at))) != NULL && feed > at; at = feed + 1) {
        buf_add(&request, at, (size_t)(feed - at));
        buf_add_text(&request, at == input.data ? " HTTP/1.1\r\nConnection: close\r\n" : "\r\n");
    }
    at += feed == at;
    if (token != NULL)
        buf_addf(&request, "Authorization: Bearer %s\r\n", token);
    buf_addf(&request, "Content-Length: %zu\r\n\r\n", (size_t)(end - at));
    buf_add(&request, at, (size_t)(end - at));
    (void)api_world_send(w, &request);
    buf_fini(&request);
}

static int ask_as_admin(struct api_world *w, const char *method, const char *path, const char *body)
{
    return api_world_ask(w, method, slice_of(path), slice_of(API_WORLD_TOKEN), slice_of(body));
}

static bool belongs_to_a_write(const struct fake_pair *p)
{
    const struct dkv_slice key = {p->key + 1, p->key_len - 1};

    return kv_key_has_own_prefix(key, KV_LEASE_PREFIX) ||
           kv_key_has_own_prefix(key, KV_ATTACHMENT_PREFIX) ||
           kv_key_has_own_prefix(key, KV_QUEUE_PREFIX) ||
           kv_key_has_own_prefix(key, KV_MARK_PREFIX) ||
           kv_key_has_own_prefix(key, KV_RECEIPT_PREFIX);
}

/* All records, but not the state of the machine, the keys that begin with a, and the leases,
 * receipts and marks of appends that their writer may make. */
static void add_protected(struct buf *to, const struct fake_store *store)
{
    for (const struct fake_pair *p = store->pairs; p < store->pairs + store->count; p++) {
        if (kv_space_is_replicated(p->key[0]) && p->key[1] != 'a' && !belongs_to_a_write(p)) {
            buf_add(to, p->key, p->key_len);
            buf_add(to, p->value, p->value_len);
        }
    }
}

static void check_without_right(struct api_world *w, struct dkv_slice input, const char *token)
{
    struct buf before = {0}, after = {0};

    add_protected(&before, w->ask.store);
    send_request(w, input, token);
    add_protected(&after, w->ask.store);
    dkv_assert(before.len == after.len && memcmp(before.data, after.data, after.len) == 0);
    dkv_assert(w->ask.changes == 0);
    dkv_assert(memmem(w->answer.data, w->answer.len, secret, strlen(secret)) == NULL);
    buf_fini(&before);
    buf_fini(&after);
}

static void check_request(struct dkv_slice input)
{
    struct api_world *w = api_world_new(true);
    json_t *made;

    snprintf(secret, sizeof(secret), "%016" PRIx64, (uint64_t)XXH3_64bits(input.data, input.len));
    dkv_assert(ask_as_admin(w, "PUT", "/kv/b", secret) < 300);
    dkv_assert(ask_as_admin(w, "PUT", "/access/tokens/t",
                            "{\"rules\":[\"allow read a\",\"allow write a\",\"allow list a\"]}") <
               300);
    made = api_world_json(w);
    check_without_right(w, input, NULL);
    check_without_right(w, input, json_string_value(json_object_get(made, "token")));
    send_request(w, input, API_WORLD_TOKEN);
    json_decref(made);
    api_world_free(&w);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dkv_slice whole = {data, size}, rest = whole, name, value;
    size_t seen = 0;

    if (size == 0)
        return 0;
    check_decode(whole);
    while (http_query_next(&rest, &name, &value)) {
        dkv_assert(name.len + value.len <= size);
        check_decode(name);
        if (value.data != NULL)
            check_decode(value);
        dkv_assert(++seen <= size);
    }
    dkv_assert(rest.len == 0);
    (void)http_query_find(whole, "prefix", &value);
    if (memchr(data, '\n', size) != NULL)
        check_request(whole);
    return 0;
}
