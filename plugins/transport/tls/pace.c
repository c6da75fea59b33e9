#include "pace.h"

#include <time.h>

enum {
    PAUSE_PART = 4,       /* each piece of work is followed by a pause of this part of it */
    PAUSE_OWED_US = 1000, /* pauses may be put off until they add up to this */
    PAUSE_OWED_MAX_US = 10 * 1000,
    WORK_MAX_US = 100 * 1000 /* if it has taken longer, the process has stood still */
};

/* When all work so far, and its pauses, would be over. */
static _Thread_local uint64_t free_at_us[PACE_KINDS];

uint64_t pace_now_us(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

bool pace_allows(enum pace_kind kind, bool is_likely, uint64_t *began_us_out)
{
    *began_us_out = pace_now_us();
    return *began_us_out + (is_likely ? PAUSE_OWED_US : PAUSE_OWED_MAX_US) >= free_at_us[kind];
}

void pace_charge(enum pace_kind kind, uint64_t began_us)
{
    uint64_t took_us = pace_now_us() - began_us;

    if (free_at_us[kind] < began_us)
        free_at_us[kind] = began_us;
    free_at_us[kind] += took_us + (took_us < WORK_MAX_US ? took_us : WORK_MAX_US) / PAUSE_PART;
}
