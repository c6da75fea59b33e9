#include "access/timestamp.h"

#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <time.h>

void access_time_format(int64_t time_s, char text_out[ACCESS_TIME_SIZE])
{
    time_t time = time_s;
    struct tm tm;

    if (gmtime_r(&time, &tm) == NULL || strftime(text_out, ACCESS_TIME_SIZE, "%FT%TZ", &tm) == 0)
        text_out[0] = '\0';
}

static bool take_number(const char **at, int digits, int *number_out)
{
    *number_out = 0;
    for (; digits > 0; digits--, ++*at) {
        if (**at < '0' || **at > '9')
            return false;
        *number_out = *number_out * 10 + (**at - '0');
    }
    return true;
}

static bool take_one_of(const char **at, const char *characters)
{
    if (**at == '\0' || strchr(characters, **at) == NULL)
        return false;
    ++*at;
    return true;
}

static bool take_date(const char **at, struct tm *tm)
{
    return take_number(at, 4, &tm->tm_year) && take_one_of(at, "-") &&
           take_number(at, 2, &tm->tm_mon) && take_one_of(at, "-") &&
           take_number(at, 2, &tm->tm_mday);
}

static bool take_time_of_day(const char **at, struct tm *tm)
{
    size_t fraction;

    if (!take_one_of(at, "Tt ") || !take_number(at, 2, &tm->tm_hour) || !take_one_of(at, ":") ||
        !take_number(at, 2, &tm->tm_min) || !take_one_of(at, ":") ||
        !take_number(at, 2, &tm->tm_sec))
        return false;
    if (!take_one_of(at, ".,"))
        return true;
    fraction = strspn(*at, "0123456789");
    *at += fraction;
    return fraction > 0;
}

/* The colon may be missing, as in the %z of strftime. */
static bool take_offset(const char **at, int *seconds_out)
{
    int sign = **at == '-' ? -1 : 1, hours, minutes;

    *seconds_out = 0;
    if (take_one_of(at, "Zz"))
        return true;
    if (!take_one_of(at, "+-") || !take_number(at, 2, &hours))
        return false;
    (void)take_one_of(at, ":");
    if (!take_number(at, 2, &minutes) || hours > 23 || minutes > 59)
        return false;
    *seconds_out = sign * (hours * 3600 + minutes * 60);
    return true;
}

const char *access_time_parse(const char *text, int64_t *time_out)
{
    struct tm tm = {0}, normalized;
    int offset_s, second;
    int64_t minute_s;

    if (!take_date(&text, &tm))
        return "does not begin with YYYY-MM-DD";
    if (!take_time_of_day(&text, &tm))
        return "has no time of day as HH:MM:SS";
    if (*text == '\0')
        return "has no time zone";
    if (!take_offset(&text, &offset_s) || *text != '\0')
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

const char *access_time_format_ms(int64_t time_ms, char text_out[ACCESS_TIME_MS_SIZE])
{
    char *zone;

    access_time_format(time_ms / 1000, text_out);
    zone = strchr(text_out, 'Z');
    if (zone != NULL)
        (void)snprintf(zone, sizeof(".000Z"), ".%03uZ", (unsigned)((uint64_t)time_ms % 1000));
    return text_out;
}

const char *access_time_parse_ms(const char *text, int64_t *time_out)
{
    const char *wrong = access_time_parse(text, time_out);
    const char *at = strpbrk(text, ".,");
    int digit;

    if (wrong != NULL)
        return wrong;
    *time_out *= 1000;
    if (at == NULL)
        return NULL;
    at++;
    for (int64_t unit = 100; unit > 0 && take_number(&at, 1, &digit); unit /= 10)
        *time_out += unit * digit;
    return NULL;
}
