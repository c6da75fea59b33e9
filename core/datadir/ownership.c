#include "datadir/ownership.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <libgen.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/buf_text.h"
#include "base/error.h"
#include "base/shell.h"
#include "common/denied.h"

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
        char *word = shell_word(data_dir);

        status = dkv_error_set(err, DKV_EPERM,
                               "data directory %s is writable by every user, and holds a file of "
                               "user %u; if you trust it, run: chown -R %u %s",
                               data_dir, (unsigned)file.st_uid, (unsigned)geteuid(), word);
        free(word);
    }
    closedir(dir);
    return status;
}

int ownership_probe(const char *path, int mode)
{
    bool is_directory = (mode & X_OK) != 0;
    char copy[PATH_MAX], link[PATH_MAX] = "", target[2 * PATH_MAX];
    struct stat st;

    if (stat(path, &st) == 0) {
        if (S_ISDIR(st.st_mode) != is_directory)
            return is_directory ? ENOTDIR : EISDIR;
        return access(path, mode) == 0 ? 0 : errno;
    }
    if (errno != ENOENT)
        return errno;
    if (!is_directory && path[strlen(path) - 1] == '/')
        return EISDIR;
    (void)snprintf(copy, sizeof(copy), "%s", path);
    if (readlink(path, link, sizeof(link) - 1) < 0)
        return access(dirname(copy), W_OK | X_OK) == 0 ? 0 : errno;
    /* Only a file is created at the target of a dangling link. A loop has failed in stat(). */
    (void)snprintf(target, sizeof(target), "%s/%s", link[0] == '/' ? "" : dirname(copy), link);
    return is_directory ? ENOTDIR : ownership_probe(target, mode);
}

/* A start creates a missing parent, and a running node may remove a file meanwhile. */
static int check_file(const char *path, int mode, struct dkv_error *err)
{
    int error = ownership_probe(path, mode);

    if (error == 0 || error == ENOENT)
        return DKV_OK;
    return dkv_error_set(err, status_from_errno(error), "%s: %s", path,
                         denied_explain(path, mode, error).text);
}

int ownership_check_files(const char *folder, const struct file_use *uses, struct dkv_error *err)
{
    int status = DKV_OK;

    for (; uses->pattern != NULL && status == DKV_OK; uses++) {
        struct buf pattern = {0};
        char path[PATH_MAX];
        glob_t found = {0};

        for (const char *at = folder; *at != '\0'; at++)
            buf_addf(&pattern, "%s%c", strchr("*?[\\", *at) != NULL ? "\\" : "", *at);
        buf_addf(&pattern, "/%s", uses->pattern);
        (void)snprintf(path, sizeof(path), "%s/%s", folder, uses->pattern);
        if (glob(buf_to_text(&pattern), 0, NULL, &found) != 0)
            status = check_file(path, uses->mode, err);
        for (size_t i = 0; i < found.gl_pathc && status == DKV_OK; i++)
            status = check_file(found.gl_pathv[i], uses->mode, err);
        globfree(&found);
        buf_fini(&pattern);
    }
    return status;
}

int ownership_check_data(const char *data_dir, struct dkv_error *err)
{
    /* An older segment is written when it is recycled, and a failure then ends the node. */
    static const struct file_use uses[] = {{"LOCK", R_OK | W_OK},      {"wal", R_OK | W_OK | X_OK},
                                           {"wal/*.seg", R_OK | W_OK}, {"wal/vote", R_OK | W_OK},
                                           {"wal/base", R_OK | W_OK},  {"snap", R_OK | X_OK},
                                           {"store", R_OK | X_OK},     {NULL, F_OK}};
    char path[PATH_MAX];
    struct stat st;

    for (const struct file_use *use = uses; use->pattern != NULL; use++) {
        (void)snprintf(path, sizeof(path), "%s/%s", data_dir, use->pattern);
        if (lstat(path, &st) == 0 && S_ISLNK(st.st_mode))
            return dkv_error_set(err, DKV_EINVAL, "%s must not be a symbolic link", path);
    }
    return ownership_check_files(data_dir, uses, err);
}

int ownership_check_snapshots(const char *data_dir, struct dkv_error *err)
{
    return ownership_check_files(data_dir, (struct file_use[2]){{"snap", W_OK | X_OK}}, err);
}

bool ownership_is_read_only(const char *data_dir)
{
    static const char *const written[] = {"LOCK", "wal/vote", "wal/base"};
    bool has_any = false;

    for (size_t i = 0; i < sizeof(written) / sizeof(written[0]); i++) {
        char path[PATH_MAX];
        struct stat st;

        (void)snprintf(path, sizeof(path), "%s/%s", data_dir, written[i]);
        if (stat(path, &st) != 0)
            continue;
        /* A read-only mount gives EROFS, and an immutable file EPERM. */
        if (access(path, W_OK) == 0 || (errno == EACCES && (st.st_mode & S_IWUSR) != 0))
            return false;
        has_any = true;
    }
    return has_any;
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
        /* lost+found is root's on every disk, and dkvd uses no hidden file. */
        if (entry->d_name[0] == '.' || strcmp(entry->d_name, "lost+found") == 0)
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
    static const struct file_use state_files[] = {
        {"FORMAT", R_OK}, {"NODE", R_OK}, {"IDENTITY", R_OK}, {"PEERS", R_OK}, {NULL, F_OK}};
    struct dkv_error found = {0};
    char path[PATH_MAX];
    struct stat st;

    /* A privileged port is DKV_EPERM too, and no file explains that. */
    if (err->status != DKV_EPERM || strcasestr(err->text, status_text(DKV_EPERM)) == NULL)
        return;
    snprintf(path, sizeof(path), "%s", data_dir);
    if (find_closed(path, DEPTH_MAX, &st)) {
        char *word = shell_word(data_dir);

        (void)dkv_error_set(err, DKV_EPERM,
                            "data directory %s: file %s in it belongs to user %u, and this dkvd "
                            "runs as user %u; run: chown -R %u %s",
                            data_dir, path + strlen(data_dir) + 1, (unsigned)st.st_uid,
                            (unsigned)geteuid(), (unsigned)geteuid(), word);
        free(word);
    } else if (ownership_check_files(data_dir, state_files, &found) == DKV_EPERM ||
               ownership_check_data(data_dir, &found) == DKV_EPERM)
        *err = found;
}
