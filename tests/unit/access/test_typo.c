#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <string.h>

#include <cmocka.h>

#include "access/change.h"
#include "access/table_json.h"
#include "access/timestamp.h"
#include "api/rest/body.h"

#define COUNT(array) (sizeof(array) / sizeof((array)[0]))

static struct dkv_slice slice(const char *text)
{
    return (struct dkv_slice){text, strlen(text)};
}

static void assert_cause(const char *input, const char *why, const char *wanted)
{
    if (why == NULL || strstr(why, wanted) == NULL)
        fail_msg("%s: %s", input, why == NULL ? "accepted" : why);
}

static void test_mistyped_prefixes_are_recognized(void **state)
{
    static const char *const cases[][2] = {{" secret/", "space"},
                                           {"secret/ ", "space"},
                                           {"secret/\u00a0", "space"},
                                           {"\u200bsecret/", "invisible"},
                                           {"\"secret/\"", "quotes"},
                                           {"'secret/'", "quotes"},
                                           {"“secret/”", "quotes"},
                                           {"`secret/`", "quotes"},
                                           {"a/, b/", "second prefix"},
                                           {"a/,b/", "second prefix"},
                                           {"a/ b/", "second prefix"},
                                           {"a/|b/", "second prefix"},
                                           {"a: b:", "second prefix"},
                                           {"secret;", "separator"},
                                           {"write a/", "second permission"},
                                           {"and list a/", "second permission"},
                                           {"write", "second permission"},
                                           {"*/pw", "wildcard"},
                                           {"a/*/b", "wildcard"},
                                           {"^a/", "pattern"},
                                           {"{a,b}/", "pattern"},
                                           {"a/ # why", "comment"},
                                           {"/kv/secret/", "URL"},
                                           {"<secret/>", "brackets"},
                                           {"${P}/", "variable"},
                                           {"a/$(P)/", "variable"},
                                           {"{{ p }}/", "variable"},
                                           {"secret/%", "wildcard"},
                                           {"secret/#", "wildcard"},
                                           {"secret/>", "wildcard"},
                                           {"secret/?", "wildcard"},
                                           {"a/+/b", "wildcard"},
                                           {"secret\\/", "backslash"},
                                           {"prefix=secret/", "prefix="},
                                           {"and admin a/", "second permission"},
                                           {"a/，b/", "second prefix"}};

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct access_typo typo = access_typo_in_prefix(slice(cases[i][0]));

        assert_cause(cases[i][0], typo.why, cases[i][1]);
        assert_true(typo.is_certain);
    }
}

static void test_sensible_prefixes_stay_valid(void **state)
{
    static const char *const plain[] = {
        "",        "app/", "/registry/", "admin", "readme", "{user}", "o'neil/",  "größe/",
        "cache:1", "50%/", "https://a/", "c++/",  "kvm/",   ".git/",  "env=prod/"};
    static const char *const odd[] = {
        "my docs/",  "cn=a,ou=b", "my%20docs/", "all",          "Smith, John/", "admin area/",
        "issue #1/", "cn=a,",     "kv/secret/", "/key/secret/", "./secret/",    "../a/",
        "secret//",  "$P/",       "%P%/",       "secret%",      "secret.>",     "a|b",
        "a/[0-9]",   "a/<id>/",   "a\\b",       "secret／",     "prefix:a/",    "secret/$"};

    (void)state;
    for (size_t i = 0; i < COUNT(plain); i++)
        assert_null(access_typo_in_prefix(slice(plain[i])).why);
    for (size_t i = 0; i < COUNT(odd); i++) {
        assert_cause(odd[i], access_typo_in_prefix(slice(odd[i])).why, "");
        assert_false(access_typo_in_prefix(slice(odd[i])).is_certain);
    }
}

static void test_a_stored_rule_keeps_its_meaning(void **state)
{
    json_t *json = json_pack("{s:s,s:s,s:[s,s]}", "name", "old", "certificate", "c", "rules",
                             "allow read *", "deny read  secret/");
    struct access_rule rules[ACCESS_RULES_MAX];
    struct access_token token;
    struct dkv_error err = {0};

    (void)state;
    assert_int_equal(access_token_read(json, rules, &token, &err), DKV_OK);
    assert_false(access_rules_allow(rules, 2, ACCESS_READ, slice(" secret/a")));
    assert_true(access_rules_allow(rules, 2, ACCESS_READ, slice("secret/a")));
    assert_true(access_token_typo(&token, 1).is_certain);
    assert_int_equal(access_check_typos(&token, &token, &err), DKV_OK);
    assert_int_equal(access_check_typos(&token, NULL, &err), DKV_EINVAL);
    json_decref(json);
}

/* Gives the error for a token with these rules, which is empty if they are accepted. */
static struct dkv_error check_rules(json_t *list, const struct access_token *old)
{
    json_t *json = json_pack("{s:s,s:s,s:o}", "name", "t", "certificate", "c", "rules", list);
    struct access_rule rules[ACCESS_RULES_MAX];
    struct access_token token;
    struct dkv_error err = {0};

    assert_int_equal(access_token_read(json, rules, &token, &err), DKV_OK);
    (void)access_check_typos(&token, old, &err);
    json_decref(json);
    return err;
}

