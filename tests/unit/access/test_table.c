#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "access/edit.h"
#include "access/table_json.h"
#include "access/timestamp.h"
#include "api/rest/body.h"

enum { NOW_S = 1800000000 };

static struct dkv_slice slice(const char *text)
{
    return (struct dkv_slice){text, strlen(text)};
}

static int read_wish(const char *name, const char *body, const char *secret,
                     struct access_wish *wish, const char **why)
{
    static struct dkv_error err;
    struct access_hash hash;
    json_t *json;
    int status;

    err = (struct dkv_error){0};
    access_hash_of(slice(secret != NULL ? secret : ""), &hash);
    json = body_read_shown(slice(body), access_wish_members, NULL, &err);
    status = json == NULL ? err.status : access_wish_read(name, json, &hash, NOW_S, wish, &err);
    json_decref(json);
    *why = err.text;
    return status;
}

static void write_edit(const struct access_table *table, struct access_edit edit, struct buf *text)
{
    struct access_draft *draft = access_draft_new(table);

    assert_int_equal(access_draft_edit(draft, &edit), DKV_OK);
    access_draft_write(draft, text);
    access_draft_free(&draft);
}

static struct access_table *table_of(const struct buf *text, uint64_t revision)
{
    struct dkv_error err = {0};
    struct access_table *table = NULL;

    if (access_table_new((struct dkv_slice){text->data, text->len}, revision, &table, &err) !=
        DKV_OK)
        fail_msg("%s", err.text);
    return table;
}

/* Puts a token into the table, and gives what comes out. */
static struct access_table *put(struct access_table *table, const char *name, const char *body,
                                const char *secret, int64_t now_s)
{
    struct access_wish wish;
    struct buf text = {0};
    struct access_table *next;
    const char *why;

    if (read_wish(name, body, secret, &wish, &why) != DKV_OK)
        fail_msg("%s", why);
    write_edit(table,
               (struct access_edit){
                   .kind = ACCESS_TOKEN_PUT, .token = name, .wish = &wish, .now_s = now_s},
               &text);
    next = table_of(&text, access_table_revision(table) + 1);
    access_table_unref(table);
    access_wish_fini(&wish);
    buf_fini(&text);
    return next;
}

static void test_secrets_are_random_and_have_one_form(void **state)
{
    char one[ACCESS_SECRET_LEN + 1], other[ACCESS_SECRET_LEN + 1];

    (void)state;
    assert_true(access_secret_make(one) && access_secret_make(other));
    assert_int_equal(strlen(one), ACCESS_SECRET_LEN);
    assert_string_not_equal(one, other);
    assert_true(access_secret_is(slice(one)));
    assert_false(access_secret_is(slice(one + 1)));
    one[10] = '+';
    assert_false(access_secret_is(slice(one)));
    one[10] = '\0';
    assert_false(access_secret_is((struct dkv_slice){one, ACCESS_SECRET_LEN}));
}

/* From FIPS 180-2. */
static void test_the_hash_is_sha_256(void **state)
{
    static const uint8_t abc[] = {0xba, 0x78, 0x16, 0xbf, 0x8f, 0x01, 0xcf, 0xea};
    struct access_hash hash, other;

    (void)state;
    access_hash_of(slice("abc"), &hash);
    assert_memory_equal(hash.bytes, abc, sizeof(abc));
    access_hash_of(slice("abd"), &other);
    assert_false(access_hash_equal(&hash, &other));
    other = hash;
    assert_true(access_hash_equal(&hash, &other));
    other.bytes[31] ^= 1;
    assert_false(access_hash_equal(&hash, &other));
}

