/* Java's .properties, as Properties.load reads them.  Keys and values are delivered in UTF-8. */
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/assert.h"
#include "base/text.h"
#include "base/typed.h"
#include "cli/fields.h"
#include "cli/import/reader.h"

enum {
    ESCAPE_DIGITS = 4,
    ESCAPE_LEN = 2 + ESCAPE_DIGITS,
    ENTRY_MAX = ESCAPE_LEN * IMPORT_VALUE_MAX + 64 * 1024,
    HIGH_SURROGATE = 0xd800,
    LOW_SURROGATE = 0xdc00,
    SURROGATES = 0x400,
    FIRST_PAIRED = 0x10000
};

struct properties {
    struct import_reader *reader;
    struct source *source;
    uint64_t document_line; /* of the first separator of documents after an entry, or 0 */

    struct buf entry; /* one logical line, which still has its escapes */
    size_t at;
    uint64_t line; /* where it begins */
    struct buf key, value;
};

/* --- lines --- */

static bool is_space(int c)
{
    return c == ' ' || c == '\t' || c == '\f';
}

static bool ends_line(int c)
{
    return c == EOF || c == '\n' || c == '\r';
}

static bool take_byte(struct properties *p)
{
    return source_take(p->source) != '\0' ||
           source_fail_advising(p->source, p->source->line, SOURCE_NUL_ERROR);
}

/* For Spring, a comment of exactly three dashes that is not indented begins another document. */
static void skip_comment(struct properties *p, bool is_indented)
{
    size_t len = 0;
    bool is_separator = !is_indented;

    source_take(p->source);
    for (int c; !ends_line(c = source_peek(p->source)) && take_byte(p); len++)
        is_separator &= len < 3 ? c == '-' : is_space(c);
    if (is_separator && len >= 3 && p->reader->count > 0 && p->document_line == 0)
        p->document_line = p->source->line;
}

/* Adds a line to the entry, and returns whether the next one continues it. */
static bool add_line(struct properties *p)
{
    struct source *source = p->source;
    bool is_indented = is_space(source_peek(source)), is_escaped = false;

    while (is_space(source_peek(source)))
        source_take(source);
    if (p->entry.len == 0 && (source_peek(source) == '#' || source_peek(source) == '!'))
        skip_comment(p, is_indented);
    for (int c; !ends_line(c = source_peek(source)) && take_byte(p);) {
        if (p->entry.len >= ENTRY_MAX)
            return source_fail(source, p->line, "this is longer than any value may be");
        buf_add_u8(&p->entry, (uint8_t)c);
        is_escaped = c == '\\' && !is_escaped;
    }
    if (source_take(source) == '\r' && source_peek(source) == '\n')
        source_take(source);
    p->entry.len -= is_escaped;
    return is_escaped;
}

/* --- characters --- */

static int peek(const struct properties *p)
{
    return p->at < p->entry.len ? p->entry.data[p->at] : EOF;
}

/* Takes \uXXXX, if that stands at the cursor. */
static bool take_code_unit(struct properties *p, uint32_t *unit_out)
{
    const uint8_t *escape = p->entry.data + p->at;
    char digits[ESCAPE_DIGITS + 1] = {0};

    if (p->entry.len - p->at < ESCAPE_LEN || escape[0] != '\\' || escape[1] != 'u')
        return false;
    memcpy(digits, escape + 2, ESCAPE_DIGITS);
    if (strspn(digits, "0123456789abcdefABCDEF") < ESCAPE_DIGITS)
        return false;
    *unit_out = (uint32_t)strtoul(digits, NULL, 16);
    p->at += ESCAPE_LEN;
    return true;
}

static bool is_surrogate(uint32_t unit, uint32_t first)
{
    return unit >= first && unit < first + SURROGATES;
}

static bool add_unicode_escape(struct properties *p, struct buf *to)
{
    uint32_t code, low;

    if (!take_code_unit(p, &code))
        return source_fail(p->source, p->line,
                           "\\u needs four hexadecimal digits; write \\\\ for a backslash");
    if (is_surrogate(code, HIGH_SURROGATE) && take_code_unit(p, &low) &&
        is_surrogate(low, LOW_SURROGATE))
        code = FIRST_PAIRED + (code - HIGH_SURROGATE) * SURROGATES + (low - LOW_SURROGATE);
    if (is_surrogate(code, HIGH_SURROGATE) || is_surrogate(code, LOW_SURROGATE))
        return source_fail(p->source, p->line,
                           "a \\u escape is half of a surrogate pair, which UTF-8 cannot hold");
    typed_add_utf8(to, code);
    return true;
}

