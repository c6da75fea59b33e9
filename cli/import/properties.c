/* Java's .properties, as Properties.load reads them.  Keys and values are delivered in UTF-8. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/text.h"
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

/* The first entry that is not ASCII settles it. */
enum charset { CHARSET_ASCII, CHARSET_UTF8, CHARSET_LATIN1 };

struct properties {
    struct import_reader *reader;
    struct source *source;
    enum charset charset;
    bool has_assignment; /* = has followed any key */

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
           source_fail(p->source, p->source->line,
                       "a NUL byte; name the file's encoding with --encoding");
}

/* Adds a line to the entry, and returns whether the next one continues it. */
static bool add_line(struct properties *p)
{
    struct source *source = p->source;
    bool is_comment, is_escaped = false;

    while (is_space(source_peek(source)))
        source_take(source);
    is_comment = p->entry.len == 0 && (source_peek(source) == '#' || source_peek(source) == '!');
    for (int c; !ends_line(c = source_peek(source)) && take_byte(p);) {
        if (is_comment)
            continue;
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

/* Java reads a resource bundle as UTF-8 if it can, and otherwise as ISO-8859-1. */
static bool check_charset(struct properties *p)
{
    bool is_ascii = true;

    for (size_t i = 0; i < p->entry.len; i++)
        is_ascii &= p->entry.data[i] < 0x80;
    if (is_ascii || p->charset == CHARSET_LATIN1)
        return true;
    if (text_is_utf8(p->entry.data, p->entry.len)) {
        p->charset = CHARSET_UTF8;
        return true;
    }
    if (p->charset == CHARSET_UTF8)
        return source_fail(p->source, p->line,
                           "this is not UTF-8, but earlier lines are; write it in UTF-8 too");
    p->charset = CHARSET_LATIN1;
    import_warn(p->reader, IMPORT_LOSS_CHARSET, p->line,
                "this is not UTF-8, so the file is read as ISO-8859-1; --encoding names another");
    return true;
}

/* Only the file's name has chosen Java's rules, and its author may have meant those of .env. */
static void warn_of_env_syntax(struct properties *p, const char *effect)
{
    if (p->reader->is_guessed)
        import_warn(p->reader, IMPORT_LOSS_ENV_SYNTAX, p->line,
                    "%s, as in Java; add --format properties if that is meant, or --format env",
                    effect);
}

/* --- characters --- */

static int peek(const struct properties *p)
{
    return p->at < p->entry.len ? p->entry.data[p->at] : EOF;
}

static void add_utf8(struct buf *to, uint32_t code)
{
    static const uint8_t leads[] = {0x00, 0xc0, 0xe0, 0xf0};
    int following = (code >= 0x80) + (code >= 0x800) + (code >= FIRST_PAIRED);

    buf_add_u8(to, (uint8_t)(leads[following] | code >> (6 * following)));
    while (following-- > 0)
        buf_add_u8(to, (uint8_t)(0x80 | (code >> (6 * following) & 0x3f)));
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
    add_utf8(to, code);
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
    /* Properties.store writes a backslash only before these. */
    if (is_escaped && letter == NULL && strchr("\\:=#! ", c) == NULL)
        warn_of_env_syntax(p, "a backslash is dropped");
    if (letter != NULL)
        buf_add_u8(to, (uint8_t)meanings[letter - letters]);
    else if (p->charset == CHARSET_LATIN1)
        add_utf8(to, c);
    else
        buf_add_u8(to, c);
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

static bool read_key(struct properties *p)
{
    buf_reset(&p->key);
    /* Any text is valid for Java, so a server's error page would pass for settings. */
    if (p->reader->count == 0 && (peek(p) == '<' || peek(p) == '{'))
        return source_fail(p->source, p->line,
                           "this looks like %s; if it is a key, write a backslash before the %c",
                           peek(p) == '<' ? "HTML or XML" : "JSON", peek(p));
    while (peek(p) != EOF && !is_space(peek(p)) && !is_separator(peek(p))) {
        if (!add_character(p, &p->key))
            return false;
    }
    skip_spaces(p);
    if (slice_is(slice_of_buf(&p->key), "export") && !is_separator(peek(p)))
        warn_of_env_syntax(p, "\"export\" is the key");
    p->has_assignment |= peek(p) == '=';
    p->at += is_separator(peek(p));
    skip_spaces(p);
    return true;
}

static bool has_comment(struct dkv_slice value)
{
    return slice_begins_with(value, "# ") || memmem(value.data, value.len, " #", 2) != NULL ||
           memmem(value.data, value.len, "\t#", 2) != NULL;
}

static void check_value(struct properties *p)
{
    struct dkv_slice value = {p->entry.data + p->at, p->entry.len - p->at};
    const uint8_t *bytes = value.data;

    if (peek(p) == '"' || peek(p) == '\'')
        warn_of_env_syntax(p, "the quotes are part of the value");
    else if (has_comment(value))
        warn_of_env_syntax(p, "the text from # on is part of the value");
    else if (value.len > 3 && bytes[1] == ':' && bytes[2] == '\\' && bytes[3] != '\\')
        warn_of_env_syntax(p, "the path's backslash begins an escape");
}

static bool read_value(struct properties *p)
{
    buf_reset(&p->value);
    check_value(p);
    while (peek(p) != EOF) {
        if (!add_character(p, &p->value))
            return false;
    }
    return true;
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
    if (!check_charset(p) || !read_key(p))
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
    /* For Java, an error such as "fatal: not found" is a key and its value. */
    if (reader->is_guessed && reader->count > 0 && !p.has_assignment &&
        !source_has_failed(p.source))
        (void)source_fail(
            p.source, 1,
            "no key is followed by =, so this may be a server's error; if it has "
            "settings, add --format properties, or --format env for lines with export");
    buf_fini(&p.entry);
    buf_fini(&p.key);
    buf_fini(&p.value);
    return !source_has_failed(p.source);
}
