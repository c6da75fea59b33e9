#include "value.h"

#include "common/xxh3.h"

/* Smaller values are hashed in the time that a cache miss in the table takes. */
enum { LARGE_BYTES = 1024 };

static uint64_t key_digest(struct dkv_slice key)
{
    return XXH3_64bits(key.data, key.len);
}

static _Atomic uint64_t *known_slot(const struct env *env, uint64_t digest)
{
    return &env->known_keys[digest % ENV_KNOWN_KEYS];
}

static void remember(const struct env *env, uint64_t digest, uint64_t checksum, size_t size)
{
    _Atomic uint64_t *slot = known_slot(env, digest);

    /* Reading first keeps the cache line shared between the threads that read a hot key. */
    if (size >= LARGE_BYTES &&
        atomic_load_explicit(slot, memory_order_relaxed) != (digest ^ checksum))
        atomic_store_explicit(slot, digest ^ checksum, memory_order_relaxed);
}

void value_seal(const struct env *env, void *stored, struct dkv_slice key, struct dkv_slice value)
{
    uint64_t digest = key_digest(key);
    uint64_t checksum = XXH3_64bits_withSeed(value.data, value.len, digest);

    memcpy(stored, &checksum, sizeof(checksum));
    if (value.len != 0)
        memcpy((char *)stored + VALUE_HEADER, value.data, value.len);
    remember(env, digest, checksum, value.len);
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
    if (checksum != load_u64(stored.data))
        return false;
    remember(env, digest, checksum, value.len);
    return true;
}

bool value_key_is_known(const struct env *env, struct dkv_slice key, struct dkv_slice stored)
{
    uint64_t digest;

    if (stored.len < VALUE_HEADER + LARGE_BYTES)
        return false;
    digest = key_digest(key);
    return atomic_load_explicit(known_slot(env, digest), memory_order_relaxed) ==
           (digest ^ load_u64(stored.data));
}
