#include "conf/units.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

struct unit {
    const char *name;
    uint64_t factor;
};

/* The first name of each factor is the one that is written out. */
static const struct unit SIZE_UNITS[] = {
    {"TiB", 1ull << 40}, {"GiB", 1ull << 30}, {"MiB", 1ull << 20}, {"KiB", 1ull << 10}, {"B", 1},
    {"T", 1ull << 40},   {"G", 1ull << 30},   {"M", 1ull << 20},   {"K", 1ull << 10},   {NULL, 0},
};

static const struct unit DURATION_UNITS[] = {
    {"d", 86400000000ull},
    {"h", 3600000000ull},
    {"m", 60000000ull},
    {"s", 1000000ull},
    {"ms", 1000ull},
    {"us", 1},
    {"\xc2\xb5s", 1}, /* Go writes the micro sign, and also reads the Greek mu. */
    {"\xce\xbcs", 1},
    {"ns", 1}, /* parse_duration_part divides it. */
    {NULL, 0},
};

static const char NOT_A_SIZE[] = "is not a size; write 64M or 2G";
static const char NOT_A_DURATION[] = "is not a duration; write 150ms, 2s, 5m or 1h";
static const char NEGATIVE[] = "is negative";
static const char TOO_BIG[] = "is too big";

/* Leaves *rest_out behind the digits. */
static const char *parse_digits(const char *text, const char *syntax, uint64_t *value_out,
                                const char **rest_out)
{
    uint64_t value = 0;

    if (text[0] == '-' && isdigit((unsigned char)text[1]))
        return NEGATIVE;
    if (!isdigit((unsigned char)*text))
        return syntax;
    for (; isdigit((unsigned char)*text); text++) {
        if (__builtin_mul_overflow(value, 10u, &value) ||
            __builtin_add_overflow(value, (uint64_t)(*text - '0'), &value))
            return TOO_BIG;
    }
    *value_out = value;
    *rest_out = text;
    return NULL;
}

static const char *skip_spaces(const char *text)
{
    while (*text == ' ')
        text++;
    return text;
}

/* Moves *text past a unit, which ends where a number or a space begins.  NULL: it is unknown. */
static const struct unit *parse_unit(const char **text, const struct unit *units)
{
    size_t len = strcspn(*text, "0123456789. ");

    for (; units->name != NULL; units++) {
        if (strlen(units->name) == len && memcmp(units->name, *text, len) == 0) {
            *text += len;
            return units;
        }
    }
    return NULL;
}

const char *units_parse_size(const char *text, uint64_t *bytes_out)
{
    uint64_t value = 0;
    const char *wrong = parse_digits(text, NOT_A_SIZE, &value, &text);

    if (wrong != NULL)
        return wrong;
    text = skip_spaces(text);
    if (*text != '\0') {
        const struct unit *unit = parse_unit(&text, SIZE_UNITS);

        if (unit == NULL || *text != '\0')
            return NOT_A_SIZE;
        if (__builtin_mul_overflow(value, unit->factor, &value) || value > INT64_MAX)
            return TOO_BIG;
    } else if (value != 0) {
        return "has no unit; write it as 64K, 64M or 2G, or B for bytes";
    }
    *bytes_out = value;
    return NULL;
}

/* Multiplies 0.DIGITS and rounds up.  Going backwards is exact for any number of digits. */
static uint64_t scale_fraction(const char *digits, size_t count, uint64_t factor)
{
    uint64_t value = 0;

    while (count-- > 0)
        value = ((uint64_t)(digits[count] - '0') * factor + value + 9) / 10;
    return value;
}

