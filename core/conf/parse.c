/* The grammar of dkv.conf, a line at a time:
 *
 *   [section]   [section "name"]   key = value, "quoted value"   include = pattern   # or ; comment
 *
 * A comment starts at the beginning of a line or behind a blank.  In quotes \" \\ \n and \t are
 * escapes.  A line that is wrong is reported and skipped, the next one is read as if nothing had
 * happened. */
#include <string.h>

#include "base/buf.h"
#include "base/mem.h"
#include "base/name.h"
#include "base/typed.h"
#include "base/utf8.h"
#include "conf/internal.h"

struct line {
    struct conf *conf;
    struct conf_origin origin; /* column is kept up to date by at() */
    const char *start, *p, *end;
    bool has_comments; /* a line of a file, not the text of a variable */
};

static bool is_blank(char c)
{
    return c == ' ' || c == '\t';
}

static const struct conf_origin *at(struct line *line, const char *p)
{
    if (line->has_comments)
        line->origin.column = (unsigned)(p - line->start) + 1;
    return &line->origin;
}

static void skip_blanks(struct line *line)
{
    while (line->p < line->end && is_blank(*line->p))
        line->p++;
}

static const char *take_name(struct line *line)
{
    const char *start = line->p;

    while (line->p < line->end && name_allows(*line->p))
        line->p++;
    return conf__strndup(line->conf, start, (size_t)(line->p - start));
}

static bool is_comment_char(const struct line *line, const char *p)
{
    return line->has_comments && (*p == '#' || *p == ';') && (p == line->start || is_blank(p[-1]));
}

static bool at_end(struct line *line)
{
    skip_blanks(line);
    return line->p == line->end || is_comment_char(line, line->p);
}

/* What stands for backslash and c; 0 if nothing does. */
static char unescape(char c)
{
    if (c == '"' || c == '\\')
        return c;
    return c == 'n' ? '\n' : c == 't' ? '\t' : 0;
}

/* Bytes up to the closing quote, escapes as they are written. */
static size_t quoted_len(const char *p, const char *end)
{
    const char *start = p;

    while (p < end && *p != '"')
        p += *p == '\\' && p + 1 < end ? 2 : 1;
    return (size_t)(p - start);
}

/* False after complaining. */
static bool parse_quoted(struct line *line, const char **text_out)
{
    const char *open = line->p++;
    char *text = conf__alloc(line->conf, quoted_len(line->p, line->end) + 1);
    size_t len = 0;

    while (line->p < line->end) {
        char c = *line->p++;

        if (c == '"') {
            *text_out = text;
            return true;
        }
        if (c == '\\') {
            c = line->p < line->end ? unescape(*line->p) : 0;
            if (c == 0) {
                conf_error(line->conf, at(line, line->p - 1),
                           "unknown escape; write \\\\ for a backslash, or \\\" \\n \\t");
                return false;
            }
            line->p++;
        }
        text[len++] = c;
    }
    conf_error(line->conf, at(line, open), "this quote is never closed");
    return false;
}

/* A comma in the password of a URL separates nothing: its parts would be printed as values. */
static const char *end_of_credentials(const char *start, const char *end)
{
    const char *p = start, *colon, *sign, *next;

    while (p < end && !is_blank(*p) && *p != ',')
        p++;
    colon = memmem(start, (size_t)(p - start), "://", 3);
    if (colon == NULL)
        return start;
    while (p < end && !is_blank(*p))
        p++;
    next = memmem(colon + 3, (size_t)(p - colon) - 3, "://", 3);
    sign = memrchr(colon, '@', (size_t)((next != NULL ? next : p) - colon));
    return sign != NULL ? sign : start;
}

static bool parse_bare(struct line *line, const char **text_out)
{
    const char *start = line->p, *credentials = end_of_credentials(start, line->end);
    const char *end;

    while (line->p < line->end && (*line->p != ',' || line->p < credentials) &&
           !is_comment_char(line, line->p)) {
        if (*line->p == '"') {
            conf_error(line->conf, at(line, line->p), "%s",
                       line->p == start + 1 && *start == '['
                           ? "a list has no brackets; write its values with commas between them"
                           : "quote in the middle of a value; quote all of it");
            return false;
        }
        line->p++;
    }
    end = line->p;
    while (end > start && is_blank(end[-1]))
        end--;
    if (end == start) {
        conf_error(line->conf, at(line, start), "a value is missing here; write \"\" for empty");
        return false;
    }
    *text_out = conf__strndup(line->conf, start, (size_t)(end - start));
    return true;
}

