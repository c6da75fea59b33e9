/* Slices of C strings, and comparisons with them.  Pure functions; any thread. */
#ifndef BASE_SLICE_H
#define BASE_SLICE_H

#include <stdbool.h>
#include <string.h>

#include "dkv/types.h"

static inline struct dkv_slice slice_of(const char *text)
{
    return (struct dkv_slice){text, strlen(text)};
}

static inline bool slice_begins_with(struct dkv_slice bytes, const char *text)
{
    size_t len = strlen(text);

    return len == 0 || (bytes.len >= len && memcmp(bytes.data, text, len) == 0);
}

static inline bool slice_is(struct dkv_slice bytes, const char *text)
{
    return bytes.len == strlen(text) && slice_begins_with(bytes, text);
}

/* False if the text is NULL. */
static inline bool text_is(const char *text, const char *other)
{
    return text != NULL && strcmp(text, other) == 0;
}

/* Moves past the prefix, if the text begins with it. */
static inline bool text_skip(const char **at, const char *prefix)
{
    if (strncmp(*at, prefix, strlen(prefix)) != 0)
        return false;
    *at += strlen(prefix);
    return true;
}

/* Removes the suffix, if it is there and something stands before it. */
static inline bool slice_strip_suffix(struct dkv_slice *bytes, const char *suffix)
{
    size_t len = strlen(suffix);

    if (bytes->len <= len || memcmp((const char *)bytes->data + bytes->len - len, suffix, len) != 0)
        return false;
    bytes->len -= len;
    return true;
}

/* The first byte below 0x20, or 0x7f; NULL if there is none. */
static inline const uint8_t *slice_find_control(struct dkv_slice bytes)
{
    const uint8_t *data = bytes.data;

    for (size_t i = 0; i < bytes.len; i++) {
        if (data[i] < 0x20 || data[i] == 0x7f)
            return data + i;
    }
    return NULL;
}

#endif