/* Moves *text past one number with its unit. */
static const char *parse_duration_part(const char **text, uint64_t *us_out)
{
    const char *at = *text, *wrong = NULL;
    const struct unit *unit;
    size_t decimals = 0;
    uint64_t value = 0;

    if (at[0] != '.' || !isdigit((unsigned char)at[1]))
        wrong = parse_digits(at, NOT_A_DURATION, &value, &at);
    if (wrong != NULL)
        return wrong;
    if (*at == '.')
        decimals = strspn(++at, "0123456789");
    *text = skip_spaces(at + decimals);
    unit = parse_unit(text, DURATION_UNITS);
    if (unit == NULL)
        return NOT_A_DURATION;
    if (__builtin_mul_overflow(value, unit->factor, &value) || value > INT64_MAX)
        return TOO_BIG;
    value += scale_fraction(at, decimals, unit->factor);
    *us_out = strcmp(unit->name, "ns") == 0 ? (value + 999) / 1000 : value;
    return NULL;
}

const char *units_parse_duration(const char *text, uint64_t *us_out)
{
    uint64_t sum = 0, part = 0;

    if (text[0] == '0' && *skip_spaces(text + strspn(text, "0")) == '\0') {
        *us_out = 0;
        return NULL;
    }
    if (isdigit((unsigned char)text[0]) && *skip_spaces(text + strspn(text, "0123456789.")) == '\0')
        return "has no unit; write 150ms, 2s, 5m or 1h";
    for (;; text = skip_spaces(text)) {
        const char *wrong = parse_duration_part(&text, &part);

        if (wrong != NULL)
            return wrong;
        if (__builtin_add_overflow(sum, part, &sum) || sum > INT64_MAX)
            return TOO_BIG;
        if (*text == '\0')
            break;
    }
    *us_out = sum;
    return NULL;
}

const char *units_parse_ttl(const char *text, uint64_t *ms_out)
{
    uint64_t us = 0;
    const char *wrong = units_parse_duration(text, &us);

    if (wrong != NULL)
        return wrong;
    *ms_out = (us + 999) / 1000;
    if (*ms_out < UNITS_TTL_MS_MIN)
        return "is too short; the least is 100ms";
    return *ms_out > UNITS_TTL_MS_MAX ? "is too long; the most is 9000000000s" : NULL;
}

const char *units_parse_int(const char *text, int64_t *value_out)
{
    static const char SYNTAX[] = "is not a whole number";
    bool is_negative = text[0] == '-';
    uint64_t value = 0;
    const char *wrong = parse_digits(text + is_negative, SYNTAX, &value, &text);

    if (wrong == NEGATIVE)
        return SYNTAX;
    if (wrong != NULL)
        return wrong;
    if (*text != '\0')
        return SYNTAX;
    if (value > INT64_MAX)
        return TOO_BIG;
    *value_out = is_negative ? -(int64_t)value : (int64_t)value;
    return NULL;
}

const char *units_parse_bool(const char *text, bool *value_out)
{
    static const char *const YES[] = {"on", "true", "yes"};
    static const char *const NO[] = {"off", "false", "no"};

    for (size_t i = 0; i < sizeof(YES) / sizeof(YES[0]); i++) {
        if (strcasecmp(text, YES[i]) == 0 || strcasecmp(text, NO[i]) == 0) {
            *value_out = strcasecmp(text, YES[i]) == 0;
            return NULL;
        }
    }
    return "is neither on nor off";
}

static const char *format_with_unit(uint64_t value, const struct unit *unit,
                                    char text[UNITS_TEXT_SIZE])
{
    if (value == 0) {
        strcpy(text, "0");
        return text;
    }
    while (value % unit->factor != 0)
        unit++;
    snprintf(text, UNITS_TEXT_SIZE, "%" PRIu64 "%s", value / unit->factor, unit->name);
    return text;
}

const char *units_format_size(uint64_t bytes, char text[UNITS_TEXT_SIZE])
{
    return format_with_unit(bytes, SIZE_UNITS, text);
}

const char *units_format_duration(uint64_t us, char text[UNITS_TEXT_SIZE])
{
    return format_with_unit(us, DURATION_UNITS, text);
}
