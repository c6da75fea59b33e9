/* Any bytes as a JSON body: the first chooses whose.  What was taken can be read again, and be sent again as it
 * was shown, with the same effect; what was refused has changed nothing, and the refusal says why.
 *
 * A short input can stand for a long body: MARK, a count, a text and MARK again is that text so many times, with
 * its number in place of each #. */
#include <stdlib.h>
#include <string.h>

#include "api/json_large.h"
#include "api_world.h"
#include "base/assert.h"
#include "base/typed.h"
#include "kv/machine/machine.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static const struct dkv_slice admin = {API_WORLD_TOKEN, sizeof(API_WORLD_TOKEN) - 1};
static const struct dkv_slice nothing = {NULL, 0};

static int ask(struct api_world *w, const char *method, const char *target, struct dkv_slice body)
{
    return api_world_ask(w, method, slice_of(target), admin, body);
}

static json_t *load(struct dkv_slice body)
{
    struct buf room = {0};
    struct dkv_slice text = typed_decode(body, &room);
    json_t *json = typed_trim(text).len == 0
                       ? json_object()
                       : json_loadb(text.data, text.len, JSON_ALLOW_NUL, NULL);

    buf_fini(&room);
    return json;
}

/* --- PUT /access/tokens/NAME --- */

#define TOKEN "/access/tokens/t"

/* Without what is new in each answer, and with what is asked for in its place. */
static void forget(json_t *token, bool has_secret)
{
    json_object_del(token, "name");
    json_object_del(token, "created");
    json_object_del(token, "token");
    if (json_is_null(json_object_get(token, "expires")))
        json_object_del(token, "expires");
    if (has_secret)
        json_object_set_new(token, "keep_secret", json_true());
}

static const char *text_of(const json_t *rule)
{
    return json_string_value(json_is_object(rule) ? json_object_get(rule, "literal") : rule);
}

/* By the words of the document: what one rule denies no other can allow. */
static bool may_read(const json_t *rules, const char *key)
{
    bool is_allowed = false;
    size_t i;
    json_t *rule;

    json_array_foreach(rules, i, rule)
    {
        const char *text = text_of(rule);
        bool allows = strncmp(text, "allow read ", 11) == 0;
        const char *prefix = text + (allows ? 11 : 10);

        if (!allows && strncmp(text, "deny read ", 10) != 0)
            continue;
        if (strcmp(prefix, "*") != 0 && strncmp(key, prefix, strlen(prefix)) != 0)
            continue;
        if (!allows)
            return false;
        is_allowed = true;
    }
    return is_allowed;
}

static bool has_right(const json_t *rules, const char *rule_begin)
{
    size_t i;
    json_t *rule;

    json_array_foreach(rules, i, rule)
    {
        if (strncmp(text_of(rule), rule_begin, strlen(rule_begin)) == 0)
            return true;
    }
    return false;
}

static void check_secret(struct api_world *w, const char *secret, const json_t *rules)
{
    int status = api_world_ask(w, "GET", slice_of("/kv/a"), slice_of(secret), nothing);

    dkv_assert(status == (may_read(rules, "a") ? 200 : 403));
    status = api_world_ask(w, "GET", slice_of("/kv/b"), slice_of(secret), nothing);
    dkv_assert(status == (may_read(rules, "b") ? 200 : 403));
    status = api_world_ask(w, "GET", slice_of("/access/tokens"), slice_of(secret), nothing);
    dkv_assert(status == (has_right(rules, "allow admin ") ? 200 : 403));
}

