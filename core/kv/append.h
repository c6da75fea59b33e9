/* The keys that appends make.  Pure; any thread.
 *
 *   prefix | "z-" | sequence number, 16 digits | "-" | position in its transaction, 4 digits
 *
 * The sequence number is the entry's revision, which rises also across a restore.  If the prefix has
 * keys that sort later, as after an import, it is the least number that sorts after those.  An own
 * key, the prefix's mark, then keeps the last number, so that the order outlasts their delete:
 *
 *   "\0s" prefix     u64 sequence number
 *
 * The letter lets these keys sort after older ones that begin with a time or a hexadecimal id. */
#ifndef KV_APPEND_H
#define KV_APPEND_H

#include "kv/txn.h"

#define KV_MARK_PREFIX  "\0s"
#define KV_SEQUENCE_MAX UINT64_C(9999999999999999)

enum { KV_APPEND_SUFFIX_BYTES = 23 };

/* Writes the prefix and KV_APPEND_SUFFIX_BYTES more into `to`, and gives a slice of it. */
struct dkv_slice kv_append_key(uint8_t *to, struct dkv_slice prefix, uint64_t sequence,
                               uint32_t position);

/* The room for both bounds of a range. */
struct kv_append_bounds {
    uint8_t from[KV_KEY_BYTES_MAX], to[KV_KEY_BYTES_MAX];
};

/* A range with every key that an append can make from this sequence number on.  It borrows `room`. */
struct kv_range kv_append_range(struct kv_append_bounds *room, struct dkv_slice prefix,
                                uint64_t sequence);
/* Lengthens `prefix`, which begins the key, to the next one whose range has the key.  False:
 * there is none. */
bool kv_append_next_prefix(struct dkv_slice key, struct dkv_slice *prefix);
/* The least sequence number whose range lacks the key.  It is at most KV_SEQUENCE_MAX + 1. */
uint64_t kv_append_sequence_after(struct dkv_slice prefix, struct dkv_slice key);

struct dkv_slice kv_mark_key(uint8_t to[KV_KEY_BYTES_MAX], struct dkv_slice prefix);
/* Takes an own key and the value of its record.  DKV_ENOENT: the key is of another kind;
 * DKV_ECORRUPT: the record is damaged. */
int kv_mark_decode(struct dkv_slice key, struct dkv_slice value, uint64_t *sequence_out);

#endif
