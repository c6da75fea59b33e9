/* Any bytes as a .env or .properties file, as one JSON object, as the revisions of an undo, and as
 * keys and values to export.  A refusal says why, jansson agrees on what is JSON, and what is
 * exported reads back the same. */
#include <endian.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/text.h"
#include "cli/export/env.h"
#include "cli/export/json_tree.h"
#include "cli/fields.h"
#include "cli/import/reader.h"
#include "cli/plan/revisions.h"

enum { PARTS_MAX = 16 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void add_record(struct buf *records, struct dkv_slice key, struct dkv_slice value)
{
    buf_add_u32(records, (uint32_t)key.len);
    buf_add(records, key.data, key.len);
    buf_add_u32(records, (uint32_t)value.len);
    buf_add(records, value.data, value.len);
}

static bool on_record(struct import_reader *reader, struct dkv_slice key, struct dkv_slice value,
                      uint64_t line)
{
    dkv_assert(key.len <= IMPORT_KEY_MAX && line >= 1 && line <= reader->source.line);
    if (reader->format >= IMPORT_ENV)
        dkv_assert(text_is_utf8(key.data, key.len) && text_is_utf8(value.data, value.len));
    add_record(reader->context, key, value);
    return true;
}

/* The format that the text was read as, or IMPORT_AUTO if it was refused. */
static enum import_format read_as(enum import_format format, struct buf *text, struct buf *records)
{
    /* Under ASan, allocating it takes longer than reading most inputs. */
    static struct import_reader reader;
    FILE *file = fmemopen(text->data, text->len, "r");
    bool is_good;

