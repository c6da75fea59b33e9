/* Durations, counted in buckets whose upper bounds begin at 25 us and double. */
#ifndef BASE_HISTOGRAM_H
#define BASE_HISTOGRAM_H

#include <stdint.h>

enum { HISTOGRAM_FIRST_US = 25, HISTOGRAM_BOUNDS = 19, HISTOGRAM_BUCKETS = HISTOGRAM_BOUNDS + 1 };
enum { HISTOGRAM_MS_FIRST_US = 1000, HISTOGRAM_MS_BOUNDS = 14 };

struct histogram {
    uint64_t buckets[HISTOGRAM_BUCKETS]; /* not cumulative; the last has no bound */
    /* histogram_observe also counts by etcd's bounds for disks, which begin at 1 ms. */
    uint64_t ms_buckets[HISTOGRAM_MS_BOUNDS + 1];
    uint64_t sum_us;
};

static inline unsigned histogram_bucket_from(uint64_t first_us, unsigned bounds, uint64_t us)
{
    unsigned bucket;

    if (us <= first_us)
        return 0;
    bucket = 64 - (unsigned)__builtin_clzll((us - 1) / first_us);
    return bucket < bounds ? bucket : bounds;
}

static inline unsigned histogram_bucket(uint64_t us)
{
    return histogram_bucket_from(HISTOGRAM_FIRST_US, HISTOGRAM_BOUNDS, us);
}

static inline void histogram_observe(struct histogram *histogram, uint64_t us)
{
    histogram->buckets[histogram_bucket(us)]++;
    histogram->ms_buckets[histogram_bucket_from(HISTOGRAM_MS_FIRST_US, HISTOGRAM_MS_BOUNDS, us)]++;
    histogram->sum_us += us;
}

#endif
