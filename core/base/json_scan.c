#include "base/json_scan.h"

#include <stdbool.h>

#include "base/codec.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "base/word.h"

enum {
    UNIT_BYTES = 6, /* of \uXXXX */
    HIGH_SURROGATE = 0xd800,
    LOW_SURROGATE = 0xdc00,
    AFTER_SURROGATES = 0xe000,
    PIECE_BYTES = 4096
};

/* --- skipping --- */

/* Goes to the closing quote, or else as far as the word at `at` tells what is escaped. */
static size_t skip_word(const uint8_t *bytes, size_t at)
{
    uint64_t word = get_u64(bytes + at);
    uint64_t backslashes = word_mark_equal(word, '\\'), escaped = backslashes << 8;
    /* An escaped backslash escapes nothing, so the marks behind it are wrong. */
    uint64_t stops = (word_mark_equal(word, '"') & ~escaped) | (backslashes & escaped);

    if (stops == 0)
        return at + WORD_BYTES + (bytes[at + WORD_BYTES - 1] == '\\');
    at += word_first_mark(stops);
    return at + (bytes[at] == '\\');
}

size_t json_scan_skip_string(struct dkv_slice text, size_t at)
{
    const uint8_t *bytes = text.data;

    while (at < text.len && bytes[at] != '"')
        at = text.len - at >= WORD_BYTES ? skip_word(bytes, at) : at + 1 + (bytes[at] == '\\');
    return at;
}

/* --- decoding --- */

/* Each function that takes a cursor decodes something and moves past it, or returns false. */
struct cursor {
    const uint8_t *in, *end;
    uint8_t *out;
};

/* The UTF-16 code unit of a \uXXXX at `at`, or -1 if there is none. */
static long code_unit(const uint8_t *at, const uint8_t *end)
{
    /* Branches on random digits would be mispredicted. */
    static const uint8_t values_plus_one[256] = {
        /* clang-format off */
        ['0'] = 1, 2, 3, 4, 5, 6, 7, 8, 9, 10,
        ['A'] = 11, 12, 13, 14, 15, 16,
        ['a'] = 11, 12, 13, 14, 15, 16
        /* clang-format on */
    };
    long unit = 0;

    if (end - at < UNIT_BYTES || at[0] != '\\' || at[1] != 'u')
        return -1;
    for (size_t i = 2; i < UNIT_BYTES; i++) {
        if (values_plus_one[at[i]] == 0)
            return -1;
        unit = unit << 4 | (values_plus_one[at[i]] - 1);
    }
    return unit;
}

static bool decode_code_point(struct cursor *c)
{
    long code = code_unit(c->in, c->end);

    if (code < 0 || (code >= LOW_SURROGATE && code < AFTER_SURROGATES))
        return false;
    if (code >= HIGH_SURROGATE && code < LOW_SURROGATE) {
        long low = code_unit(c->in + UNIT_BYTES, c->end);

        if (low < LOW_SURROGATE || low >= AFTER_SURROGATES)
            return false;
        code = 0x10000 + ((code - HIGH_SURROGATE) << 10) + (low - LOW_SURROGATE);
        c->in += UNIT_BYTES;
    }
    c->in += UNIT_BYTES;
    c->out += utf8_encode((uint32_t)code, c->out);
    return true;
}

static bool decode_escape(struct cursor *c)
{
    static const uint8_t meanings[256] = {['"'] = '"',  ['\\'] = '\\', ['/'] = '/',  ['b'] = '\b',
                                          ['f'] = '\f', ['n'] = '\n',  ['r'] = '\r', ['t'] = '\t'};
    uint8_t meaning = c->end - c->in > 1 ? meanings[c->in[1]] : 0;

    if (meaning == 0)
        return decode_code_point(c);
    *c->out++ = meaning;
    c->in += 2;
    return true;
}

static bool decode_character(struct cursor *c)
{
    size_t len;

    if (*c->in == '\\')
        return decode_escape(c);
    if (*c->in == '"' || *c->in < ' ')
        return false;
    len = utf8_len(c->in, (size_t)(c->end - c->in));
    for (size_t i = 0; i < len; i++)
        *c->out++ = *c->in++;
    return len > 0;
}

/* Takes a word of plain ASCII, or the plain beginning of a word and the character after it. */
static bool decode_word(struct cursor *c)
{
    if (c->end - c->in >= WORD_BYTES && *c->in < 0x80) {
        uint64_t word = get_u64(c->in);
        uint64_t marks =
            word_mark_unprintable(word) | word_mark_equal(word, '"') | word_mark_equal(word, '\\');
        size_t plain = word_first_mark(marks);

        put_u64(c->out, word);
        c->in += plain;
        c->out += plain;
        if (marks == 0)
            return true;
    }
    return decode_character(c);
}

/* Room is reserved piece by piece, because the string may be far shorter than the text.  Nothing
 * grows when it is decoded, and the last step in a piece writes less than two words. */
size_t json_scan_decode_string(struct buf *to, struct dkv_slice text, size_t at)
{
    const uint8_t *bytes = text.data;

    for (bool goes_on = true; goes_on && at < text.len;) {
        size_t left = text.len - at;
        const uint8_t *until = bytes + at + min_u64(left, PIECE_BYTES);
        struct cursor c = {bytes + at, bytes + text.len,
                           buf_reserve(to, (size_t)min_u64(left, PIECE_BYTES + 2 * WORD_BYTES))};

        while (goes_on && c.in < until)
            goes_on = decode_word(&c);
        at = (size_t)(c.in - bytes);
        to->len = (size_t)(c.out - to->data);
    }
    return at;
}
