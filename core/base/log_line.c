#include "base/log_line.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

#include "base/assert.h"
#include "base/redact.h"
#include "base/slice.h"
#include "base/siphash.h"
#include "base/utf8.h"

/* Kept free for the end: ,"cut":true} and the newline. */
#define END_BYTES 16u
/* The longest that one byte becomes, in JSON: \\xNN */
#define ESCAPED_MAX    5u
#define KEY_SHOWN      8u
#define NAME_MAX_BYTES 59u
/* Kept free by a list of keys, so that it and those after it can say how many are missing. */
#define MORE_BYTES 160u

static const char *const level_labels[LOG_LEVEL_COUNT] = {"DEBUG", "INFO ", "WARN ", "ERROR",
                                                          "FATAL"};
static const char level_priorities[LOG_LEVEL_COUNT] = {'7', '6', '4', '3', '2'};

static size_t room(const struct log_line *line)
{
    return line->len_max - END_BYTES - line->len;
}

/* All of it or nothing. */
static bool put(struct log_line *line, const char *text, size_t len)
{
    if (len > room(line)) {
        line->is_cut = true;
        return false;
    }
    memcpy(line->text + line->len, text, len);
    line->len += len;
    return true;
}

static bool put_text(struct log_line *line, const char *text)
{
    return put(line, text, strlen(text));
}

static bool DKV_PRINTF(2, 3) putf(struct log_line *line, const char *fmt, ...)
{
    char text[64];
    va_list ap;
    int len;

    va_start(ap, fmt);
    len = vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    if (len < 0 || (size_t)len >= sizeof(text)) {
        line->is_cut = true;
        return false;
    }
    return put(line, text, (size_t)len);
}

/* Each request may have a line, so the usual fields avoid printf. */
static bool put_number(struct log_line *line, uint64_t number, size_t digits_min)
{
    char digits[20];
    size_t count = 0;

    for (; number > 0 || count < digits_min; number /= 10)
        digits[sizeof(digits) - ++count] = (char)('0' + number % 10);
    return put(line, digits + sizeof(digits) - count, count);
}

static bool is_plain(unsigned char c)
{
    return c >= 0x20 && c < 0x7f && c != '\\' && c != '"';
}

static void put_escaped(struct log_line *line, const char *bytes, size_t len)
{
    for (size_t i = 0; i < len; i++) {
        unsigned char c = (unsigned char)bytes[i];

        /* One byte stays for the closing quote. */
        if (room(line) < ESCAPED_MAX + 1) {
            line->is_cut = true;
            return;
        }
        if (is_plain(c))
            line->text[line->len++] = (char)c;
        else if (c == '"')
            put(line, "\\\"", 2);
        else
            putf(line, line->is_json ? "\\\\x%02x" : "\\x%02x", c);
    }
}

/* The usual text needs no escape, and so only one look at the room.  False: nothing was added. */
static bool put_quoted_if_plain(struct log_line *line, const char *bytes, size_t len)
{
    char *at = line->text + line->len;

    if (room(line) < len + ESCAPED_MAX + 2)
        return false;
    *at++ = '"';
    for (size_t i = 0; i < len; i++) {
        if (!is_plain((unsigned char)bytes[i]))
            return false;
        at[i] = bytes[i];
    }
    at[len] = '"';
    line->len += len + 2;
    return true;
}

static void put_quoted(struct log_line *line, const char *bytes, size_t len)
{
    if (put_quoted_if_plain(line, bytes, len))
        return;
    put(line, "\"", 1);
    put_escaped(line, bytes, len);
    line->text[line->len++] = '"';
}

static bool is_bare_word(struct dkv_slice word)
{
    const unsigned char *bytes = word.data;

    for (size_t i = 0; i < word.len; i++)
        if (!is_plain(bytes[i]) || bytes[i] == ' ' || bytes[i] == '=')
            return false;
    return word.len > 0;
}

static void put_string(struct log_line *line, const char *text)
{
    if (text == NULL)
        put_text(line, line->is_json ? "null" : "-");
    else if (line->is_json || !is_bare_word(slice_of(text)))
        put_quoted(line, text, strlen(text));
    else
        put_escaped(line, text, strlen(text));
}

