#include "os/free_memory.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

#include "base/minmax.h"
#include "os/cgroup.h"

enum { LINE_BYTES = 1024 };
#define UNKNOWN UINT64_MAX

/* Gives the rest of the first line that has `label`, or NULL. */
static const char *find_line(const char *dir, const char *name, const char *label,
                             char line[LINE_BYTES])
{
    const char *found = NULL;
    char path[2 * PATH_MAX];
    FILE *file;

    (void)snprintf(path, sizeof(path), "%s/%s", dir, name);
    file = fopen(path, "re");
    if (file == NULL)
        return NULL;
    while (found == NULL && fgets(line, LINE_BYTES, file) != NULL) {
        line[strcspn(line, "\n")] = '\0';
        found = strstr(line, label);
    }
    (void)fclose(file);
    return found == NULL ? NULL : found + strlen(label);
}

static uint64_t read_bytes(const char *dir, const char *name, const char *label)
{
    char line[LINE_BYTES], *unit;
    const char *text = find_line(dir, name, label, line);
    uint64_t number;

    if (text == NULL)
        return UNKNOWN;
    number = strtoull(text, &unit, 10);
    if (unit == text)
        return UNKNOWN;
    return strcmp(unit, " kB") == 0 ? number * 1024 : number;
}

static void lower(uint64_t *least, uint64_t limit, uint64_t used)
{
    uint64_t left = limit > used ? limit - used : 0;

    if (limit != UNKNOWN && used != UNKNOWN && left < *least)
        *least = left;
}

/* Above memory.high the kernel all but stops a process.  Version 1 also tells the limit of ancestors
 * that a container cannot see, and writes "none" as about 2^63. */
static uint64_t limit_of(enum cgroup_version version, const char *dir)
{
    uint64_t limit;

    if (version == CGROUP_V2)
        return min_u64(read_bytes(dir, "memory.max", ""), read_bytes(dir, "memory.high", ""));
    limit = min_u64(read_bytes(dir, "memory.limit_in_bytes", ""),
                    read_bytes(dir, "memory.stat", "hierarchical_memory_limit "));
    return limit > INT64_MAX / 2 ? UNKNOWN : limit;
}

static void lower_to_limit(void *least, enum cgroup_version version, const char *dir)
{
    lower(least, limit_of(version, dir), 0);
}

/* The page cache is charged to a cgroup too, but is reclaimable, so only anonymous memory counts. */
static void lower_to_free(void *least, enum cgroup_version version, const char *dir)
{
    lower(least, limit_of(version, dir),
          read_bytes(dir, "memory.stat", version == CGROUP_V2 ? "anon " : "total_rss "));
}

uint64_t memory_limit_bytes(const char *root)
{
    uint64_t least = UNKNOWN;

    cgroup_visit_memory(root, lower_to_limit, &least);
    return least == UNKNOWN ? 0 : least;
}

uint64_t free_memory_bytes(const char *root)
{
    uint64_t least = read_bytes(root, "proc/meminfo", "MemAvailable:");
    struct rlimit limit;

    cgroup_visit_memory(root, lower_to_free, &least);
    if (getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
        lower(&least, limit.rlim_cur, read_bytes(root, "proc/self/status", "VmSize:"));
    if (getrlimit(RLIMIT_DATA, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
        lower(&least, limit.rlim_cur, read_bytes(root, "proc/self/status", "VmData:"));
    return least;
}
