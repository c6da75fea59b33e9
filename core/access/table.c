#include "access/table.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "access/table_json.h"
#include "base/assert.h"
#include "base/error.h"
#include "base/hex.h"
#include "base/mem.h"

struct access_table {
    _Atomic uint32_t refs;
    uint64_t revision;
    json_t *root; /* has all texts */
    struct access_token *tokens;
    struct access_rule *rules; /* of all tokens */
    size_t count;
    const struct access_token **by_hash; /* those with a secret */
    size_t secrets_count;
    struct access_users users;
};

/* --- one token --- */

json_t *access_hash_json(const struct access_hash *hash)
{
    char text[2 * sizeof(hash->bytes) + 1];

    return json_string(hex_format(hash->bytes, sizeof(hash->bytes), text));
}

bool access_hash_read(const char *text, struct access_hash *hash_out)
{
    return text != NULL && strlen(text) == 2 * sizeof(hash_out->bytes) &&
           hex_parse(text, sizeof(hash_out->bytes), hash_out->bytes);
}

int access_limit_read(const json_t *object, uint32_t *max_writes_out, struct dkv_error *err)
{
    const json_t *limit = json_object_get(object, "max_writes");
    json_int_t number = json_integer_value(limit);

    if (limit != NULL && !json_is_null(limit) && (number < 1 || number > ACCESS_MAX_WRITES_MAX))
        return dkv_error_set(err, DKV_EINVAL,
                             "max_writes: write a whole number of writes a second, from 1 to %u",
                             ACCESS_MAX_WRITES_MAX);
    *max_writes_out = (uint32_t)number;
    return DKV_OK;
}

static int read_rules(const json_t *list, struct access_rule *rules, struct access_token *token,
                      struct dkv_error *err)
{
    size_t count = json_array_size(list);

    if (!json_is_array(list) || count > ACCESS_RULES_MAX)
        return dkv_error_set(err, DKV_EINVAL, "rules: a list of at most %u texts is needed",
                             ACCESS_RULES_MAX);
    for (size_t i = 0; i < count; i++) {
        const json_t *item = json_array_get(list, i);
        struct dkv_slice text = {json_string_value(item), json_string_length(item)};
        const char *wrong = text.data == NULL ? "is no text" : access_rule_parse(text, &rules[i]);

        if (wrong != NULL && access_typo_in_words(text) != NULL)
            wrong = access_typo_in_words(text);
        if (wrong != NULL)
            return dkv_error_set(err, DKV_EINVAL, "rules[%zu]: \"%.*s\" %s", i,
                                 (int)(text.len < 80 ? text.len : 80),
                                 text.data == NULL ? "" : (const char *)text.data, wrong);
        token->rights |= rules[i].allows ? (unsigned)rules[i].right : 0;
    }
    token->rules = rules;
    token->rules_count = count;
    return DKV_OK;
}

static uint64_t read_literal(const json_t *indexes)
{
    uint64_t bits = 0;

    for (size_t i = 0; i < json_array_size(indexes); i++) {
        json_int_t index = json_integer_value(json_array_get(indexes, i));

        if (index >= 0 && index < ACCESS_RULES_MAX)
            bits |= UINT64_C(1) << index;
    }
    return bits;
}

struct access_typo access_token_typo(const struct access_token *token, size_t i)
{
    dkv_assert(i < token->rules_count);
    if ((token->literal >> i & 1) != 0)
        return (struct access_typo){0};
    return access_typo_in_prefix(token->rules[i].prefix);
}

int access_token_read(const json_t *json, struct access_rule *rules, struct access_token *token_out,
                      struct dkv_error *err)
{
    *token_out = (struct access_token){
        .name = json_string_value(json_object_get(json, "name")),
        .certificate = json_string_value(json_object_get(json, "certificate")),
        .literal = read_literal(json_object_get(json, "literal")),
        .created_s = json_integer_value(json_object_get(json, "created")),
        .expires_s = json_integer_value(json_object_get(json, "expires"))};
    if (token_out->name == NULL)
        return dkv_error_set(err, DKV_EINVAL, "a token has no name");
    if (token_out->certificate == NULL &&
        !access_hash_read(json_string_value(json_object_get(json, "hash")), &token_out->hash))
        return dkv_error_set(err, DKV_EINVAL, "token %s has neither a hash nor a certificate",
                             token_out->name);
    if (access_limit_read(json, &token_out->max_writes, err) != DKV_OK)
        return DKV_EINVAL;
    return read_rules(json_object_get(json, "rules"), rules, token_out, err);
}

/* --- all --- */

static int by_hash(const void *a, const void *b)
{
    const struct access_token *const *left = a, *const *right = b;

    return memcmp((*left)->hash.bytes, (*right)->hash.bytes, sizeof((*left)->hash.bytes));
}

static void sort(struct access_table *t)
{
    for (size_t i = 0; i < t->count; i++) {
        if (t->tokens[i].certificate == NULL)
            t->by_hash[t->secrets_count++] = &t->tokens[i];
    }
    for (size_t i = 0; i < t->users.users_count; i++) {
        if (t->users.users[i].salt != NULL)
            t->by_hash[t->secrets_count++] = &t->users.users[i].token;
    }
    if (t->secrets_count > 0)
        qsort(t->by_hash, t->secrets_count, sizeof(t->by_hash[0]), by_hash);
}

