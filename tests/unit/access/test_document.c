/* A table that is made from an earlier one equals one that is parsed whole, and costs few parses. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "access/document.h"
#include "access/edit.h"
#include "base/rng.h"
#include "base/slice.h"

enum { NOW_S = 1800000000, NAME_SIZE = 32 };

static size_t json_allocations;

static void *counting_malloc(size_t size)
{
    json_allocations++;
    return malloc(size);
}

static struct access_table *read_table(const struct access_table *base, struct dkv_slice text)
{
    struct access_table *table = NULL;
    struct dkv_error err = {0};

    if (access_table_next(base, text, 1, &table, &err) != DKV_OK)
        fail_msg("%s", err.text);
    return table;
}

static struct dkv_slice slice_of_text(const struct buf *text)
{
    return (struct dkv_slice){text->data, text->len};
}

/* One edit, whose token, user and role have these numbers.  It may be refused. */
static void edit_draft(struct access_draft *draft, enum access_edit_kind kind, unsigned number,
                       unsigned role_number)
{
    bool is_token = kind >= ACCESS_TOKEN_PUT && kind <= ACCESS_TOKEN_LIMIT;
    json_t *body = json_pack("{s:[s]}", "rules", "allow read a/");
    struct access_verifier verifier = {0};
    char name[NAME_SIZE], role[NAME_SIZE];
    struct access_wish wish;

    (void)snprintf(name, sizeof(name), "%s%u", is_token ? "t" : "u\"\xc3\xa4,", number);
    (void)snprintf(role, sizeof(role), "r}%u", role_number);
    access_salt_encode(verifier.salt);
    access_hash_of(slice_of(name), &verifier.hash);
    assert_int_equal(
        access_wish_read(name, body, &verifier.hash, NOW_S, &wish, &(struct dkv_error){0}), DKV_OK);
    (void)access_draft_edit(
        draft, &(struct access_edit){.kind = kind,
                                     .token = is_token ? name : NULL,
                                     .user = name,
                                     .role = role,
                                     .verifier = number % 4 != 0 ? &verifier : NULL,
                                     .permission = {.key = slice_of(name), .end = {"", 0}},
                                     .max_writes = role_number % 3,
                                     .wish = &wish,
                                     .now_s = NOW_S});
    access_wish_fini(&wish);
    json_decref(body);
}

/* Takes the draft, and replaces the table by its result.  The text stays empty without a change. */
static void commit(struct access_table **table, struct access_draft *draft, struct buf *text_out)
{
    struct access_table *base = *table;

    buf_reset(text_out);
    access_draft_write(draft, text_out);
    access_draft_free(&draft);
    if (text_out->len == 0)
        return;
    *table = read_table(base, slice_of_text(text_out));
    access_table_unref(base);
}

/* --- the same result --- */

static void assert_same_users(const struct access_table *table, const struct access_table *whole)
{
    const struct access_users *all = access_table_users(table), *same = access_table_users(whole);

    assert_int_equal(all->users_count, same->users_count);
    assert_int_equal(all->roles_count, same->roles_count);
    assert_int_equal(all->changes, same->changes);
    for (size_t i = 0; i < all->roles_count; i++) {
        assert_ptr_equal(access_users_find_role(all, same->roles[i].name), &all->roles[i]);
        assert_int_equal(all->roles[i].permissions_count, same->roles[i].permissions_count);
    }
    for (size_t i = 0; i < all->users_count; i++) {
        const struct access_user *user = &all->users[i], *twin = &same->users[i];

        assert_ptr_equal(access_users_find(all, twin->name), user);
        assert_ptr_equal(access_table_with_hash(table, &twin->token.hash),
                         twin->salt != NULL ? &user->token : NULL);
        assert_int_equal(user->token.rights, twin->token.rights);
        assert_int_equal(user->token.max_writes, twin->token.max_writes);
        assert_int_equal(user->roles_count, twin->roles_count);
        for (size_t k = 0; k < user->roles_count; k++)
            assert_ptr_equal(user->roles[k], access_users_find_role(all, twin->roles[k]->name));
    }
}

