#include "folder.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "status.h"

/* A crash leaves only the databases of the last few restores. A wider gap means an operator's copy. */
enum { REPLACED_MAX = 8 };

void folder_name(const struct folder *folder, uint64_t number, char path_out[PATH_MAX])
{
    if (number == FOLDER_NEW)
        (void)snprintf(path_out, PATH_MAX, "%s/new", folder->path);
    else
        (void)snprintf(path_out, PATH_MAX, "%s/db.%" PRIu64, folder->path, number);
}

static void name_damaged(const struct folder *folder, char path_out[PATH_MAX])
{
    (void)snprintf(path_out, PATH_MAX, "%s/damaged", folder->path);
}

/* Gives 0 for a name that is not that of a database. */
static uint64_t number_of(const char *name)
{
    uint64_t number;
    char *end;

    if (strncmp(name, "db.", 3) != 0 || name[3] < '1' || name[3] > '9')
        return 0;
    number = strtoull(name + 3, &end, 10);
    return *end == '\0' ? number : 0;
}

static uint64_t directory_bytes(const char *path)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;
    uint64_t bytes = 0;
    struct stat file;

    if (dir == NULL)
        return 0;
    while ((entry = readdir(dir)) != NULL) {
        if (fstatat(dirfd(dir), entry->d_name, &file, 0) == 0 && S_ISREG(file.st_mode))
            bytes += (uint64_t)file.st_size;
    }
    (void)closedir(dir);
    return bytes;
}

static void remove_directory(const char *path)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;

    if (dir == NULL)
        return;
    while ((entry = readdir(dir)) != NULL)
        (void)unlinkat(dirfd(dir), entry->d_name, 0);
    (void)closedir(dir);
    (void)rmdir(path);
}

void folder_remove(const struct folder *folder, uint64_t number)
{
    char path[PATH_MAX];

    folder_name(folder, number, path);
    remove_directory(path);
}

static int sync_directory(const struct folder *folder, const char *name, struct dkv_error *err)
{
    int fd = openat(folder->fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int status = fd >= 0 && fsync(fd) == 0 ? DKV_OK : status_of_errno("sync", folder->path, err);

    if (fd >= 0)
        (void)close(fd);
    return status;
}

struct listing {
    uint64_t oldest, newest;
    bool has_entries, is_ours;
};

static void note_entry(struct listing *listing, int fd, const char *name)
{
    uint64_t number = number_of(name);
    char lock[NAME_MAX + sizeof("/LOCK")];
    struct stat file;

    if (name[0] == '.' || strcmp(name, "lost+found") == 0)
        return;
    listing->has_entries = true;
    if (strcmp(name, "reserve") == 0 && fstatat(fd, name, &file, 0) == 0 && file.st_size == 0)
        listing->is_ours = true;
    if (number == 0)
        return;
    (void)snprintf(lock, sizeof(lock), "%s/LOCK", name);
    if (faccessat(fd, lock, F_OK, 0) == 0)
        listing->is_ours = true;
    listing->oldest = listing->oldest == 0 ? number : MIN(listing->oldest, number);
    listing->newest = MAX(listing->newest, number);
}

static int keep_newest(struct folder *folder, struct dkv_error *err)
{
    DIR *dir = opendir(folder->path);
    const struct dirent *entry;
    struct listing found = {0};

    if (dir == NULL)
        return status_of_errno("list", folder->path, err);
    while ((entry = readdir(dir)) != NULL)
        note_entry(&found, folder->fd, entry->d_name);
    (void)closedir(dir);
    if (found.has_entries && !found.is_ours)
        return status_set(err, DKV_EINVAL, "%s has other files; set path to an empty directory",
                          folder->path);
    if (found.newest - found.oldest > REPLACED_MAX)
        return status_set(err, DKV_EINVAL,
                          "%s has both db.%" PRIu64 " and db.%" PRIu64 "; move the copy elsewhere",
                          folder->path, found.oldest, found.newest);
    for (uint64_t number = found.oldest; number < found.newest; number++) {
        folder->host->log(folder->host->ctx, DKV_LOG_INFO,
                          "removing db.%" PRIu64 " in %s, which a restore has replaced", number,
                          folder->path);
        folder_remove(folder, number);
    }
    folder_remove(folder, FOLDER_NEW);
    folder->newest = found.newest;
    return DKV_OK;
}

int folder_open(struct folder *folder, struct dkv_error *err)
{
    bool is_created = mkdir(folder->path, 0700) == 0;
    int status;

    if (!is_created && errno != EEXIST)
        return status_of_errno("create", folder->path, err);
    folder->fd = open(folder->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (folder->fd < 0)
        return status_of_errno("open", folder->path, err);
    if (flock(folder->fd, LOCK_EX | LOCK_NB) != 0)
        return errno == EWOULDBLOCK
                   ? status_set(err, DKV_EINVAL, "%s is in use by another process", folder->path)
                   : status_of_errno("lock", folder->path, err);
    /* A killed process may have left a rename that is not durable yet. */
    status = sync_directory(folder, is_created ? ".." : ".", err);
    return status == DKV_OK ? keep_newest(folder, err) : status;
}

void folder_close(struct folder *folder)
{
    if (folder->fd >= 0)
        (void)close(folder->fd);
    folder->fd = -1;
}

int folder_publish(struct folder *folder, struct dkv_error *err)
{
    char from[PATH_MAX], to[PATH_MAX];

    folder_name(folder, FOLDER_NEW, from);
    folder_name(folder, folder->newest + 1, to);
    if (rename(from, to) != 0)
        return status_of_errno("rename", from, err);
    folder->newest++;
    return sync_directory(folder, ".", err);
}

/* The larger of two copies stays: a store that is damaged again before it was rebuilt has less. */
int folder_set_aside(struct folder *folder, struct dkv_error *err)
{
    char from[PATH_MAX], to[PATH_MAX];

    if (folder->newest == 0)
        return DKV_OK;
    folder_name(folder, folder->newest, from);
    name_damaged(folder, to);
    if (directory_bytes(from) < directory_bytes(to)) {
        remove_directory(from);
    } else {
        remove_directory(to);
        if (rename(from, to) != 0)
            return status_of_errno("set aside", from, err);
    }
    folder->newest = 0;
    folder->host->log(folder->host->ctx, DKV_LOG_WARNING,
                      "the damaged database is kept as %s; keep it until this node is ready and "
                      "has the same digest as the others",
                      to);
    return DKV_OK;
}

void folder_make_room(const struct folder *folder)
{
    char path[PATH_MAX];
    struct statvfs disk;

    name_damaged(folder, path);
    if (fstatvfs(folder->fd, &disk) != 0 || disk.f_blocks == 0 ||
        directory_bytes(path) <= (uint64_t)disk.f_bavail * disk.f_frsize)
        return;
    remove_directory(path);
    folder->host->log(folder->host->ctx, DKV_LOG_WARNING,
                      "%s is removed, to make room for the new content", path);
}
