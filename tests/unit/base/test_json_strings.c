/* The functions of text.c that read whole words give the results of 0.7's, which read bytes. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/rng.h"
#include "base/text.h"
#include "base/utf8.h"

/* The encoder works in words of 8 bytes, and reserves room in pieces of 512. */
enum { WORD_BYTES = 8, LEN_MAX = 2 * 512 + 3 * WORD_BYTES };

/* --- the reference --- */

static bool bytewise_is_utf8(const uint8_t *bytes, size_t len)
{
    for (size_t at = 0, step; at < len; at += step) {
        step = utf8_len(bytes + at, len - at);
        if (step == 0)
            return false;
    }
    return true;
}

static void add_escape(struct buf *to, unsigned unit)
{
    static const char letters[] = {['\b'] = 'b', ['\t'] = 't', ['\n'] = 'n', ['\f'] = 'f',
                                   ['\r'] = 'r', ['"'] = '"',  ['\\'] = '\\'};
    static const char digits[] = "0123456789ABCDEF";

    buf_add_u8(to, '\\');
    if (unit < sizeof(letters) && letters[unit] != 0) {
        buf_add(to, &letters[unit], 1);
        return;
    }
    buf_add_u8(to, 'u');
    for (int shift = 12; shift >= 0; shift -= 4)
        buf_add(to, &digits[unit >> shift & 15], 1);
}

static void bytewise_add_json_string(struct buf *to, const uint8_t *bytes, size_t len)
{
    buf_add_u8(to, '"');
    for (size_t at = 0; at < len; at++) {
        const uint8_t *c = bytes + at;

        if (c[0] < 0x20 || c[0] == '"' || c[0] == '\\') {
            add_escape(to, c[0]);
        } else if (c[0] == 0xc2 && len - at >= 2 && c[1] == 0x85) {
            add_escape(to, 0x85);
            at += 1;
        } else if (c[0] == 0xe2 && len - at >= 3 && c[1] == 0x80 && (c[2] & 0xfe) == 0xa8) {
            add_escape(to, 0x2020U | (c[2] & 0x0fU));
            at += 2;
        } else {
            buf_add_u8(to, c[0]);
        }
    }
    buf_add_u8(to, '"');
}

/* --- the comparison --- */

/* The text ends with its allocation, so that ASan sees a read beyond it.  The output begins with
 * `room` bytes, so that in some cases it has only what the encoder reserves. */
static void compare(const uint8_t *text, size_t len, size_t offset, size_t room)
{
    uint8_t *block = xmalloc(offset + len), *copy = memcpy(block + offset, text, len);
    struct buf expected = {0}, got = {.data = xmalloc(room), .cap = room};

    assert_int_equal(text_is_utf8(copy, len), bytewise_is_utf8(copy, len));
    bytewise_add_json_string(&expected, copy, len);
    text_add_json_string(&got, copy, len);
    assert_true(got.len <= got.cap);
    assert_int_equal(got.len, expected.len);
    assert_memory_equal(got.data, expected.data, got.len);
    buf_fini(&expected);
    buf_fini(&got);
    free(block);
}

static void add_special(struct buf *to, struct rng *rng, bool may_be_invalid)
{
    /* clang-format off */
    static const char *const valid[] = {
        "\"", "\\", "\"\"\"\"\\\\\\\\", "\n", "\x1f", "\x7f", "\xc2\x85", "\xc2\x84", "\xc3\xa4",
        "\xe2\x80\xa7", "\xe2\x80\xa8", "\xe2\x80\xa9", "\xe2\x80\xaa", "\xe3\x80\xa8",
        "\xf0\x9f\x98\x80"};
    static const char *const invalid[] = {
        "\x80", "\xa2", "\xdc", "\xff", "\xc2", "\xc0\xa2", "\xe2", "\xe2\x80", "\xed\xa0\x80",
        "\xf4\x90\x80\x80"};
    /* clang-format on */

    if (rng_below(rng, 4) == 0)
        buf_add_u8(to, (uint8_t)rng_below(rng, may_be_invalid ? 0x100 : 0x20));
    else if (may_be_invalid && rng_below(rng, 2) == 0)
        buf_add_text(to, invalid[rng_below(rng, sizeof(invalid) / sizeof(invalid[0]))]);
    else
        buf_add_text(to, valid[rng_below(rng, sizeof(valid) / sizeof(valid[0]))]);
}

/* Some texts have only special characters, and others one among hundreds. */
static void make_text(struct buf *to, struct rng *rng, size_t len)
{
    uint64_t rarity = UINT64_C(1) << rng_below(rng, 10);
    bool may_be_invalid = rng_below(rng, 2) == 0;

    buf_reset(to);
    while (to->len <= len) {
        if (rng_below(rng, rarity) == 0)
            add_special(to, rng, may_be_invalid);
        else
            buf_add_u8(to, (uint8_t)(' ' + rng_below(rng, 0x7f - ' ')));
    }
}

static void test_random_texts_of_each_length_and_alignment(void **state)
{
    struct buf text = {0};
    struct rng rng;

    (void)state;
    rng_init(&rng, 1);
    for (size_t len = 0; len <= LEN_MAX; len++) {
        for (size_t offset = 0; offset < WORD_BYTES; offset++) {
            make_text(&text, &rng, len);
            compare(text.data, len, offset, 1 + rng_below(&rng, 4096));
        }
    }
    buf_fini(&text);
}

/* A carry from one byte must not change how its neighbour is judged. */
static void test_each_pair_of_bytes_within_a_word_and_across_two(void **state)
{
    (void)state;
    for (unsigned pair = 0; pair <= UINT16_MAX; pair++) {
        for (size_t at = WORD_BYTES - 2; at < WORD_BYTES; at++) {
            uint8_t text[2 * WORD_BYTES];

            memset(text, 'a', sizeof(text));
            text[at] = (uint8_t)(pair >> 8);
            text[at + 1] = (uint8_t)pair;
            compare(text, sizeof(text), 0, 256);
        }
    }
}

/* A line break shifts the words, so that one reaches from the first piece into the second. */
static void test_the_longest_output_fits_into_what_is_reserved(void **state)
{
    static const uint8_t line_break[] = {0xc2, 0x85};
    uint8_t text[512 + 2 * WORD_BYTES];

    (void)state;
    memset(text, 1, sizeof(text));
    memcpy(text + WORD_BYTES - 1, line_break, sizeof(line_break));
    for (size_t room = 3000; room < 3200; room++)
        compare(text, sizeof(text), 0, room);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_random_texts_of_each_length_and_alignment),
        cmocka_unit_test(test_each_pair_of_bytes_within_a_word_and_across_two),
        cmocka_unit_test(test_the_longest_output_fits_into_what_is_reserved),
    };

    return cmocka_run_group_tests_name("base/json_strings", tests, NULL, NULL);
}
