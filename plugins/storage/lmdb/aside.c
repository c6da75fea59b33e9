#include "aside.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

static void name_of(char to[PATH_MAX], const char *path, const char *file)
{
    (void)snprintf(to, PATH_MAX, "%s/%s", path, file);
}

/* The daemon may know of nothing yet that could replace this content, if it could not even be opened.  So
 * it is never removed here; and a smaller file replaces no larger one, because a store that was damaged again before it
 * was rebuilt has less than the one before. */
int aside_put(const char *path, const struct dkv_host *host, struct dkv_error *err)
{
    char from[PATH_MAX], to[PATH_MAX];
    struct stat file, before;

    name_of(from, path, "data.mdb");
    name_of(to, path, "damaged.mdb");
    if (stat(from, &file) != 0)
        return errno == ENOENT
                   ? DKV_OK
                   : error_set(err, lmdb_status(errno), "open %s: %s", from, strerror(errno));
    if (stat(to, &before) == 0 && file.st_size < before.st_size)
        name_of(to, path, "data.mdb.damaged");
    if (rename(from, to) != 0)
        return error_set(err, lmdb_status(errno), "set %s aside: %s", from, strerror(errno));
    /* The reserve behind its end holds no data, and the new file needs that space. */
    if (truncate(to, file.st_size) != 0)
        host_log(host, LOG_LEVEL_WARNING, "lmdb: free the reserve of %s: %s", to, strerror(errno));
    host_log(host, LOG_LEVEL_WARNING,
             "lmdb: the corrupted file is kept as %s; keep it until this node is ready and has the "
             "same digest as the others",
             to);
    return DKV_OK;
}

void aside_make_room(const char *path, const struct dkv_host *host)
{
    struct statvfs disk;
    struct stat file;
    char name[PATH_MAX];

    name_of(name, path, "damaged.mdb");
    if (stat(name, &file) == 0 && (file.st_mode & S_ISVTX) == 0 && statvfs(path, &disk) == 0 &&
        (uint64_t)file.st_blocks * 512 >= (uint64_t)disk.f_bavail * disk.f_frsize &&
        aside_remove(path) == 0)
        host_log(host, LOG_LEVEL_WARNING, "lmdb: %s is removed, to free space for the new data",
                 name);
}

int aside_remove(const char *path)
{
    char name[PATH_MAX];

    name_of(name, path, "data.mdb.damaged");
    if (unlink(name) != 0 && errno != ENOENT)
        return errno;
    name_of(name, path, "damaged.mdb");
    return unlink(name) == 0 || errno == ENOENT ? directory_sync(path, "") : errno;
}
