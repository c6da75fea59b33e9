#include "cli/import/reader.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/text.h"
#include "base/assert.h"
#include "base/mem.h"
#include "cli/fields.h"
#include "cli/import/advice.h"
#include "cli/import/file_name.h"
#include "cli/term/escape.h"
#include "conf/units.h"

enum { SHOWN_KEY_MAX = 200 };

const char *import_format_name(enum import_format format)
{
    static const char *const names[] = {"empty", "dkv", "csv",  "consul",
                                        "etcd",  "env", "json", "properties"};

    dkv_assert(format <= IMPORT_PROPERTIES);
    return names[format];
}

bool import_blame_key(struct import_reader *reader, struct dkv_slice key)
{
    struct buf shown = {0};

    escape_line(&shown, key);
    source_extend_error(&reader->source, " (key \"%.*s%s\")", SHOWN_KEY_MAX, buf_to_text(&shown),
                        shown.len > SHOWN_KEY_MAX ? "..." : "");
    buf_fini(&shown);
    return false;
}

void import_warn(struct import_reader *reader, enum import_loss loss, uint64_t line,
                 const char *format, ...)
{
    char *warning = reader->warnings[loss];
    va_list arguments;
    size_t len;

    dkv_assert(loss < IMPORT_LOSS_COUNT);
    if (warning[0] != '\0')
        return;
    len = (size_t)snprintf(warning, IMPORT_WARNING_SIZE, "line %" PRIu64 ": ", line);
    va_start(arguments, format);
    vsnprintf(warning + len, IMPORT_WARNING_SIZE - len, format, arguments);
    va_end(arguments);
}

bool import_decode_base64(struct import_reader *reader, struct dkv_slice text, const char *what,
                          uint64_t line, struct buf *to)
{
    buf_reset(to);
    /* Padding is required, because most short words are valid base64 without it. */
    if (text.len % 4 == 0 && text_decode_base64(to, text.data, text.len))
        return true;
    return source_fail(&reader->source, line, "%s is not base64", what);
}

bool import_deliver(struct import_reader *reader, struct dkv_slice key, bool was_base64,
                    struct dkv_slice value, uint64_t line)
{
    struct source *source = &reader->source;
    const uint8_t *bytes = key.data, *control = slice_find_control(key);

    if (source_has_failed(source))
        return false;
    if (key.len == 0 && !(reader->format == IMPORT_JSON && reader->has_prefix))
        return source_fail(source, line, "the key is empty");
    if (key.len > IMPORT_KEY_MAX)
        return source_fail(source, line, "the key has %zu bytes; no cluster takes more than %d",
                           key.len, IMPORT_KEY_MAX);
    if (value.len > IMPORT_VALUE_MAX)
        return source_fail(source, line, "the value has %zu bytes; no cluster takes more than %d",
                           value.len, IMPORT_VALUE_MAX);
    if (key.len > 0 && bytes[0] == 0)
        return source_fail(source, line, "the key begins with a zero byte, which dkv reserves");
    if (control != NULL && !was_base64)
        return source_fail(
            source, line,
            "the key has the control character 0x%02x; if that is meant, use key_b64%s", *control,
            reader->format >= IMPORT_ENV ? " in JSON Lines" : "");
    reader->count++;
    return reader->on_record(reader, key, value, line);
}

bool import_set_ttl(struct import_reader *reader, struct dkv_slice text, uint64_t line)
{
    struct buf copy = {0};
    const char *wrong;

    reader->ttl_ms = 0;
    if (text.len == 0)
        return true;
    buf_add(&copy, text.data, text.len);
    wrong = strlen(buf_to_text(&copy)) == text.len
                ? units_parse_ttl(buf_to_text(&copy), &reader->ttl_ms)
                : "has a zero byte";
    buf_fini(&copy);
    return wrong == NULL || source_fail(&reader->source, line,
                                        "the ttl %s; for a permanent key, leave it empty", wrong);
}

void import_mention(struct import_reader *reader, struct dkv_slice name)
{
    if (reader->on_mention != NULL && name.len > 0)
        reader->on_mention(reader, name);
}

/* --- the format --- */

bool import_begins_section(struct dkv_slice text)
{
    const uint8_t *bytes = text.data;

    return text.len > 1 && bytes[0] == '[' && (isalpha(bytes[1]) || bytes[1] == '[');
}

/* The length of the white space or the comment of JSON with which the text begins, or 0. */
static size_t blank_len(struct dkv_slice text)
{
    const char *bytes = text.data;
    size_t len = 0;

    if (slice_begins_with(text, "/*")) {
        const char *end = memmem(bytes + 2, text.len - 2, "*/", 2);

        return end != NULL ? (size_t)(end + 2 - bytes) : text.len;
    }
    if (!slice_begins_with(text, "//"))
        return bytes[0] == ' ' || bytes[0] == '\t' || bytes[0] == '\r' || bytes[0] == '\n';
    while (len < text.len && bytes[len] != '\r' && bytes[len] != '\n')
        len++;
    return len;
}

/* The next byte outside of white space and comments, or EOF; *at moves past it. */
static int next_visible(const struct source *source, size_t *at)
{
    while (*at < source->len) {
        size_t len = blank_len((struct dkv_slice){source->text + *at, source->len - *at});

        if (len == 0)
            return source->text[(*at)++];
        *at += len;
    }
    return EOF;
}

/* The text after the white space, and after comments of JSON or with #. */
static struct dkv_slice after_comments(const struct source *source)
{
    size_t at = 0;
    int c;

