#include "kv/number.h"

#include <inttypes.h>
#include <stdio.h>

bool kv_number_parse(struct dkv_slice text, int64_t *number_out)
{
    const char *at = text.data;
    size_t len = text.len - (text.len > 0 && at[text.len - 1] == '\n');
    bool is_negative = len > 0 && at[0] == '-';
    size_t first = is_negative ? 1 : 0;
    int64_t number = 0;

    if (len == first || (at[first] == '0' && len > 1))
        return false;
    for (size_t i = first; i < len; i++) {
        int digit = at[i] - '0';

        /* Each digit takes the sign, because the least number has no positive counterpart. */
        if (digit < 0 || digit > 9 || __builtin_mul_overflow(number, 10, &number) ||
            __builtin_add_overflow(number, is_negative ? -digit : digit, &number))
            return false;
    }
    *number_out = number;
    return true;
}

bool kv_number_of_record(const struct kv_record *record, int64_t *number_out)
{
    *number_out = 0;
    /* Only values that are far too long for a number get compressed. */
    return record == NULL || (record->plain_len == 0 && kv_number_parse(record->value, number_out));
}

struct dkv_slice kv_number_format(char to[KV_NUMBER_TEXT_SIZE], int64_t number)
{
    return (struct dkv_slice){to, (size_t)snprintf(to, KV_NUMBER_TEXT_SIZE, "%" PRId64, number)};
}

bool kv_addition_apply(const struct kv_addition *addition, int64_t number, int64_t *sum_out)
{
    return !__builtin_add_overflow(number, addition->by, sum_out) && *sum_out >= addition->min &&
           *sum_out <= addition->max;
}
