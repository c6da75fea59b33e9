/* The records of leases.  They are own keys with the usual header, whose values are:
 *
 *   "\0l" id           lease: u64 ttl_ms | u64 deadline_ms | u8 flags | u8 owner_len | owner | key
 *   "\0x" id key       attachment: u32 size, which the key and its record count against the lease
 *   "\0t" deadline id  place in the queue, which each lease of the TTL clock has: no value
 *
 * The numbers in a key are big-endian, so that a scan gives them in their order. */
#ifndef KV_LEASE_H
#define KV_LEASE_H

#include "kv/command.h"
#include "kv/record.h"

#define KV_LEASE_PREFIX      "\0l"
#define KV_ATTACHMENT_PREFIX "\0x"
#define KV_QUEUE_PREFIX      "\0t"
#define KV_TTL_MS_MAX        UINT64_C(9000000000000)

enum {
    KV_LEASE_KEY_BYTES = KV_OWN_PREFIX_BYTES + 8,
    KV_ATTACHMENT_KEY_BYTES_MAX = KV_LEASE_KEY_BYTES + KV_KEY_BYTES_MAX,
    KV_QUEUE_KEY_BYTES = KV_OWN_PREFIX_BYTES + 16,
    KV_OWNER_BYTES_MAX = 255,
    /* Longer leases are never renewed in memory, and so no restart extends them. */
    KV_MEMORY_TTL_MAX_MS = 5 * 60 * 1000,
    KV_LEASE_VALUE_BYTES_MAX = 18 + KV_OWNER_BYTES_MAX + KV_KEY_BYTES_MAX
};

static inline bool kv_ttl_is_valid(uint64_t ttl_ms)
{
    return ttl_ms > 0 && ttl_ms <= KV_TTL_MS_MAX;
}

/* The clock that the deadline of a lease is on. */
enum kv_lease_clock {
    /* The lease is older than version 9 and ends with its last key, so only its keys tell whether it
     * is that of a lock.  KV_OP_CONVERT decides. */
    KV_CLOCK_UNDECIDED,
    KV_CLOCK_LEASE, /* kv_state.clock_ms, which counts no downtime */
    KV_CLOCK_TTL    /* kv_state_ttl_clock_ms() */
};

/* Whether a lease counts downtime.  For an undecided lease it is not stored, and nodes may know more
 * or less of it, so no replicated state may depend on it. */
enum kv_lease_use {
    KV_LEASE_HELD, /* It does not: it was granted, or made for a lock, and its holder renews it. */
    KV_LEASE_OF_KEY,  /* It does: a write with a TTL has made it. */
    KV_LEASE_UNKNOWN, /* It was loaded, and only its keys can tell. */
};

struct kv_lease {
    uint64_t id; /* never 0 */
    uint64_t ttl_ms;
    uint64_t deadline_ms;
    bool ends_when_empty;   /* it ends with the entry that leaves it without keys */
    struct dkv_slice owner; /* a token's name; empty: every writer may use it */
    enum kv_lease_use use;
    enum kv_lease_clock clock;
    /* A lease of the TTL clock is inline until it gets a second key: its record has its one key, it
     * has no attachment, and no node keeps it in memory.  All other leases leave this empty. */
    struct dkv_slice key;
};

/* `before_ms` is a reading of the TTL clock, or 0 if nothing has expired. */
static inline bool kv_lease_is_expired(const struct kv_lease *lease, uint64_t before_ms)
{
    return lease->clock == KV_CLOCK_TTL && lease->deadline_ms < before_ms;
}

/* The same for a key, by the record of its lease.  It also holds while that lease is undecided. */
bool kv_key_is_expired(struct dkv_slice key, const struct kv_record *record,
                       const struct kv_record *lease_record, uint64_t before_ms);

/* A lease is renewed in memory only until the log has it overdue by this much. */
#define KV_OVERDUE_MAX_MS(ttl_ms) (3 * (ttl_ms) / 4)

struct kv_renewal_ages {
    uint32_t known_ms; /* since the last renewal of a lease in memory */
    uint32_t lost_ms;  /* since a restart that may have lost a later one */
};

/* For how long a client may still rely on the lease. */
uint64_t kv_lease_left_ms(struct kv_lease lease, uint64_t clock_ms, struct kv_renewal_ages ages);

/* Each writes into `to` and gives a slice of it.  With an empty key, kv_attachment_key gives the
 * prefix of all attachments of the lease. */
struct dkv_slice kv_lease_key(uint8_t to[KV_LEASE_KEY_BYTES], uint64_t id);
struct dkv_slice kv_attachment_key(uint8_t *to, uint64_t id, struct dkv_slice key);
struct dkv_slice kv_lease_encode(uint8_t to[KV_LEASE_VALUE_BYTES_MAX],
                                 const struct kv_lease *lease);

/* Both take an own key and the value of its record, and borrow from them.  DKV_ENOENT: the key is
 * of another kind; DKV_ECORRUPT: the record is damaged. */
int kv_lease_decode(struct dkv_slice key, struct dkv_slice value, struct kv_lease *lease_out);

struct kv_attachment {
    uint64_t lease;
    struct dkv_slice key;
    uint32_t size;
};

int kv_attachment_decode(struct dkv_slice key, struct dkv_slice value,
                         struct kv_attachment *attachment_out);

struct kv_queued {
    uint64_t deadline_ms, lease;
};

struct dkv_slice kv_queue_key(uint8_t to[KV_QUEUE_KEY_BYTES], struct kv_queued queued);
/* All places in the queue have this record, so the machine can delete one without reading it. */
static const struct kv_record KV_QUEUE_RECORD = {.changes = 1, .create_revision = 1, .revision = 1};
/* The statuses are those of kv_lease_decode. */
int kv_queue_decode(struct dkv_slice key, struct dkv_slice value, struct kv_queued *queued_out);

/* Removes the end of a key NAME/LEASE.  On that lease it is a candidate for the lock NAME, which is
 * how etcd's clients hold or await one. */
bool kv_lock_strip_lease(struct dkv_slice *key, uint64_t lease);

/* Whether a put must keep the key on its lease, and the delete of a range must leave it. */
static inline bool kv_lock_is_protected(struct dkv_slice key, const struct kv_record *record,
                                        bool keeps_candidates)
{
    return record->is_lock ||
           (keeps_candidates && record->lease != 0 && kv_lock_strip_lease(&key, record->lease));
}

enum kv_lock_verdict { KV_LOCK_NO, KV_LOCK_YES, KV_LOCK_UNKNOWN };

/* Whether a key on a lease holds or awaits a lock.  `marks_since` is kv_state.version_5_since. */
enum kv_lock_verdict kv_lock_verdict(struct dkv_slice key, const struct kv_record *record,
                                     uint64_t marks_since);

/* Whether a caller may attach to the lease, renew, read or revoke it. */
bool kv_lease_allows(struct dkv_slice owner, struct dkv_slice caller, bool is_admin);

#endif