static void test_a_deny_outside_every_allow_gets_the_rule_that_was_meant(void **state)
{
    static const char *const slips[] = {
        "secrets/",           "/secrets/",           "./secrets/",
        "shop/secrets/",      "/prod/shop/secrets/", "Prod/Shop/secrets/",
        "prod/shpo/secrets/", "prod/secrets/",       "staging/shop/secrets/"};

    (void)state;
    for (size_t i = 0; i < COUNT(slips); i++) {
        json_t *list = json_pack("[s,s,s,s+]", "allow list *", "allow backup *",
                                 "allow read prod/shop/", "deny read ", slips[i]);
        struct dkv_error err = check_rules(list, NULL);

        assert_cause(slips[i], err.text, "mean \"deny read prod/shop/secrets/\"");
    }
}

static void test_a_deny_that_meets_an_allow_is_accepted(void **state)
{
    static const char *const pairs[][2] = {{"allow read *", "deny read docs/"},
                                           {"allow read a/b/", "deny read a/"},
                                           {"allow read a/", "deny write a/b/"},
                                           {"allow admin a/", "deny read a/b/"},
                                           {"allow read a/", "deny list *"}};

    (void)state;
    for (size_t i = 0; i < COUNT(pairs); i++)
        assert_int_equal(check_rules(json_pack("[s,s]", pairs[i][0], pairs[i][1]), NULL).status,
                         DKV_OK);
    assert_int_equal(check_rules(json_pack("[s]", "deny read a/"), NULL).status, DKV_EINVAL);
}

static void test_a_deny_within_an_allow_is_refused_if_it_may_be_mistyped(void **state)
{
    struct dkv_error err =
        check_rules(json_pack("[s,s]", "allow read a/", "deny read a//secret/"), NULL);

    (void)state;
    assert_cause("a//secret/", err.text, "double slash");
}

static void test_only_a_deny_that_was_in_vain_before_may_stay_so(void **state)
{
    struct access_rule rules[] = {{true, ACCESS_READ, {"a/", 2}}, {false, ACCESS_READ, {"b/", 2}}};
    const struct access_token old = {.rules = rules, .rules_count = COUNT(rules)};

    (void)state;
    assert_int_equal(check_rules(json_pack("[s,s]", "allow read c/", "deny read b/"), &old).status,
                     DKV_OK);
    rules[0].prefix.len = 0;
    assert_int_equal(check_rules(json_pack("[s,s]", "allow read c/", "deny read b/"), &old).status,
                     DKV_EINVAL);
}

static void test_every_spelling_of_a_time_is_the_same_time(void **state)
{
    static const char *const same[] = {"2031-01-01T00:00:00Z",
                                       "2031-01-01t00:00:00z",
                                       "2031-01-01 00:00:00Z",
                                       "2031-01-01T00:00:00.000Z",
                                       "2031-01-01T00:00:00+00:00",
                                       "2031-01-01T00:00:00-00:00",
                                       "2031-01-01T05:45:00+05:45",
                                       "2030-12-31T16:00:00-08:00",
                                       "2030-12-31T23:59:60Z",
                                       "2031-01-01T01:00:00+0100",
                                       "2031-01-01T00:00:00.999999999999999999999Z"};
    static const char *const wrong[][2] = {
        {"2031-01-01", "time of day"},         {"2031-01-01T00:00:00", "time zone"},
        {"2031-02-29T00:00:00Z", "not exist"}, {"2031-01-01T24:00:00Z", "not exist"},
        {"2031-13-01T00:00:00Z", "not exist"}, {"2031-01-01T00:00:00+24:00", "offset"},
        {"2031-01-01T00:00:00Zx", "offset"},   {"01/02/2031", "YYYY"}};
    int64_t time_s = 0;

    (void)state;
    for (size_t i = 0; i < COUNT(same); i++) {
        assert_null(access_time_parse(same[i], &time_s));
        assert_int_equal(time_s, 1924992000);
    }
    for (size_t i = 0; i < COUNT(wrong); i++)
        assert_cause(wrong[i][0], access_time_parse(wrong[i][0], &time_s), wrong[i][1]);
}

static void test_bad_json_gets_its_cause(void **state)
{
    static const char *const cases[][2] = {{"{'rules': []}", "double quotes"},
                                           {"{“rules”: []}", "typographic"},
                                           {"{rules: []}", "shell"},
                                           {"{\"rules\": [],}", "trailing comma"},
                                           {"{\"rules\":\u00a0[]}", "no-break"},
                                           {"{\"rules\": []} // x", "comment"},
                                           {"rules=a", "colons"},
                                           {"{\"rules\": [], \"rules\": []}", "twice"},
                                           {"{\"rules\": [\"\xe4\"]}", "UTF-8"},
                                           {"{\"rules\": [", "too early"}};

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        struct dkv_error err = {0};

        assert_null(body_read_shown(slice(cases[i][0]), access_wish_members, NULL, &err));
        assert_cause(cases[i][0], err.text, cases[i][1]);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_mistyped_prefixes_are_recognized),
        cmocka_unit_test(test_sensible_prefixes_stay_valid),
        cmocka_unit_test(test_a_stored_rule_keeps_its_meaning),
        cmocka_unit_test(test_a_deny_outside_every_allow_gets_the_rule_that_was_meant),
        cmocka_unit_test(test_a_deny_that_meets_an_allow_is_accepted),
        cmocka_unit_test(test_a_deny_within_an_allow_is_refused_if_it_may_be_mistyped),
        cmocka_unit_test(test_only_a_deny_that_was_in_vain_before_may_stay_so),
        cmocka_unit_test(test_every_spelling_of_a_time_is_the_same_time),
        cmocka_unit_test(test_bad_json_gets_its_cause),
    };

    return cmocka_run_group_tests_name("typo", tests, NULL, NULL);
}
