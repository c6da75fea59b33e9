/* Times in RFC 3339, as seconds since 1970.  Pure functions. */
#ifndef ACCESS_TIMESTAMP_H
#define ACCESS_TIMESTAMP_H

#include <stdint.h>

#define ACCESS_TIME_SIZE  24u                   /* "2027-01-31T00:00:00Z" */
#define ACCESS_TIME_MAX_S INT64_C(253402300799) /* 9999-12-31T23:59:59Z */

void access_time_format(int64_t time_s, char text_out[ACCESS_TIME_SIZE]);
/* This is rfc3339_parse without the fraction of a second. */
const char *access_time_parse(const char *text, int64_t *time_out);

/* The same in milliseconds.  Formatting takes no time before 1970, and returns `text_out`. */
#define ACCESS_TIME_MS_SIZE (ACCESS_TIME_SIZE + 4)
const char *access_time_format_ms(int64_t time_ms, char text_out[ACCESS_TIME_MS_SIZE]);
const char *access_time_parse_ms(const char *text, int64_t *time_out);

#endif
