/* Any bytes as what decides who gets in: the first says whether the rest is the header Authorization of a
 * request, or the table of tokens, which a node gets from the log or in a snapshot.  Nobody gets in but with
 * a token that is valid; and a table that was read and written again is the same. */
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "access/edit.h"
#include "api_world.h"
#include "base/assert.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { NOW_S = 1790000000 };

/* --- the header --- */

/* SHA-256 of "good" and of "old". */
static const char tokens[] =
    "{\"version\":1,\"tokens\":["
    "{\"name\":\"app\",\"rules\":[\"allow read a\"],\"created\":1,"
    "\"hash\":\"770e607624d689265ca6c44884d0807d9b054d23c473c106c72be9de08b7376c\"},"
    "{\"name\":\"past\",\"rules\":[\"allow read a\"],\"created\":1,\"expires\":2,"
    "\"hash\":\"cba06b5736faf67e54b07b561eae94395e774c517a7d910a54369e1263ccfbd4\"},"
    "{\"name\":\"web\",\"rules\":[\"allow read a\"],\"created\":1,\"certificate\":\"web\"}]}";

static struct api_world *make_world(void)
{
    struct api_world *w = api_world_new(true);

    (void)solo_put_tokens(&w->ask.solo, tokens);
    return w;
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

/* RFC 6750 and RFC 9110 in the plainest words. */
static bool is_valid(const char *text, size_t len)
{
    while (len > 0 && is_blank(text[0])) {
        text++;
        len--;
    }
    while (len > 0 && is_blank(text[len - 1]))
        len--;
    if (len < 7 || strncasecmp(text, "bearer ", 7) != 0)
        return false;
    for (text += 7, len -= 7; len > 0 && text[0] == ' '; len--)
        text++;
    return (len == 4 && memcmp(text, "good", 4) == 0) ||
           (len == strlen(API_WORLD_TOKEN) && memcmp(text, API_WORLD_TOKEN, len) == 0);
}

static void check_header(const uint8_t *data, size_t size)
{
    static struct api_world *w;
    struct buf request = {0};
    int status;

    if (w == NULL)
        w = make_world();
    buf_add_text(&request,
                 "GET /kv/a HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\nAuthorization:");
    for (size_t i = 0; i < size; i++) /* control bytes never get as far as the API */
        buf_add_u8(&request, data[i] < 0x20 || data[i] == 0x7f ? ' ' : data[i]);
    buf_add_text(&request, "\r\n\r\n");
    status = api_world_send(w, &request);
    if (size < 4000)
        dkv_assert(
            status ==
            (is_valid((const char *)request.data + request.len - 4 - size, size) ? 200 : 401));
    if (status != 200) {
        (void)api_world_problem(w);
        dkv_assert(status != 401 || strstr((const char *)w->answer.data, "\r\nWWW-Authenticate: "));
    }
    buf_fini(&request);
}

/* --- the table --- */

static void check_rule(const struct access_rule *rule, const struct access_rule *same)
{
    dkv_assert(rule->allows == same->allows && rule->right == same->right);
    dkv_assert(rule->prefix.len == same->prefix.len &&
               (rule->prefix.len == 0 ||
                memcmp(rule->prefix.data, same->prefix.data, rule->prefix.len) == 0));
}

static void check_token(const struct access_token *token, const struct access_token *same)
{
    dkv_assert(same != NULL && strcmp(token->name, same->name) == 0);
    dkv_assert((token->certificate == NULL) == (same->certificate == NULL));
    if (token->certificate != NULL)
        dkv_assert(strcmp(token->certificate, same->certificate) == 0);
    dkv_assert(memcmp(&token->hash, &same->hash, sizeof(token->hash)) == 0);
    dkv_assert(token->created_s == same->created_s && token->expires_s == same->expires_s);
    dkv_assert(token->rules_count == same->rules_count && token->rights == same->rights);
    dkv_assert(token->rules_count <= ACCESS_RULES_MAX);
    for (size_t i = 0; i < token->rules_count; i++)
        check_rule(&token->rules[i], &same->rules[i]);
}

static void check_found(const struct access_table *table, const struct access_token *token)
{
    const struct access_token *found;

    dkv_assert(strcmp(access_table_named(table, token->name)->name, token->name) == 0);
    if (token->certificate != NULL) {
        found = access_table_with_certificate(table, token->certificate);
        dkv_assert(found != NULL && strcmp(found->certificate, token->certificate) == 0);
    } else {
        found = access_table_with_hash(table, &token->hash);
        dkv_assert(found != NULL && access_hash_equal(&found->hash, &token->hash));
    }
}

static bool permits(const struct access_permission *p, enum access_right right,
                    struct dkv_slice key)
{
    const struct dkv_slice unbounded = {"", 1};
    int order = kv_key_compare(key, p->key);

