/* A histogram of commit durations, as dkv_storage_ops.stats reports it.  Any thread. */
#ifndef COMMON_COMMIT_TIMES_H
#define COMMON_COMMIT_TIMES_H

#include <stdatomic.h>
#include <stdint.h>
#include <stdio.h>
#include <time.h>

#define COMMIT_TIMES_SUM "commit_microseconds"

/* The bounds are etcd's: they begin at 1 ms and double. */
enum { COMMIT_TIMES_FIRST_US = 1000, COMMIT_TIMES_BOUNDS = 14, COMMIT_TIMES_NAME_SIZE = 32 };

struct commit_times {
    _Atomic uint64_t buckets[COMMIT_TIMES_BOUNDS + 1], sum_us;
};

static inline uint64_t commit_times_now_us(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static inline void commit_times_observe(struct commit_times *times, uint64_t us)
{
    unsigned bucket = 0;

    while (bucket < COMMIT_TIMES_BOUNDS && us > (uint64_t)COMMIT_TIMES_FIRST_US << bucket)
        bucket++;
    atomic_fetch_add(&times->sum_us, us);
    atomic_fetch_add(&times->buckets[bucket], 1);
}

/* The reported counts are cumulative, so the last one is the total. */
static inline const char *commit_times_name(char to[COMMIT_TIMES_NAME_SIZE], unsigned bucket)
{
    if (bucket == COMMIT_TIMES_BOUNDS)
        return "commits";
    (void)snprintf(to, COMMIT_TIMES_NAME_SIZE, "commits_within_%ums", 1U << bucket);
    return to;
}

static inline void commit_times_report(const struct commit_times *times,
                                       void (*each)(void *ctx, const char *name, uint64_t value),
                                       void *ctx)
{
    char name[COMMIT_TIMES_NAME_SIZE];
    uint64_t count = 0;

    for (unsigned i = 0; i <= COMMIT_TIMES_BOUNDS; i++) {
        count += atomic_load(&times->buckets[i]);
        each(ctx, commit_times_name(name, i), count);
    }
    each(ctx, COMMIT_TIMES_SUM, atomic_load(&times->sum_us));
}

#endif
