/* The reader and the writer of large JSON, against jansson. */
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "../../fuzz/json_oracle.h"
#include "base/mem.h"
#include "base/rng.h"

/* clang-format off */
static const char *const valid_pieces[] = {
    "a", "plain text", " ", ":", "~", "\x7f", "é", "€", "😀", "\xc2\x85", "\xe2\x80\xa8",
    "\xed\x9f\xbf", "\xf4\x8f\xbf\xbf", "\\n", "\\\"", "\\\\", "\\\\\\\"", "\\/", "\\b\\f", "\\r\\t",
    "\\u0000", "\\u001f", "\\u007F", "\\u0080", "\\u07ff", "\\u0800", "\\ud7ff", "\\uE000", "\\uFFFF",
    "\\ud800\\udc00", "\\ud83d\\ude00", "\\uDBFF\\uDFFF"};
static const char *const invalid_pieces[] = {
    "\\ud83d", "\\ud83d\\u0041", "\\ud83d\\ud83d", "\\udbff\\ue000", "\\udc00", "\\udfff", "\\u12",
    "\\u00g0", "\\U0041", "\\x", "\\", "\"", "\":\"", "\n", "\x1f", "\x80", "\xc3", "\xc0\x80",
    "\xe2\x82", "\xed\xa0\x80", "\xf4\x90\x80\x80", "\xff"};
static const char *const scalars[] = {
    "0", "-9223372036854775808", "9223372036854775807", "0.1234567891234", "1e300", "true", "false",
    "null", "\"\""};
/* clang-format on */

#define COUNT(array)     (sizeof(array) / sizeof((array)[0]))
#define PICK(rng, texts) ((texts)[rng_below(rng, COUNT(texts))])

/* The copy has no spare room, so that a sanitizer sees a read behind the end. */
static void assert_alike(const struct buf *text)
{
    uint8_t *copy = memcpy(xmalloc(text->len), text->data, text->len);
    const struct dkv_slice exact = {copy, text->len};
    const char *difference = oracle_check(exact);

    if (difference == NULL && copy[0] == '"')
        difference = oracle_check_decoding(exact);
    free(copy);
    if (difference != NULL)
        fail_msg("%s differs for %.*s", difference, (int)text->len, (const char *)text->data);
}

static void try_each_place(const char *piece)
{
    struct buf text = {0};

    for (int before = 0; before <= 16; before++) {
        for (int after = 0; after <= 8; after++) {
            buf_reset(&text);
            buf_addf(&text, "\"%*s%s%*s", before, "", piece, after, "");
            assert_alike(&text);
            buf_add_u8(&text, '"');
            assert_alike(&text);
        }
    }
    buf_fini(&text);
}

static void each_piece_is_read_alike_at_each_place_in_a_word(void **state)
{
    (void)state;
    for (size_t i = 0; i < COUNT(valid_pieces); i++)
        try_each_place(valid_pieces[i]);
    for (size_t i = 0; i < COUNT(invalid_pieces); i++)
        try_each_place(invalid_pieces[i]);
}

static void add_string(struct buf *to, struct rng *rng, uint64_t pieces)
{
    buf_add_u8(to, '"');
    while (pieces-- > 0)
        buf_add_text(to, PICK(rng, valid_pieces));
    buf_add_u8(to, '"');
}

/* Inserts a wrong piece, overwrites a byte, or cuts the text short. */
static void damage(struct buf *text, struct rng *rng)
{
    size_t at = 1 + rng_below(rng, text->len);
    uint64_t kind = rng_below(rng, 3);
    struct buf changed = {0};

    buf_add(&changed, text->data, at);
    if (kind == 0)
        buf_add_text(&changed, PICK(rng, invalid_pieces));
    if (kind == 1)
        changed.data[at - 1] = rng_below(rng, 8) == 0 ? 0 : (uint8_t)rng_next(rng);
    if (kind != 2)
        buf_add(&changed, text->data + at, text->len - at);
    buf_fini(text);
    *text = changed;
}

static void long_strings_are_read_alike(void **state)
{
    struct rng rng;

    (void)state;
    rng_init(&rng, 1);
    for (unsigned round = 0; round < 40; round++) {
        struct buf text = {0};

        add_string(&text, &rng, rng_below(&rng, 10000));
        assert_alike(&text);
        damage(&text, &rng);
        assert_alike(&text);
        buf_fini(&text);
    }
}