    dkv_assert(file != NULL);
    buf_reset(records);
    reader = (struct import_reader){
        .format = format, .has_prefix = true, .on_record = on_record, .context = records};
    is_good = import_read(&reader, file);
    dkv_assert(is_good == (reader.source.error[0] == '\0'));
    dkv_assert(fclose(file) == 0);
    return is_good ? reader.format : IMPORT_AUTO;
}

static void expect_records(enum import_format format, struct buf *text, const struct buf *wanted)
{
    struct buf found = {0};

    dkv_assert(read_as(format, text, &found) == format);
    dkv_assert(found.len == wanted->len);
    dkv_assert(found.len == 0 || memcmp(found.data, wanted->data, found.len) == 0);
    buf_fini(&found);
}

/* Overwrites the comments and trailing commas of settings that were accepted. */
static void make_strict(char *at)
{
    for (char *comma = NULL; *at != '\0'; at++) {
        if (*at == '/') {
            const char *end = at[1] == '*' ? strstr(at + 2, "*/") : at + strcspn(at, "\r\n");

            dkv_assert(end != NULL);
            memset(at, ' ', (size_t)(end - at) + (at[1] == '*' ? 2 : 0));
        }
        if (comma != NULL && (*at == ']' || *at == '}'))
            *comma = ' ';
        if (strchr(" \t\r\n", *at) == NULL)
            comma = *at == ',' ? at : NULL;
        if (*at == '"') {
            for (at++; *at != '"'; at++)
                at += *at == '\\';
        }
    }
}

/* jansson takes no other encoding, and refuses some JSON that is valid. */
static void expect_json(const struct buf *text)
{
    json_error_t error;
    json_t *json;

    if (text->data[0] != '{' || memchr(text->data, '\0', text->len) != NULL)
        return;
    json = json_loadb((const char *)text->data, text->len, JSON_ALLOW_NUL, &error);
    dkv_assert(json != NULL || json_error_code(&error) == json_error_numeric_overflow ||
               json_error_code(&error) == json_error_null_byte_in_key ||
               json_error_code(&error) == json_error_stack_overflow);
    json_decref(json);
}

static void check_import(struct buf *text)
{
    struct buf records = {0};
    enum import_format recognized = read_as(IMPORT_AUTO, text, &records);

    if (recognized == IMPORT_ENV || recognized == IMPORT_JSON)
        expect_records(recognized, text, &records);
    if (recognized != IMPORT_ENV)
        read_as(IMPORT_ENV, text, &records);
    if (recognized == IMPORT_JSON || read_as(IMPORT_JSON, text, &records) == IMPORT_JSON) {
        if (strlen(buf_to_text(text)) == text->len && text->data[0] == '{')
            make_strict((char *)text->data);
        expect_json(text);
    }
    buf_fini(&records);
}

/* Every ASCII character is escaped, so that none has a meaning. */
static void add_properties_text(struct buf *to, const uint8_t **at)
{
    uint32_t len;

    memcpy(&len, *at, sizeof(len));
    len = le32toh(len);
    for (*at += sizeof(len); len > 0; len--, (*at)++) {
        if (**at < 0x80)
            buf_addf(to, "\\u%04X", **at);
        else
            buf_add_u8(to, **at);
    }
}

static void check_properties(struct buf *text)
{
    struct buf records = {0}, escaped = {0};

    if (read_as(IMPORT_PROPERTIES, text, &records) == IMPORT_PROPERTIES && records.len > 0) {
        /* Without it, a first key that begins with U+FEFF would lose that. */
        buf_add_text(&escaped, "#\n");
        for (const uint8_t *at = records.data; at < records.data + records.len;) {
            add_properties_text(&escaped, &at);
            buf_add_text(&escaped, " \\\r\n : ");
            add_properties_text(&escaped, &at);
            buf_add_text(&escaped, "\n");
        }
        expect_records(IMPORT_PROPERTIES, &escaped, &records);
    }
    buf_fini(&records);
    buf_fini(&escaped);
}

static int compare_parts(const void *one, const void *other)
{
    const struct dkv_slice *a = one, *b = other;
    int order = memcmp(a->data, b->data, a->len < b->len ? a->len : b->len);

    return order != 0 ? order : (a->len > b->len) - (a->len < b->len);
}

/* The parts between bars, in byte order. */
static size_t split(const uint8_t *data, size_t size, struct dkv_slice parts_out[PARTS_MAX])
{
    size_t count = 0;

    for (size_t begin = 0, end = 0; end <= size && count < PARTS_MAX; end++) {
        if (end == size || data[end] == '|') {
            parts_out[count++] = (struct dkv_slice){data + begin, end - begin};
            begin = end + 1;
        }
    }
    qsort(parts_out, count, sizeof(*parts_out), compare_parts);
    return count;
}

static void check_env_export(const struct dkv_slice *parts, size_t count)
{
    struct buf text = {0}, records = {0};

    for (size_t i = 0; i < count; i++) {
        if (export_env_add(&text, parts[i], slice_of("1")) == NULL)
            add_record(&records, parts[i], slice_of("1"));
        if (export_env_add(&text, slice_of("A"), parts[i]) == NULL)
            add_record(&records, slice_of("A"), parts[i]);
    }
    if (text.len > 0)
        expect_records(IMPORT_ENV, &text, &records);
    buf_fini(&text);
    buf_fini(&records);
}

static void check_json_export(const struct dkv_slice *parts, size_t count, bool is_typed)
{
    struct buf text = {0}, records = {0};
    struct export_tree tree = {.is_typed = is_typed};
    size_t blamed_len;

    for (size_t i = 0; i < count; i++) {
        struct dkv_slice value = parts[count - 1 - i];
        bool is_new = i == 0 || compare_parts(&parts[i - 1], &parts[i]) != 0;

        if (is_new && export_tree_add(&tree, &text, parts[i], value, &blamed_len) == NULL)
            add_record(&records, parts[i], value);
    }
    export_tree_end(&tree, &text);
    if (is_typed)
        expect_json(&text);
    else
        expect_records(IMPORT_JSON, &text, &records);
    export_tree_fini(&tree);
    buf_fini(&text);
    buf_fini(&records);
}

static void check_revisions(const char *text)
{
    struct revisions set = {0}, again = {0};
    struct buf formatted = {0};

    if (revisions_parse(text, 0, &set)) {
        revisions_format(&set, &formatted);
        dkv_assert(revisions_parse(buf_to_text(&formatted), 0, &again));
        dkv_assert(again.spans.count == set.spans.count && !revisions_has(&again, 0));
        for (uint32_t i = 0; i < set.spans.count; i++)
            dkv_assert(revisions_has(&again, set.spans.at[i].last));
    }
    revisions_fini(&set);
    revisions_fini(&again);
    buf_fini(&formatted);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dkv_slice parts[PARTS_MAX];
    struct buf text = {0};
    size_t count;

    if (size == 0)
        return 0;
    buf_add(&text, data, size);
    check_revisions(buf_to_text(&text));
    check_properties(&text);
    check_import(&text);
    buf_fini(&text);
    count = split(data, size < IMPORT_KEY_MAX ? size : IMPORT_KEY_MAX, parts);
    check_env_export(parts, count);
    check_json_export(parts, count, false);
    check_json_export(parts, count, true);
    return 0;
}
