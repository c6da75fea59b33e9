#include "api/json_large.h"

#include <stdbool.h>
#include <errno.h>
#include <string.h>

#include "base/assert.h"
#include "base/buf.h"
#include "base/typed.h"
#include "base/utf8.h"

enum {
    FLAGS = JSON_REJECT_DUPLICATES | JSON_DECODE_ANY | JSON_ALLOW_NUL,
    SMALL_BYTES = 16 << 10 /* So much goes to jansson whole. */
};

/* A string value that was taken out. */
struct lifted {
    size_t rest_at; /* where the rest has its empty string */
    size_t raw_len; /* of its content in the text */
    size_t len;     /* decoded */
};

struct split {
    struct buf rest;    /* the text with empty string values */
    struct buf lifted;  /* in the order of the text */
    struct buf strings; /* their bytes */
    size_t next, next_byte;
};

/* --- one string --- */

/* The UTF-16 code unit of a \uXXXX at the start; -1 if there is none. */
static long code_unit(const uint8_t *at, size_t left)
{
    static const char digits[] = "0123456789abcdef";
    long unit = 0;

    if (left < 6 || at[0] != '\\' || at[1] != 'u')
        return -1;
    for (size_t i = 2; i < 6; i++) {
        const char *digit = at[i] >= '0' ? strchr(digits, at[i] | 0x20) : NULL;

        if (digit == NULL)
            return -1;
        unit = unit << 4 | (digit - digits);
    }
    return unit;
}

/* Returns the length of the escape at the start, or 0 if it is not valid. */
static size_t add_escape(struct buf *to, const uint8_t *at, size_t left)
{
    static const char letters[] = "\"\\/bfnrt", meanings[] = "\"\\/\b\f\n\r\t";
    const char *letter = left > 1 && at[1] != '\0' ? strchr(letters, at[1]) : NULL;
    long high, low;

    if (letter != NULL) {
        buf_add_u8(to, (uint8_t)meanings[letter - letters]);
        return 2;
    }
    high = code_unit(at, left);
    if (high < 0 || (high >= 0xdc00 && high <= 0xdfff))
        return 0;
    if (high < 0xd800 || high > 0xdfff) {
        typed_add_utf8(to, (uint32_t)high);
        return 6;
    }
    low = code_unit(at + 6, left - 6);
    if (low < 0xdc00 || low > 0xdfff)
        return 0;
    typed_add_utf8(to, (uint32_t)(0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00)));
    return 12;
}

size_t json_large_add_string(struct buf *to, struct dkv_slice text, size_t at)
{
    const uint8_t *bytes = text.data;

    for (size_t step = 1; step > 0; at += step) {
        size_t first = at;

        while (at < text.len && bytes[at] >= 0x20 && bytes[at] != '"' && bytes[at] != '\\' &&
               (step = bytes[at] < 0x80 ? 1 : utf8_len(bytes + at, text.len - at)) > 0)
            at += step;
        buf_add(to, bytes + first, at - first);
        step = at < text.len && bytes[at] == '\\' ? add_escape(to, bytes + at, text.len - at) : 0;
    }
    return at;
}

/* --- taking the strings out --- */

static bool is_name(struct dkv_slice text, size_t after)
{
    const uint8_t *bytes = text.data;

    while (after < text.len && bytes[after] <= ' ')
        after++;
    return after < text.len && bytes[after] == ':';
}

/* Takes the string whose content begins at `first`, and returns where the text goes on.  Of an invalid
 * string the rest gets the few bytes that let jansson say what is wrong, and then ends. */
static size_t split_string(struct split *split, struct dkv_slice text, size_t first)
{
    const uint8_t *bytes = text.data;
    size_t before = split->strings.len, stop = json_large_add_string(&split->strings, text, first);
    const struct lifted lifted = {split->rest.len, stop - first, split->strings.len - before};
    bool is_valid = stop < text.len && bytes[stop] == '"';

    if (is_valid && is_name(text, stop + 1)) {
        split->strings.len = before;
        buf_add(&split->rest, bytes + first, stop + 1 - first);
        return stop + 1;
    }
    buf_add(&split->lifted, &lifted, sizeof(lifted));
    if (is_valid) {
        buf_add_u8(&split->rest, '"');
        return stop + 1;
    }
    buf_add(&split->rest, bytes + stop, text.len - stop < 12 ? text.len - stop : 12);
    if (text.len - stop > 12)
        buf_add_u8(&split->rest, '"');
    return text.len;
}

