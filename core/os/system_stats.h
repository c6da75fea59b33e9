/* Asks the operating system about this process and its disk. Blocking; any thread. */
#ifndef OS_SYSTEM_STATS_H
#define OS_SYSTEM_STATS_H

#include "replica/stats.h"

/* A directory is NULL if there is none. */
void system_stats_read(const char *data_dir, const char *storage_dir,
                       struct system_stats *stats_out);

#endif