/* There are so few names that some occur twice. */
static void add_value(struct buf *to, struct rng *rng, unsigned depth)
{
    static const char *const names[] = {"a", "b", "c", "", "\\u0061", "\\\"é\\n", "\\u2028"};
    static const char *const spaces[] = {"", "", " ", "\r\n\t"};
    bool is_object = rng_below(rng, 2) == 0;

    if (depth > 0 && rng_below(rng, 4) >= 4 - depth) {
        if (rng_below(rng, 3) == 0)
            buf_add_text(to, PICK(rng, scalars));
        else
            add_string(to, rng, rng_below(rng, 12));
        return;
    }
    buf_add_u8(to, is_object ? '{' : '[');
    for (uint64_t left = rng_below(rng, 4); left > 0; left--) {
        if (is_object) {
            buf_addf(to, "\"%s\"", PICK(rng, names));
            buf_addf(to, "%s:", PICK(rng, spaces));
        }
        add_value(to, rng, depth + 1);
        buf_addf(to, "%s%s", PICK(rng, spaces), left > 1 ? "," : "");
    }
    buf_add_u8(to, is_object ? '}' : ']');
}

static bool is_valid(const struct buf *text)
{
    json_t *json = json_loadb((const char *)text->data, text->len,
                              JSON_ALLOW_NUL | JSON_REJECT_DUPLICATES, NULL);

    json_decref(json);
    return json != NULL;
}

static void whole_and_damaged_documents_are_read_alike(void **state)
{
    enum { ROUNDS = 2000 };
    unsigned valid = 0;
    struct rng rng;

    (void)state;
    rng_init(&rng, 2);
    for (unsigned round = 0; round < ROUNDS; round++) {
        struct buf text = {0};

        add_value(&text, &rng, 0);
        valid += is_valid(&text);
        assert_alike(&text);
        damage(&text, &rng);
        assert_alike(&text);
        buf_fini(&text);
    }
    assert_in_range(valid, ROUNDS / 2, ROUNDS - ROUNDS / 10);
}

static void assert_same_error(const char *member, size_t len)
{
    struct buf text = {0};
    json_t *json = NULL;
    json_error_t theirs, ours;

    buf_addf(&text, "{\"long\":\"ä%*s\",\n\"z\" : [\"é\",", ORACLE_EXACT_BYTES, "");
    buf_add(&text, member, len);
    buf_add_text(&text, "],\"a\":\"last\"}");
    assert_null(json_loadb((const char *)text.data, text.len,
                           JSON_REJECT_DUPLICATES | JSON_ALLOW_NUL, &theirs));
    assert_int_equal(json_large_load((struct dkv_slice){text.data, text.len}, &json, &ours),
                     DKV_EINVAL);
    assert_int_equal(ours.line, theirs.line);
    assert_int_equal(ours.column, theirs.column);
    assert_int_equal(json_error_code(&ours), json_error_code(&theirs));
    buf_fini(&text);
}

#define ASSERT_SAME_ERROR(member) assert_same_error(member, sizeof(member) - 1)

static void an_error_has_its_place_in_a_long_text(void **state)
{
    (void)state;
    ASSERT_SAME_ERROR("\"one\" \"two\"");
    ASSERT_SAME_ERROR("\"one\",");
    ASSERT_SAME_ERROR("\"one\\x\"");
    ASSERT_SAME_ERROR("\"one\xff\"");
    ASSERT_SAME_ERROR("\"one\0\"");
    ASSERT_SAME_ERROR("{\"k\":\"one\",\"k\":\"two\"}");
}

static void only_the_daemon_limits_the_rest(void **state)
{
    struct buf text = {0};
    json_t *json = NULL;
    json_error_t error;

    (void)state;
    buf_addf(&text, "{\"%*s\":1}", JSON_LARGE_REST_BYTES_MAX, "");
    assert_int_equal(json_large_load((struct dkv_slice){text.data, text.len}, &json, &error),
                     DKV_ETOOBIG);
    json = json_large_parse((struct dkv_slice){text.data, text.len}, 0, NULL);
    assert_int_equal(json_object_size(json), 1);
    json_decref(json);
    buf_fini(&text);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(each_piece_is_read_alike_at_each_place_in_a_word),
        cmocka_unit_test(long_strings_are_read_alike),
        cmocka_unit_test(whole_and_damaged_documents_are_read_alike),
        cmocka_unit_test(an_error_has_its_place_in_a_long_text),
        cmocka_unit_test(only_the_daemon_limits_the_rest),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
