#include "datadir/mount.h"

#include <dirent.h>
#include <errno.h>
#include <libgen.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"

bool mount_is_at(const char *path)
{
    char above[PATH_MAX + sizeof("/..")];
    struct stat own, parent;

    (void)snprintf(above, sizeof(above), "%s/..", path);
    return stat(path, &own) == 0 && stat(above, &parent) == 0 && own.st_dev != parent.st_dev;
}

bool mount_has_files(const char *path)
{
    DIR *dir = opendir(path);
    unsigned count = 0;

    if (dir == NULL)
        return false;
    /* Two entries are the directory itself and its parent. */
    while (count < 3 && readdir(dir) != NULL)
        count++;
    (void)closedir(dir);
    return count == 3;
}

bool mount_contains(const char *dir, const char *path)
{
    size_t len = strlen(dir);

    while (len > 0 && dir[len - 1] == '/')
        len--;
    return len > 0 && strncmp(path, dir, len) == 0 && (path[len] == '\0' || path[len] == '/');
}

/* The list of mounts cannot tell, because systemd's sandbox binds each writable path to itself. */
static bool is_mounted(const struct mntent *entry)
{
    struct stat source, target;

    if (hasmntopt(entry, "bind") == NULL && hasmntopt(entry, "rbind") == NULL)
        return mount_is_at(entry->mnt_dir);
    return stat(entry->mnt_fsname, &source) == 0 && stat(entry->mnt_dir, &target) == 0 &&
           source.st_dev == target.st_dev && source.st_ino == target.st_ino;
}

static bool awaits_fstab(const char *path, const char *parent, struct dkv_error *why)
{
    FILE *table = setmntent("/etc/fstab", "re");
    const struct mntent *entry;
    char real[PATH_MAX];
    bool awaits = false;

    if (table == NULL)
        return false;
    if (realpath(path, real) == NULL && realpath(parent, real) == NULL)
        real[0] = '\0';
    while (!awaits && (entry = getmntent(table)) != NULL) {
        awaits = (mount_contains(entry->mnt_dir, path) || mount_contains(entry->mnt_dir, real)) &&
                 !is_mounted(entry);
        if (awaits)
            (void)dkv_error_set(why, DKV_EUNAVAIL,
                                "%s has no data, and %s of /etc/fstab is not mounted", path,
                                entry->mnt_dir);
    }
    (void)endmntent(table);
    return awaits;
}

static bool is_missing(const char *path)
{
    return access(path, F_OK) != 0 && errno == ENOENT;
}

bool mount_is_awaited(const char *path, bool *was_missing, struct dkv_error *why)
{
    char copy[PATH_MAX];
    const char *parent;
    struct stat link;

    (void)snprintf(copy, sizeof(copy), "%s", path);
    parent = dirname(copy);
    if (awaits_fstab(path, parent, why))
        return true;
    if (is_missing(parent) || (is_missing(path) && lstat(path, &link) == 0))
        *was_missing = true;
    /* A parent that has just appeared may be the mount point, a moment before the mount. */
    if (!*was_missing || mount_is_at(path) || mount_is_at(parent))
        return false;
    (void)dkv_error_set(why, DKV_EUNAVAIL,
                        "%s has no data, and its file system may not be mounted; for a new node, "
                        "create its parent first, and start dkvd again",
                        path);
    return true;
}
