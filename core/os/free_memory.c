#include "os/free_memory.h"

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>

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

/* The page cache is charged to a cgroup too, but is reclaimable, so only anonymous memory counts. */
struct cgroup_layout {
    const char *controller, *mount, *limit_file, *anonymous;
};

static void lower_by_cgroups(uint64_t *least, const char *root, const struct cgroup_layout *layout)
{
    char line[LINE_BYTES], dir[PATH_MAX];
    const char *group = find_line(root, "proc/self/cgroup", layout->controller, line);
    size_t mount_len = strlen(root) + strlen(layout->mount);

    if (group == NULL)
        return;
    (void)snprintf(dir, sizeof(dir), "%s%s%s/", root, layout->mount, group);
    for (char *end = strrchr(dir, '/'); end != NULL && (size_t)(end - dir) >= mount_len;
         end = strrchr(dir, '/')) {
        *end = '\0';
        lower(least, read_bytes(dir, layout->limit_file, ""),
              read_bytes(dir, "memory.stat", layout->anonymous));
    }
}

uint64_t free_memory_bytes(const char *root)
{
    static const struct cgroup_layout layouts[] = {
        {":memory:", "/sys/fs/cgroup/memory", "memory.limit_in_bytes", "total_rss "},
        {"0::", "/sys/fs/cgroup", "memory.max", "anon "},
    };
    uint64_t least = read_bytes(root, "proc/meminfo", "MemAvailable:");
    struct rlimit limit;

    for (size_t i = 0; i < sizeof(layouts) / sizeof(layouts[0]); i++)
        lower_by_cgroups(&least, root, &layouts[i]);
    if (getrlimit(RLIMIT_AS, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
        lower(&least, limit.rlim_cur, read_bytes(root, "proc/self/status", "VmSize:"));
    if (getrlimit(RLIMIT_DATA, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY)
        lower(&least, limit.rlim_cur, read_bytes(root, "proc/self/status", "VmData:"));
    return least;
}