static bool parse_item(struct line *line, struct buf *items)
{
    struct conf_item item = {0};
    const char *start;

    skip_blanks(line);
    start = line->p;
    item.origin = *at(line, start);
    item.file = item.origin.name;
    item.is_literal = start < line->end && *start == '"';
    if (item.is_literal ? !parse_quoted(line, &item.text) : !parse_bare(line, &item.text))
        return false;
    item.text = conf__expand(line->conf, &item.origin, item.text);
    buf_add(items, &item, sizeof(item));
    return true;
}

static bool parse_comma(struct line *line)
{
    const char *comma = line->p;

    if (*comma != ',') {
        conf_error(line->conf, at(line, comma), "expected a comma or the end of the line");
        return false;
    }
    line->p++;
    if (at_end(line) || (*line->p == '\\' && line->p + 1 == line->end)) {
        conf_error(line->conf, at(line, comma),
                   "no value follows this comma; leave it out, and repeat the key to go on with a "
                   "list in the next line");
        return false;
    }
    return true;
}

/* Items up to the end of the line. */
static bool parse_items(struct line *line, struct conf_entry *entry)
{
    struct buf items = {0};
    bool is_good;

    do {
        is_good = parse_item(line, &items);
    } while (is_good && !at_end(line) && (is_good = parse_comma(line)));
    entry->count = items.len / sizeof(*entry->items);
    if (is_good && entry->count > CONF_ITEMS_MAX) {
        conf_error(line->conf, &entry->origin, "more than %u values", CONF_ITEMS_MAX);
        is_good = false;
    }
    if (is_good) {
        entry->items = conf__alloc(line->conf, items.len);
        memcpy(entry->items, items.data, items.len);
    }
    buf_fini(&items);
    return is_good;
}

bool conf__split(struct conf *conf, const char *text, const struct conf_origin *origin,
                 struct conf_entry *entry)
{
    /* Columns would be those of the variable's text, which nobody sees with a ruler. */
    struct line line = {.conf = conf,
                        .origin = *origin,
                        .start = text,
                        .p = text,
                        .end = text + strlen(text),
                        .has_comments = false};

    return parse_items(&line, entry);
}

/* The cause of a syntax error may be a character that looks right, or cannot be seen. */
static void complain_about_syntax(struct line *line, const char *expected)
{
    size_t left = (size_t)(line->end - line->p);
    struct dkv_slice here = {line->p, left == 0 ? 0 : utf8_len(line->p, left)};
    uint32_t invisible = typed_find_invisible(here);

    if (invisible != 0)
        conf_error(line->conf, at(line, line->p),
                   "U+%04X is an invisible character or a no-break space; delete it",
                   (unsigned)invisible);
    else if (typed_begins_with_quote(here) && *line->p != '"')
        conf_error(line->conf, at(line, line->p), "single or typographic quote; %s", expected);
    else
        conf_error(line->conf, at(line, line->p), "%s", expected);
}

/* [kind] or [kind "name"] */
static void parse_section(struct line *line, struct conf_scope *scope_out)
{
    struct conf_origin origin = *at(line, line->p);
    const char *kind, *name = NULL;

    scope_out->is_unknown = true;
    line->p++;
    skip_blanks(line);
    kind = take_name(line);
    skip_blanks(line);
    if (line->p < line->end && *line->p == '"' && !parse_quoted(line, &name))
        return;
    skip_blanks(line);
    if (line->p == line->end || *line->p != ']' || *kind == '\0') {
        complain_about_syntax(line, "not a section; write [section] or [section \"name\"]");
        return;
    }
    line->p++;
    if (!at_end(line))
        complain_about_syntax(line, "only a comment may stand behind a section");
    conf__enter(line->conf, &origin, kind, name, scope_out);
}

