#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/address.h"
#include "base/redact.h"
#include "base/typed.h"

#define BYTES(literal) ((struct dkv_slice){(literal), sizeof(literal) - 1})
#define COUNT(array)   (sizeof(array) / sizeof((array)[0]))

static void assert_text(struct dkv_slice got, const char *wanted)
{
    assert_int_equal(got.len, strlen(wanted));
    assert_memory_equal(got.data, wanted, got.len);
}

static void test_every_marked_encoding_gives_the_same_text(void **state)
{
    const struct dkv_slice forms[] = {BYTES("\xef\xbb\xbfxä€😀"),
                                      BYTES("\xff\xfex\0\xe4\0\xac\x20\x3d\xd8\0\xde"),
                                      BYTES("\xfe\xff\0x\0\xe4\x20\xac\xd8\x3d\xde\0")};
    struct buf unpaired = {0};

    (void)state;
    for (size_t i = 0; i < COUNT(forms); i++) {
        struct buf room = {0};

        assert_text(typed_decode(forms[i], &room), "xä€😀");
        buf_fini(&room);
    }
    assert_int_equal(typed_decode(BYTES("\xff\xfe\x3d\xd8x\0"), &unpaired).len, 6);
    buf_fini(&unpaired);
}

static void test_invisible_characters_and_quotes_are_found(void **state)
{
    (void)state;
    assert_text(typed_trim(BYTES("\u00a0 ä b\u200b\r\n")), "ä b");
    assert_int_equal(typed_trim(BYTES(" \u3000")).len, 0);
    assert_int_equal(typed_find_invisible(BYTES("ä\u202f")), 0x202f);
    assert_int_equal(typed_find_invisible(BYTES("à \xa0")), 0);
    assert_true(typed_is_quoted(BYTES("„x“")));
    assert_false(typed_is_quoted(BYTES("'")));
    assert_false(typed_is_quoted(BYTES("it's")));
}

static void test_a_mistyped_address_gets_its_cause(void **state)
{
    static const char *const cases[][2] = {
        {"http://a:1", "URL"},      {"tcp://[::1]:1/", "URL"}, {"'a:1'", "quotes"},
        {"a:1\u00a0", "invisible"}, {" a:1", "space"},         {"a:1;b:2", "semicolon"},
        {"a:1/", "slash"},          {"u:p@a:1", "password"},   {"*:1", "port alone"}};
    struct address address;

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        const char *why = address_parse(cases[i][0], &address);

        if (why == NULL || strstr(why, cases[i][1]) == NULL)
            fail_msg("%s: %s", cases[i][0], why == NULL ? "accepted" : why);
    }
}

static void test_secrets_are_masked_and_the_rest_stays(void **state)
{
    static const char *const cases[][2] = {
        {"redis://user:hunter2@h:1/0", "redis://***@h:1/0"},
        {"rediss://hunter2@h", "rediss://***@h"},
        {"redis://:a@b/c?d#e,f@h", "redis://***@h"},
        {"user:hunter2@h:1", "user:***@h:1"},
        {"hunter2@h:1", "***@h:1"},
        {"redis://user:hunter2", "redis://user:***"},
        {"redis://h:1?password=hunter2", "redis://h:1?password=***"},
        {"h:1,Password=hunter2,ssl=True", "h:1,Password=***"},
        {"https://h:8500/kv", NULL},
        {"dkv://cluster/node/n1", NULL},
        {"scheme://host:port,", NULL},
        {"/run/credentials/dkvd@1.service/key", NULL},
        {"auth=h:8300", NULL}};
    char text[128], wanted[128];

    (void)state;
    for (size_t i = 0; i < COUNT(cases); i++) {
        const char *masked = cases[i][1] != NULL ? cases[i][1] : cases[i][0];

        snprintf(text, sizeof(text), "%s", cases[i][0]);
        redact_value(text);
        assert_string_equal(text, masked);
        snprintf(text, sizeof(text), "%s is wrong", cases[i][0]);
        snprintf(wanted, sizeof(wanted), "%s is wrong", masked);
        redact_message(text);
        assert_string_equal(text, wanted);
    }
    /* A sentence may name a mail address or show a syntax; in a value both can be a password. */
    snprintf(text, sizeof(text), "anna@example.org: redis://[USER:PASSWORD@]HOST[:PORT]");
    redact_message(text);
    assert_string_equal(text, "anna@example.org: redis://[USER:PASSWORD@]HOST[:PORT]");
    snprintf(text, sizeof(text), "hun/ter2@example.org");
    redact_value(text);
    assert_string_equal(text, "***@example.org");
    snprintf(text, sizeof(text), "redis://:two words@h");
    redact_value(text);
    assert_string_equal(text, "redis://***@h");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_every_marked_encoding_gives_the_same_text),
        cmocka_unit_test(test_invisible_characters_and_quotes_are_found),
        cmocka_unit_test(test_a_mistyped_address_gets_its_cause),
        cmocka_unit_test(test_secrets_are_masked_and_the_rest_stays),
    };

    return cmocka_run_group_tests_name("typed", tests, NULL, NULL);
}
