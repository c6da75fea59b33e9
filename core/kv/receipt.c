#include "kv/receipt.h"

#include "base/codec.h"

struct dkv_slice kv_receipt_key(uint8_t to[KV_RECEIPT_KEY_BYTES],
                                const uint8_t name[KV_RECEIPT_HASH_BYTES])
{
    to[0] = (uint8_t)KV_RECEIPT_PREFIX[0];
    to[1] = (uint8_t)KV_RECEIPT_PREFIX[1];
    memcpy(to + KV_OWN_PREFIX_BYTES, name, KV_RECEIPT_HASH_BYTES);
    return (struct dkv_slice){to, KV_RECEIPT_KEY_BYTES};
}

static size_t value_bytes(uint32_t outcome)
{
    return outcome & KV_RESULT_HAS_CLOCK ? KV_RECEIPT_VALUE_BYTES_MAX : KV_RECEIPT_VALUE_BYTES;
}

struct dkv_slice kv_receipt_encode(uint8_t to[KV_RECEIPT_VALUE_BYTES_MAX],
                                   const struct kv_receipt *receipt)
{
    const struct kv_result *result = &receipt->result;
    uint8_t *numbers = to + KV_RECEIPT_HASH_BYTES;

    memcpy(to, receipt->request, KV_RECEIPT_HASH_BYTES);
    put_u32(numbers, result->outcome);
    put_u64(numbers + 4,
            kv_result_has_number(result) ? (uint64_t)result->number : result->revision);
    put_u64(numbers + 12, receipt->deadline_ms);
    if (result->outcome & KV_RESULT_HAS_CLOCK)
        put_u64(numbers + 20, result->expired_before_ms);
    return (struct dkv_slice){to, value_bytes(result->outcome)};
}

int kv_receipt_decode(struct dkv_slice key, struct dkv_slice value, struct kv_receipt *receipt_out)
{
    const uint8_t *numbers;

    if (!kv_key_has_own_prefix(key, KV_RECEIPT_PREFIX))
        return DKV_ENOENT;
    if (key.len != KV_RECEIPT_KEY_BYTES || value.len < KV_RECEIPT_VALUE_BYTES)
        return DKV_ECORRUPT;
    numbers = (const uint8_t *)value.data + KV_RECEIPT_HASH_BYTES;
    if (value.len != value_bytes(get_u32(numbers)))
        return DKV_ECORRUPT;
    memcpy(receipt_out->name, (const uint8_t *)key.data + KV_OWN_PREFIX_BYTES,
           KV_RECEIPT_HASH_BYTES);
    memcpy(receipt_out->request, value.data, KV_RECEIPT_HASH_BYTES);
    receipt_out->result = (struct kv_result){.outcome = get_u32(numbers)};
    if (kv_result_has_number(&receipt_out->result))
        receipt_out->result.number = (int64_t)get_u64(numbers + 4);
    else
        receipt_out->result.revision = get_u64(numbers + 4);
    if (receipt_out->result.outcome & KV_RESULT_HAS_CLOCK)
        receipt_out->result.expired_before_ms = get_u64(numbers + 20);
    receipt_out->deadline_ms = get_u64(numbers + 12);
    return receipt_out->deadline_ms != 0 ? DKV_OK : DKV_ECORRUPT;
}
