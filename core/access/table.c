#include "access/table.h"

#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "access/document.h"
#include "access/table_json.h"
#include "base/assert.h"
#include "base/error.h"
#include "base/hex.h"
#include "base/mem.h"

struct access_table {
    _Atomic uint32_t refs;
    uint64_t revision;
    size_t bytes;
    struct access_document document;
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

void access_maker_read(const json_t *object, struct access_token *token_out)
{
    token_out->maker = json_string_value(json_object_get(object, "maker"));
    token_out->origin = json_string_value(json_object_get(object, "origin"));
    token_out->expires_s = json_integer_value(json_object_get(object, "expires"));
}

static void set_text(json_t *object, const char *name, const char *text)
{
    if (text[0] != '\0')
        json_object_set_new(object, name, json_string(text));
    else
        json_object_del(object, name);
}

void access_maker_write(json_t *object, const struct access_maker *maker)
{
    set_text(object, "maker", maker->name);
    set_text(object, "origin", maker->origin);
}

void access_origin_merge(json_t *object, const char *other_origin)
{
    const char *origin = json_string_value(json_object_get(object, "origin"));

    if (origin == NULL || other_origin == NULL || strcmp(origin, other_origin) != 0)
        json_object_del(object, "origin");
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
    for (size_t i = 0; i < count; i++)
        token->has_typo |= access_token_typo(token, i).is_certain;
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
        .created_s = json_integer_value(json_object_get(json, "created"))};
    access_maker_read(json, token_out);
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

int access_table_new(struct dkv_slice text, uint64_t revision, struct access_table **table_out,
                     struct dkv_error *err)
{
    return access_table_next(NULL, text, revision, table_out, err);
}

int access_table_next(const struct access_table *base, struct dkv_slice text, uint64_t revision,
                      struct access_table **table_out, struct dkv_error *err)
{
    struct access_table *t = xcalloc(1, sizeof(*t));
    int status = access_document_read(text, access_table_document(base), &t->document, err);

    atomic_init(&t->refs, 1);
    t->revision = revision;
    t->bytes = text.len;
    if (status == DKV_OK)
        status = access_users_link(&t->document, &t->users, err);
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
    access_document_fini(&table->document);
    free(table);
}

uint64_t access_table_revision(const struct access_table *table)
{
    return table == NULL ? 0 : table->revision;
}

size_t access_table_bytes(const struct access_table *table)
{
    return table == NULL ? 0 : table->bytes;
}

static const struct access_list *list_of(const struct access_table *table, enum access_kind kind)
{
    static const struct access_list none;

    return table == NULL ? &none : &table->document.lists[kind];
}

const struct access_token *access_table_at(const struct access_table *table, size_t i)
{
    const struct access_list *tokens = list_of(table, ACCESS_TOKENS);

    return i < tokens->items.count ? &tokens->items.at[i]->token : NULL;
}

const struct access_token *access_table_named(const struct access_table *table, const char *name)
{
    const struct access_place *found = access_list_find(list_of(table, ACCESS_TOKENS), name);

    return found != NULL ? &found->item->token : NULL;
}

const struct access_token *access_table_with_hash(const struct access_table *table,
                                                  const struct access_hash *hash)
{
    const struct access_item *found = access_list_find_hash(list_of(table, ACCESS_TOKENS), hash);

    if (found != NULL)
        return &found->token;
    found = access_list_find_hash(list_of(table, ACCESS_USERS), hash);
    return found != NULL ? &access_users_find(&table->users, found->name)->token : NULL;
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

const struct access_document *access_table_document(const struct access_table *table)
{
    return table == NULL ? NULL : &table->document;
}

const struct access_users *access_table_users(const struct access_table *table)
{
    static const struct access_users none;

    return table == NULL ? &none : &table->users;
}
