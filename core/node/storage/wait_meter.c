#include "node/storage/wait_meter.h"

#include <sys/resource.h>

#include "base/clock.h"

/* A shorter time is taken to contain no wait. */
enum { WAIT_MIN_US = 30 };

static long voluntary_switches(void)
{
    struct rusage usage;

    return getrusage(RUSAGE_THREAD, &usage) == 0 ? usage.ru_nvcsw : 0;
}

void wait_meter_begin(struct wait_meter *meter)
{
    meter->begin_us = clock_now_us();
    if (meter->begin_us - meter->end_us >= WAIT_MIN_US)
        meter->switches = voluntary_switches();
}

bool wait_meter_has_waited(const struct wait_meter *meter)
{
    return voluntary_switches() != meter->switches;
}

uint64_t wait_meter_end(struct wait_meter *meter)
{
    long before = meter->switches;

    meter->end_us = clock_now_us();
    if (meter->end_us - meter->begin_us >= WAIT_MIN_US)
        meter->switches = voluntary_switches();
    return meter->switches != before ? meter->end_us - meter->begin_us : 0;
}
