#include "kv/receipt.h"

#include "base/codec.h"
#include "kv/append.h"

struct dkv_slice kv_receipt_key(uint8_t to[KV_RECEIPT_KEY_BYTES],
                                const uint8_t name[KV_RECEIPT_HASH_BYTES])
{
    to[0] = (uint8_t)KV_RECEIPT_PREFIX[0];
    to[1] = (uint8_t)KV_RECEIPT_PREFIX[1];
    memcpy(to + KV_OWN_PREFIX_BYTES, name, KV_RECEIPT_HASH_BYTES);
    return (struct dkv_slice){to, KV_RECEIPT_KEY_BYTES};
}

struct dkv_slice kv_receipt_encode(uint8_t to[KV_RECEIPT_VALUE_BYTES_MAX],
                                   const struct kv_receipt *receipt)
{
    const struct kv_result *result = &receipt->result;
    uint8_t *numbers = to + KV_RECEIPT_HASH_BYTES;
    size_t len = KV_RECEIPT_VALUE_BYTES;

    memcpy(to, receipt->request, KV_RECEIPT_HASH_BYTES);
    put_u32(numbers, result->outcome);
    put_u64(numbers + 4,
            kv_result_has_number(result) ? (uint64_t)result->number : result->revision);
    put_u64(numbers + 12, receipt->deadline_ms);
    if (result->outcome & KV_RESULT_HAS_CLOCK) {
        put_u64(to + len, result->expired_before_ms);
        len += sizeof(uint64_t);
    }
    if (result->outcome & KV_RESULT_HAS_SEQUENCE) {
        put_u64(to + len, result->sequence);
        len += sizeof(uint64_t);
    }
    return (struct dkv_slice){to, len};
}

/* The fields that only some results have follow the others. */
static bool decode_extras(struct dkv_slice value, struct kv_result *result)
{
    struct decoder d = decoder_of(value.data, value.len);

    (void)decoder_bytes(&d, KV_RECEIPT_VALUE_BYTES);
    if (result->outcome & KV_RESULT_HAS_CLOCK)
        result->expired_before_ms = decoder_u64(&d);
    if (result->outcome & KV_RESULT_HAS_SEQUENCE)
        result->sequence = decoder_u64(&d);
    return !d.failed && decoder_left(&d) == 0 && result->sequence <= KV_SEQUENCE_MAX;
}

int kv_receipt_decode(struct dkv_slice key, struct dkv_slice value, struct kv_receipt *receipt_out)
{
    const uint8_t *numbers;

    if (!kv_key_has_own_prefix(key, KV_RECEIPT_PREFIX))
        return DKV_ENOENT;
    if (key.len != KV_RECEIPT_KEY_BYTES || value.len < KV_RECEIPT_VALUE_BYTES)
        return DKV_ECORRUPT;
    numbers = (const uint8_t *)value.data + KV_RECEIPT_HASH_BYTES;
    memcpy(receipt_out->name, (const uint8_t *)key.data + KV_OWN_PREFIX_BYTES,
           KV_RECEIPT_HASH_BYTES);
    memcpy(receipt_out->request, value.data, KV_RECEIPT_HASH_BYTES);
    receipt_out->result = (struct kv_result){.outcome = get_u32(numbers)};
    if (kv_result_has_number(&receipt_out->result))
        receipt_out->result.number = (int64_t)get_u64(numbers + 4);
    else
        receipt_out->result.revision = get_u64(numbers + 4);
    receipt_out->deadline_ms = get_u64(numbers + 12);
    return receipt_out->deadline_ms != 0 && decode_extras(value, &receipt_out->result)
               ? DKV_OK
               : DKV_ECORRUPT;
}
