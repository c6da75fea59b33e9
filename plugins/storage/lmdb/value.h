/* A stored value is the checksum of key and value, then the value: LMDB has no checksums. */
#ifndef LMDB_VALUE_H
#define LMDB_VALUE_H

#include "env.h"

#define VALUE_HEADER sizeof(uint64_t)

void value_seal(const struct env *env, void *stored, struct dkv_slice key, struct dkv_slice value);

bool value_is_intact(const struct env *env, struct dkv_slice key, struct dkv_slice stored);

/* True if this process has sealed or verified a large value with this key, checksum, length and head
 * (DKV_VALUE_HEAD_BYTES).  That proves them without hashing up to 16 MiB, but not the rest. */
bool value_key_is_known(const struct env *env, struct dkv_slice key, struct dkv_slice stored);

static inline struct dkv_slice value_of(struct dkv_slice stored)
{
    return (struct dkv_slice){(const char *)stored.data + VALUE_HEADER, stored.len - VALUE_HEADER};
}

#endif
