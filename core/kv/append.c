#include "kv/append.h"

#include "base/assert.h"
#include "base/codec.h"

#define LEAD "z-"

enum { LEAD_BYTES = sizeof(LEAD) - 1, SEQUENCE_DIGITS = 16, POSITION_DIGITS = 4, DECIMAL = 10 };

_Static_assert(KV_APPEND_SUFFIX_BYTES == LEAD_BYTES + SEQUENCE_DIGITS + 1 + POSITION_DIGITS,
               "the suffix has these parts");

static uint8_t *put_lead(uint8_t *to, struct dkv_slice prefix)
{
    dkv_assert(prefix.len > 0 && prefix.len + KV_APPEND_SUFFIX_BYTES <= KV_KEY_BYTES_MAX);
    memcpy(to, prefix.data, prefix.len);
    memcpy(to + prefix.len, LEAD, LEAD_BYTES);
    return to + prefix.len + LEAD_BYTES;
}

static uint8_t *put_digits(uint8_t *to, uint64_t number, size_t count)
{
    for (size_t i = count; i > 0; i--, number /= DECIMAL)
        to[i - 1] = (uint8_t)('0' + number % DECIMAL);
    dkv_assert(number == 0);
    return to + count;
}

struct dkv_slice kv_append_key(uint8_t *to, struct dkv_slice prefix, uint64_t sequence,
                               uint32_t position)
{
    uint8_t *at = put_digits(put_lead(to, prefix), sequence, SEQUENCE_DIGITS);

    *at = '-';
    (void)put_digits(at + 1, position, POSITION_DIGITS);
    return (struct dkv_slice){to, prefix.len + KV_APPEND_SUFFIX_BYTES};
}

struct kv_range kv_append_range(struct kv_append_bounds *room, struct dkv_slice prefix,
                                uint64_t sequence)
{
    (void)put_digits(put_lead(room->from, prefix), sequence, SEQUENCE_DIGITS);
    *put_lead(room->to, prefix) = '9' + 1;
    return (struct kv_range){KV_RANGE_BETWEEN,
                             {room->from, prefix.len + LEAD_BYTES + SEQUENCE_DIGITS},
                             {room->to, prefix.len + LEAD_BYTES + 1}};
}

static bool is_digit(uint8_t byte)
{
    return byte >= '0' && byte <= '9';
}

bool kv_append_next_prefix(struct dkv_slice key, struct dkv_slice *prefix)
{
    const uint8_t *bytes = key.data;

    while (++prefix->len + LEAD_BYTES < key.len) {
        const uint8_t *lead =
            memchr(bytes + prefix->len, LEAD[0], key.len - LEAD_BYTES - prefix->len);

        if (lead == NULL)
            return false;
        prefix->len = (size_t)(lead - bytes);
        if (memcmp(lead, LEAD, LEAD_BYTES) == 0 && is_digit(lead[LEAD_BYTES]))
            return true;
    }
    return false;
}

/* Anybody may put any key, so its digits may end early. */
uint64_t kv_append_sequence_after(struct dkv_slice prefix, struct dkv_slice key)
{
    const uint8_t *bytes = key.data;
    size_t start = prefix.len + LEAD_BYTES, digits = 0;
    uint64_t number = 0;

    if (key.len <= start || memcmp(bytes + prefix.len, LEAD, LEAD_BYTES) != 0 ||
        !is_digit(bytes[start]) || memcmp(bytes, prefix.data, prefix.len) != 0)
        return 0;
    for (; digits < SEQUENCE_DIGITS && start + digits < key.len && is_digit(bytes[start + digits]);
         digits++)
        number = number * DECIMAL + (uint64_t)(bytes[start + digits] - '0');
    if (digits == SEQUENCE_DIGITS || (start + digits < key.len && bytes[start + digits] > '9'))
        number++;
    for (; digits < SEQUENCE_DIGITS; digits++)
        number *= DECIMAL;
    return number;
}

struct dkv_slice kv_mark_key(uint8_t to[KV_KEY_BYTES_MAX], struct dkv_slice prefix)
{
    dkv_assert(prefix.len > 0 && KV_OWN_PREFIX_BYTES + prefix.len <= KV_KEY_BYTES_MAX);
    memcpy(to, KV_MARK_PREFIX, KV_OWN_PREFIX_BYTES);
    memcpy(to + KV_OWN_PREFIX_BYTES, prefix.data, prefix.len);
    return (struct dkv_slice){to, KV_OWN_PREFIX_BYTES + prefix.len};
}

int kv_mark_decode(struct dkv_slice key, struct dkv_slice value, uint64_t *sequence_out)
{
    if (!kv_key_has_own_prefix(key, KV_MARK_PREFIX))
        return DKV_ENOENT;
    if (value.len != sizeof(*sequence_out))
        return DKV_ECORRUPT;
    *sequence_out = get_u64(value.data);
    return *sequence_out <= KV_SEQUENCE_MAX ? DKV_OK : DKV_ECORRUPT;
}
