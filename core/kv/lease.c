#include "kv/lease.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/minmax.h"
#include "base/slice.h"

enum { ENDS_WHEN_EMPTY = 1 };

static struct dkv_slice key_with_id(uint8_t *to, const char *prefix, uint64_t id)
{
    memcpy(to, prefix, KV_OWN_PREFIX_BYTES);
    put_u64(to + KV_OWN_PREFIX_BYTES, __builtin_bswap64(id));
    return (struct dkv_slice){to, KV_LEASE_KEY_BYTES};
}

static uint64_t id_of(struct dkv_slice key)
{
    return __builtin_bswap64(get_u64((const uint8_t *)key.data + KV_OWN_PREFIX_BYTES));
}

struct dkv_slice kv_lease_key(uint8_t to[KV_LEASE_KEY_BYTES], uint64_t id)
{
    return key_with_id(to, KV_LEASE_PREFIX, id);
}

struct dkv_slice kv_attachment_key(uint8_t *to, uint64_t id, struct dkv_slice key)
{
    dkv_assert(key.len <= KV_KEY_BYTES_MAX);
    (void)key_with_id(to, KV_ATTACHMENT_PREFIX, id);
    if (key.len > 0)
        memcpy(to + KV_LEASE_KEY_BYTES, key.data, key.len);
    return (struct dkv_slice){to, KV_LEASE_KEY_BYTES + key.len};
}

struct dkv_slice kv_lease_encode(uint8_t to[KV_LEASE_VALUE_BYTES_MAX], const struct kv_lease *lease)
{
    dkv_assert(lease->owner.len <= KV_OWNER_BYTES_MAX);
    put_u64(to, lease->ttl_ms);
    put_u64(to + 8, lease->deadline_ms);
    to[16] = lease->ends_when_empty ? ENDS_WHEN_EMPTY : 0;
    to[17] = (uint8_t)lease->owner.len;
    if (lease->owner.len > 0)
        memcpy(to + 18, lease->owner.data, lease->owner.len);
    return (struct dkv_slice){to, 18 + lease->owner.len};
}

int kv_lease_decode(struct dkv_slice key, struct dkv_slice value, struct kv_lease *lease_out)
{
    struct decoder d;
    uint8_t flags;

    if (!kv_key_has_own_prefix(key, KV_LEASE_PREFIX))
        return DKV_ENOENT;
    if (key.len != KV_LEASE_KEY_BYTES)
        return DKV_ECORRUPT;
    d = decoder_of(value.data, value.len);
    lease_out->id = id_of(key);
    lease_out->ttl_ms = decoder_u64(&d);
    lease_out->deadline_ms = decoder_u64(&d);
    flags = decoder_u8(&d);
    lease_out->ends_when_empty = flags == ENDS_WHEN_EMPTY;
    lease_out->use = lease_out->ends_when_empty ? KV_LEASE_UNKNOWN : KV_LEASE_HELD;
    lease_out->owner.len = decoder_u8(&d);
    lease_out->owner.data = decoder_bytes(&d, lease_out->owner.len);
    if (d.failed || decoder_left(&d) != 0 || flags > ENDS_WHEN_EMPTY || lease_out->id == 0)
        return DKV_ECORRUPT;
    return kv_ttl_is_valid(lease_out->ttl_ms) && lease_out->deadline_ms != 0 ? DKV_OK
                                                                             : DKV_ECORRUPT;
}

int kv_attachment_decode(struct dkv_slice key, struct dkv_slice value,
                         struct kv_attachment *attachment_out)
{
    if (!kv_key_has_own_prefix(key, KV_ATTACHMENT_PREFIX))
        return DKV_ENOENT;
    if (key.len <= KV_LEASE_KEY_BYTES || key.len > KV_ATTACHMENT_KEY_BYTES_MAX ||
        value.len != sizeof(uint32_t))
        return DKV_ECORRUPT;
    *attachment_out = (struct kv_attachment){
        .lease = id_of(key),
        .key = {(const uint8_t *)key.data + KV_LEASE_KEY_BYTES, key.len - KV_LEASE_KEY_BYTES},
        .size = get_u32(value.data),
    };
    return attachment_out->lease == 0 || kv_key_is_own(attachment_out->key) ? DKV_ECORRUPT : DKV_OK;
}

bool kv_lease_allows(struct dkv_slice owner, struct dkv_slice caller, bool is_admin)
{
    return is_admin || owner.len == 0 ||
           (owner.len == caller.len && memcmp(owner.data, caller.data, owner.len) == 0);
}

uint64_t kv_lease_left_ms(struct kv_lease lease, uint64_t clock_ms, struct kv_renewal_ages ages)
{
    uint64_t ttl_ms = lease.ttl_ms <= KV_MEMORY_TTL_MAX_MS ? lease.ttl_ms : 0;
    uint64_t known_end_ms = clock_ms + ttl_ms - min_u64(ttl_ms, ages.known_ms);
    uint64_t lost_end_ms = min_u64(clock_ms + ttl_ms - min_u64(ttl_ms, ages.lost_ms),
                                   lease.deadline_ms + KV_OVERDUE_MAX_MS(ttl_ms) + ttl_ms);

    return max_u64(lease.deadline_ms, max_u64(known_end_ms, lost_end_ms)) - clock_ms;
}

/* etcd's lease ids are signed. */
bool kv_lock_strip_lease(struct dkv_slice *key, uint64_t lease)
{
    bool is_negative = lease > INT64_MAX;
    char suffix[sizeof("/-ffffffffffffffff")];

    (void)snprintf(suffix, sizeof(suffix), "/%s%" PRIx64, is_negative ? "-" : "",
                   is_negative ? UINT64_MAX - lease + 1 : lease);
    return slice_strip_suffix(key, suffix);
}

enum kv_lock_verdict kv_lock_verdict(struct dkv_slice key, const struct kv_record *record,
                                     uint64_t marks_since)
{
    dkv_assert(record->lease != 0);
    if (record->is_lock || kv_lock_strip_lease(&key, record->lease))
        return KV_LOCK_YES;
    return marks_since != 0 && record->create_revision >= marks_since ? KV_LOCK_NO
                                                                      : KV_LOCK_UNKNOWN;
}
