/* Durations, counted in buckets whose upper bounds begin at 25 us and double. */
#ifndef BASE_HISTOGRAM_H
#define BASE_HISTOGRAM_H

#include <stdint.h>

enum { HISTOGRAM_FIRST_US = 25, HISTOGRAM_BOUNDS = 19, HISTOGRAM_BUCKETS = HISTOGRAM_BOUNDS + 1 };

struct histogram {
    uint64_t buckets[HISTOGRAM_BUCKETS]; /* not cumulative; the last has no bound */
    uint64_t sum_us;
};

static inline unsigned histogram_bucket(uint64_t us)
{
    unsigned bucket;

    if (us <= HISTOGRAM_FIRST_US)
        return 0;
    bucket = 64 - (unsigned)__builtin_clzll((us - 1) / HISTOGRAM_FIRST_US);
    return bucket < HISTOGRAM_BOUNDS ? bucket : HISTOGRAM_BOUNDS;
}

static inline void histogram_observe(struct histogram *histogram, uint64_t us)
{
    histogram->buckets[histogram_bucket(us)]++;
    histogram->sum_us += us;
}

#endif
