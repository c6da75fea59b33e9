/* Asks the operating system about this process and its disk. Blocking; any thread. */
#ifndef OS_SYSTEM_STATS_H
#define OS_SYSTEM_STATS_H

#include "replica/stats.h"

/* A directory is NULL if there is none.  disk_bytes and disk_available_bytes describe the fullest
 * of the file systems that hold the data directory, the log and the storage. */
void system_stats_read(const char *data_dir, const char *storage_dir,
                       struct system_stats *stats_out);
/* Sets only the sizes of memory, and does not block.  Returns the anonymous resident bytes. */
uint64_t system_stats_read_memory(struct system_stats *stats);
/* Returns the holes of a small heap to the system. */
void system_stats_trim_heap(void);

#endif
