#include "datadir/mount.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <mntent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>
#include <xxhash.h>

#include "base/error.h"
#include "base/file.h"
#include "datadir/internal.h"

/* A line of /proc/self/mountinfo.  Its "/" is empty here, so that paths can be joined. */
struct mount_line {
    char root[PATH_MAX], point[PATH_MAX];
};

/* 0: it is not known.  statx() would tell too, but musl has that only from 1.2.5 on. */
static long mount_id_of(const char *path)
{
    static const char field[] = "mnt_id:";
    int fd = open(path, O_PATH | O_CLOEXEC);
    char text[128];
    long id = 0;
    FILE *facts;

    if (fd < 0)
        return 0;
    (void)snprintf(text, sizeof(text), "/proc/self/fdinfo/%d", fd);
    facts = fopen(text, "re");
    while (facts != NULL && id == 0 && fgets(text, sizeof(text), facts) != NULL) {
        if (strncmp(text, field, strlen(field)) == 0)
            id = strtol(text + strlen(field), NULL, 10);
    }
    if (facts != NULL)
        (void)fclose(facts);
    (void)close(fd);
    return id;
}

static bool find_mount(long id, struct mount_line *mount_out)
{
    FILE *table = fopen("/proc/self/mountinfo", "re");
    char *line = NULL;
    size_t size = 0;
    bool is_found = false;

    if (table == NULL)
        return false;
    while (!is_found && getline(&line, &size, table) > 0)
        is_found = strtol(line, NULL, 10) == id && sscanf(line, "%*s %*s %*s %4095s %4095s",
                                                          mount_out->root, mount_out->point) == 2;
    /* NFS shows every root as /, so it does not tell what was bound. */
    is_found = is_found && strstr(line, " - nfs") == NULL;
    free(line);
    (void)fclose(table);
    if (is_found && strcmp(mount_out->root, "/") == 0)
        mount_out->root[0] = '\0';
    if (is_found && strcmp(mount_out->point, "/") == 0)
        mount_out->point[0] = '\0';
    return is_found;
}

/* systemd's sandbox binds each writable path to itself, which hides nothing and does not count. */
static bool is_bound_from_elsewhere(const char *path, const char *above)
{
    long own_id = mount_id_of(path), parent_id = mount_id_of(above);
    struct mount_line own, parent;
    char hidden[2 * PATH_MAX];

    if (own_id == parent_id || !find_mount(own_id, &own) || !find_mount(parent_id, &parent) ||
        strlen(own.point) < strlen(parent.point))
        return false;
    (void)snprintf(hidden, sizeof(hidden), "%s%s", parent.root, own.point + strlen(parent.point));
    return strcmp(hidden, own.root) != 0;
}

bool mount_is_at(const char *path)
{
    char above[PATH_MAX + sizeof("/..")];
    struct stat own, parent;

    (void)snprintf(above, sizeof(above), "%s/..", path);
    return stat(path, &own) == 0 && stat(above, &parent) == 0 &&
           (own.st_dev != parent.st_dev || is_bound_from_elsewhere(path, above));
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

bool mount_is_in_fstab_only(const char *path, struct dkv_error *why)
{
    FILE *table = setmntent("/etc/fstab", "re");
    const struct mntent *entry;
    char real[PATH_MAX], copy[PATH_MAX];
    bool awaits = false;

    if (table == NULL)
        return false;
    (void)snprintf(copy, sizeof(copy), "%s", path);
    if (realpath(path, real) == NULL && realpath(dirname(copy), real) == NULL)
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
    if (mount_is_in_fstab_only(path, why))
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

/* --- directories outside the data directory --- */

#define PLACE_PREFIX "PLACE-"

enum { PLACE_TEXT_SIZE = PATH_MAX + 32 };

struct place_name {
    char text[sizeof(PLACE_PREFIX) + 16];
};

static struct place_name name_of(const char *path)
{
    struct place_name name;

    (void)snprintf(name.text, sizeof(name.text), PLACE_PREFIX "%016llx",
                   (unsigned long long)XXH3_64bits(path, strlen(path)));
    return name;
}

/* The inode tells a directory whose files were moved away from the mount point below it.  The number
 * of the device is left out, because it can change in a reboot. */
static void describe(const char *path, char text_out[PLACE_TEXT_SIZE])
{
    struct stat facts;

    (void)snprintf(text_out, PLACE_TEXT_SIZE, "1 %llu %s\n",
                   stat(path, &facts) == 0 ? (unsigned long long)facts.st_ino : 0, path);
}

/* DKV_ENOENT: the place is not remembered.  DKV_ECORRUPT: it was another directory. */
static int compare_place(struct fs *fs, const char *path, const char *present)
{
    char noted[PLACE_TEXT_SIZE];
    int status = datadir__read_text(fs, name_of(path).text, noted, sizeof(noted));

    return status == DKV_OK && strcmp(noted, present) != 0 ? DKV_ECORRUPT : status;
}

int mount_note_place(const char *data_dir, const char *path, struct dkv_error *err)
{
    char present[PLACE_TEXT_SIZE];
    struct fs *fs;
    int status;

    if (mount_contains(data_dir, path))
        return DKV_OK;
    status = fs_posix_open(data_dir, &fs, err);
    if (status != DKV_OK)
        return status;
    describe(path, present);
    if (compare_place(fs, path, present) != DKV_OK)
        status = datadir__write_text(fs, name_of(path).text, present);
    fs->ops->free(fs);
    return status == DKV_OK ? DKV_OK
                            : dkv_error_set(err, status, "write %s/%s: %s", data_dir,
                                            name_of(path).text, status_text(status));
}

bool mount_place_is_lost(const char *data_dir, const char *path, struct dkv_error *why)
{
    char present[PLACE_TEXT_SIZE];
    struct fs *fs;
    int status;

    /* The caller explains a directory that it may not read. */
    if (mount_has_files(path) || (access(path, R_OK) != 0 && errno != ENOENT) ||
        fs_posix_open(data_dir, &fs, &(struct dkv_error){0}) != DKV_OK)
        return false;
    describe(path, present);
    status = compare_place(fs, path, present);
    fs->ops->free(fs);
    if (status != DKV_ECORRUPT)
        return false;
    (void)dkv_error_set(why, DKV_EUNAVAIL,
                        "%s had files of this node, and is empty or absent now; mount its volume, "
                        "or to start over there, remove %s/%s",
                        path, data_dir, name_of(path).text);
    return true;
}

bool mount_file_is_lost(const char *data_dir, const char *file, struct dkv_error *why)
{
    char copy[PATH_MAX];
    const char *dir;

    (void)snprintf(copy, sizeof(copy), "%s", file);
    dir = dirname(copy);
    return file[0] != '\0' && !mount_is_at(dir) && mount_place_is_lost(data_dir, dir, why);
}

static enum file_fate fate_of_place(const void *ctx, const char *name)
{
    for (const char *const *path = ctx; *path != NULL; path++) {
        if (strcmp(name, name_of(*path).text) == 0)
            return FILE_KEEP;
    }
    return strncmp(name, PLACE_PREFIX, strlen(PLACE_PREFIX)) == 0 ? FILE_REMOVE : FILE_KEEP;
}

int mount_keep_places(const char *data_dir, const char *const *paths, struct dkv_error *err)
{
    struct fs *fs;
    int status = fs_posix_open(data_dir, &fs, err);

    if (status != DKV_OK)
        return status;
    status = file_sweep(fs, ".", fate_of_place, paths, err);
    fs->ops->free(fs);
    return status;
}