static void test_a_token_is_found_by_each_of_its_names(void **state)
{
    struct access_table *t = NULL;
    const struct access_token *token;
    struct access_hash hash;
    char name[8], secret[8];

    (void)state;
    assert_null(access_table_at(NULL, 0));
    for (int i = 0; i < 50; i++) {
        (void)snprintf(name, sizeof(name), "n%d", i);
        (void)snprintf(secret, sizeof(secret), "s%d", i);
        t = put(t, name, "{\"rules\":[\"allow read a\",\"deny list b\"]}", secret, NOW_S);
    }
    t = put(t, "web", "{\"rules\":[],\"certificate\":\"web1\"}", NULL, NOW_S);
    assert_true(access_table_revision(t) == 51);
    for (int i = 0; i < 50; i++) {
        (void)snprintf(name, sizeof(name), "n%d", i);
        (void)snprintf(secret, sizeof(secret), "s%d", i);
        access_hash_of(slice(secret), &hash);
        token = access_table_with_hash(t, &hash);
        assert_non_null(token);
        assert_string_equal(token->name, name);
        assert_ptr_equal(access_table_named(t, name), token);
        assert_int_equal(token->rules_count, 2);
        assert_int_equal(token->rights, ACCESS_READ);
    }
    access_hash_of(slice("s50"), &hash);
    assert_null(access_table_with_hash(t, &hash));
    memset(&hash, 0, sizeof(hash)); /* what one with a certificate has in place of a hash */
    assert_null(access_table_with_hash(t, &hash));
    assert_string_equal(access_table_with_certificate(t, "web1")->name, "web");
    assert_null(access_table_with_certificate(t, "web"));
    assert_null(access_table_named(t, "n50"));
    access_table_unref(t);
}

static void test_a_token_is_replaced_and_removed(void **state)
{
    struct access_table *t = put(NULL, "a", "{\"rules\":[\"allow read a\"]}", "old", NOW_S);
    struct access_hash hash;
    struct buf text = {0};

    (void)state;
    t = put(t, "b", "{\"rules\":[]}", "b", NOW_S);
    t = put(t, "a", "{\"rules\":[\"allow write a\"]}", "new", NOW_S);
    assert_non_null(access_table_at(t, 1));
    assert_null(access_table_at(t, 2));
    access_hash_of(slice("old"), &hash);
    assert_null(access_table_with_hash(t, &hash));
    assert_int_equal(access_table_named(t, "a")->rights, ACCESS_WRITE);
    write_edit(t, (struct access_edit){.kind = ACCESS_TOKEN_DELETE, .token = "a", .now_s = NOW_S},
               &text);
    access_table_unref(t);
    t = table_of(&text, 9);
    assert_null(access_table_named(t, "a"));
    assert_non_null(access_table_named(t, "b"));
    access_table_unref(t);
    buf_fini(&text);
}

static void test_what_expired_long_ago_is_left_out(void **state)
{
    struct access_table *t = put(NULL, "hour", "{\"rules\":[],\"ttl\":\"1h\"}", "a", NOW_S);

    (void)state;
    assert_int_equal(access_table_named(t, "hour")->expires_s, NOW_S + 3600);
    t = put(t, "x", "{\"rules\":[]}", "b", NOW_S + 24 * 3600);
    assert_non_null(access_table_named(t, "hour"));
    t = put(t, "y", "{\"rules\":[]}", "c", NOW_S + 25 * 3600);
    assert_null(access_table_named(t, "hour"));
    assert_non_null(access_table_named(t, "x"));
    access_table_unref(t);
}

