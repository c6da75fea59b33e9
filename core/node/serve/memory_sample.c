#include "node/serve/memory_sample.h"

#include <stdbool.h>

#include "base/block_cache.h"
#include "base/clock.h"
#include "os/system_stats.h"

void memory_sample_if_due(struct pressure *pressure, const struct settings_memory *settings)
{
    /* Under a high limit, malloc keeps such blocks itself. */
    bool needs_cache = settings->mmap_threshold_bytes <= BLOCK_CACHE_BLOCK_MAX;

    if (pressure->limit_bytes == 0 || !pressure_take_sample_due(pressure, clock_now_us()))
        return;
    pressure_sample(pressure, system_stats_read_memory(&(struct system_stats){0}), clock_now_us());
    block_cache_set_enabled(needs_cache && !pressure_is_short(pressure) &&
                            !pressure_is_contested(pressure));
}
