#include "datadir/ownership.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"

enum { DEPTH_MAX = 3 }; /* store/PLUGIN/FILE */

/* A volume belongs to root whoever uses it, so there the files tell whose data it is. */
static uid_t owner_of_data(const char *data_dir, const struct stat *st)
{
    char path[PATH_MAX];
    struct stat format;

    if (st->st_uid != 0 || (st->st_mode & (S_IWGRP | S_IWOTH)) == 0)
        return st->st_uid;
    snprintf(path, sizeof(path), "%s/FORMAT", data_dir);
    return lstat(path, &format) == 0 ? format.st_uid : 0;
}

bool ownership_allows(const char *data_dir, const struct stat *st, struct dkv_error *err)
{
    uid_t owner = owner_of_data(data_dir, st);
    const struct passwd *user;
    char name[64];

    if (geteuid() != 0 || owner == 0)
        return true;
    user = getpwuid(owner);
    if (user != NULL)
        snprintf(name, sizeof(name), "%s", user->pw_name);
    else
        snprintf(name, sizeof(name), "'#%u'", (unsigned)owner);
    (void)dkv_error_set(err, DKV_EPERM,
                        "data directory %s belongs to user %s, who could not use what root writes "
                        "there; run: sudo -u %s dkvd",
                        data_dir, name, name);
    return false;
}

bool ownership_is_volume(const struct stat *st)
{
    return st->st_uid == 0 && geteuid() != 0;
}

int ownership_check_volume(const char *data_dir, const struct stat *st, struct dkv_error *err)
{
    const struct dirent *entry;
    int status = DKV_OK;
    DIR *dir;

    if ((st->st_mode & S_IWOTH) == 0)
        return DKV_OK;
    dir = opendir(data_dir);
    if (dir == NULL)
        return dkv_error_set(err, status_from_errno(errno), "data directory %s: %s", data_dir,
                             strerror(errno));
    while (status == DKV_OK && (entry = readdir(dir)) != NULL) {
        struct stat file;

        if (strcmp(entry->d_name, "..") == 0 ||
            fstatat(dirfd(dir), entry->d_name, &file, AT_SYMLINK_NOFOLLOW) != 0 ||
            file.st_uid == 0 || file.st_uid == geteuid())
            continue;
        status = dkv_error_set(err, DKV_EPERM,
                               "data directory %s is writable by every user, and holds a file of "
                               "user %u; if you trust it, run: chown -R %u %s",
                               data_dir, (unsigned)file.st_uid, (unsigned)geteuid(), data_dir);
    }
    closedir(dir);
    return status;
}

/* A running node may have removed it meanwhile. */
static int check_file(const char *path, struct dkv_error *err)
{
    int fd = open(path, O_RDWR | O_NONBLOCK | O_CLOEXEC);

    if (fd >= 0 ? close(fd) == 0 : errno == ENOENT)
        return DKV_OK;
    return dkv_error_set(err, status_from_errno(errno), "%s: %s", path, strerror(errno));
}

int ownership_check_files(const char *folder, const char *pattern, struct dkv_error *err)
{
    DIR *dir = access(folder, R_OK | W_OK | X_OK) == 0 ? opendir(folder) : NULL;
    const struct dirent *entry;
    int status = DKV_OK;

    if (dir == NULL && errno != ENOENT)
        return dkv_error_set(err, status_from_errno(errno), "%s: %s", folder, strerror(errno));
    while (dir != NULL && status == DKV_OK && (entry = readdir(dir)) != NULL) {
        char path[PATH_MAX];

        if (fnmatch(pattern, entry->d_name, FNM_PERIOD) != 0)
            continue;
        (void)snprintf(path, sizeof(path), "%s/%s", folder, entry->d_name);
        status =
            entry->d_type == DT_DIR ? ownership_check_files(path, "*", err) : check_file(path, err);
    }
    if (dir != NULL)
        closedir(dir);
    return status;
}

int ownership_check_data(const char *data_dir, struct dkv_error *err)
{
    static const struct {
        const char *name, *files; /* Only a directory has a pattern of files. */
    } written[] = {{"LOCK", NULL},     {"wal", "*.seg"}, {"wal/vote", NULL},
                   {"wal/base", NULL}, {"snap", ""},     {"store", ""}};
    char path[PATH_MAX];
    struct stat st;
    int status = DKV_OK;

    for (size_t i = 0; i < sizeof(written) / sizeof(written[0]) && status == DKV_OK; i++) {
        (void)snprintf(path, sizeof(path), "%s/%s", data_dir, written[i].name);
        if (lstat(path, &st) != 0)
            continue;
        if (S_ISLNK(st.st_mode))
            status = dkv_error_set(err, DKV_EINVAL, "%s must not be a symbolic link", path);
        else if (written[i].files != NULL)
            status = ownership_check_files(path, written[i].files, err);
        else
            status = check_file(path, err);
    }
    return status;
}

static bool is_closed(const char *path, const struct stat *st)
{
    return st->st_uid != geteuid() && faccessat(AT_FDCWD, path, R_OK | W_OK, AT_EACCESS) != 0;
}

/* Leaves in path, which begins as a folder, the first file that this user may not use. */
static bool find_closed(char path[PATH_MAX], unsigned depth, struct stat *st_out)
{
    size_t len = strlen(path);
    DIR *dir = opendir(path);
    const struct dirent *entry;
    bool is_found = false;

    while (dir != NULL && !is_found && (entry = readdir(dir)) != NULL) {
        /* lost+found is root's on every disk. */
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0 ||
            strcmp(entry->d_name, "lost+found") == 0)
            continue;
        snprintf(path + len, PATH_MAX - len, "/%s", entry->d_name);
        if (lstat(path, st_out) != 0)
            continue;
        is_found = is_closed(path, st_out) ||
                   (S_ISDIR(st_out->st_mode) && depth > 1 && find_closed(path, depth - 1, st_out));
    }
    if (dir != NULL)
        closedir(dir);
    if (!is_found)
        path[len] = '\0';
    return is_found;
}

void ownership_explain(const char *data_dir, struct dkv_error *err)
{
    char path[PATH_MAX];
    struct stat st;

    if (err->status != DKV_EPERM)
        return;
    snprintf(path, sizeof(path), "%s", data_dir);
    if (find_closed(path, DEPTH_MAX, &st))
        (void)dkv_error_set(err, DKV_EPERM,
                            "data directory %s: file %s in it belongs to user %u, and this dkvd "
                            "runs as user %u; run: chown -R %u %s",
                            data_dir, path + strlen(data_dir) + 1, (unsigned)st.st_uid,
                            (unsigned)geteuid(), (unsigned)geteuid(), data_dir);
}