static void check_taken(struct api_world *w, struct dkv_slice body)
{
    json_t *wish = load(body), *made = api_world_json(w), *shown, *again;
    const json_t *rules = json_object_get(made, "rules");
    const char *secret = json_string_value(json_object_get(made, "token"));
    char *text;

    dkv_assert(wish != NULL && json_equal(json_object_get(wish, "rules"), rules));
    dkv_assert((secret != NULL) == (json_object_get(made, "certificate") == NULL));
    if (secret != NULL)
        check_secret(w, secret, rules);
    dkv_assert(ask(w, "GET", TOKEN, nothing) == 200);
    shown = api_world_json(w);
    forget(shown, secret != NULL);
    forget(made, secret != NULL);
    dkv_assert(json_equal(shown, made));
    text = json_dumps(shown, 0);
    dkv_assert(ask(w, "PUT", TOKEN, slice_of(text)) == 200);
    again = api_world_json(w);
    forget(again, secret != NULL);
    dkv_assert(json_equal(shown, again));
    free(text);
    json_decref(wish);
    json_decref(made);
    json_decref(shown);
    json_decref(again);
}

static void put_token(struct api_world *w, struct dkv_slice body)
{
    int status = ask(w, "PUT", TOKEN, body);

    if (status == 201) {
        check_taken(w, body);
        return;
    }
    (void)api_world_problem(w);
    dkv_assert(ask(w, "GET", TOKEN, nothing) == 404);
}

/* --- POST /key --- */

static void check_pair(struct api_world *w, const char *key, const json_t *value)
{
    struct buf target = {0};
    json_t *shown;

    if (strchr(key, '/') != NULL)
        return; /* hraftd's paths have one part */
    buf_addf(&target, "/key/");
    api_world_encode(&target, key, strlen(key));
    buf_add_u8(&target, '\0');
    dkv_assert(ask(w, "GET", (const char *)target.data, nothing) == 200);
    shown = api_world_json(w);
    dkv_assert(json_object_size(shown) == 1 && json_equal(json_object_get(shown, key), value));
    json_decref(shown);
    buf_fini(&target);
}

static void post_pairs(struct api_world *w, struct dkv_slice body)
{
    uint64_t before = w->ask.store->index;
    int status = ask(w, "POST", "/key", body), checked = 0;
    json_t *pairs, *value;
    const char *key;

    dkv_assert(status == 200 || w->ask.store->index == before);
    if (status != 200)
        return;
    pairs = load(body);
    dkv_assert(json_is_object(pairs) && w->ask.store->index == before + json_object_size(pairs));
    json_object_foreach(pairs, key, value)
    {
        if (checked++ < 3)
            check_pair(w, key, value);
    }
    json_decref(pairs);
}

/* --- POST /txn and POST /leases --- */

static int post_once(struct api_world *w, const char *target, struct dkv_slice body)
{
    struct buf request = {0};

    buf_addf(&request,
             "POST %s HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nIdempotency-Key: 1\r\n"
             "Authorization: Bearer " API_WORLD_TOKEN "\r\nContent-Length: %zu\r\n\r\n",
             target, body.len);
    buf_add(&request, body.data, body.len);
    (void)api_world_send(w, &request);
    buf_fini(&request);
    return w->status;
}

/* The parser for large bodies takes what jansson takes, and reads it alike. */
static void compare_parsers(struct dkv_slice body)
{
    struct buf text = {0};
    json_t *theirs, *ours = NULL;
    json_error_t error;

    buf_addf(&text, "[\"%17000s\",", "");
    buf_add(&text, body.data, body.len);
    buf_add_u8(&text, ']');
    theirs = json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL,
                        NULL);
    (void)json_large_load((struct dkv_slice){text.data, text.len}, &ours, &error);
    dkv_assert(theirs == NULL ? ours == NULL : json_equal(theirs, ours));
    json_decref(theirs);
    json_decref(ours);
    buf_fini(&text);
}

/* A repetition gets the same answer and changes nothing, and each operation has one result. */
static void post_repeated(struct api_world *w, const char *target, struct dkv_slice body)
{
    struct kv_digest digest = kv_machine_state(w->ask.solo.host.machine)->digest;
    int status = post_once(w, target, body);

    compare_parsers(body);
    if (status >= 400) {
        (void)api_world_problem(w);
        dkv_assert(status < 500);
    } else {
        json_t *wish = load(body), *first = api_world_json(w), *again;
        const char *branch = json_is_true(json_object_get(first, "succeeded")) ? "then" : "else";

        dkv_assert(json_array_size(json_object_get(first, "results")) ==
                   json_array_size(json_object_get(wish, branch)));
        digest = kv_machine_state(w->ask.solo.host.machine)->digest;
        dkv_assert(post_once(w, target, body) == status);
        again = api_world_json(w);
        dkv_assert(json_equal(first, again));
        json_decref(wish);
        json_decref(first);
        json_decref(again);
    }
    dkv_assert(
        memcmp(&digest, &kv_machine_state(w->ask.solo.host.machine)->digest, sizeof(digest)) == 0);
}

