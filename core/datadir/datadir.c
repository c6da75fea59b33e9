#include "datadir/datadir.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/log.h"
#include "base/mem.h"
#include "common/denied.h"
#include "datadir/fs_kind.h"
#include "datadir/internal.h"
#include "datadir/ownership.h"
#include "datadir/strays.h"

/* A new directory has format 1, and gets format 2 when the cluster identity is stored in it. */
#define FORMAT_TEXT   "dkv data 1\n"
#define FORMATS_KNOWN "\"dkv data 1\" and \"dkv data 2\""

struct datadir {
    char *path;
    struct fs *fs;
    int lock_fd;
};

/* --- the directory itself --- */

static int check_fs(const char *path, bool allow_any_fs, struct dkv_error *err)
{
    struct fs_kind kind;

    if (!fs_kind_of(path, &kind))
        return dkv_error_set(err, DKV_EIO, "data directory %s: %s", path, strerror(errno));
    if (!kind.is_unsafe || allow_any_fs)
        return DKV_OK;
    return dkv_error_set(err, DKV_EINVAL,
                         "data directory %s is on %s, which can lose acknowledged writes; choose a "
                         "directory on a local disk, or set node.allow_any_filesystem = yes",
                         path, kind.name);
}

static int tell_not_made(const char *path, int error, struct dkv_error *err)
{
    return dkv_error_set(err, error == EROFS ? DKV_EPERM : status_from_errno(error),
                         "create data directory %s: %s%s", path,
                         denied_explain(path, R_OK | W_OK | X_OK, error).text,
                         error == ENOENT ? "; create its parent first" : "");
}

static int tell_closed(const char *path, int status, int error, struct dkv_error *err)
{
    return dkv_error_set(err, status, "data directory %s: %s", path,
                         denied_explain(path, R_OK | W_OK | X_OK, error).text);
}

/* One that is there. */
static int check_directory(const char *path, struct stat *st_out, struct dkv_error *err)
{
    if (stat(path, st_out) != 0)
        return tell_closed(path, status_from_errno(errno), errno, err);
    if (!S_ISDIR(st_out->st_mode))
        return dkv_error_set(err, DKV_EINVAL, "data directory %s is not a directory", path);
    if (!ownership_allows(path, st_out, err))
        return DKV_EPERM;
    if (access(path, R_OK | W_OK | X_OK) != 0)
        return tell_closed(path, DKV_EPERM, errno, err);
    if (ownership_is_volume(st_out))
        return ownership_check_volume(path, st_out, err);
    if ((st_out->st_mode & 077) != 0 && geteuid() != 0 && geteuid() != st_out->st_uid)
        return dkv_error_set(err, DKV_EPERM,
                             "data directory %s can be used by others, and belongs to one of them; "
                             "give it to the user that runs dkvd, or for a new node set "
                             "node.data_dir to a subdirectory of it",
                             path);
    return DKV_OK;
}

static int make_directory(const char *path, struct dkv_error *err)
{
    struct stat st;
    int status;

    if (mkdir(path, 0700) != 0 && errno != EEXIST)
        return tell_not_made(path, errno, err);
    status = check_directory(path, &st, err);
    if (status != DKV_OK)
        return status;
    if (ownership_is_volume(&st)) {
        if ((st.st_mode & S_IWOTH) != 0)
            log_warn("node", "node.data_dir_shared",
                     "every user can write to the data directory; that is safe only where no other "
                     "user can reach it, as in a volume of a pod",
                     LOG_STR("path", path), LOG_END);
        return DKV_OK;
    }
    if ((st.st_mode & 077) != 0 && chmod(path, 0700) != 0)
        return dkv_error_set(
            err, DKV_EPERM,
            "data directory %s can be read by others, and that cannot be changed: %s", path,
            strerror(errno));
    return DKV_OK;
}