static size_t count_rules(const json_t *list)
{
    size_t count = 0;

    for (size_t i = 0; i < json_array_size(list); i++)
        count += json_array_size(json_object_get(json_array_get(list, i), "rules"));
    return count;
}

static int read_tokens(struct access_table *t, struct dkv_error *err)
{
    const json_t *list = json_object_get(t->root, "tokens");
    size_t count = json_array_size(list), rules = 0;
    json_int_t version = json_integer_value(json_object_get(t->root, "version"));

    if (version < ACCESS_VERSION_FIRST || version > ACCESS_VERSION_LIMITS || !json_is_array(list))
        return dkv_error_set(err, DKV_EINVAL, "it is no table of tokens that this version knows");
    if (access_users_read(json_object_get(t->root, "auth"), &t->users, err) != DKV_OK)
        return DKV_EINVAL;
    t->tokens = xcalloc(count + 1, sizeof(t->tokens[0]));
    t->by_hash = xcalloc(count + t->users.users_count + 1, sizeof(t->by_hash[0]));
    t->rules = xcalloc(count_rules(list) + 1, sizeof(t->rules[0]));
    for (size_t i = 0; i < count; i++) {
        int status =
            access_token_read(json_array_get(list, i), t->rules + rules, &t->tokens[i], err);

        if (status != DKV_OK)
            return status;
        rules += t->tokens[i].rules_count;
        t->count++;
    }
    sort(t);
    return DKV_OK;
}

int access_table_new(struct dkv_slice text, uint64_t revision, struct access_table **table_out,
                     struct dkv_error *err)
{
    struct access_table *t = xcalloc(1, sizeof(*t));
    int status;

    atomic_init(&t->refs, 1);
    t->revision = revision;
    t->root = text.len == 0 ? json_pack("{s:i,s:[]}", "version", ACCESS_VERSION_FIRST, "tokens")
                            : json_loadb(text.data, text.len, JSON_REJECT_DUPLICATES, NULL);
    status = read_tokens(t, err);
    if (status == DKV_OK)
        *table_out = t;
    else
        access_table_unref(t);
    return status;
}

struct access_table *access_table_ref(struct access_table *table)
{
    if (table != NULL)
        atomic_fetch_add_explicit(&table->refs, 1, memory_order_relaxed);
    return table;
}

void access_table_unref(struct access_table *table)
{
    if (table == NULL || atomic_fetch_sub_explicit(&table->refs, 1, memory_order_acq_rel) != 1)
        return;
    access_users_fini(&table->users);
    json_decref(table->root);
    free(table->tokens);
    free(table->rules);
    free((void *)table->by_hash);
    free(table);
}

uint64_t access_table_revision(const struct access_table *table)
{
    return table == NULL ? 0 : table->revision;
}

const struct access_token *access_table_at(const struct access_table *table, size_t i)
{
    return table != NULL && i < table->count ? &table->tokens[i] : NULL;
}

const struct access_token *access_table_named(const struct access_table *table, const char *name)
{
    const struct access_token *token;

    for (size_t i = 0; (token = access_table_at(table, i)) != NULL; i++) {
        if (strcmp(token->name, name) == 0)
            break;
    }
    return token;
}

/* The search looks at the hash, from which nobody gets nearer to a secret. */
const struct access_token *access_table_with_hash(const struct access_table *table,
                                                  const struct access_hash *hash)
{
    const struct access_token wanted = {.hash = *hash}, *key = &wanted, **found;

    if (table == NULL || table->secrets_count == 0)
        return NULL;
    found = bsearch(&key, table->by_hash, table->secrets_count, sizeof(table->by_hash[0]), by_hash);
    return found != NULL && access_hash_equal(&(*found)->hash, hash) ? *found : NULL;
}

const struct access_token *access_table_with_certificate(const struct access_table *table,
                                                         const char *certificate)
{
    const struct access_token *token;

    for (size_t i = 0; (token = access_table_at(table, i)) != NULL; i++) {
        if (token->certificate != NULL && strcmp(token->certificate, certificate) == 0)
            break;
    }
    return token;
}

json_t *access_table_copy(const struct access_table *table)
{
    return table == NULL ? json_pack("{s:i,s:[]}", "version", ACCESS_VERSION_FIRST, "tokens")
                         : json_deep_copy(table->root);
}

const struct access_users *access_table_users(const struct access_table *table)
{
    static const struct access_users none;

    return table == NULL ? &none : &table->users;
}

void access_document_upgrade(json_t *document, enum access_version at_least)
{
    if (json_integer_value(json_object_get(document, "version")) < at_least)
        json_object_set_new(document, "version", json_integer(at_least));
}

static int add_text(const char *text, size_t len, void *to)
{
    buf_add(to, text, len);
    return 0;
}

void access_document_write(const json_t *document, struct buf *text_out)
{
    int failed = json_dump_callback(document, add_text, text_out, JSON_COMPACT);

    dkv_assert(failed == 0);
}