/* Plugins and libraries quote their options in error texts, and a URL may hold a password. */
static void put_redacted(struct log_line *line, const char *text)
{
    char copy[LOG_LINE_MAX];

    if (text == NULL || strpbrk(text, ":=_") == NULL) {
        put_string(line, text);
        return;
    }
    if (snprintf(copy, sizeof(copy), "%s", text) >= (int)sizeof(copy))
        line->is_cut = true;
    redact_message(copy);
    put_string(line, copy);
}

static bool put_name(struct log_line *line, const char *name)
{
    size_t len = strlen(name);
    char *at = line->text + line->len;

    /* The value of a name that is written needs room too, if only for an empty string. */
    if (len > NAME_MAX_BYTES || room(line) < len + ESCAPED_MAX + 8) {
        line->is_cut = true;
        return false;
    }
    if (line->is_json)
        at =
            stpcpy(mempcpy(at[-1] == '{' ? stpcpy(at, "\"") : stpcpy(at, ",\""), name, len), "\":");
    else
        at = stpcpy(mempcpy(stpcpy(at, " "), name, len), "=");
    line->len = (size_t)(at - line->text);
    return true;
}

static void put_named(struct log_line *line, const char *name, const char *text)
{
    if (put_name(line, name))
        put_string(line, text);
}

static void put_time(struct log_line *line, int64_t wall_us)
{
    static _Thread_local struct {
        time_t seconds;
        char text[32];
    } last;
    time_t seconds = (time_t)(wall_us / 1000000);
    struct tm tm;

    if (seconds != last.seconds || last.text[0] == '\0') {
        last.seconds = seconds;
        gmtime_r(&seconds, &tm);
        strftime(last.text, sizeof(last.text), "%Y-%m-%dT%H:%M:%S.", &tm);
    }
    line->time_at = line->len;
    put_text(line, last.text);
    put_number(line, (uint64_t)wall_us % 1000000, 6);
    put(line, "Z", 1);
}

static void begin_json(struct log_line *line, const struct log_head *head)
{
    put_text(line, "{\"ts\":\"");
    put_time(line, head->wall_us);
    put(line, "\"", 1);
    put_named(line, "level", log_level_names[head->level]);
    put_named(line, "comp", head->comp);
    put_named(line, "msg", head->msg);
}

static void begin_text(struct log_line *line, const struct log_head *head)
{
    put_time(line, head->wall_us);
    put(line, " ", 1);
    put_text(line, level_labels[head->level]);
    put(line, " ", 1);
    put_escaped(line, head->comp, strlen(head->comp));
    put(line, ": ", 2);
    put_escaped(line, head->msg, strlen(head->msg));
}

void log_line_begin(struct log_line *line, const struct log_head *head)
{
    line->len = 0;
    line->len_max = head->is_long ? LOG_LONG_LINE_MAX : LOG_LINE_MAX;
    line->is_json = head->is_json;
    line->is_cut = false;
    line->level = head->level;
    if (head->has_priority)
        putf(line, "<%c>", level_priorities[head->level]);
    if (head->is_json)
        begin_json(line, head);
    else
        begin_text(line, head);
    put_named(line, "event", head->event);
    if (head->node != NULL)
        put_named(line, "node", head->node);
}

void log_line_begin_like(struct log_line *line, const struct log_line *model, int64_t wall_us)
{
    line->len_max = model->len_max;
    line->is_json = model->is_json;
    line->is_cut = model->is_cut;
    line->level = model->level;
    memcpy(line->text, model->text, model->len);
    /* Every time has the same length. */
    line->len = model->time_at;
    put_time(line, wall_us);
    line->len = model->len;
}

/* A hash under a key of this process tells lines about one key apart without telling the key. */
static void put_key(struct log_line *line, struct dkv_slice key, const uint64_t hash_key[2])
{
    if (line->level == LOG_DEBUG)
        put_quoted(line, key.data, key.len < KEY_SHOWN ? key.len : KEY_SHOWN);
    else
        putf(line, line->is_json ? "\"#%016" PRIx64 "\"" : "#%016" PRIx64,
             siphash13(key.data, key.len, hash_key));
}