    if (p->type == (right == ACCESS_READ ? ACCESS_TYPE_WRITE : ACCESS_TYPE_READ))
        return false;
    if (p->end.len == 0)
        return order == 0;
    return order >= 0 &&
           (kv_key_compare(p->end, unbounded) == 0 || kv_key_compare(key, p->end) < 0);
}

/* The index of ranges must agree with a search through all permissions. */
static void check_key(const struct access_role *role, struct dkv_slice key)
{
    const struct kv_range range = {.kind = KV_RANGE_KEY, .key = key};
    bool may_read = false, may_write = false;

    if (key.len == 0 || *(const uint8_t *)key.data == 0)
        return;
    for (size_t i = 0; i < role->permissions_count; i++) {
        may_read |= permits(&role->permissions[i], ACCESS_READ, key);
        may_write |= permits(&role->permissions[i], ACCESS_WRITE, key);
    }
    dkv_assert(access_roles_allow(&role, 1, ACCESS_READ, &range) == may_read);
    dkv_assert(access_roles_allow(&role, 1, ACCESS_WRITE, &range) == may_write);
}

static void check_role(const struct access_role *role)
{
    for (size_t i = 0; i < role->permissions_count; i++) {
        const struct access_permission *p = &role->permissions[i];

        for (size_t len = p->key.len - 1; len <= p->key.len + 1; len++)
            check_key(role, (struct dkv_slice){p->key.data, len});
        check_key(role, p->end);
    }
}

/* The nodes would ignore a change that leaves the table unreadable. */
static void check_edit(const struct access_table *table, const struct access_edit *edit)
{
    struct access_draft *draft = access_draft_new(table);
    int status = access_draft_edit(draft, edit);
    struct access_table *edited;
    struct dkv_error err = {0};
    struct buf text = {0};

    access_draft_write(draft, &text);
    dkv_assert(status == DKV_OK || text.len == 0);
    dkv_assert(access_table_next(table, (struct dkv_slice){text.data, text.len}, 8, &edited,
                                 &err) == DKV_OK);
    access_table_unref(edited);
    access_draft_free(&draft);
    buf_fini(&text);
}

static void check_users(const struct access_table *table, const struct access_table *again)
{
    const struct access_users *all = access_table_users(table), *same = access_table_users(again);
    struct access_edit edit = {
        .user = "u", .role = "r", .permission = {.key = {"k", 1}, .end = {"", 0}}};

    dkv_assert(all->is_enabled == same->is_enabled && all->roles_count == same->roles_count &&
               all->users_count == same->users_count);
    for (size_t i = 0; i < all->users_count; i++) {
        dkv_assert(access_users_find(all, all->users[i].name) == &all->users[i]);
        check_token(&all->users[i].token, &same->users[i].token);
    }
    for (size_t i = 0; i < all->roles_count; i++)
        check_role(&all->roles[i]);
    for (unsigned kind = ACCESS_ENABLE; kind <= ACCESS_ROLE_REVOKE; kind++) {
        edit.kind = (enum access_edit_kind)kind;
        check_edit(table, &edit);
    }
    edit.kind = ACCESS_USER_LIMIT;
    edit.max_writes = 7;
    check_edit(table, &edit);
}

/* A text is refused or read alike with any base, and only if jansson takes it. */
static void check_with_base(struct dkv_slice text, const struct access_table *whole)
{
    struct access_table *base, *table = NULL;
    struct dkv_error err = {0};
    const struct access_token *token;
    json_t *json = json_loadb(text.data, text.len, JSON_REJECT_DUPLICATES, NULL);
    size_t i;

    dkv_assert(access_table_new((struct dkv_slice){tokens, sizeof(tokens) - 1}, 6, &base, &err) ==
               DKV_OK);
    dkv_assert((access_table_next(base, text, 7, &table, &err) == DKV_OK) == (whole != NULL));
    dkv_assert(whole == NULL || json != NULL || text.len == 0);
    for (i = 0; (token = access_table_at(whole, i)) != NULL; i++) {
        check_token(token, access_table_at(table, i));
        check_found(table, token);
    }
    dkv_assert(whole == NULL || i == json_array_size(json_object_get(json, "tokens")));
    json_decref(json);
    access_table_unref(table);
    access_table_unref(base);
}

static void check_table(const uint8_t *data, size_t size)
{
    static const char nobody[] = "nobody has this name";
    const struct access_edit edit = {.kind = ACCESS_TOKEN_DELETE, .token = nobody, .now_s = NOW_S};
    struct access_draft *draft;
    struct access_table *table, *again;
    const struct access_token *token;
    struct buf text = {0};
    struct dkv_error err = {0};
    size_t kept = 0;

    if (access_table_new((struct dkv_slice){data, size}, 7, &table, &err) != DKV_OK) {
        dkv_assert(err.text[0] != '\0');
        check_with_base((struct dkv_slice){data, size}, NULL);
        return;
    }
    check_with_base((struct dkv_slice){data, size}, table);
    draft = access_draft_new(table);
    dkv_assert(access_draft_edit(draft, &edit) == DKV_OK);
    access_draft_write(draft, &text);
    access_draft_free(&draft);
    dkv_assert(access_table_next(table, (struct dkv_slice){text.data, text.len}, 8, &again, &err) ==
               DKV_OK);
    for (size_t i = 0; (token = access_table_at(table, i)) != NULL; i++) {
        check_found(table, token);
        if (strcmp(token->name, nobody) == 0 ||
            (token->expires_s != 0 && token->expires_s <= NOW_S - 24 * 3600))
            continue;
        check_token(token, access_table_at(again, kept++));
    }
    dkv_assert(access_table_at(again, kept) == NULL);
    check_users(table, again);
    access_table_unref(table);
    access_table_unref(again);
    buf_fini(&text);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    if (size == 0)
        return 0;
    if (data[0] % 2 == 0)
        check_header(data + 1, size - 1);
    else
        check_table(data + 1, size - 1);
    return 0;
}