static void test_a_bad_wish_is_refused_with_the_reason(void **state)
{
    static const char *const wrong[][2] = {
        {"", "no rules"},
        {"{\"rules\":[\"dkv_secret", "line 1, column"},
        {"[]", "no JSON object"},
        {"{}", "no rules"},
        {"{\"rules\":1}", "rules: a list"},
        {"{\"rules\":[1]}", "rules[0]: \"\" is no text"},
        {"{\"rules\":[\"allow read a\",\"allow sing b\"]}",
         "rules[1]: \"allow sing b\" has an unk"},
        {"{\"rules\":[],\"ttl\":\"30 days\"}", "ttl: write"},
        {"{\"rules\":[],\"ttl\":\"0s\"}", "expired already"},
        {"{\"rules\":[],\"ttl\":30}", "ttl: write"},
        {"{\"rules\":[],\"ttl\":\"10000000d\"}", "after the year 9999"},
        {"{\"rules\":[],\"expires\":\"2027-02-30T00:00:00Z\"}", "expires: write"},
        {"{\"rules\":[],\"expires\":\"2027-01-31\"}", "expires: write"},
        {"{\"rules\":[],\"expires\":\"2020-01-31T00:00:00Z\"}", "expired already"},
        {"{\"rules\":[],\"expires\":\"2030-01-31T00:00:00Z\",\"ttl\":\"1d\"}", "one of them"},
        {"{\"rules\":[],\"certificate\":\"\"}", "certificate: write"},
        {"{\"rules\":[],\"certificate\":\"a\",\"keep_secret\":true}", "keep_secret out"},
        {"{\"rules\":[],\"keep_secret\":1}", "true or false"},
        {"{\"rules\":[],\"expire\":\"1d\"}", "\"expire\" is not known"},
        {"{\"rules\":[],\"rules expires\":1}", "not known"}};
    struct access_wish wish;
    const char *why;

    (void)state;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        assert_int_equal(read_wish("a", wrong[i][0], NULL, &wish, &why), DKV_EINVAL);
        if (strstr(why, wrong[i][1]) == NULL)
            fail_msg("%s: %s", wrong[i][0], why);
        assert_null(strstr(why, "dkv_secret"));
    }
}

static void test_there_are_so_many_rules_and_no_more(void **state)
{
    struct buf body = {0};
    struct access_wish wish;
    const char *why;

    (void)state;
    for (unsigned count = ACCESS_RULES_MAX; count <= ACCESS_RULES_MAX + 1; count++) {
        buf_reset(&body);
        buf_add_text(&body, "{\"rules\":[\"allow read *\"");
        for (unsigned i = 1; i < count; i++)
            buf_addf(&body, ",\"allow read %u\"", i);
        buf_add(&body, "]}", 3);
        if (count > ACCESS_RULES_MAX) {
            assert_int_equal(read_wish("a", (char *)body.data, NULL, &wish, &why), DKV_EINVAL);
            assert_non_null(strstr(why, "at most 64"));
            continue;
        }
        assert_int_equal(read_wish("a", (char *)body.data, NULL, &wish, &why), DKV_OK);
        access_wish_fini(&wish);
    }
    buf_fini(&body);
}

static void test_a_document_of_another_version_is_refused(void **state)
{
    static const char *const wrong[] = {
        "x",
        "{}",
        "{\"version\":5,\"tokens\":[]}",
        ("{\"version\":3,\"tokens\":[{\"name\":\"a\",\"certificate\":\"a\",\"rules\":[],"
         "\"max_writes\":-1}]}"),
        "{\"version\":1}",
        "{\"version\":1,\"tokens\":[{\"name\":\"a\",\"rules\":[]}]}",
        "{\"version\":1,\"tokens\":[{\"rules\":[]}]}"};

    (void)state;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        struct access_table *table = NULL;
        struct dkv_error err = {0};

        assert_int_equal(access_table_new(slice(wrong[i]), 1, &table, &err), DKV_EINVAL);
        assert_null(table);
        assert_string_not_equal(err.text, "");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_secrets_are_random_and_have_one_form),
        cmocka_unit_test(test_the_hash_is_sha_256),
        cmocka_unit_test(test_a_token_is_found_by_each_of_its_names),
        cmocka_unit_test(test_a_token_is_replaced_and_removed),
        cmocka_unit_test(test_what_expired_long_ago_is_left_out),
        cmocka_unit_test(test_a_bad_wish_is_refused_with_the_reason),
        cmocka_unit_test(test_there_are_so_many_rules_and_no_more),
        cmocka_unit_test(test_a_document_of_another_version_is_refused),
    };

    return cmocka_run_group_tests_name("table", tests, NULL, NULL);
}