/* A backslash before any other character is dropped. */
static bool add_character(struct properties *p, struct buf *to)
{
    static const char letters[] = "tnrf", meanings[] = "\t\n\r\f";
    bool is_escaped = peek(p) == '\\';
    const char *letter;
    uint8_t c;

    dkv_assert(p->at + is_escaped < p->entry.len);
    c = p->entry.data[p->at + is_escaped];
    if (is_escaped && c == 'u')
        return add_unicode_escape(p, to);
    p->at += 1 + (size_t)is_escaped;
    letter = is_escaped ? strchr(letters, c) : NULL;
    buf_add_u8(to, letter != NULL ? (uint8_t)meanings[letter - letters] : c);
    return true;
}

/* --- entries --- */

static bool is_separator(int c)
{
    return c == '=' || c == ':';
}

static void skip_spaces(struct properties *p)
{
    while (is_space(peek(p)))
        p->at++;
}

/* Any text is valid for Java, so a server's error page would pass for settings.  Keys of
 * translations may begin with {0} or <none>, so one character is no sign. */
static const char *other_format_of(const struct properties *p)
{
    struct dkv_slice line = typed_trim(slice_of_buf(&p->entry));
    const char *text = line.data;
    size_t html_len = strlen("<html");

    if (slice_is(line, "{") || slice_begins_with(line, "{\"") || slice_begins_with(line, "{ \""))
        return "JSON";
    if (slice_begins_with(line, "<!") || slice_begins_with(line, "<?xml") ||
        (line.len > html_len && strncasecmp(text, "<html", html_len) == 0))
        return "HTML or XML";
    return NULL;
}

static bool read_key(struct properties *p)
{
    const char *other_format = p->reader->count == 0 ? other_format_of(p) : NULL;

    buf_reset(&p->key);
    if (other_format != NULL)
        return source_fail(p->source, p->line,
                           "this looks like %s; if it is a key, write a backslash before the %c",
                           other_format, peek(p));
    while (peek(p) != EOF && !is_space(peek(p)) && !is_separator(peek(p))) {
        if (!add_character(p, &p->key))
            return false;
    }
    skip_spaces(p);
    p->reader->has_equals_sign |= peek(p) == '=';
    p->at += is_separator(peek(p));
    skip_spaces(p);
    return true;
}

static bool read_value(struct properties *p)
{
    buf_reset(&p->value);
    while (peek(p) != EOF) {
        if (!add_character(p, &p->value))
            return false;
    }
    return true;
}

static bool check_entry(struct properties *p)
{
    if (p->document_line != 0)
        return source_fail(p->source, p->document_line,
                           "for Spring this line begins another document, such as that of a "
                           "profile; give each document a file, or remove the line to merge them");
    return text_is_utf8(p->entry.data, p->entry.len) ||
           source_fail_advising(
               p->source, p->line,
               "this is not UTF-8; save the whole file as UTF-8, or name its encoding, "
               "such as --encoding ISO-8859-1");
}

static bool read_entry(struct properties *p)
{
    buf_reset(&p->entry);
    p->at = 0;
    p->line = p->source->line;
    while (add_line(p))
        continue;
    if (source_has_failed(p->source) || p->entry.len == 0)
        return !source_has_failed(p->source);
    if (!check_entry(p) || !read_key(p))
        return false;
    if (read_value(p) &&
        import_deliver(p->reader, slice_of_buf(&p->key), false, slice_of_buf(&p->value), p->line))
        return true;
    return p->key.len > 0 && import_blame_key(p->reader, slice_of_buf(&p->key));
}

bool import_properties(struct import_reader *reader)
{
    struct properties p = {.reader = reader, .source = &reader->source};

    while (source_peek(p.source) != EOF && read_entry(&p))
        continue;
    buf_fini(&p.entry);
    buf_fini(&p.key);
    buf_fini(&p.value);
    return !source_has_failed(p.source);
}