    while ((c = next_visible(source, &at)) == '#') {
        while (at < source->len && source->text[at] != '\n' && source->text[at] != '\r')
            at++;
    }
    at -= c != EOF;
    return (struct dkv_slice){source->text + at, source->len - at};
}

/* JSON has no comments with #, but its reader explains that best. */
static bool begins_with_bracket(const struct source *source)
{
    struct dkv_slice text = after_comments(source);

    return slice_begins_with(text, "{") ||
           (slice_begins_with(text, "[") && !import_begins_section(text));
}

/* The title above a table may begin with a bracket or a comment too. */
static bool is_json(const struct source *source)
{
    size_t at = 0;
    int first = next_visible(source, &at), second = next_visible(source, &at);

    if (first != EOF && !begins_with_bracket(source))
        return false;
    return (first != '#' && (second == '"' || second == '{')) || !import_csv_has_header(source);
}

/* IMPORT_AUTO stands for JSON records, whose reader tells their formats apart. */
static enum import_format recognize_json(struct source *source, const char **advice_out)
{
    static const char json_advice[] = "if the file is one object of settings, add --format json";
    static const char response_advice[] =
        "this looks like a server's response; if it has settings, add --format json";
    size_t at = 0;
    int first = next_visible(source, &at);

    /* A comment that does not end within the window may still precede an object. */
    if (first != '{' && (first != EOF || memchr(source->text, '/', source->len) == NULL))
        return IMPORT_AUTO;
    if (import_json_is_error(source)) {
        *advice_out = response_advice;
        return IMPORT_AUTO;
    }
    if (!import_json_has_records(source))
        return IMPORT_JSON;
    *advice_out = json_advice;
    return IMPORT_AUTO;
}

/* The formats of records and tables come first, so that env and json take no file from them. */
static enum import_format recognize(struct source *source, const char **advice_out)
{
    if (import_env_is_recognized(source))
        return import_csv_has_header(source) ? IMPORT_CSV : IMPORT_ENV;
    return is_json(source) ? recognize_json(source, advice_out) : IMPORT_CSV;
}

bool import_is_recognized_as(FILE *file, enum import_format format)
{
    struct source *source = xcalloc(1, sizeof(*source));
    const char *advice;
    bool is_recognized = source_open(source, file, NULL) &&
                         (source->len == 0 || recognize(source, &advice) == format);

    source_close(source);
    free(source);
    return is_recognized;
}

static bool choose_by_content(struct import_reader *reader)
{
    struct source *source = &reader->source;

    reader->is_guessed = true;
    reader->format = recognize(source, &reader->advice);
    if (reader->format == IMPORT_CSV && import_env_is_recognized(source))
        return source_fail_advising(
            source, 1,
            "this is NAME=VALUE or a comment, but the file has the header of a "
            "table too; add --format env or --format csv");
    return reader->format != IMPORT_CSV || import_csv_has_header(source) ||
           advice_refuse_unknown(reader);
}

/* Many lines are valid in several formats with different values, so the name comes first. */
static bool choose_format(struct import_reader *reader)
{
    switch (import_kind_of_name(reader->path)) {
    case FILE_ENV:
        reader->format = IMPORT_ENV;
        return true;
    case FILE_PROPERTIES:
        reader->format = IMPORT_PROPERTIES;
        return true;
    case FILE_TABLE:
        reader->format = IMPORT_CSV;
        return import_csv_has_header(&reader->source) || advice_refuse_unknown(reader);
    case FILE_JSON:
        reader->format = recognize_json(&reader->source, &reader->advice);
        return true;
    case FILE_STRUCTURED:
        return source_fail(
            &reader->source, 0,
            "dkvctl does not split TOML, YAML, INI or HCL into keys; " IMPORT_DIRECTORY_ADVICE);
    case FILE_CONF:
    case FILE_UNKNOWN:
        break;
    }
    return choose_by_content(reader);
}

/* --- the file --- */

static bool read_records(struct import_reader *reader)
{
    switch (reader->format) {
    case IMPORT_CSV:
        return import_csv(reader);
    case IMPORT_ENV:
        return import_env(reader);
    case IMPORT_JSON:
        return import_json_tree(reader);
    case IMPORT_PROPERTIES:
        return import_properties(reader);
    default:
        return import_json(reader);
    }
}

bool import_read(struct import_reader *reader, FILE *file)
{
    struct source *source = &reader->source;
    bool is_good = source_open(source, file, reader->encoding);
    bool suits_directory = is_good && advice_suits_directory(reader);

    if (is_good && source->len >= 3 && memcmp(source->text, "```", 3) == 0)
        is_good =
            source_fail(source, 1, "this is a Markdown fence; remove it and the one at the end");
    if (is_good && reader->format == IMPORT_AUTO)
        is_good = choose_format(reader);
    suits_directory &= is_good;
    if (is_good)
        is_good = read_records(reader);
    /* A JSON record settles the format. */
    if (reader->count + reader->leased > 0)
        reader->advice = NULL;
    if (source_has_failed(source) && reader->advice != NULL) {
        source_extend_error(source, "; %s", reader->advice);
        source->advises_flag = true;
    }
    if (source_has_failed(source) && suits_directory)
        source_extend_error(source, "; " IMPORT_DIRECTORY_ADVICE);
    source_close(source);
    dkv_assert(is_good || source_has_failed(source));
    return !source_has_failed(source);
}