void log_line_add(struct log_line *line, const struct log_field *field, const uint64_t hash_key[2])
{
    size_t len = line->len;
    bool fits = true;

    if (!put_name(line, field->name))
        return;
    switch (field->kind) {
    case LOG_KIND_U64:
        fits = put_number(line, field->u64, 1);
        break;
    case LOG_KIND_I64:
        fits = putf(line, "%" PRId64, field->i64);
        break;
    case LOG_KIND_MS:
        fits = put_number(line, field->u64 / 1000, 1) && put(line, ".", 1) &&
               put_number(line, field->u64 % 1000, 3);
        break;
    case LOG_KIND_STR:
        put_redacted(line, field->str);
        break;
    case LOG_KIND_KEY:
        fits = room(line) >= 64;
        if (fits)
            put_key(line, field->key, hash_key);
        line->is_cut = line->is_cut || !fits;
        break;
    case LOG_KIND_END:
        break;
    }
    if (!fits)
        line->len = len; /* a name without a value would break the line */
}

/* The length of the harmless character beyond ASCII with which the bytes begin, or 0. */
static size_t printable_len(const uint8_t *bytes, size_t left)
{
    size_t len = bytes[0] < 0x80 ? 0 : utf8_len(bytes, left);

    return len > 0 && !utf8_is_harmful(utf8_decode(bytes, len)) ? len : 0;
}

static void put_utf8(struct log_line *line, struct dkv_slice text)
{
    const uint8_t *bytes = text.data;
    size_t from = 0;

    if (!line->is_json && is_bare_word(text)) {
        put_escaped(line, text.data, text.len);
        return;
    }
    if (put_quoted_if_plain(line, text.data, text.len))
        return;
    put(line, "\"", 1);
    for (size_t i = 0, len; i<text.len; i += len> 0 ? len : 1) {
        if ((len = printable_len(bytes + i, text.len - i)) == 0)
            continue;
        put_escaped(line, (const char *)bytes + from, i - from);
        from = i + len;
        if (room(line) > len + ESCAPED_MAX)
            put(line, (const char *)bytes + i, len);
        else
            line->is_cut = true;
    }
    if (from < text.len)
        put_escaped(line, (const char *)bytes + from, text.len - from);
    line->text[line->len++] = '"';
}

void log_line_add_text(struct log_line *line, const char *name, struct dkv_slice text)
{
    if (put_name(line, name))
        put_utf8(line, text);
}

/* In JSON a list has objects such as {"key":"a"}, and in text each member is a field: read.key=a */
static bool put_member_name(struct log_line *line, const char *list, const char *name)
{
    char joined[NAME_MAX_BYTES + 1];

    if (line->is_json)
        return put_name(line, name);
    dkv_assert(strlen(list) + 1 + strlen(name) < sizeof(joined));
    strcpy(stpcpy(stpcpy(joined, list), "."), name);
    return put_name(line, joined);
}

static void begin_item(struct log_line *line)
{
    if (line->is_json)
        put_text(line, line->text[line->len - 1] == '[' ? "{" : ",{");
}

/* All of it or nothing. */
static bool put_item(struct log_line *line, const char *list, const struct log_range *range)
{
    static const char *const names[] = {
        [LOG_RANGE_KEY] = "key", [LOG_RANGE_PREFIX] = "prefix", [LOG_RANGE_BETWEEN] = "from"};
    size_t len = line->len;

    begin_item(line);
    if (put_member_name(line, list, names[range->kind]))
        put_utf8(line, range->key);
    if (range->end.len > 0 && put_member_name(line, list, "to"))
        put_utf8(line, range->end);
    if (line->is_json)
        put(line, "}", 1);
    if (room(line) >= MORE_BYTES)
        return true;
    line->len = len;
    return false;
}

void log_line_add_keys(struct log_line *line, const char *name, const struct log_keys *keys)
{
    size_t missing = keys->count, at = 0;
    struct log_range range;

    if (keys->count == 0 || (line->is_json && !(put_name(line, name) && put(line, "[", 1))))
        return;
    while (log_keys_next(keys, &at, &range) && put_item(line, name, &range))
        missing--;
    if (missing > 0) {
        begin_item(line);
        put_member_name(line, name, "more");
        put_number(line, missing, 1);
    }
    if (line->is_json)
        put_text(line, missing > 0 ? "}]" : "]");
    line->is_cut = line->is_cut || missing > 0 || keys->is_cut;
}

void log_line_end(struct log_line *line)
{
    const char *end = line->is_json ? (line->is_cut ? ",\"cut\":true}\n" : "}\n")
                                    : (line->is_cut ? " cut=true\n" : "\n");
    size_t len = strlen(end);

    memcpy(line->text + line->len, end, len + 1); /* END_BYTES were kept free */
    line->len += len;
}
