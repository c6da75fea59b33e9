/* Compares the reader and the writer of large JSON with jansson, for a fuzz target and a property
 * test.  Each function returns what differs, or NULL. */
#ifndef FUZZ_JSON_ORACLE_H
#define FUZZ_JSON_ORACLE_H

#include <stdbool.h>
#include <stdlib.h>
#include <string.h>

#include "api/json_large.h"
#include "base/json_scan.h"
#include "base/text.h"

/* Up to this length, json_large_load has jansson's own errors. */
enum { ORACLE_EXACT_BYTES = 16 << 10 };

/* json_equal would ignore the order of members. */
static inline bool oracle_is_same_tree(const json_t *one, const json_t *other)
{
    char *first = json_dumps(one, JSON_ENCODE_ANY), *second = json_dumps(other, JSON_ENCODE_ANY);
    bool is_same = first != NULL && second != NULL && strcmp(first, second) == 0;

    free(first);
    free(second);
    return is_same;
}

static inline bool oracle_is_same_error(const json_error_t *one, const json_error_t *other)
{
    return one->line == other->line && one->column == other->column &&
           one->position == other->position && strcmp(one->text, other->text) == 0 &&
           json_error_code(one) == json_error_code(other);
}

static inline const char *oracle_check_writer(const json_t *json)
{
    char *text = json_dumps(json, JSON_COMPACT | JSON_ENCODE_ANY | JSON_REAL_PRECISION(9));
    struct buf theirs = {0}, ours = {0};
    bool is_same;

    text_add_json_line(&theirs, text, strlen(text));
    json_large_add_compact(&ours, json);
    is_same = ours.len == theirs.len && memcmp(ours.data, theirs.data, ours.len) == 0;
    free(text);
    buf_fini(&theirs);
    buf_fini(&ours);
    return is_same ? NULL : "the written text";
}

/* Takes `ours`, which was read with these flags.  A NULL error is not compared. */
static inline const char *oracle_check_result(struct dkv_slice text, size_t flags, json_t *ours,
                                              const json_error_t *our_error)
{
    json_error_t error;
    json_t *theirs = json_loadb(text.data, text.len, flags | JSON_ALLOW_NUL, &error);
    const char *difference = NULL;

    if ((ours == NULL) != (theirs == NULL))
        difference = "whether the text is valid";
    else if (ours != NULL)
        difference = oracle_is_same_tree(ours, theirs) ? oracle_check_writer(ours) : "the tree";
    else if (our_error != NULL && !oracle_is_same_error(our_error, &error))
        difference = "the error";
    json_decref(ours);
    json_decref(theirs);
    return difference;
}

static inline bool oracle_is_same_string(const json_t *string, const struct buf *bytes)
{
    return json_is_string(string) && json_string_length(string) == bytes->len &&
           (bytes->len == 0 || memcmp(json_string_value(string), bytes->data, bytes->len) == 0);
}

/* The text begins with a quote.  After an error the readers ask jansson, which would hide that they
 * have refused a valid string, so this calls their decoder. */
static inline const char *oracle_check_decoding(struct dkv_slice text)
{
    json_t *theirs = json_loadb(text.data, text.len,
                                JSON_DECODE_ANY | JSON_ALLOW_NUL | JSON_DISABLE_EOF_CHECK, NULL);
    struct buf ours = {0};
    size_t stop = json_scan_decode_string(&ours, text, 1);
    bool is_valid = stop < text.len && ((const char *)text.data)[stop] == '"';
    bool is_same = is_valid ? oracle_is_same_string(theirs, &ours) : theirs == NULL;

    json_decref(theirs);
    buf_fini(&ours);
    return is_same ? NULL : "the decoded string";
}

/* Takes the text for a row of strings, whatever it is. */
static inline const char *oracle_check_skipping(struct dkv_slice text)
{
    const uint8_t *bytes = text.data;

    for (size_t at = 0; at <= text.len; at++) {
        size_t end = json_scan_skip_string(text, at);

        while (at < text.len && bytes[at] != '"')
            at += bytes[at] == '\\' ? 2 : 1;
        if (end != at)
            return "the end of a string";
    }
    return NULL;
}

/* The text has less than JSON_LARGE_REST_BYTES_MAX outside of its string values. */
static inline const char *oracle_check(struct dkv_slice text)
{
    static const size_t flags[] = {0, JSON_DECODE_ANY,
                                   JSON_REJECT_DUPLICATES | JSON_DECODE_INT_AS_REAL};
    json_error_t error = {0};
    json_t *json = NULL;
    const char *difference;

    if ((json_large_load(text, &json, &error) == DKV_OK) != (json != NULL))
        return "the status";
    difference = oracle_check_result(text, JSON_DECODE_ANY | JSON_REJECT_DUPLICATES, json,
                                     text.len <= ORACLE_EXACT_BYTES ? &error : NULL);
    for (size_t i = 0; i < sizeof(flags) / sizeof(flags[0]) && difference == NULL; i++) {
        json = json_large_parse(text, flags[i], &error);
        difference = oracle_check_result(text, flags[i], json, &error);
    }
    return difference != NULL ? difference : oracle_check_skipping(text);
}

#endif
