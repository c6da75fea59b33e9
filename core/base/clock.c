#include "base/clock.h"

#include <errno.h>
#include <time.h>

#include "base/assert.h"

static struct timespec read_clock(clockid_t which)
{
    struct timespec ts;
    int rc = clock_gettime(which, &ts);

    dkv_assert(rc == 0);
    return ts;
}

uint64_t clock_now_us(void)
{
    struct timespec ts = read_clock(CLOCK_BOOTTIME);

    return (uint64_t)ts.tv_sec * 1000000u + (uint64_t)ts.tv_nsec / 1000u;
}

int64_t clock_wall_s(void)
{
    return read_clock(CLOCK_REALTIME_COARSE).tv_sec;
}

int64_t clock_wall_us(void)
{
    struct timespec ts = read_clock(CLOCK_REALTIME);

    return (int64_t)ts.tv_sec * 1000000 + ts.tv_nsec / 1000;
}

void clock_sleep_us(uint64_t us)
{
    struct timespec left = {.tv_sec = (time_t)(us / 1000000),
                            .tv_nsec = (long)(us % 1000000) * 1000};

    while (nanosleep(&left, &left) != 0 && errno == EINTR)
        continue;
}