static void parse_entry(struct line *line, const struct conf_reading *reading)
{
    struct conf_entry entry = {.origin = *at(line, line->p)};

    entry.key = take_name(line);
    skip_blanks(line);
    if (*entry.key == '\0' || line->p == line->end || *line->p != '=') {
        complain_about_syntax(line, "expected 'key = value' or '[section]'");
        return;
    }
    line->p++;
    if (at_end(line)) {
        conf_error(line->conf, at(line, line->p), "%s has no value; write \"\" for an empty one",
                   entry.key);
        return;
    }
    if (!parse_items(line, &entry))
        return;
    if (line->p < line->end)
        entry.comment = conf__strndup(line->conf, line->p, (size_t)(line->end - line->p));
    if (strcmp(entry.key, "include") != 0) {
        conf__put(line->conf, &reading->scope, &entry);
        return;
    }
    for (size_t i = 0; i < entry.count; i++)
        conf__include(line->conf, &entry.items[i], reading);
}

/* Length of the character at p, 0 if there is none.  A tab is the only control character. */
static size_t character_len(const char *p, const char *end)
{
    unsigned char c = (unsigned char)*p;

    return (c < 0x20 && c != '\t') || c == 0x7f ? 0 : utf8_len(p, (size_t)(end - p));
}

bool conf__is_clean(const char *text)
{
    const char *end = text + strlen(text);
    size_t len = 1;

    for (; text < end && len != 0; text += len)
        len = character_len(text, end);
    return len != 0;
}

static bool check_characters(struct line *line)
{
    const char *p = line->start;

    if (line->end - line->start > (ptrdiff_t)CONF_LINE_MAX) {
        conf_error(line->conf, at(line, p), "line is longer than %u bytes", CONF_LINE_MAX);
        return false;
    }
    while (p < line->end) {
        size_t len = character_len(p, line->end);

        if (*p == '\r') {
            conf_error(line->conf, at(line, p),
                       "carriage return inside a line; lines end with LF or CR LF");
            return false;
        }
        if (len == 0) {
            conf_error(line->conf, at(line, p), "byte 0x%02x is %s", (unsigned char)*p,
                       (unsigned char)*p < 0x80 ? "a control character" : "not UTF-8");
            return false;
        }
        p += len;
    }
    return true;
}

static void parse_line(struct line *line, struct conf_reading *reading)
{
    if (!check_characters(line) || at_end(line))
        return;
    if (*line->p == '[')
        parse_section(line, &reading->scope);
    else
        parse_entry(line, reading);
}

static void parse_lines(struct conf *conf, struct conf_reading *reading, const char *text,
                        size_t len)
{
    const char *end = text + len;
    struct line line = {
        .conf = conf, .origin = {.layer = CONF_FILE, .name = reading->file}, .has_comments = true};

    while (text < end) {
        const char *newline = memchr(text, '\n', (size_t)(end - text));
        const char *next = newline == NULL ? end : newline + 1;

        /* Files that were concatenated have a byte order mark at the start of any line. */
        if (end - text >= 3 && memcmp(text, "\xef\xbb\xbf", 3) == 0)
            text += 3;
        line.origin.line++;
        line.start = line.p = text;
        line.end = newline == NULL ? end : newline;
        if (line.end > line.start && line.end[-1] == '\r')
            line.end--;
        parse_line(&line, reading);
        text = next;
    }
}

void conf__parse(struct conf *conf, struct conf_reading *reading, const char *text, size_t len)
{
    const struct conf_origin whole = {.layer = CONF_FILE, .name = reading->file};
    struct buf room = {0};
    struct dkv_slice decoded = typed_decode((struct dkv_slice){text, len}, &room);

    if (decoded.len > 0 && memchr(decoded.data, '\0', decoded.len) != NULL)
        conf_error(conf, &whole, "the file has a NUL byte in it, as UTF-16 has; save it as UTF-8");
    else if (decoded.len > 0)
        parse_lines(conf, reading, decoded.data, decoded.len);
    mem_free_secret(room.data, room.len);
}
