/* JSON numbers as exact integers of 64 bits, which a double would round. */
#include "api/etcd/wire/json.h"

/* Beyond the number of digits that any body can have. */
enum { EXPONENT_MAX = 1 << 30 };

struct number {
    bool is_negative;
    const char *digits, *digits_end; /* with the decimal point, if there is one */
    int64_t whole_digits;            /* before the point, once the exponent has moved it */
};

static const char *skip_digits(const char *at, const char *end)
{
    while (at < end && *at >= '0' && *at <= '9')
        at++;
    return at;
}

/* Both return the end of what they have read, or NULL if it is malformed. */
static const char *scan_exponent(const char *at, const char *end, struct number *number)
{
    bool is_negative = at < end && *at == '-';
    const char *first = at + (is_negative || (at < end && *at == '+'));
    int64_t exponent = 0;

    end = skip_digits(first, end);
    for (at = first; at < end && exponent < EXPONENT_MAX; at++)
        exponent = exponent * 10 + (*at - '0');
    number->whole_digits += is_negative ? -exponent : exponent;
    return end > first ? end : NULL;
}

static const char *scan(struct dkv_slice text, struct number *number)
{
    const char *at = text.data, *end = at + text.len;

    number->is_negative = at < end && *at == '-';
    number->digits = at + number->is_negative;
    at = skip_digits(number->digits, end);
    number->whole_digits = at - number->digits;
    if (number->whole_digits == 0 || (number->whole_digits > 1 && number->digits[0] == '0'))
        return NULL;
    if (at < end && *at == '.')
        at = skip_digits(at + 1, end);
    if (at[-1] == '.')
        return NULL;
    number->digits_end = at;
    return at < end && (*at == 'e' || *at == 'E') ? scan_exponent(at + 1, end, number) : at;
}

size_t json_number_len(struct dkv_slice text)
{
    struct number number;
    const char *end = scan(text, &number);

    return end != NULL ? (size_t)(end - (const char *)text.data) : 0;
}

static bool append_digit(uint64_t *value, char digit)
{
    return !__builtin_mul_overflow(*value, 10, value) &&
           !__builtin_add_overflow(*value, digit - '0', value);
}

bool json_number_to_integer(struct dkv_slice text, bool is_signed, uint64_t *value_out)
{
    struct number number = {0};
    uint64_t value = 0;

    if (text.len == 0 || scan(text, &number) != (const char *)text.data + text.len)
        return false;
    for (const char *at = number.digits; at < number.digits_end; at++) {
        if (*at == '.')
            continue;
        if (number.whole_digits > 0 ? !append_digit(&value, *at) : *at != '0')
            return false;
        number.whole_digits--;
    }
    for (; number.whole_digits > 0 && value != 0; number.whole_digits--) {
        if (!append_digit(&value, '0'))
            return false;
    }
    *value_out = number.is_negative ? 0 - value : value;
    if (is_signed)
        return value <= (uint64_t)INT64_MAX + number.is_negative;
    return !number.is_negative || value == 0;
}
