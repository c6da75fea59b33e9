/* Arrays that grow at their end. A zeroed one is empty, and its owner frees `at`. */
#ifndef BASE_ARRAY_H
#define BASE_ARRAY_H

#include <stdint.h>

#include "base/assert.h"
#include "base/mem.h"

#define ARRAY(type)                                                                                \
    struct {                                                                                       \
        type *at;                                                                                  \
        uint32_t count, cap;                                                                       \
    }

/* The value must not point into the array, which may move. */
#define ARRAY_PUSH(array, ...)                                                                     \
    do {                                                                                           \
        size_t item_size = sizeof((array)->at[0]); /* NOLINT(bugprone-sizeof-expression) */        \
        (array)->at = array_reserve((array)->at, (array)->count, &(array)->cap, item_size);        \
        (array)->at[(array)->count++] = (__VA_ARGS__);                                             \
    } while (0)

/* Returns the items, with space for one after the first `count`. */
static inline void *array_reserve(void *items, size_t count, uint32_t *cap, size_t item_size)
{
    if (count < *cap)
        return items;
    dkv_assert(count == *cap && *cap <= UINT32_MAX / 2);
    *cap = *cap == 0 ? 8 : 2 * *cap;
    return xreallocarray(items, *cap, item_size);
}

#endif
