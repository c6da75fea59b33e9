/* The own key whose value lists the revoked certificates (trust/lines.h).  Only commands of version 5
 * write it, because release 0.4 takes a backup with this key for a damaged one. */
#ifndef KV_REVOKED_H
#define KV_REVOKED_H

#include <stdbool.h>
#include <string.h>

#include "dkv/types.h"

static inline struct dkv_slice kv_revoked_key(void)
{
    static const char key[] = "\0revoked";

    return (struct dkv_slice){key, sizeof(key) - 1};
}

static inline bool kv_key_is_revoked(struct dkv_slice key)
{
    return key.len == kv_revoked_key().len && memcmp(key.data, kv_revoked_key().data, key.len) == 0;
}

#endif