static void assert_same_tokens(const struct access_table *table, const struct access_table *whole)
{
    const struct access_token *twin;
    size_t i;

    for (i = 0; (twin = access_table_at(whole, i)) != NULL; i++) {
        assert_ptr_equal(access_table_named(table, twin->name), access_table_at(table, i));
        assert_ptr_equal(access_table_with_hash(table, &twin->hash), access_table_at(table, i));
        assert_int_equal(access_table_at(table, i)->max_writes, twin->max_writes);
    }
    assert_null(access_table_at(table, i));
}

static void assert_as_jansson_writes(const struct buf *text)
{
    json_t *json = json_loadb((const char *)text->data, text->len, JSON_REJECT_DUPLICATES, NULL);
    char *written = json_dumps(json, JSON_COMPACT);

    assert_non_null(written);
    assert_true(slice_is(slice_of_text(text), written));
    free(written);
    json_decref(json);
}

static void test_random_edits_give_the_table_of_a_whole_parse(void **state)
{
    struct access_table *table = NULL;
    struct buf text = {0};
    struct rng rng;

    (void)state;
    rng_init(&rng, 1);
    for (unsigned round = 0; round < 1000; round++) {
        struct access_draft *draft = access_draft_new(table);
        struct access_table *whole;

        for (uint64_t edits = 1 + rng_next(&rng) % 6; edits > 0; edits--)
            edit_draft(draft, (enum access_edit_kind)(rng_next(&rng) % (ACCESS_USER_LIMIT + 1)),
                       (unsigned)(rng_next(&rng) % 16), (unsigned)(rng_next(&rng) % 8));
        commit(&table, draft, &text);
        if (text.len == 0)
            continue;
        whole = read_table(NULL, slice_of_text(&text));
        assert_as_jansson_writes(&text);
        assert_same_tokens(table, whole);
        assert_same_users(table, whole);
        assert_int_equal(access_table_bytes(table), text.len);
        access_table_unref(whole);
    }
    access_table_unref(table);
    buf_fini(&text);
}

/* --- the cost --- */

/* Returns what jansson allocates for a change of each kind in the middle of such a table. */
static size_t cost_beside(unsigned count)
{
    static const enum access_edit_kind additions[] = {
        ACCESS_TOKEN_PUT, ACCESS_ROLE_ADD, ACCESS_ROLE_GRANT, ACCESS_USER_ADD, ACCESS_USER_GRANT};
    static const enum access_edit_kind changes[] = {
        ACCESS_TOKEN_LIMIT, ACCESS_TOKEN_PUT,   ACCESS_TOKEN_DELETE, ACCESS_USER_PASSWORD,
        ACCESS_ROLE_REVOKE, ACCESS_ROLE_DELETE, ACCESS_USER_DELETE,  ACCESS_TOKEN_PUT,
        ACCESS_ROLE_ADD,    ACCESS_ROLE_GRANT,  ACCESS_USER_ADD,     ACCESS_USER_GRANT};
    struct access_draft *draft = access_draft_new(NULL);
    struct access_table *table = NULL;
    struct buf text = {0};
    size_t cost;

    for (unsigned i = 0; i < count; i++) {
        for (size_t k = 0; k < sizeof(additions) / sizeof(additions[0]); k++)
            edit_draft(draft, additions[k], i, i);
    }
    commit(&table, draft, &text);
    json_allocations = 0;
    for (size_t k = 0; k < sizeof(changes) / sizeof(changes[0]); k++) {
        draft = access_draft_new(table);
        edit_draft(draft, changes[k], 5, 5);
        commit(&table, draft, &text);
        assert_true(text.len > 0);
    }
    cost = json_allocations;
    access_table_unref(table);
    buf_fini(&text);
    return cost;
}

