/* The rules of dkv/storage.h that the storage plugins share.  Pure functions; any thread. */
#ifndef COMMON_STORAGE_H
#define COMMON_STORAGE_H

#include <stdbool.h>
#include <string.h>

#include "dkv/storage.h"

/* As memcmp(), the shorter one first. */
static inline int key_compare(struct dkv_slice left, struct dkv_slice right)
{
    size_t shorter = left.len < right.len ? left.len : right.len;
    int order = shorter != 0 ? memcmp(left.data, right.data, shorter) : 0;

    return order != 0 ? order : (left.len > right.len) - (left.len < right.len);
}

static inline bool key_has_prefix(struct dkv_slice key, struct dkv_slice prefix)
{
    return key.len >= prefix.len &&
           (prefix.len == 0 || memcmp(key.data, prefix.data, prefix.len) == 0);
}

/* The first key after all that begin with the prefix; empty if there is none.  It lies in `room`,
 * which has the size of the prefix. */
static inline struct dkv_slice key_after_prefix(struct dkv_slice prefix, void *room)
{
    const unsigned char *bytes = prefix.data;
    size_t len = prefix.len;

    while (len > 0 && bytes[len - 1] == 0xff)
        len--;
    if (len > 0) {
        memcpy(room, bytes, len);
        ((unsigned char *)room)[len - 1]++;
    }
    return (struct dkv_slice){room, len};
}

/* A reverse scan begins below this key; if it is empty, with the last one.  `room` is as above. */
static inline struct dkv_slice key_above_scan(struct dkv_slice prefix, struct dkv_slice after,
                                              void *room)
{
    struct dkv_slice end = key_after_prefix(prefix, room);

    return after.len > 0 && (end.len == 0 || key_compare(after, end) < 0) ? after : end;
}

/* DKV_EINVAL or DKV_ETOOBIG for what cannot be stored. */
static inline int mutations_check(const struct dkv_mutation *mutations, size_t count,
                                  uint64_t key_max, uint64_t value_max)
{
    for (size_t i = 0; i < count; i++) {
        const struct dkv_mutation *m = &mutations[i];

        if ((m->kind != DKV_PUT && m->kind != DKV_DELETE) || m->key.len == 0)
            return DKV_EINVAL;
        if (m->key.len > key_max || (m->kind == DKV_PUT && m->value.len > value_max))
            return DKV_ETOOBIG;
    }
    return DKV_OK;
}

#endif
