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

#define DATABASE_PREFIX "db."
#define MARKER_PREFIX   "replaced."

void folder_name(const struct folder *folder, uint64_t number, char path_out[PATH_MAX])
{
    if (number == FOLDER_NEW)
        (void)snprintf(path_out, PATH_MAX, "%s/new", folder->path);
    else
        (void)snprintf(path_out, PATH_MAX, "%s/" DATABASE_PREFIX "%" PRIu64, folder->path, number);
}

static void name_damaged(const struct folder *folder, char path_out[PATH_MAX])
{
    (void)snprintf(path_out, PATH_MAX, "%s/damaged", folder->path);
}

static void name_marker(const struct folder *folder, uint64_t number, char path_out[PATH_MAX])
{
    (void)snprintf(path_out, PATH_MAX, "%s/" MARKER_PREFIX "%" PRIu64, folder->path, number);
}

/* Gives 0 unless the name is the prefix and a number. */
static uint64_t number_of(const char *name, const char *prefix)
{
    size_t len = strlen(prefix);
    uint64_t number;
    char *end;

    if (strncmp(name, prefix, len) != 0 || name[len] < '1' || name[len] > '9')
        return 0;
    number = strtoull(name + len, &end, 10);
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

/* NOLINTNEXTLINE(misc-no-recursion): only damaged/ has another directory in it. */
static void remove_directory(const char *path)
{
    DIR *dir = opendir(path);
    const struct dirent *entry;
    char inner[PATH_MAX];

    if (dir == NULL)
        return;
    while ((entry = readdir(dir)) != NULL)
        (void)unlinkat(dirfd(dir), entry->d_name, 0);
    (void)closedir(dir);
    if (snprintf(inner, sizeof(inner), "%s/newer", path) < PATH_MAX)
        remove_directory(inner);
    (void)rmdir(path);
}

static int sync_directory(const struct folder *folder, const char *name, struct dkv_error *err)
{
    int fd = openat(folder->fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int status = fd >= 0 && fsync(fd) == 0 ? DKV_OK : status_of_errno("sync", folder->path, err);

    if (fd >= 0)
        (void)close(fd);
    return status;
}

static int mark_replaced(const struct folder *folder, uint64_t number, struct dkv_error *err)
{
    char path[PATH_MAX];
    int fd, status;

    name_marker(folder, number, path);
    fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0)
        return status_of_errno("create", path, err);
    status = fsync(fd) == 0 ? sync_directory(folder, ".", err) : status_of_errno("sync", path, err);
    (void)close(fd);
    return status;
}

static bool is_marked(const struct folder *folder, uint64_t number)
{
    char path[PATH_MAX];

    name_marker(folder, number, path);
    return access(path, F_OK) == 0;
}

static void unmark(const struct folder *folder, uint64_t number)
{
    char path[PATH_MAX];

    name_marker(folder, number, path);
    if (unlink(path) == 0)
        (void)fsync(folder->fd);
}

void folder_remove(const struct folder *folder, uint64_t number)
{
    char path[PATH_MAX];

    folder_name(folder, number, path);
    remove_directory(path);
    /* The marker must outlast the database, also in a power cut. */
    if (number != FOLDER_NEW && access(path, F_OK) != 0 && fsync(folder->fd) == 0)
        unmark(folder, number);
}

struct listing {
    uint64_t oldest_unmarked, newest;
    bool has_entries, is_ours;
};

static void note_entry(struct listing *listing, const struct folder *folder, const char *name)
{
    uint64_t number = number_of(name, DATABASE_PREFIX);
    char lock[NAME_MAX + sizeof("/LOCK")];
    struct stat file;

    if (name[0] == '.' || strcmp(name, "lost+found") == 0)
        return;
    listing->has_entries = true;
    if (strcmp(name, "reserve") == 0 && fstatat(folder->fd, name, &file, 0) == 0 &&
        file.st_size == 0)
        listing->is_ours = true;
    if (number == 0)
        return;
    (void)snprintf(lock, sizeof(lock), "%s/LOCK", name);
    if (faccessat(folder->fd, lock, F_OK, 0) == 0)
        listing->is_ours = true;
    if (!is_marked(folder, number))
        listing->oldest_unmarked = MIN(listing->oldest_unmarked, number);
    listing->newest = MAX(listing->newest, number);
}

static int find_newest(struct folder *folder, DIR *dir, struct dkv_error *err)
{
    struct listing found = {.oldest_unmarked = UINT64_MAX};
    const struct dirent *entry;

    while ((entry = readdir(dir)) != NULL)
        note_entry(&found, folder, entry->d_name);
    if (found.has_entries && !found.is_ours)
        return error_set(err, DKV_EINVAL, "%s has other files; set path to an empty directory",
                         folder->path);
    if (found.oldest_unmarked < found.newest)
        return error_set(err, DKV_EINVAL,
                         "%s has both db.%" PRIu64 " and db.%" PRIu64 "; move the copy elsewhere",
                         folder->path, found.oldest_unmarked, found.newest);
    folder->newest = found.newest;
    return DKV_OK;
}

static void remove_leftovers(const struct folder *folder, DIR *dir)
{
    const struct dirent *entry;

    /* A restore may have ended between its marker and its rename. */
    unmark(folder, folder->newest);
    folder_remove(folder, FOLDER_NEW);
    rewinddir(dir);
    while ((entry = readdir(dir)) != NULL) {
        uint64_t number = number_of(entry->d_name, MARKER_PREFIX);

        if (number == 0 || number == folder->newest)
            continue;
        folder->host->log(folder->host->ctx, DKV_LOG_INFO,
                          "removing db.%" PRIu64 " in %s, which a restore has replaced", number,
                          folder->path);
        folder_remove(folder, number);
    }
}

static int keep_newest(struct folder *folder, struct dkv_error *err)
{
    DIR *dir = opendir(folder->path);
    int status;

    if (dir == NULL)
        return status_of_errno("list", folder->path, err);
    status = find_newest(folder, dir, err);
    if (status == DKV_OK)
        remove_leftovers(folder, dir);
    (void)closedir(dir);
    return status;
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
                   ? error_set(err, DKV_EINVAL, "%s is in use by another process", folder->path)
                   : status_of_errno("lock", folder->path, err);
    /* A killed process may have left a rename that is not durable yet. */
    status = sync_directory(folder, is_created ? ".." : ".", err);
    return status == DKV_OK ? keep_newest(folder, err) : status;
}

int folder_inspect(struct folder *folder, struct dkv_error *err)
{
    DIR *dir = opendir(folder->path);
    int status;

    if (dir == NULL)
        return errno == ENOENT ? DKV_OK : status_of_errno("list", folder->path, err);
    folder->fd = dirfd(dir);
    status = find_newest(folder, dir, err);
    folder->fd = -1;
    (void)closedir(dir);
    return status;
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
    int status = folder->newest != 0 ? mark_replaced(folder, folder->newest, err) : DKV_OK;

    folder_name(folder, FOLDER_NEW, from);
    folder_name(folder, folder->newest + 1, to);
    if (status == DKV_OK && rename(from, to) != 0)
        status = status_of_errno("rename the new database to", to, err);
    if (status != DKV_OK) {
        unmark(folder, folder->newest);
        return status;
    }
    folder->newest++;
    return sync_directory(folder, ".", err);
}

/* A smaller copy may be half rebuilt, or the only one with the data, so both stay. */
int folder_set_aside(struct folder *folder, struct dkv_error *err)
{
    char from[PATH_MAX], to[PATH_MAX];

    if (folder->newest == 0)
        return DKV_OK;
    folder_name(folder, folder->newest, from);
    name_damaged(folder, to);
    if (directory_bytes(from) < directory_bytes(to))
        (void)snprintf(to, sizeof(to), "%s/damaged/newer", folder->path);
    remove_directory(to);
    if (rename(from, to) != 0)
        return status_of_errno("set aside", from, err);
    folder->newest = 0;
    folder->host->log(folder->host->ctx, DKV_LOG_WARNING,
                      "the corrupted database is kept as %s; keep it until this node is ready and "
                      "has the same digest as the others",
                      to);
    return DKV_OK;
}

/* The sticky bit is the mark, because it follows the directory through its rename. */
void folder_protect(const struct folder *folder)
{
    char path[PATH_MAX];

    folder_name(folder, folder->newest, path);
    (void)chmod(path, 0700 | S_ISVTX);
    name_damaged(folder, path);
    (void)chmod(path, 0700 | S_ISVTX);
}

void folder_make_room(const struct folder *folder)
{
    char path[PATH_MAX];
    struct statvfs disk;
    struct stat damaged;

    name_damaged(folder, path);
    if (stat(path, &damaged) != 0 || (damaged.st_mode & S_ISVTX) != 0)
        return;
    if (fstatvfs(folder->fd, &disk) != 0 || disk.f_blocks == 0 ||
        directory_bytes(path) <= (uint64_t)disk.f_bavail * disk.f_frsize)
        return;
    remove_directory(path);
    folder->host->log(folder->host->ctx, DKV_LOG_WARNING,
                      "%s is removed, to free space for the new data", path);
}

static int check_entry(const struct folder *folder, const char *name, struct dkv_error *err)
{
    uint64_t number = number_of(name, DATABASE_PREFIX);

    if (name[0] == '.' || strcmp(name, "lost+found") == 0 || strcmp(name, "reserve") == 0 ||
        number == folder->newest)
        return DKV_OK;
    if (number != 0 || number_of(name, MARKER_PREFIX) != 0)
        return DKV_PENDING;
    return error_set(err, DKV_EINVAL, "%s/%s may hold old values; move it elsewhere", folder->path,
                     name);
}

int folder_purge(const struct folder *folder, struct dkv_error *err)
{
    const struct dirent *entry;
    char path[PATH_MAX];
    int status = DKV_OK;
    DIR *dir;

    name_damaged(folder, path);
    remove_directory(path);
    dir = opendir(folder->path);
    if (dir == NULL)
        return status_of_errno("list", folder->path, err);
    while (status == DKV_OK && (entry = readdir(dir)) != NULL)
        status = check_entry(folder, entry->d_name, err);
    (void)closedir(dir);
    return status == DKV_OK ? sync_directory(folder, ".", err) : status;
}