static int note_other_file(void *ctx, const char *name)
{
    if (strcmp(name, "LOCK") != 0 && strcmp(name, "lost+found") != 0 && strcmp(name, "NODE") != 0 &&
        strcmp(name, "NODE.tmp") != 0 && strcmp(name, "FORMAT.tmp") != 0 &&
        strcmp(name, DATADIR_SETUP_RECORD) != 0 &&
        strncmp(name, DATADIR_ARCHIVE_KEYS, strlen(DATADIR_ARCHIVE_KEYS)) != 0)
        datadir_strays_add(ctx, name);
    return 0;
}

/* A hidden file counts too, because it may mark a mount point whose volume is missing. */
static int check_empty(struct fs *fs, const char *path, struct dkv_error *err)
{
    struct datadir_strays strays = {0};
    int status = fs->ops->list(fs, ".", note_other_file, &strays);

    if (status != DKV_OK)
        return dkv_error_set(err, status, "data directory %s: %s", path, status_text(status));
    if (strays.count == 0)
        return DKV_OK;
    return dkv_error_set(err, STATUS_EFOREIGN,
                         "data directory %s is not empty and has no file FORMAT, so it is not "
                         "dkv's: it holds %s; choose an empty directory or a new subdirectory",
                         path, strays.text);
}

static int check_empty_or_ours(const char *path, struct dkv_error *err)
{
    char format[64];
    struct fs *fs;
    int status = fs_posix_open(path, &fs, err);

    if (status != DKV_OK)
        return status;
    if (datadir__read_text(fs, "FORMAT", format, sizeof(format)) == DKV_ENOENT)
        status = check_empty(fs, path, err);
    fs->ops->free(fs);
    return status;
}

int datadir_check(const char *path, bool allow_any_fs, struct dkv_error *err)
{
    char *copy = xstrdup(path);
    const char *parent = dirname(copy);
    struct stat st;
    bool is_there = lstat(path, &st) == 0;
    int status = DKV_OK;

    if (is_there)
        status = check_directory(path, &st, err);
    else if (errno == EACCES)
        status = tell_closed(path, DKV_EPERM, errno, err);
    else if (errno != ENOENT || access(parent, W_OK | X_OK) != 0)
        status = tell_not_made(path, errno, err);
    if (status == DKV_OK)
        status = check_fs(is_there ? path : parent, allow_any_fs, err);
    if (status == DKV_OK && is_there)
        status = check_empty_or_ours(path, err);
    free(copy);
    return status;
}

/* Returns as open(2) does. */
static int open_in(const char *directory, const char *name, int flags)
{
    char path[PATH_MAX + 8];

    snprintf(path, sizeof(path), "%s/%s", directory, name);
    return open(path, flags | O_CLOEXEC, 0600);
}

static int lock_directory(struct datadir *dir, struct dkv_error *err)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};

    dir->lock_fd = open_in(dir->path, "LOCK", O_RDWR | O_CREAT | O_NOFOLLOW);
    if (dir->lock_fd < 0)
        return dkv_error_set(err, status_from_errno(errno), "data directory %s: open LOCK: %s",
                             dir->path, strerror(errno));
    /* A lock of the open file, not of the process: it cannot be lost by closing another fd. */
    if (fcntl(dir->lock_fd, F_OFD_SETLK, &lock) == 0)
        return DKV_OK;
    if (errno != EAGAIN && errno != EACCES)
        return dkv_error_set(err, DKV_EUNAVAIL, "data directory %s: cannot lock the file LOCK: %s",
                             dir->path, strerror(errno));
    return dkv_error_set(err, DKV_EUNAVAIL,
                         "data directory %s is used by another dkvd; give this node a "
                         "node.data_dir of its own, or stop that dkvd if it is the same node",
                         dir->path);
}

bool datadir_find_name(const char *path, char *name_out, size_t size)
{
    struct datadir_identity identity;
    struct dkv_error err;
    struct fs *fs;
    int status = fs_posix_open(path, &fs, &err);

    if (status != DKV_OK)
        return false;
    status = datadir_read_identity(fs, &identity);
    fs->ops->free(fs);
    if (status == DKV_OK)
        snprintf(name_out, size, "%s", identity.node_name);
    return status == DKV_OK;
}