static void split_text(struct split *split, struct dkv_slice text)
{
    const uint8_t *bytes = text.data;

    for (size_t at = 0; at < text.len && split->rest.len <= JSON_LARGE_REST_BYTES_MAX;) {
        const uint8_t *quote = memchr(bytes + at, '"', text.len - at);
        size_t end = quote != NULL ? (size_t)(quote - bytes) + 1 : text.len;

        buf_add(&split->rest, bytes + at, end - at);
        at = quote != NULL ? split_string(split, text, end) : end;
    }
}

static struct lifted lifted_at(const struct split *split, size_t i)
{
    struct lifted lifted;

    dkv_assert((i + 1) * sizeof(lifted) <= split->lifted.len);
    memcpy(&lifted, split->lifted.data + i * sizeof(lifted), sizeof(lifted));
    return lifted;
}

/* --- putting them back --- */

/* An object of jansson keeps the order of its members. */
static bool restore(struct split *split, json_t *json)
{
    bool is_restored = true;

    if (json_is_string(json)) {
        size_t len = lifted_at(split, split->next++).len, first = split->next_byte;

        split->next_byte += len;
        return len == 0 ||
               json_string_setn_nocheck(json, (const char *)split->strings.data + first, len) == 0;
    }
    for (size_t i = 0; i < json_array_size(json) && is_restored; i++)
        is_restored = restore(split, json_array_get(json, i));
    for (void *at = json_object_iter(json); at != NULL && is_restored;
         at = json_object_iter_next(json, at))
        is_restored = restore(split, json_object_iter_value(at));
    return is_restored;
}

/* Moves the error from its place in the rest to that in the text. */
static void locate(const struct split *split, struct dkv_slice text, json_error_t *error)
{
    const uint8_t *bytes = text.data;
    size_t end = (size_t)error->position;

    for (size_t i = 0; i < split->lifted.len / sizeof(struct lifted); i++) {
        if (lifted_at(split, i).rest_at <= (size_t)error->position)
            end += lifted_at(split, i).raw_len;
    }
    error->line = 1;
    error->column = 0;
    for (size_t i = 0; i < end && i < text.len; i++) {
        error->line += bytes[i] == '\n';
        error->column = bytes[i] == '\n' ? 0 : error->column + ((bytes[i] & 0xc0) != 0x80);
    }
}

/* jansson reports most failed allocations as errors of syntax. */
static int load(const void *text, size_t len, json_t **json_out, json_error_t *error_out)
{
    errno = 0;
    *json_out = json_loadb(text, len, FLAGS, error_out);
    if (*json_out != NULL)
        return DKV_OK;
    return errno == ENOMEM ? DKV_ENOMEM : DKV_EINVAL;
}

static int load_split(struct split *split, struct dkv_slice text, json_t **json_out,
                      json_error_t *error_out)
{
    json_t *json;
    int status;

    if (split->rest.len > JSON_LARGE_REST_BYTES_MAX)
        return DKV_ETOOBIG;
    status = load(split->rest.data, split->rest.len, &json, error_out);
    if (status == DKV_EINVAL)
        locate(split, text, error_out);
    if (status != DKV_OK)
        return status;
    if (!restore(split, json)) {
        json_decref(json);
        return DKV_ENOMEM;
    }
    *json_out = json;
    return DKV_OK;
}

int json_large_load(struct dkv_slice text, json_t **json_out, json_error_t *error_out)
{
    struct split split = {0};
    int status;

    if (text.len <= SMALL_BYTES)
        return load(text.data, text.len, json_out, error_out);
    /* No string grows when it is decoded. */
    (void)buf_reserve(&split.strings, text.len);
    split_text(&split, text);
    status = load_split(&split, text, json_out, error_out);
    buf_fini(&split.rest);
    buf_fini(&split.lifted);
    buf_fini(&split.strings);
    return status;
}