static void test_a_change_parses_and_encodes_the_same_beside_many(void **state)
{
    (void)state;
    assert_int_equal(cost_beside(1000), cost_beside(10));
}

/* --- other texts --- */

#define TOKEN(name)   "{\"name\":\"" name "\",\"certificate\":\"" name "\",\"rules\":[]}"
#define AUTH(members) "{\"version\":2,\"tokens\":[],\"auth\":{" members "}}"

static void test_spaces_and_unknown_members_are_kept_or_skipped(void **state)
{
    struct access_table *table =
        read_table(NULL, slice_of(" {\"later\" : [1, 2] ,\n\"tokens\" : [ " TOKEN("a") " ,\t" TOKEN(
                             "b") " ] , \"version\" : 1 }\r\n"));
    struct access_draft *draft = access_draft_new(table);
    struct buf text = {0};

    (void)state;
    assert_int_equal(
        access_draft_edit(draft, &(struct access_edit){.kind = ACCESS_TOKEN_DELETE, .token = "a"}),
        DKV_OK);
    commit(&table, draft, &text);
    assert_true(slice_is(slice_of_text(&text),
                         "{\"later\":[1,2],\"tokens\":[" TOKEN("b") "],\"version\":1}"));
    access_table_unref(table);
    buf_fini(&text);
}

static void test_a_base_makes_no_malformed_text_acceptable(void **state)
{
    static const char *const wrong[][2] = {
        {"{\"version\":1,\"tokens\":[" TOKEN("a") ",]}", "no table"},
        {"{\"version\":1,\"tokens\":[" TOKEN("a") TOKEN("b") "]}", "no table"},
        {"{\"version\":1,\"tokens\":[" TOKEN("a") "]", "no table"},
        {"{\"version\":1,\"tokens\":[" TOKEN("a") "]}x", "no table"},
        {"{\"version\":1,\"tokens\":[],\"tokens\":[]}", "no table"},
        {"{\"version\":1,\"tokens\":{}}", "no table"},
        {"{\"version\":9,\"tokens\":[{\"later\":1}]}", "no table"},
        {"{\"version\":1,\"tokens\":[" TOKEN("a") ",7]}", "has no name"},
        {AUTH("\"users\":{},\"roles\":{\"r\":[],\"\\u0072\":[]}"), "no table"},
        {AUTH("\"users\":{\"u\":{\"roles\":[\"r\"]}},\"roles\":{}"), "user 1 is malformed"},
        {AUTH("\"users\":{},\"roles\":{\"r\":[],\"s\":{}}"), "role 2 is malformed"},
        {AUTH("\"users\":[],\"roles\":{}"), "are missing"}};
    struct access_table *base = read_table(
        NULL, slice_of("{\"version\":2,\"tokens\":[" TOKEN("a") "," TOKEN(
                  "b") "],\"auth\":{\"users\":{\"u\":{\"roles\":[\"r\"]}},\"roles\":{\"r\":[]}}}"));

    (void)state;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        struct access_table *table = NULL;
        struct dkv_error err = {0};

        assert_int_equal(access_table_next(base, slice_of(wrong[i][0]), 2, &table, &err),
                         DKV_EINVAL);
        if (strstr(err.text, wrong[i][1]) == NULL)
            fail_msg("%s: %s", wrong[i][0], err.text);
    }
    access_table_unref(base);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_edits_give_the_table_of_a_whole_parse),
        cmocka_unit_test(test_a_change_parses_and_encodes_the_same_beside_many),
        cmocka_unit_test(test_spaces_and_unknown_members_are_kept_or_skipped),
        cmocka_unit_test(test_a_base_makes_no_malformed_text_acceptable),
    };

    json_set_alloc_funcs(counting_malloc, free);
    return cmocka_run_group_tests_name("document", tests, NULL, NULL);
}
