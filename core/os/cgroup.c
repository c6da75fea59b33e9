#include "os/cgroup.h"

#include <glob.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/buf.h"
#include "base/mountinfo.h"

struct search {
    const char *root;
    cgroup_visit_fn *visit;
    void *ctx;
    enum cgroup_version version;
    const char *group; /* as in /proc/self/cgroup */
    bool is_member;
};

static void read_lines(struct search *s, const char *dir, const char *name,
                       void (*take)(struct search *s, char *line))
{
    char path[PATH_MAX], *line = NULL;
    size_t size = 0;
    FILE *file;

    if (snprintf(path, sizeof(path), "%s/%s", dir, name) >= (int)sizeof(path))
        return;
    file = fopen(path, "re");
    if (file == NULL)
        return;
    while (getline(&line, &size, file) > 0) {
        line[strcspn(line, "\n")] = '\0';
        take(s, line);
    }
    free(line);
    (void)fclose(file);
}

static bool lists_memory(char *controllers)
{
    while (controllers != NULL) {
        if (strcmp(strsep(&controllers, ","), "memory") == 0)
            return true;
    }
    return false;
}

/* The rest of the path, or NULL if it is neither `dir` nor below it. */
static const char *path_below(const char *path, const char *dir)
{
    size_t len = strcmp(dir, "/") == 0 ? 0 : strlen(dir);

    if (strncmp(path, dir, len) != 0 || (path[len] != '/' && path[len] != '\0'))
        return NULL;
    return path + len;
}

static void visit_upwards(const struct search *s, const char *mount, const char *group)
{
    size_t mount_len = strlen(s->root) + strlen(mount);
    char dir[PATH_MAX];

    if (path_below(group, "/..") != NULL ||
        snprintf(dir, sizeof(dir), "%s%s%s/", s->root, mount, group) >= (int)sizeof(dir))
        return;
    for (char *end = strrchr(dir, '/'); end != NULL && (size_t)(end - dir) >= mount_len;
         end = strrchr(dir, '/')) {
        *end = '\0';
        s->visit(s->ctx, s->version, dir);
    }
}

static void take_pid(struct search *s, char *line)
{
    s->is_member |= strtol(line, NULL, 10) == getpid();
}

/* A mount from outside the cgroup namespace tells only how many levels it is above that. */
static void find_by_pid(struct search *s, const char *mount, const char *mount_root)
{
    struct buf pattern = {0};
    glob_t found = {0};

    buf_addf(&pattern, "%s%s", s->root, mount);
    while ((mount_root = path_below(mount_root, "/..")) != NULL)
        buf_add_text(&pattern, "/*");
    buf_add(&pattern, s->group, strlen(s->group) + 1);
    (void)glob((const char *)pattern.data, GLOB_NOESCAPE, NULL, &found);
    s->is_member = false;
    for (size_t i = 0; i < found.gl_pathc && !s->is_member; i++) {
        read_lines(s, found.gl_pathv[i], "cgroup.procs", take_pid);
        if (s->is_member)
            visit_upwards(s, mount, found.gl_pathv[i] + strlen(s->root) + strlen(mount));
    }
    globfree(&found);
    buf_fini(&pattern);
}

static void take_mount(struct search *s, char *line)
{
    struct mountinfo mount;
    const char *group;

    if (!mountinfo_parse(line, &mount) ||
        strcmp(mount.type, s->version == CGROUP_V1 ? "cgroup" : "cgroup2") != 0)
        return;
    if (s->version == CGROUP_V1 && !lists_memory(mount.options))
        return;
    group = path_below(s->group, mount.root);
    if (group != NULL)
        visit_upwards(s, mount.point, group);
    else if (path_below(mount.root, "/..") != NULL)
        find_by_pid(s, mount.point, mount.root);
}

/* A line is "ID:CONTROLLERS:PATH", and version 2 names no controllers. */
static void take_group(struct search *s, char *line)
{
    char *controllers;

    (void)strsep(&line, ":");
    controllers = strsep(&line, ":");
    if (line == NULL)
        return;
    s->version = controllers[0] == '\0' ? CGROUP_V2 : CGROUP_V1;
    s->group = line;
    if (s->version == CGROUP_V1 && !lists_memory(controllers))
        return;
    read_lines(s, s->root, "proc/self/mountinfo", take_mount);
    /* A sandbox may offer the files at the usual place without such a mount. */
    visit_upwards(s, s->version == CGROUP_V1 ? "/sys/fs/cgroup/memory" : "/sys/fs/cgroup", line);
}

void cgroup_visit_memory(const char *root, cgroup_visit_fn *visit, void *ctx)
{
    struct search s = {.root = root, .visit = visit, .ctx = ctx};

    read_lines(&s, root, "proc/self/cgroup", take_group);
}
