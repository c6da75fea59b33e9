/* The record by which a repeated write takes effect once.  It is an own key with the usual header:
 *
 *   "\0i" name     request[16] | u32 outcome | u64 revision | u64 deadline_ms
 *                  | u64 expired_before_ms, with KV_RESULT_HAS_CLOCK
 *                  | u64 sequence, with KV_RESULT_HAS_SEQUENCE
 *
 * A result with a number has that in place of its revision, which is that of the receipt's record.
 * So the size is the same, and dkvctl 0.10 still verifies a backup that has such a receipt.
 *
 * Name and request are the first 16 bytes of cryptographic hashes, which the proposer makes. */
#ifndef KV_RECEIPT_H
#define KV_RECEIPT_H

#include "kv/command.h"

#define KV_RECEIPT_PREFIX "\0i"

enum {
    KV_RECEIPT_HASH_BYTES = 16,
    KV_RECEIPT_KEY_BYTES = KV_OWN_PREFIX_BYTES + KV_RECEIPT_HASH_BYTES,
    KV_RECEIPT_VALUE_BYTES = KV_RECEIPT_HASH_BYTES + 20,
    KV_RECEIPT_VALUE_BYTES_MAX = KV_RECEIPT_VALUE_BYTES + 16
};

struct kv_receipt {
    uint8_t name[KV_RECEIPT_HASH_BYTES];    /* of the caller and the idempotency key */
    uint8_t request[KV_RECEIPT_HASH_BYTES]; /* of what was asked for */
    struct kv_result result;                /* With a number, it is decoded without its revision. */
    uint64_t deadline_ms;                   /* by kv_state.clock_ms */
};

/* Each writes into `to` and gives a slice of it. */
struct dkv_slice kv_receipt_key(uint8_t to[KV_RECEIPT_KEY_BYTES],
                                const uint8_t name[KV_RECEIPT_HASH_BYTES]);
struct dkv_slice kv_receipt_encode(uint8_t to[KV_RECEIPT_VALUE_BYTES_MAX],
                                   const struct kv_receipt *receipt);

/* Takes an own key and the value of its record.  DKV_ENOENT: the key is of another kind;
 * DKV_ECORRUPT: the record is damaged. */
int kv_receipt_decode(struct dkv_slice key, struct dkv_slice value, struct kv_receipt *receipt_out);

#endif
