/* Rounded figures for people.  Pure.  The result is a value, so that `human_size(n).text` can be an
 * argument of printf. */
#ifndef BASE_HUMAN_H
#define BASE_HUMAN_H

#include <stdint.h>

struct human {
    char text[32];
};

struct human human_count(double count);      /* 950, 1.2k, 14k, 3.1M */
struct human human_size(double bytes);       /* 950 B, 1.2 KiB, 212 MiB */
struct human human_duration(double seconds); /* 0.21ms, 1.5s, 12s, 5m 3s, 3d 4h */

static inline const char *human_plural(uint64_t count)
{
    return count == 1 ? "" : "s";
}

#endif
