#include "datadir/checksum.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

#include "base/codec.h"
#include "base/hex.h"

#define FILE_MARKER "# checksum "
#define LINE_MARKER "\t#"

enum {
    /* Release 0.5 has no space for more in a line of PEERS. */
    DIGITS = 12,
    /* Each is a marker, the digits and a newline. */
    HEADER_BYTES = sizeof(FILE_MARKER) + DIGITS,
    TRAILER_BYTES = sizeof(LINE_MARKER) + DIGITS,
    /* A correction takes quadratic time. No line, and no file with one checksum, is this long. */
    CORRECTED_BYTES_MAX = 32 << 10
};

/* --- one checksum --- */

static const char *format(const void *data, size_t len, char digits_out[DIGITS + 1])
{
    uint8_t hash[sizeof(uint64_t)];

    put_u64(hash, XXH3_64bits(data, len));
    return hex_format(hash, DIGITS / 2, digits_out);
}

static bool matches(const uint8_t *digits, const uint8_t *data, size_t len)
{
    char wanted[DIGITS + 1];

    return digits[DIGITS] == '\n' && memcmp(digits, format(data, len, wanted), DIGITS) == 0;
}

/* Tries each bit. With 48 bits of checksum, a wrong one fits less than once in 10^9 texts. */
static bool correct(uint8_t *bytes, size_t len, bool (*is_intact)(const uint8_t *, size_t))
{
    for (size_t bit = 0; len <= CORRECTED_BYTES_MAX && bit < 8 * len; bit++) {
        uint8_t mask = (uint8_t)(1U << bit % 8);

        bytes[bit / 8] ^= mask;
        if (is_intact(bytes, len))
            return true;
        bytes[bit / 8] ^= mask;
    }
    return false;
}

static enum checksum_result take_text(enum checksum_result result, const uint8_t *text, size_t len,
                                      struct buf *to)
{
    /* What a disk has lost often comes back as zeros. */
    if (memchr(text, '\0', len) != NULL)
        return CHECKSUM_CORRUPTED;
    buf_add(to, text, len);
    return result;
}

/* --- of a file --- */

static bool has_header(const uint8_t *bytes, size_t len)
{
    return len >= HEADER_BYTES && memcmp(bytes, FILE_MARKER, strlen(FILE_MARKER)) == 0;
}

static bool is_intact_file(const uint8_t *bytes, size_t len)
{
    return has_header(bytes, len) &&
           matches(bytes + strlen(FILE_MARKER), bytes + HEADER_BYTES, len - HEADER_BYTES);
}

static enum checksum_result verify_file(uint8_t *bytes, size_t len, struct buf *to)
{
    if (is_intact_file(bytes, len))
        return take_text(CHECKSUM_INTACT, bytes + HEADER_BYTES, len - HEADER_BYTES, to);
    if (correct(bytes, len, is_intact_file))
        return take_text(CHECKSUM_CORRECTED, bytes + HEADER_BYTES, len - HEADER_BYTES, to);
    return has_header(bytes, len) ? CHECKSUM_CORRUPTED : take_text(CHECKSUM_ABSENT, bytes, len, to);
}

/* --- of lines --- */

/* The length includes the newline, if there is one. */
static size_t line_len(const uint8_t *bytes, size_t len)
{
    const uint8_t *end = memchr(bytes, '\n', len);

    return end == NULL ? len : (size_t)(end - bytes) + 1;
}

static bool has_trailer(const uint8_t *line, size_t len)
{
    return len >= TRAILER_BYTES &&
           memcmp(line + len - TRAILER_BYTES, LINE_MARKER, strlen(LINE_MARKER)) == 0;
}

static bool begins_with_intact_line(const uint8_t *bytes, size_t len)
{
    len = line_len(bytes, len);
    return has_trailer(bytes, len) && matches(bytes + len - DIGITS - 1, bytes, len - TRAILER_BYTES);
}

/* Returns the offset of the first line that is, or is not, intact; or `len`. */
static size_t find_line(const uint8_t *bytes, size_t len, bool is_intact)
{
    size_t at = 0;

    while (at < len && begins_with_intact_line(bytes + at, len - at) != is_intact)
        at += line_len(bytes + at, len - at);
    return at;
}

/* A flip may have made a newline, so the next line is included. */
static bool correct_first_bad_line(uint8_t *bytes, size_t len)
{
    size_t at = find_line(bytes, len, false), end = at + line_len(bytes + at, len - at);

    end += line_len(bytes + end, len - end);
    return correct(bytes + at, end - at, begins_with_intact_line);
}

static size_t count_lines(const uint8_t *bytes, size_t len)
{
    size_t count = 0;

    for (size_t at = 0; at < len; at += line_len(bytes + at, len - at))
        count++;
    return count;
}

static enum checksum_result verify_line(const uint8_t *line, size_t len, bool needs_checksum,
                                        size_t lines, struct buf *to)
{
    const uint8_t *count;

    if (!begins_with_intact_line(line, len)) {
        if (needs_checksum || has_trailer(line, len) || line[len - 1] != '\n')
            return CHECKSUM_CORRUPTED;
        return take_text(CHECKSUM_ABSENT, line, len, to);
    }
    count = memrchr(line, '\t', len - TRAILER_BYTES);
    if (count == NULL ||
        take_text(CHECKSUM_INTACT, line, (size_t)(count - line), to) != CHECKSUM_INTACT)
        return CHECKSUM_CORRUPTED;
    buf_add_u8(to, '\n');
    /* The marker ends the number. */
    return strtoull((const char *)count, NULL, 10) == lines ? CHECKSUM_INTACT : CHECKSUM_CORRUPTED;
}

static enum checksum_result verify_lines(uint8_t *bytes, size_t len, struct buf *to)
{
    enum checksum_result worst =
        correct_first_bad_line(bytes, len) ? CHECKSUM_CORRECTED : CHECKSUM_INTACT;
    bool has_checksums = find_line(bytes, len, true) < len;
    size_t lines = count_lines(bytes, len);

    for (size_t at = 0, size; at < len; at += size) {
        enum checksum_result result;

        size = line_len(bytes + at, len - at);
        result = verify_line(bytes + at, size, has_checksums, lines, to);
        worst = result > worst ? result : worst;
    }
    return worst;
}

/* --- either --- */

void checksum_add(enum checksum_layout layout, const char *text, struct buf *to)
{
    size_t lines = count_lines((const uint8_t *)text, strlen(text));
    char digits[DIGITS + 1];

    if (layout == CHECKSUM_OF_FILE) {
        buf_addf(to, FILE_MARKER "%s\n%s", format(text, strlen(text), digits), text);
        return;
    }
    for (const char *end; (end = strchr(text, '\n')) != NULL; text = end + 1) {
        size_t start = to->len;

        buf_addf(to, "%.*s\t%zu", (int)(end - text), text, lines);
        buf_addf(to, LINE_MARKER "%s\n", format(to->data + start, to->len - start, digits));
    }
}

enum checksum_result checksum_verify(enum checksum_layout layout, struct buf *stored,
                                     struct buf *to)
{
    if (stored->len == 0)
        return CHECKSUM_EMPTY;
    return layout == CHECKSUM_OF_FILE ? verify_file(stored->data, stored->len, to)
                                      : verify_lines(stored->data, stored->len, to);
}
