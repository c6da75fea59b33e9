/* Reads times in the format of RFC 3339.  Pure; any thread, for the daemon and for plugins. */
#ifndef COMMON_RFC3339_H
#define COMMON_RFC3339_H

#include <stdbool.h>
#include <stdint.h>
#include <string.h>
#include <time.h>

static inline bool rfc3339_take_number(const char **at, int digits, int *number_out)
{
    *number_out = 0;
    for (; digits > 0; digits--, ++*at) {
        if (**at < '0' || **at > '9')
            return false;
        *number_out = *number_out * 10 + (**at - '0');
    }
    return true;
}

static inline bool rfc3339_take_one_of(const char **at, const char *characters)
{
    if (**at == '\0' || strchr(characters, **at) == NULL)
        return false;
    ++*at;
    return true;
}

static inline bool rfc3339_take_date(const char **at, struct tm *tm)
{
    return rfc3339_take_number(at, 4, &tm->tm_year) && rfc3339_take_one_of(at, "-") &&
           rfc3339_take_number(at, 2, &tm->tm_mon) && rfc3339_take_one_of(at, "-") &&
           rfc3339_take_number(at, 2, &tm->tm_mday);
}

static inline bool rfc3339_take_time_of_day(const char **at, struct tm *tm, int *fraction_ms_out)
{
    const char *fraction;
    int digit;

    if (!rfc3339_take_one_of(at, "Tt ") || !rfc3339_take_number(at, 2, &tm->tm_hour) ||
        !rfc3339_take_one_of(at, ":") || !rfc3339_take_number(at, 2, &tm->tm_min) ||
        !rfc3339_take_one_of(at, ":") || !rfc3339_take_number(at, 2, &tm->tm_sec))
        return false;
    *fraction_ms_out = 0;
    if (!rfc3339_take_one_of(at, ".,"))
        return true;
    fraction = *at;
    for (int unit = 100; rfc3339_take_number(at, 1, &digit); unit /= 10)
        *fraction_ms_out += unit * digit;
    return *at != fraction;
}

/* The colon may be missing, as in the %z of strftime. */
static inline bool rfc3339_take_offset(const char **at, int *seconds_out)
{
    int sign = **at == '-' ? -1 : 1, hours, minutes;

    *seconds_out = 0;
    if (rfc3339_take_one_of(at, "Zz"))
        return true;
    if (!rfc3339_take_one_of(at, "+-") || !rfc3339_take_number(at, 2, &hours))
        return false;
    (void)rfc3339_take_one_of(at, ":");
    if (!rfc3339_take_number(at, 2, &minutes) || hours > 23 || minutes > 59)
        return false;
    *seconds_out = sign * (hours * 3600 + minutes * 60);
    return true;
}

/* Gives the seconds since 1970, and their fraction.  It takes any offset, either case, a space for
 * the T and a leap second.  Returns NULL, or what is wrong with the text. */
static inline const char *rfc3339_parse(const char *text, int64_t *time_out, int *fraction_ms_out)
{
    struct tm tm = {0}, normalized;
    int offset_s, second;
    int64_t minute_s;

    if (!rfc3339_take_date(&text, &tm))
        return "does not begin with YYYY-MM-DD";
    if (!rfc3339_take_time_of_day(&text, &tm, fraction_ms_out))
        return "has no time of day as HH:MM:SS";
    if (*text == '\0')
        return "has no time zone";
    if (!rfc3339_take_offset(&text, &offset_s) || *text != '\0')
        return "does not end in Z or an offset such as +01:00";
    second = tm.tm_sec;
    tm.tm_sec = 0;
    tm.tm_year -= 1900;
    tm.tm_mon -= 1;
    normalized = tm;
    minute_s = timegm(&normalized);
    if (normalized.tm_mon != tm.tm_mon || normalized.tm_mday != tm.tm_mday ||
        normalized.tm_hour != tm.tm_hour || normalized.tm_min != tm.tm_min || second > 60)
        return "has a day or a time of day that does not exist";
    *time_out = minute_s + second - offset_s;
    return NULL;
}

#endif
