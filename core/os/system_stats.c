#include "os/system_stats.h"

#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "os/disk_space.h"

enum { SMALL_HEAP_BYTES = 512 << 20 };

uint64_t system_stats_read_memory(struct system_stats *stats)
{
    uint64_t page = (uint64_t)sysconf(_SC_PAGESIZE);
    int fd = open("/proc/self/statm", O_RDONLY | O_CLOEXEC);
    char text[128] = "", *rest = text;

    if (fd < 0)
        return 0;
    if (read(fd, text, sizeof(text) - 1) > 0) {
        stats->virtual_bytes = strtoull(text, &rest, 10) * page;
        stats->resident_bytes = strtoull(rest, &rest, 10) * page;
    }
    (void)close(fd);
    return stats->resident_bytes - strtoull(rest, NULL, 10) * page;
}

static uint64_t count_descriptors(void)
{
    const struct dirent *entry;
    struct stat folder;
    uint64_t count = 0;
    DIR *dir;

    /* Since Linux 6.2 the size of this directory is the count. */
    if (stat("/proc/self/fd", &folder) == 0 && folder.st_size > 0)
        return (uint64_t)folder.st_size;
    dir = opendir("/proc/self/fd");
    if (dir == NULL)
        return 0;
    while ((entry = readdir(dir)) != NULL)
        count += entry->d_name[0] != '.';
    (void)closedir(dir);
    return count;
}

static uint64_t microseconds(struct timeval time)
{
    return (uint64_t)time.tv_sec * 1000000 + (uint64_t)time.tv_usec;
}

static void read_disk(const char *dir, uint64_t *bytes_out, uint64_t *available_bytes_out)
{
    struct disk_space disk = dir != NULL ? disk_space_of(dir) : (struct disk_space){0};

    *bytes_out = disk.total_bytes;
    *available_bytes_out = disk.total_bytes != 0 ? disk.available_bytes : 0;
}

static void keep_if_fuller(struct system_stats *stats, uint64_t bytes, uint64_t available_bytes)
{
    if (bytes == 0 || (double)available_bytes / (double)bytes >=
                          (double)stats->disk_available_bytes / (double)stats->disk_bytes)
        return;
    stats->disk_bytes = bytes;
    stats->disk_available_bytes = available_bytes;
}

/* The log and the storage may have disks of their own, and writes stop when any is full. */
static void read_fullest_disk(const char *data_dir, struct system_stats *stats)
{
    static const char *const parts[] = {"wal", "store"};

    read_disk(data_dir, &stats->disk_bytes, &stats->disk_available_bytes);
    if (data_dir == NULL || stats->disk_bytes == 0)
        return;
    keep_if_fuller(stats, stats->storage_disk_bytes, stats->storage_disk_available_bytes);
    for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++) {
        struct disk_space disk;
        char path[PATH_MAX];

        (void)snprintf(path, sizeof(path), "%s/%s", data_dir, parts[i]);
        disk = disk_space_of(path);
        keep_if_fuller(stats, disk.total_bytes, disk.available_bytes);
    }
}

void system_stats_read(const char *data_dir, const char *storage_dir,
                       struct system_stats *stats_out)
{
    struct rusage usage;
    struct rlimit limit;

    *stats_out = (struct system_stats){.open_fds = count_descriptors()};
    (void)system_stats_read_memory(stats_out);
    read_disk(storage_dir, &stats_out->storage_disk_bytes,
              &stats_out->storage_disk_available_bytes);
    read_fullest_disk(data_dir, stats_out);
    if (getrusage(RUSAGE_SELF, &usage) == 0)
        stats_out->cpu_us = microseconds(usage.ru_utime) + microseconds(usage.ru_stime);
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0)
        stats_out->max_fds = limit.rlim_cur;
}

/* Long blocks are mapped, and cannot reuse holes.  A large heap would be locked too long. */
void system_stats_trim_heap(void)
{
#ifdef __GLIBC__
    if (system_stats_read_memory(&(struct system_stats){0}) < SMALL_HEAP_BYTES)
        (void)malloc_trim(0);
#endif
}
