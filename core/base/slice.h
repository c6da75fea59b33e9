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

#endif
