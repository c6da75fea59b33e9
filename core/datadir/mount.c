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
#include "base/mountinfo.h"
#include "common/denied.h"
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

static void copy_path(char to[PATH_MAX], const char *path)
{
    (void)snprintf(to, PATH_MAX, "%s", strcmp(path, "/") == 0 ? "" : path);
}

static bool find_mount(long id, struct mount_line *mount_out)
{
    FILE *table = fopen("/proc/self/mountinfo", "re");
    struct mountinfo mount;
    char *line = NULL;
    size_t size = 0;
    bool is_found = false;

    if (table == NULL)
        return false;
    while (!is_found && getline(&line, &size, table) > 0)
        is_found = mountinfo_parse(line, &mount) && mount.id == id;
    /* NFS shows every root as /, so it does not tell what was bound. */
    is_found = is_found && strncmp(mount.type, "nfs", strlen("nfs")) != 0;
    if (is_found) {
        copy_path(mount_out->root, mount.root);
        copy_path(mount_out->point, mount.point);
    }
    free(line);
    (void)fclose(table);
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
    const struct dirent *entry;
    bool has_files = false;

    if (dir == NULL)
        return false;
    while (!has_files && (entry = readdir(dir)) != NULL)
        has_files = strcmp(entry->d_name, ".") != 0 && strcmp(entry->d_name, "..") != 0 &&
                    strcmp(entry->d_name, "lost+found") != 0;
    (void)closedir(dir);
    return has_files;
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

enum { PLACE_TEXT_SIZE = PATH_MAX + 32, MISSING_STEPS_MAX = 256 };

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

struct mount_path mount_parent_of(const char *path)
{
    struct mount_path copy, parent;

    (void)snprintf(copy.text, sizeof(copy.text), "%s", path);
    (void)snprintf(parent.text, sizeof(parent.text), "%s", dirname(copy.text));
    return parent;
}

/* Replaces a symbolic link by its target.  False for any other path. */
static bool follow_link(struct mount_path *path)
{
    const struct mount_path parent = mount_parent_of(path->text);
    char target[PATH_MAX] = "";
    size_t len = strlen(path->text);

    while (len > 1 && path->text[len - 1] == '/')
        path->text[--len] = '\0';
    return readlink(path->text, target, sizeof(target) - 1) > 0 &&
           snprintf(path->text, sizeof(path->text), "%s%s%s", target[0] == '/' ? "" : parent.text,
                    target[0] == '/' ? "" : "/", target) < PATH_MAX;
}

/* Returns the directory that a missing path needs first, which may lie behind a dangling link. */
static struct mount_path first_missing(const char *path)
{
    struct mount_path missing;

    (void)snprintf(missing.text, sizeof(missing.text), "%s", path);
    for (int step = 0; step < MISSING_STEPS_MAX; step++) {
        if (follow_link(&missing))
            continue;
        if (!is_missing(mount_parent_of(missing.text).text))
            break;
        missing = mount_parent_of(missing.text);
    }
    return missing;
}

/* Returns the path, or if that is missing, the last directory on the way to it. */
static struct mount_path last_existing(const char *path)
{
    struct mount_path existing;

    if (is_missing(path))
        return mount_parent_of(first_missing(path).text);
    (void)snprintf(existing.text, sizeof(existing.text), "%s", path);
    return existing;
}

/* Returns the mount point of the volume that holds the path, or would hold it once it is created. */
static struct mount_path find_point(const char *path)
{
    struct mount_path existing = last_existing(path), point;

    while (realpath(existing.text, point.text) == NULL) {
        if (strlen(existing.text) <= 1)
            return (struct mount_path){"/"};
        existing = mount_parent_of(existing.text);
    }
    while (strcmp(point.text, "/") != 0 && !mount_is_at(point.text))
        point = mount_parent_of(point.text);
    return point;
}

/* A directory of a plain disk, or one that is not remembered, has VOLUME_NONE. */
enum volume_state { VOLUME_NONE, VOLUME_MOUNTED, VOLUME_ABSENT };

struct volume {
    enum volume_state state;
    struct mount_path point;
};

/* Version 1 has the directory's inode and no mount point, so any other directory may lack its volume. */
static enum volume_state judge_by_inode(const char *path, const char *noted)
{
    struct stat facts;

    if (mount_is_at(last_existing(path).text))
        return VOLUME_MOUNTED;
    return stat(path, &facts) == 0 && facts.st_ino == strtoull(noted, NULL, 10) ? VOLUME_NONE
                                                                                : VOLUME_ABSENT;
}

/* Without its volume, a path leads to the file system that has the noted mount point. */
static enum volume_state judge_by_point(const char *present, const char *noted)
{
    if (noted[0] != '/' || noted[1] == '\0')
        return VOLUME_NONE;
    if (mount_contains(noted, present))
        return VOLUME_MOUNTED;
    return present[1] == '\0' || mount_contains(present, noted) ? VOLUME_ABSENT : VOLUME_NONE;
}

static struct volume read_volume(const char *data_dir, const char *path)
{
    struct volume volume = {.state = VOLUME_NONE};
    char noted[PLACE_TEXT_SIZE];
    struct fs *fs;
    int status = fs_posix_open(data_dir, &fs, &(struct dkv_error){0});

    if (status != DKV_OK)
        return volume;
    status = datadir__read_text(fs, name_of(path).text, noted, sizeof(noted));
    fs->ops->free(fs);
    if (status == DKV_OK && strncmp(noted, "1 ", 2) == 0) {
        (void)snprintf(volume.point.text, sizeof(volume.point.text), "%s", path);
        volume.state = judge_by_inode(path, noted + 2);
    } else if (status == DKV_OK && strncmp(noted, "2 ", 2) == 0) {
        (void)snprintf(volume.point.text, sizeof(volume.point.text), "%.*s",
                       (int)strcspn(noted + 2, "\n"), noted + 2);
        volume.state = judge_by_point(find_point(path).text, volume.point.text);
    }
    return volume;
}

void mount_note_place(struct fs *fs, const char *data_dir, const char *path)
{
    char present[PLACE_TEXT_SIZE], noted[PLACE_TEXT_SIZE];

    if (mount_contains(data_dir, path))
        return;
    (void)snprintf(present, sizeof(present), "2 %s\n", find_point(path).text);
    if (datadir__read_text(fs, name_of(path).text, noted, sizeof(noted)) == DKV_OK &&
        strcmp(noted, present) == 0)
        return;
    /* The volume may have gone since the caller used it. */
    if (!mount_place_is_lost(data_dir, path, &(struct dkv_error){0}))
        (void)datadir__write_text(fs, name_of(path).text, present);
}

/* A new file system belongs to root, and the directory's user would report only a missing parent. */
static bool cannot_be_made(const char *path, struct dkv_error *why)
{
    const struct mount_path existing = last_existing(path);

    if (!is_missing(path) || access(existing.text, W_OK | X_OK) == 0)
        return false;
    (void)dkv_error_set(why, DKV_EUNAVAIL, "create %s on its volume: %s", path,
                        denied_explain(path, W_OK | X_OK, errno).text);
    return true;
}

bool mount_place_is_lost(const char *data_dir, const char *path, struct dkv_error *why)
{
    enum volume_state state;

    /* The caller explains a directory that it may not read. */
    if (mount_has_files(path) || (access(path, R_OK) != 0 && errno != ENOENT))
        return false;
    state = read_volume(data_dir, path).state;
    if (state != VOLUME_ABSENT)
        return state == VOLUME_MOUNTED && cannot_be_made(path, why);
    (void)dkv_error_set(why, DKV_EUNAVAIL,
                        "%s was on a volume that is not mounted now; mount one, or to do without, "
                        "remove %s/%s",
                        path, data_dir, name_of(path).text);
    return true;
}

bool mount_file_is_lost(const char *data_dir, const char *file, struct dkv_error *why)
{
    struct mount_path dir = mount_parent_of(file), real, point;

    if (file[0] != '/')
        return false;
    /* systemd creates the log's directory if /var/log has failed to mount, and the node may run. */
    if (realpath(dir.text, real.text) != NULL &&
        (realpath(read_volume(data_dir, dir.text).point.text, point.text) == NULL ||
         strcmp(real.text, point.text) != 0))
        return false;
    return mount_place_is_lost(data_dir, dir.text, why);
}

bool mount_place_has_volume(const char *data_dir, const char *path)
{
    return read_volume(data_dir, path).state == VOLUME_MOUNTED;
}

bool mount_place_will_be_made(const char *data_dir, const char *path)
{
    return is_missing(path) && mount_place_has_volume(data_dir, path);
}

/* A plugin syncs the parent only of a directory that it has created itself. */
static bool make_durably(const char *path)
{
    int parent = open(mount_parent_of(path).text, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    bool is_made = mkdir(path, 0700) == 0;

    if (parent >= 0) {
        (void)fsync(parent);
        (void)close(parent);
    }
    return is_made;
}

void mount_make_place(const char *data_dir, const char *path)
{
    struct fs *fs;

    if (!mount_place_will_be_made(data_dir, path))
        return;
    /* A file of version 1 would take the new, empty directory for one below an absent volume. */
    if (fs_posix_open(data_dir, &fs, &(struct dkv_error){0}) == DKV_OK) {
        mount_note_place(fs, data_dir, path);
        fs->ops->free(fs);
    }
    while (is_missing(path) && make_durably(first_missing(path).text))
        continue;
}

void mount_forget_place(struct fs *fs, const char *path)
{
    (void)fs->ops->remove(fs, name_of(path).text);
}

static enum file_fate fate_of_place(const void *ctx, const char *name)
{
    for (const char *const *path = ctx; *path != NULL; path++) {
        if (strcmp(name, name_of(*path).text) == 0)
            return FILE_KEEP;
    }
    return strncmp(name, PLACE_PREFIX, strlen(PLACE_PREFIX)) == 0 ? FILE_REMOVE : FILE_KEEP;
}

void mount_keep_places(struct fs *fs, const char *const *paths)
{
    (void)file_sweep(fs, ".", fate_of_place, paths, &(struct dkv_error){0});
}
