#include "value.h"

#include <string.h>

#include "common/xxh3.h"

/* Smaller values are hashed in the time that a cache miss in the table takes. */
enum { LARGE_BYTES = 1024 };

static uint64_t key_digest(struct dkv_slice key)
{
    return XXH3_64bits(key.data, key.len);
}

/* The table of verified heads is set-associative.  The top bits of an entry depend on the key alone,
 * so that a new value takes the place of the old one.  A race loses an entry, which is harmless. */
enum { WAYS = 8, TAG_SHIFT = 52 };

static _Atomic uint64_t *known_set(const struct env *env, uint64_t digest)
{
    return &env->known_keys[digest % (ENV_KNOWN_WORDS / WAYS) * WAYS];
}

static uint64_t known_entry(uint64_t digest, struct dkv_slice stored)
{
    uint64_t hash =
        XXH3_64bits_withSeed(stored.data, VALUE_HEADER + DKV_VALUE_HEAD_BYTES, digest + stored.len);

    return digest ^ (hash >> (64 - TAG_SHIFT));
}

static void remember(const struct env *env, uint64_t digest, struct dkv_slice stored)
{
    static _Thread_local unsigned evictions;
    _Atomic uint64_t *set = known_set(env, digest);
    uint64_t entry;
    unsigned way;

    if (stored.len < VALUE_HEADER + LARGE_BYTES)
        return;
    entry = known_entry(digest, stored);
    for (way = 0; way < WAYS; way++) {
        uint64_t found = atomic_load_explicit(&set[way], memory_order_relaxed);

        /* Not writing keeps the cache line shared between the threads that read a hot key. */
        if (found == entry)
            return;
        if (found == 0 || found >> TAG_SHIFT == entry >> TAG_SHIFT)
            break;
    }
    if (way == WAYS)
        way = evictions++ % WAYS;
    atomic_store_explicit(&set[way], entry, memory_order_relaxed);
}

void value_seal(const struct env *env, void *stored, struct dkv_slice key, struct dkv_slice value)
{
    uint64_t digest = key_digest(key);
    uint64_t checksum = XXH3_64bits_withSeed(value.data, value.len, digest);

    memcpy(stored, &checksum, sizeof(checksum));
    if (value.len != 0)
        memcpy((char *)stored + VALUE_HEADER, value.data, value.len);
    remember(env, digest, (struct dkv_slice){stored, VALUE_HEADER + value.len});
}

bool value_is_intact(const struct env *env, struct dkv_slice key, struct dkv_slice stored)
{
    struct dkv_slice value;
    uint64_t digest, checksum;

    if (stored.len < VALUE_HEADER || stored.len > ENV_VALUE_MAX + VALUE_HEADER)
        return false;
    value = value_of(stored);
    digest = key_digest(key);
    checksum = XXH3_64bits_withSeed(value.data, value.len, digest);
    if (memcmp(&checksum, stored.data, sizeof(checksum)) != 0)
        return false;
    if (env != NULL)
        remember(env, digest, stored);
    return true;
}

bool value_key_is_known(const struct env *env, struct dkv_slice key, struct dkv_slice stored)
{
    uint64_t digest, entry;

    if (stored.len < VALUE_HEADER + LARGE_BYTES)
        return false;
    digest = key_digest(key);
    entry = known_entry(digest, stored);
    for (unsigned way = 0; way < WAYS; way++) {
        if (atomic_load_explicit(known_set(env, digest) + way, memory_order_relaxed) == entry)
            return true;
    }
    return false;
}
