/* The parser for large bodies, against jansson. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "api/json_large.h"
#include "base/buf.h"
#include "base/rng.h"

/* Returns whether the member is valid. */
static bool compare(const char *member, size_t len, bool with_place)
{
    struct buf text = {0};
    json_t *theirs, *ours = NULL;
    json_error_t their_error, our_error;
    bool is_valid;

    buf_addf(&text, "{\"long\":\"ä%17000s\",\n\"z\" : [\"é\",", "");
    buf_add(&text, member, len);
    buf_add_text(&text, "],\"a\":\"last\"}");
    theirs = json_loadb((const char *)text.data, text.len, JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL,
                        &their_error);
    is_valid = theirs != NULL;
    assert_int_equal(json_large_load((struct dkv_slice){text.data, text.len}, &ours, &our_error),
                     is_valid ? DKV_OK : DKV_EINVAL);
    assert_true(!is_valid || json_equal(theirs, ours));
    if (with_place) {
        assert_int_equal(our_error.line, their_error.line);
        assert_int_equal(our_error.column, their_error.column);
        assert_int_equal(json_error_code(&our_error), json_error_code(&their_error));
    }
    json_decref(theirs);
    json_decref(ours);
    buf_fini(&text);
    return is_valid;
}

static void strings_of_any_pieces_are_read_alike(void **state)
{
    static const char *const pieces[] = {"a",
                                         "€",
                                         "\x7f",
                                         "\\n",
                                         "\\\"",
                                         "\\\\",
                                         "\\/",
                                         "\\b\\f",
                                         "\\r\\t",
                                         "\\u0000",
                                         "\\u007F",
                                         "\\u07ff",
                                         "\\u0800",
                                         "\\uFFFF",
                                         "\",\"",
                                         ":",
                                         "\\ud83d\\ude00",
                                         "\\uDBFF\\uDFFF",
                                         "\",{\"k\"\t:\"v\"},\"",
                                         "\\ud83d",
                                         "\\ude00",
                                         "\\u12",
                                         "\\u00g0",
                                         "\\x",
                                         "\xed\xa0\x80",
                                         "\xc3",
                                         "\n",
                                         "\"",
                                         "\\",
                                         "\":\""};
    unsigned valid = 0;
    struct rng rng;

    (void)state;
    rng_init(&rng, 1);
    for (unsigned round = 0; round < 500; round++) {
        struct buf member = {0};

        buf_add_u8(&member, '"');
        for (uint64_t count = rng_below(&rng, 5); count > 0; count--)
            buf_add_text(&member, pieces[rng_below(&rng, sizeof(pieces) / sizeof(pieces[0]))]);
        buf_add_u8(&member, '"');
        valid += compare((const char *)member.data, member.len, false);
        buf_fini(&member);
    }
    assert_in_range(valid, 100, 400);
}

#define ASSERT_SAME_ERROR(member) assert_false(compare(member, sizeof(member) - 1, true))

static void an_error_has_its_place_in_the_text(void **state)
{
    (void)state;
    ASSERT_SAME_ERROR("\"one\" \"two\"");
    ASSERT_SAME_ERROR("\"one\",");
    ASSERT_SAME_ERROR("\"one\\x\"");
    ASSERT_SAME_ERROR("\"one\xff\"");
    ASSERT_SAME_ERROR("\"one\0\"");
    ASSERT_SAME_ERROR("{\"k\":\"one\",\"k\":\"two\"}");
}

static void the_rest_has_a_limit(void **state)
{
    struct buf text = {0};
    json_t *json = NULL;
    json_error_t error;

    (void)state;
    buf_addf(&text, "{\"%*s\":1}", JSON_LARGE_REST_BYTES_MAX, "");
    assert_int_equal(json_large_load((struct dkv_slice){text.data, text.len}, &json, &error),
                     DKV_ETOOBIG);
    buf_fini(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(strings_of_any_pieces_are_read_alike),
        cmocka_unit_test(an_error_has_its_place_in_the_text),
        cmocka_unit_test(the_rest_has_a_limit),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