/* Every directory that was used has these files: one that is missing, or far too long, is damage. */
static int unreadable(const char *path, const char *file, int status, struct dkv_error *err)
{
    bool is_damage = status == DKV_ENOENT || status == DKV_ETOOBIG;

    return dkv_error_set(err, is_damage ? DKV_ECORRUPT : status, "data directory %s: file %s: %s",
                         path, file, status_text(status));
}

static int check_identity(const struct datadir_identity *found, const char *path,
                          struct datadir_identity *wanted, struct dkv_error *err)
{
    if (strcmp(found->node_name, wanted->node_name) != 0 ||
        strcmp(found->cluster_name, wanted->cluster_name) != 0)
        return dkv_error_set(
            err, STATUS_EFOREIGN,
            "data directory %s belongs to node %s of cluster %s, but the configuration "
            "says node %s of cluster %s; correct node.name, cluster.name or "
            "node.data_dir",
            path, found->node_name, found->cluster_name, wanted->node_name, wanted->cluster_name);
    *wanted = *found;
    return DKV_OK;
}

/* Before the directory counts as used.  A parent that this user may not read was prepared by somebody else,
 * the directory with it. */
static int sync_parent_of_new(const struct datadir *dir)
{
    char format[64];
    int fd, status;

    if (datadir__read_text(dir->fs, "FORMAT", format, sizeof(format)) != DKV_ENOENT)
        return DKV_OK;
    fd = open_in(dir->path, "..", O_RDONLY | O_DIRECTORY);
    if (fd < 0)
        return errno == EACCES ? DKV_OK : status_from_errno(errno);
    /* The parent of a mounted volume may be a read-only image, which has nothing to sync. */
    status =
        fsync(fd) == 0 || errno == EROFS || errno == EINVAL ? DKV_OK : status_from_errno(errno);
    close(fd);
    return status;
}

static bool is_known_format(const char *format)
{
    return strcmp(format, FORMAT_TEXT) == 0 || strcmp(format, "dkv data 2\n") == 0;
}

/* DKV_ENOENT, without a text: the directory was never used. */
static int read_used(struct fs *fs, const char *path, struct datadir_identity *identity_out,
                     struct dkv_error *err)
{
    char format[64];
    int status = datadir__read_text(fs, "FORMAT", format, sizeof(format));

    if (status != DKV_OK)
        return status == DKV_ENOENT ? status : unreadable(path, "FORMAT", status, err);
    if (!is_known_format(format)) {
        format[strcspn(format, "\n")] = '\0';
        return dkv_error_set(err, DKV_ENOTSUP,
                             "data directory %s has format \"%.40s\" in its file FORMAT, this dkvd "
                             "reads " FORMATS_KNOWN "; "
                             "use the dkvd that wrote it, or a newer one",
                             path, format);
    }
    status = datadir_read_identity(fs, identity_out);
    return status == DKV_OK ? DKV_OK : unreadable(path, "NODE", status, err);
}

int datadir_identify(struct fs *fs, const char *path, struct datadir_identity *identity,
                     struct dkv_error *err)
{
    struct datadir_identity found;
    int status = read_used(fs, path, &found, err);

    if (status != DKV_ENOENT)
        return status == DKV_OK ? check_identity(&found, path, identity, err) : status;
    status = check_empty(fs, path, err);
    if (status != DKV_OK)
        return status;
    status = datadir_write_identity(fs, identity);
    /* FORMAT comes last: a directory without it was never used. */
    if (status == DKV_OK)
        status = datadir__write_text(fs, "FORMAT", FORMAT_TEXT);
    if (status == DKV_OK)
        return DKV_OK;
    return dkv_error_set(err, status, "data directory %s: %s", path, status_text(status));
}

