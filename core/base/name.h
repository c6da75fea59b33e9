/* Names of nodes and tokens.  They stand in paths, lists and files without quotes.  Any thread. */
#ifndef BASE_NAME_H
#define BASE_NAME_H

#include <stdbool.h>
#include <string.h>

#include "dkv/types.h"

static inline bool name_allows(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '.' ||
           c == '-' || c == '_';
}

/* Whether it is 1 to `most` letters, digits, dots, dashes and underscores. */
static inline bool name_is_valid(struct dkv_slice text, size_t most)
{
    const char *bytes = text.data;

    for (size_t i = 0; i < text.len; i++) {
        if (!name_allows(bytes[i]))
            return false;
    }
    return text.len > 0 && text.len <= most;
}

/* The position of the text in a list that ends with NULL, or -1. */
static inline int name_find(const char *const *names, const char *text)
{
    for (int i = 0; names[i] != NULL; i++) {
        if (strcmp(names[i], text) == 0)
            return i;
    }
    return -1;
}

#endif
