#include "kv/record.h"

#include "base/codec.h"
#include "base/xxh3.h"

enum { RECORD_VERSION = 1, HAS_LEASE = 1 << 8, IS_LOCK = 1 << 11, IS_COMPRESSED = 1 << 12 };

void kv_record_put_header(void *to, const struct kv_record *record)
{
    uint8_t *at = to;

    /* These are the version, the flags and the two zero bytes at once. */
    put_u32(at, RECORD_VERSION | (record->lease != 0 ? HAS_LEASE : 0) |
                    (record->is_lock ? IS_LOCK : 0) | (record->plain_len != 0 ? IS_COMPRESSED : 0));
    put_u32(at + 4, record->changes);
    put_u64(at + 8, record->create_revision);
    put_u64(at + 16, record->revision);
    if (record->lease != 0)
        put_u64(at + KV_RECORD_HEADER_BYTES, record->lease);
    if (record->plain_len != 0)
        put_u32(at + kv_record_header_size(record) - sizeof(record->plain_len), record->plain_len);
}

struct dkv_slice kv_record_encode(void *to, const struct kv_record *record)
{
    kv_record_put_header(to, record);
    if (record->value.len > 0)
        memcpy((uint8_t *)to + kv_record_header_size(record), record->value.data,
               record->value.len);
    return (struct dkv_slice){to, kv_record_size(record)};
}

static int take_plain_len(struct kv_record *record)
{
    const uint8_t *at = record->value.data;

    if (record->value.len <= sizeof(record->plain_len) || get_u32(at) == 0)
        return DKV_ECORRUPT;
    record->plain_len = get_u32(at);
    record->value.data = at + sizeof(record->plain_len);
    record->value.len -= sizeof(record->plain_len);
    return kv_plain_len_is_valid(record->plain_len, record->value.len) ? DKV_OK : DKV_ECORRUPT;
}

int kv_record_decode(struct dkv_slice data, struct kv_record *record_out)
{
    const uint8_t *at = data.data;

    if (data.len < KV_RECORD_HEADER_BYTES ||
        (get_u32(at) & ~(uint32_t)(HAS_LEASE | IS_LOCK | IS_COMPRESSED)) != RECORD_VERSION)
        return DKV_ECORRUPT;
    record_out->lease = record_out->plain_len = 0;
    if (get_u32(at) & HAS_LEASE) {
        if (data.len >= KV_RECORD_HEADER_BYTES + sizeof(record_out->lease))
            record_out->lease = get_u64(at + KV_RECORD_HEADER_BYTES);
        if (record_out->lease == 0)
            return DKV_ECORRUPT;
    }
    record_out->is_expired = false;
    record_out->is_lock = (get_u32(at) & IS_LOCK) != 0;
    if (record_out->is_lock && record_out->lease == 0)
        return DKV_ECORRUPT;
    record_out->changes = get_u32(at + 4);
    record_out->create_revision = get_u64(at + 8);
    record_out->revision = get_u64(at + 16);
    record_out->value.data = at + kv_record_header_size(record_out);
    record_out->value.len = data.len - kv_record_header_size(record_out);
    return get_u32(at) & IS_COMPRESSED ? take_plain_len(record_out) : DKV_OK;
}

/* The key's hash seeds the record's, so that moving a value to another key changes the sum. */
struct kv_digest kv_digest_of(struct dkv_slice user_key, struct dkv_slice stored)
{
    XXH64_hash_t seed = XXH3_64bits(user_key.data, user_key.len);
    XXH128_hash_t hash = XXH3_128bits_withSeed(stored.data, stored.len, seed);

    return (struct kv_digest){.low = hash.low64, .high = hash.high64};
}

void kv_digest_add(struct kv_digest *sum, struct kv_digest part)
{
    uint64_t low = sum->low + part.low;

    sum->high += part.high + (low < part.low);
    sum->low = low;
}

void kv_digest_subtract(struct kv_digest *sum, struct kv_digest part)
{
    uint64_t borrow = sum->low < part.low;

    sum->low -= part.low;
    sum->high -= part.high + borrow;
}
