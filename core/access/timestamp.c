#include "access/timestamp.h"

#include <stdio.h>
#include <string.h>
#include <time.h>

#include "common/rfc3339.h"

void access_time_format(int64_t time_s, char text_out[ACCESS_TIME_SIZE])
{
    time_t time = time_s;
    struct tm tm;

    if (gmtime_r(&time, &tm) == NULL || strftime(text_out, ACCESS_TIME_SIZE, "%FT%TZ", &tm) == 0)
        text_out[0] = '\0';
}

const char *access_time_parse(const char *text, int64_t *time_out)
{
    int fraction_ms;

    return rfc3339_parse(text, time_out, &fraction_ms);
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
    int fraction_ms;
    const char *wrong = rfc3339_parse(text, time_out, &fraction_ms);

    if (wrong == NULL)
        *time_out = *time_out * 1000 + fraction_ms;
    return wrong;
}
