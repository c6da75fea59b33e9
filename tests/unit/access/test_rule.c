#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "access/rule.h"
#include "access/secret.h"
#include "base/redact.h"

static struct dkv_slice slice(const char *text)
{
    return (struct dkv_slice){text, strlen(text)};
}

static size_t parse(const char *const *texts, struct access_rule *rules)
{
    size_t count = 0;

    for (; texts[count] != NULL; count++)
        assert_null(access_rule_parse(slice(texts[count]), &rules[count]));
    return count;
}

static void test_a_rule_is_read(void **state)
{
    struct access_rule rule;

    (void)state;
    assert_null(access_rule_parse(slice("allow read app/"), &rule));
    assert_true(rule.allows && rule.right == ACCESS_READ && rule.prefix.len == 4);
    assert_null(access_rule_parse(slice("deny admin a b "), &rule));
    assert_true(!rule.allows && rule.right == ACCESS_ADMIN && rule.prefix.len == 4);
    assert_null(access_rule_parse(slice("allow list *"), &rule));
    assert_int_equal(rule.prefix.len, 0);
}

static void test_a_wrong_rule_is_refused_with_the_reason(void **state)
{
    static const char *const wrong[][2] = {
        {"", "allow or deny"},          {"alow read a", "allow or deny"},
        {"allow", "not whole"},         {"allow read", "not whole"},
        {"allow read ", "no prefix"},   {"allow reed a", "unknown permission"},
        {"allow  read a", "unknown"},   {"allow read,list a", "unknown permission"},
        {"ALLOW read a", "allow or"},   {"allow read app/*", "star"},
        {"allow read a\nb", "control"}, {"allow write a\x7f", "control"}};

    (void)state;
    for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++) {
        struct access_rule rule;
        const char *why = access_rule_parse(slice(wrong[i][0]), &rule);

        assert_non_null(why);
        assert_non_null(strstr(why, wrong[i][1]));
    }
}

static void test_a_secret_in_a_message_is_hidden(void **state)
{
    char secret[ACCESS_SECRET_LEN + 1], text[300];

    (void)state;
    assert_true(access_secret_make(secret));
    (void)snprintf(text, sizeof(text), "\"%s\" and dkv_%s, %sx", secret, secret, secret);
    redact_tokens(text);
    assert_string_equal(text, "\"dkv_***\" and dkv_***, dkv_***");
    (void)snprintf(text, sizeof(text), "there is no token dkv_shop, dkv_");
    redact_tokens(text);
    assert_string_equal(text, "there is no token dkv_shop, dkv_");
}

static void test_what_is_not_allowed_is_refused_and_deny_wins(void **state)
{
    static const char *const texts[] = {"deny read app/secret/", "allow read app/",
                                        "allow read app/secret/x", "allow write *", NULL};
    struct access_rule rules[8];
    size_t n = parse(texts, rules);

    (void)state;
    assert_true(access_rules_allow(rules, n, ACCESS_READ, slice("app/a")));
    assert_true(access_rules_allow(rules, n, ACCESS_READ, slice("app/")));
    assert_false(access_rules_allow(rules, n, ACCESS_READ, slice("app")));
    assert_false(access_rules_allow(rules, n, ACCESS_READ, slice("b")));
    assert_false(access_rules_allow(rules, n, ACCESS_READ, slice("app/secret/x")));
    assert_true(access_rules_allow(rules, n, ACCESS_WRITE, slice("app/secret/x")));
    assert_false(access_rules_allow(rules, n, ACCESS_LIST, slice("app/a")));
    assert_false(access_rules_allow(rules, 0, ACCESS_WRITE, slice("a")));
}

static void test_a_list_must_be_allowed_whole(void **state)
{
    static const char *const texts[] = {"allow list app/", "deny list app/secret/", "allow read a",
                                        NULL};
    struct access_rule rules[8];
    size_t n = parse(texts, rules);

    (void)state;
    assert_true(access_rules_allow_all(rules, n, ACCESS_LIST, slice("app/a")));
    assert_true(access_rules_allow_all(rules, n, ACCESS_LIST, slice("app/secret")) == false);
    assert_false(access_rules_allow_all(rules, n, ACCESS_LIST, slice("app/")));
    assert_false(access_rules_allow_all(rules, n, ACCESS_LIST, slice("app/secret/b")));
    assert_false(access_rules_allow_all(rules, n, ACCESS_LIST, slice("ap")));
    assert_false(access_rules_allow_all(rules, n, ACCESS_LIST, slice("")));
    assert_true(access_rules_allow_all(rules, n, ACCESS_READ, slice("app/secret/")));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_rule_is_read),
        cmocka_unit_test(test_a_wrong_rule_is_refused_with_the_reason),
        cmocka_unit_test(test_a_secret_in_a_message_is_hidden),
        cmocka_unit_test(test_what_is_not_allowed_is_refused_and_deny_wins),
        cmocka_unit_test(test_a_list_must_be_allowed_whole),
    };

    return cmocka_run_group_tests_name("rule", tests, NULL, NULL);
}
