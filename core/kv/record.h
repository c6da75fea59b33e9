/* What the storage plugin holds: a record for each key, and the machine's own state.
 *
 * Plugins see opaque bytes.  Stored keys begin with a name-space byte, user values with a header:
 *
 *   u8 version (1) | u8 flags | u16 zero | u32 changes | u64 create_revision
 *   | u64 revision | u64 lease, if bit 0 of the flags is set | u32 plain_len, if bit 4 is | value
 *
 * Bits 1 and 2 are reserved for two more optional u64, and bit 3 marks a lock.  A revision is
 * kv_state.base plus the Raft index of the entry that last changed the key. */
#ifndef KV_RECORD_H
#define KV_RECORD_H

#include <stdbool.h>
#include <stdint.h>

#include "dkv/types.h"

#define KV_SPACE_USER          'k'
#define KV_SPACE_OWN           'o' /* replicated as a user's, and shown to none: kv/command.h */
#define KV_SPACE_META          'm'
#define KV_RECORD_HEADER_BYTES 24u /* without its optional fields */

/* The longest value that may be compressed.  It takes one step of the event loop. */
#define KV_COMPRESSED_VALUE_MAX (2u << 20)

/* What a storage must hold beyond cluster.key_max and cluster.value_max, and at least. */
#define KV_STORED_KEY_EXTRA   11u
#define KV_STORED_VALUE_EXTRA 48u
#define KV_STORED_KEY_MIN     19u
#define KV_STORED_VALUE_MIN   304u

/* Whether the record is a part of the digest; what is not is written by the machine alone. */
static inline bool kv_space_is_replicated(uint8_t space)
{
    return space == KV_SPACE_USER || space == KV_SPACE_OWN;
}

struct kv_record {
    uint32_t changes; /* writes since the key was created, 1 for a new key */
    bool is_lock;     /* see kv_txn_takes_lock; it ends when the key leaves its lease */
    bool is_expired;  /* Its time has passed.  This is not stored: a kv_source sets it. */
    uint64_t create_revision;
    uint64_t revision;
    struct dkv_slice value;
    uint64_t lease;     /* 0: none */
    uint32_t plain_len; /* Unless it is 0, `value` is a zstd frame of so many bytes (kv/value.h). */
};

/* Whether so many stored bytes may have this plain_len.  Only decompression checks the frame. */
static inline bool kv_plain_len_is_valid(uint32_t plain_len, size_t stored_len)
{
    return plain_len == 0 || (stored_len > 0 && stored_len + sizeof(plain_len) <= plain_len &&
                              plain_len <= KV_COMPRESSED_VALUE_MAX);
}

/* The length of the value as clients and limits see it. */
static inline size_t kv_record_value_len(const struct kv_record *record)
{
    return record->plain_len != 0 ? record->plain_len : record->value.len;
}

static inline void kv_record_drop_value(struct kv_record *record)
{
    record->value.len = record->plain_len = 0;
}

static inline size_t kv_record_header_size(const struct kv_record *record)
{
    return KV_RECORD_HEADER_BYTES + (record->lease != 0 ? sizeof(record->lease) : 0) +
           (record->plain_len != 0 ? sizeof(record->plain_len) : 0);
}

static inline size_t kv_record_size(const struct kv_record *record)
{
    return kv_record_header_size(record) + record->value.len;
}

/* Writes kv_record_header_size() bytes; the value follows them. */
void kv_record_put_header(void *to, const struct kv_record *record);

/* Writes header and value, kv_record_size() bytes, and gives a slice of them. */
struct dkv_slice kv_record_encode(void *to, const struct kv_record *record);

/* Borrows from data.  DKV_ECORRUPT if this is no record of this version. */
int kv_record_decode(struct dkv_slice data, struct kv_record *record_out);

/* 128-bit sum over all records, independent of their order: equal on replicas whose state is
 * equal.  All zero for no records. */
struct kv_digest {
    uint64_t low, high;
};

/* The part of one record in the digest; stored is header and value. */
struct kv_digest kv_digest_of(struct dkv_slice user_key, struct dkv_slice stored);
void kv_digest_add(struct kv_digest *sum, struct kv_digest part);
void kv_digest_subtract(struct kv_digest *sum, struct kv_digest part);

static inline bool kv_digest_equal(struct kv_digest a, struct kv_digest b)
{
    return a.low == b.low && a.high == b.high;
}

#endif