/* --- members --- */

static const struct members_path {
    char first;
    const char *target;
    const char *name, *old, *peer; /* as the body calls them */
} members_paths[] = {
    {'m', "/cluster/members", "name", NULL, "peer"},
    {'r', "/cluster/replace", "new", "old", NULL},
    {'l', "/cluster/leader", "name", NULL, NULL},
    {'j', "/join", "id", NULL, "addr"},
};

static const struct members_path *find_members_path(uint8_t first)
{
    for (size_t i = 0; i < sizeof(members_paths) / sizeof(members_paths[0]); i++) {
        if (members_paths[i].first == first)
            return &members_paths[i];
    }
    return NULL;
}

/* What the replica was asked for is what the body says, to the letter; what it does not say is empty. */
static void check_text(const json_t *body, const char *field, const char *got,
                       const char *otherwise)
{
    const json_t *text = field == NULL ? NULL : json_object_get(body, field);

    dkv_assert(text == NULL || json_is_null(text) ? strcmp(got, otherwise) == 0
                                                  : json_string_length(text) == strlen(got) &&
                                                        strcmp(json_string_value(text), got) == 0);
}

static void post_members(struct api_world *w, const struct members_path *path,
                         struct dkv_slice body)
{
    int status = ask(w, "POST", path->target, body);
    json_t *json;

    dkv_assert(w->ask.changes == (status == 200));
    if (status != 200) {
        if (path->first != 'j')
            (void)api_world_problem(w);
        return;
    }
    json = load(body);
    dkv_assert(json != NULL);
    check_text(json, path->old, w->ask.change.old, "");
    check_text(json, path->name, w->ask.change.name, w->ask.change.old);
    check_text(json, path->peer, w->ask.change.peer, "");
    json_decref(json);
}

/* --- */

enum { MARK = 1, BODY_MAX = 300000 };

static void repeat(struct buf *to, const uint8_t *text, size_t len, uint8_t count)
{
    unsigned times = count < 128 ? count : (count - 127u) * 64;

    for (unsigned number = 0; number < times && to->len < BODY_MAX; number++) {
        for (size_t i = 0; i < len; i++) {
            if (text[i] == '#')
                buf_addf(to, "%u", number);
            else
                buf_add_u8(to, text[i]);
        }
    }
}

static void expand(struct buf *to, const uint8_t *at, const uint8_t *end)
{
    for (; at < end; at++) {
        const uint8_t *last =
            *at == MARK && end - at > 2 ? memchr(at + 2, MARK, (size_t)(end - at - 2)) : NULL;

        if (last == NULL) {
            buf_add_u8(to, *at);
        } else {
            repeat(to, at + 2, (size_t)(last - at - 2), at[1]);
            at = last;
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct buf text = {0};
    struct dkv_slice body;
    const struct members_path *path;
    struct api_world *w;

    if (size == 0)
        return 0;
    expand(&text, data + 1, data + size);
    body = (struct dkv_slice){text.len == 0 ? data : text.data, text.len};
    w = api_world_new(true);
    path = find_members_path(data[0]);
    if (path != NULL)
        post_members(w, path, body);
    else if (data[0] == 'X' || data[0] == 'G')
        post_repeated(w, data[0] == 'X' ? "/txn" : "/leases", body);
    else if (data[0] % 2 == 0)
        put_token(w, body);
    else
        post_pairs(w, body);
    api_world_free(&w);
    buf_fini(&text);
    return 0;
}