bool datadir_is_locked(const char *path)
{
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    int fd = open_in(path, "LOCK", O_RDONLY | O_NOFOLLOW);
    bool is_taken = fd >= 0 && fcntl(fd, F_OFD_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;

    if (fd >= 0)
        close(fd);
    return is_taken;
}

int datadir_inspect(const char *path, struct fs *fs, struct datadir_identity *identity_out,
                    struct dkv_error *err)
{
    int status;

    if (datadir_is_locked(path))
        return dkv_error_set(err, DKV_EUNAVAIL,
                             "data directory %s is used by a dkvd that runs; stop it first", path);
    status = read_used(fs, path, identity_out, err);
    if (status == DKV_ENOENT)
        return dkv_error_set(err, DKV_ENOTSUP, "data directory %s has no file FORMAT", path);
    return status;
}

static int open_files(struct datadir *dir, struct datadir_identity *identity, struct dkv_error *err)
{
    int status = lock_directory(dir, err);

    if (status == DKV_OK)
        status = fs_posix_open(dir->path, &dir->fs, err);
    if (status != DKV_OK)
        return status;
    status = sync_parent_of_new(dir);
    if (status != DKV_OK)
        return dkv_error_set(err, status, "data directory %s: sync its parent: %s", dir->path,
                             status_text(status));
    return datadir_identify(dir->fs, dir->path, identity, err);
}

int datadir_open(const char *path, bool allow_any_fs, struct datadir_identity *identity,
                 struct datadir **dir_out, struct dkv_error *err)
{
    struct datadir *dir;
    struct dkv_error why = {0};
    /* A directory that would be refused is not created. */
    int status = datadir_check(path, allow_any_fs, err);

    if (status == DKV_OK)
        status = make_directory(path, err);
    if (status != DKV_OK)
        return status;
    if (fs_kind_check_local(path, &why) != DKV_OK)
        log_warn("node", "node.filesystem", "the data directory may be unsafe",
                 LOG_STR("path", path), LOG_STR("err", why.text), LOG_END);
    dir = xcalloc(1, sizeof(*dir));
    dir->path = xstrdup(path);
    status = open_files(dir, identity, err);
    if (status != DKV_OK) {
        datadir_close(&dir);
        ownership_explain(path, err);
        return status;
    }
    *dir_out = dir;
    return DKV_OK;
}

void datadir_close(struct datadir **dir)
{
    struct datadir *d = *dir;

    if (d == NULL)
        return;
    *dir = NULL;
    if (d->fs != NULL)
        d->fs->ops->free(d->fs);
    if (d->lock_fd >= 0)
        close(d->lock_fd);
    free(d->path);
    free(d);
}

int datadir_note_log(struct datadir *dir, struct datadir_identity *identity)
{
    if (identity->has_log)
        return DKV_OK;
    identity->has_log = true;
    return datadir_write_identity(dir->fs, identity);
}

struct removal {
    struct fs *fs;
    const char *folder;
};

static int remove_file(void *ctx, const char *name)
{
    const struct removal *removal = ctx;
    char path[128];

    snprintf(path, sizeof(path), "%s/%s", removal->folder, name);
    return removal->fs->ops->remove(removal->fs, path);
}

static int remove_files(struct fs *fs, const char *folder)
{
    struct removal removal = {.fs = fs, .folder = folder};
    int status = fs->ops->list(fs, folder, remove_file, &removal);

    if (status == DKV_OK)
        status = fs->ops->sync_dir(fs, folder);
    return status == DKV_ENOENT ? DKV_OK : status;
}

/* In this order, so that a crash leaves the old node or the new one, and never a log without its owner. */
int datadir_forget_cluster(struct datadir *dir, struct datadir_identity *identity)
{
    int status;

    memset(identity->cluster_id, 0, sizeof(identity->cluster_id));
    identity->members[0] = '\0';
    identity->is_joining = true;
    identity->joined_index = 0;
    identity->alone_term = 0;
    identity->has_company = false;
    identity->has_log = false;
    status = datadir_write_identity(dir->fs, identity);
    if (status == DKV_OK)
        status = remove_files(dir->fs, "wal");
    if (status == DKV_OK)
        status = remove_files(dir->fs, "snap");
    if (status == DKV_OK)
        status = dir->fs->ops->remove(dir->fs, "PEERS");
    return status == DKV_ENOENT ? DKV_OK : status;
}

struct fs *datadir_fs(struct datadir *dir)
{
    return dir->fs;
}

const char *datadir_path(const struct datadir *dir)
{
    return dir->path;
}
