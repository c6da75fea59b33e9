#include "kv/lease.h"

#include "base/assert.h"
#include "base/codec.h"
#include "base/minmax.h"

/* The last two flags need version 9, and come only with the first. */
enum { ENDS_WHEN_EMPTY = 1, ON_TTL_CLOCK = 2, ON_LEASE_CLOCK = 4 };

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

struct dkv_slice kv_queue_key(uint8_t to[KV_QUEUE_KEY_BYTES], struct kv_queued queued)
{
    (void)key_with_id(to, KV_QUEUE_PREFIX, queued.deadline_ms);
    put_u64(to + KV_LEASE_KEY_BYTES, __builtin_bswap64(queued.lease));
    return (struct dkv_slice){to, KV_QUEUE_KEY_BYTES};
}

static uint8_t flags_of(const struct kv_lease *lease)
{
    if (!lease->ends_when_empty)
        return 0;
    if (lease->clock == KV_CLOCK_UNDECIDED)
        return ENDS_WHEN_EMPTY;
    return ENDS_WHEN_EMPTY | (lease->clock == KV_CLOCK_TTL ? ON_TTL_CLOCK : ON_LEASE_CLOCK);
}

static bool take_flags(struct kv_lease *lease, uint8_t flags)
{
    lease->ends_when_empty = (flags & ENDS_WHEN_EMPTY) != 0;
    if (flags == ENDS_WHEN_EMPTY) {
        lease->clock = KV_CLOCK_UNDECIDED;
        lease->use = KV_LEASE_UNKNOWN;
    } else {
        lease->clock = flags & ON_TTL_CLOCK ? KV_CLOCK_TTL : KV_CLOCK_LEASE;
        lease->use = flags & ON_TTL_CLOCK ? KV_LEASE_OF_KEY : KV_LEASE_HELD;
    }
    return flags == flags_of(lease);
}

struct dkv_slice kv_lease_encode(uint8_t to[KV_LEASE_VALUE_BYTES_MAX], const struct kv_lease *lease)
{
    dkv_assert(lease->owner.len <= KV_OWNER_BYTES_MAX && lease->key.len <= KV_KEY_BYTES_MAX);
    dkv_assert(lease->key.len == 0 || lease->clock == KV_CLOCK_TTL);
    put_u64(to, lease->ttl_ms);
    put_u64(to + 8, lease->deadline_ms);
    to[16] = flags_of(lease);
    to[17] = (uint8_t)lease->owner.len;
    if (lease->owner.len > 0)
        memcpy(to + 18, lease->owner.data, lease->owner.len);
    if (lease->key.len > 0)
        memcpy(to + 18 + lease->owner.len, lease->key.data, lease->key.len);
    return (struct dkv_slice){to, 18 + lease->owner.len + lease->key.len};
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
    lease_out->owner.len = decoder_u8(&d);
    lease_out->owner.data = decoder_bytes(&d, lease_out->owner.len);
    lease_out->key = (struct dkv_slice){d.at, decoder_left(&d)};
    if (d.failed || !take_flags(lease_out, flags) || lease_out->id == 0)
        return DKV_ECORRUPT;
    if (lease_out->key.len > (lease_out->clock == KV_CLOCK_TTL ? KV_KEY_BYTES_MAX : 0) ||
        kv_key_is_own(lease_out->key))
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

int kv_queue_decode(struct dkv_slice key, struct dkv_slice value, struct kv_queued *queued_out)
{
    if (!kv_key_has_own_prefix(key, KV_QUEUE_PREFIX))
        return DKV_ENOENT;
    if (key.len != KV_QUEUE_KEY_BYTES || value.len != 0)
        return DKV_ECORRUPT;
    queued_out->deadline_ms = id_of(key);
    queued_out->lease = __builtin_bswap64(get_u64((const uint8_t *)key.data + KV_LEASE_KEY_BYTES));
    return queued_out->deadline_ms != 0 && queued_out->lease != 0 ? DKV_OK : DKV_ECORRUPT;
}

bool kv_key_is_expired(struct dkv_slice key, const struct kv_record *record,
                       const struct kv_record *lease_record, uint64_t before_ms)
{
    uint8_t name[KV_LEASE_KEY_BYTES];
    struct kv_lease lease;

    if (kv_lease_decode(kv_lease_key(name, record->lease), lease_record->value, &lease) != DKV_OK)
        return false;
    if (lease.clock != KV_CLOCK_UNDECIDED)
        return kv_lease_is_expired(&lease, before_ms);
    /* A key that is newer than its lease was attached later, perhaps to the lease of a lock. */
    return lease.deadline_ms < before_ms &&
           record->create_revision <= lease_record->create_revision &&
           kv_lock_verdict(key, record, 0) != KV_LOCK_YES;
}

bool kv_lease_allows(struct dkv_slice owner, struct dkv_slice caller, bool is_admin)
{
    return is_admin || owner.len == 0 ||
           (owner.len == caller.len && memcmp(owner.data, caller.data, owner.len) == 0);
}

uint64_t kv_lease_left_ms(struct kv_lease lease, uint64_t clock_ms, struct kv_renewal_ages ages)
{
    bool is_renewed_in_memory = lease.clock != KV_CLOCK_TTL && lease.ttl_ms <= KV_MEMORY_TTL_MAX_MS;
    uint64_t ttl_ms = is_renewed_in_memory ? lease.ttl_ms : 0;
    uint64_t known_end_ms = clock_ms + ttl_ms - min_u64(ttl_ms, ages.known_ms);
    uint64_t lost_end_ms = min_u64(clock_ms + ttl_ms - min_u64(ttl_ms, ages.lost_ms),
                                   lease.deadline_ms + KV_OVERDUE_MAX_MS(ttl_ms) + ttl_ms);

    return max_u64(lease.deadline_ms, max_u64(known_end_ms, lost_end_ms)) - clock_ms;
}

static bool strip_byte(struct dkv_slice *text, char byte)
{
    return text->len > 0 && ((const char *)text->data)[--text->len] == byte;
}

/* etcd's lease ids are signed.  Each key on a lease comes here, and most differ in the last byte. */
bool kv_lock_strip_lease(struct dkv_slice *key, uint64_t lease)
{
    bool is_negative = lease > INT64_MAX;
    uint64_t digits = is_negative ? UINT64_MAX - lease + 1 : lease;
    struct dkv_slice name = *key;

    do {
        if (!strip_byte(&name, "0123456789abcdef"[digits % 16]))
            return false;
        digits /= 16;
    } while (digits != 0);
    if ((is_negative && !strip_byte(&name, '-')) || !strip_byte(&name, '/'))
        return false;
    *key = name;
    return true;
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
