/* An archive in a directory, with one file for each object.
 *
 * Each call opens the directory again, so that it follows a disk that is mounted later.  The plugin
 * never creates it, because a missing disk would then look like an empty archive. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdlib.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/archive.h"
#include "common/denied.h"
#include "walk.h"

#define PARTIAL_PREFIX ".dkv-partial-"

enum {
    READ_BYTES = 128 << 10,
    /* The log may share the disk, and its syncs would wait for a whole object. */
    WRITE_BYTES = 1 << 20,
    PARTIAL_AGE_MAX_S = 24 * 3600
};

struct file_archive {
    struct dkv_archive base;
    bool has_swept;
    char path[PATH_MAX];
};

/* The static functions below return 0 or an errno, which this turns into a status. */
static int status_of(const struct file_archive *a, int error, struct dkv_error *err)
{
    int status = DKV_EIO;

    if (error == 0)
        return DKV_OK;
    if (error == ENOSPC || error == EDQUOT)
        status = DKV_ENOSPC;
    else if (error == EACCES || error == EPERM || error == EROFS || error == EEXIST)
        status = DKV_EPERM;
    else if (error == EMFILE || error == ENFILE || error == ENOMEM)
        status = DKV_EUNAVAIL;
    if (error == EACCES || error == EROFS)
        return error_set(err, status, "directory: %s: %s", a->path,
                         denied_explain(a->path, R_OK | W_OK | X_OK, error).text);
    return error_set(err, status, "directory: %s, in %s", strerror(error), a->path);
}

static int open_root(const struct file_archive *a, int *root_out, struct dkv_error *err)
{
    *root_out = open(a->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*root_out >= 0)
        return DKV_OK;
    if (errno == ENOENT)
        return error_set(err, DKV_EUNAVAIL, "directory: %s does not exist; mount or create it",
                         a->path);
    return status_of(a, errno, err);
}

/* Deletes what crashes have left.  A recent file may belong to the running put of another node. */
static void sweep_partial_files(const struct file_archive *a)
{
    DIR *dir = opendir(a->path);
    const struct dirent *entry;
    struct stat st;

    if (dir == NULL)
        return;
    while ((entry = readdir(dir)) != NULL) {
        if (strncmp(entry->d_name, PARTIAL_PREFIX, strlen(PARTIAL_PREFIX)) == 0 &&
            fstatat(dirfd(dir), entry->d_name, &st, 0) == 0 &&
            time(NULL) - st.st_mtime > PARTIAL_AGE_MAX_S)
            (void)unlinkat(dirfd(dir), entry->d_name, 0);
    }
    closedir(dir);
}

static int write_synced(int fd, struct dkv_slice content)
{
    for (size_t done = 0; done < content.len;) {
        size_t len = content.len - done < WRITE_BYTES ? content.len - done : WRITE_BYTES;
        ssize_t written = write(fd, (const char *)content.data + done, len);

        if (written < 0 && errno != EINTR)
            return errno;
        done += written < 0 ? 0 : (size_t)written;
        if (done < content.len && fdatasync(fd) != 0)
            return errno;
    }
    return fsync(fd) == 0 ? 0 : errno;
}

/* A base backup is as large as the storage, and would evict it. */
static void drop_from_cache(int fd)
{
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
}

static int create_file(int root, const char *name, struct dkv_slice content)
{
    int fd = openat(root, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    int error;

    if (fd < 0)
        return errno;
    error = write_synced(fd, content);
    drop_from_cache(fd);
    return close(fd) != 0 && error == 0 ? errno : error;
}

static int make_directory(int root, const char *path)
{
    return mkdirat(root, path, 0700) == 0 || errno == EEXIST ? 0 : errno;
}

static int sync_directory(int root, const char *path)
{
    int fd = openat(root, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int error;

    if (fd < 0)
        return errno;
    /* Some network file systems change directories synchronously, and refuse to sync them. */
    error = fsync(fd) == 0 || errno == EINVAL ? 0 : errno;
    close(fd);
    return error;
}

/* Visits the directories of a name, outermost first. */
static int for_each_parent(int root, const char *name, int (*visit)(int root, const char *path))
{
    char path[DKV_ARCHIVE_NAME_MAX + 1];
    int error = 0;

    for (const char *end = strchr(name, '/'); end != NULL && error == 0;
         end = strchr(end + 1, '/')) {
        snprintf(path, sizeof(path), "%.*s", (int)(end - name), name);
        error = visit(root, path);
    }
    return error;
}

static int write_object(int root, const char *name, struct dkv_slice content)
{
    char partial[sizeof(PARTIAL_PREFIX) + 16];
    uint64_t random;
    int error;

    if (getrandom(&random, sizeof(random), 0) < 0)
        return errno;
    snprintf(partial, sizeof(partial), PARTIAL_PREFIX "%016" PRIx64, random);
    error = create_file(root, partial, content);
    if (error == 0)
        error = for_each_parent(root, name, make_directory);
    if (error == 0 && renameat(root, partial, root, name) != 0)
        error = errno;
    if (error != 0) {
        (void)unlinkat(root, partial, 0);
        return error;
    }
    error = for_each_parent(root, name, sync_directory);
    return error != 0 ? error : sync_directory(root, ".");
}

static int file_put(struct dkv_archive *archive, const char *name, struct dkv_slice content,
                    struct dkv_error *err)
{
    struct file_archive *a = (struct file_archive *)archive;
    int root, status = open_root(a, &root, err);

    if (status != DKV_OK)
        return status;
    if (!a->has_swept)
        sweep_partial_files(a);
    a->has_swept = true;
    status = status_of(a, write_object(root, name, content), err);
    close(root);
    return status;
}

static int read_object(int root, const char *name, dkv_archive_data_fn *data, void *ctx)
{
    int fd = openat(root, name, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    char piece[READ_BYTES];
    int error = 0;

    if (fd < 0)
        return errno;
    while (error == 0) {
        ssize_t len = read(fd, piece, sizeof(piece));

        if (len < 0)
            error = errno == EINTR ? 0 : errno;
        else if (len == 0 || !data(ctx, (struct dkv_slice){piece, (size_t)len}))
            break;
    }
    drop_from_cache(fd);
    close(fd);
    return error;
}

static int file_get(struct dkv_archive *archive, const char *name, dkv_archive_data_fn *data,
                    void *ctx, struct dkv_error *err)
{
    const struct file_archive *a = (struct file_archive *)archive;
    int root, error, status = open_root(a, &root, err);

    if (status != DKV_OK)
        return status;
    error = read_object(root, name, data, ctx);
    close(root);
    if (error == ENOENT)
        return error_set(err, DKV_ENOENT, "the object is missing");
    return status_of(a, error, err);
}

static int file_list(struct dkv_archive *archive, const char *prefix, const char *after,
                     dkv_archive_name_fn *each, void *ctx, struct dkv_error *err)
{
    const struct file_archive *a = (struct file_archive *)archive;
    int root, status = open_root(a, &root, err);

    if (status != DKV_OK)
        return status;
    status = status_of(a, walk_objects(root, prefix, after, each, ctx), err);
    close(root);
    return status;
}

static int remove_object(int root, const char *name)
{
    char path[DKV_ARCHIVE_NAME_MAX + 1], *slash;

    if (unlinkat(root, name, 0) != 0 && errno != ENOENT)
        return errno;
    /* A directory goes with its last object. */
    snprintf(path, sizeof(path), "%s", name);
    while ((slash = strrchr(path, '/')) != NULL) {
        *slash = '\0';
        if (unlinkat(root, path, AT_REMOVEDIR) != 0)
            break;
    }
    return 0;
}

static int file_remove(struct dkv_archive *archive, const char *name, struct dkv_error *err)
{
    const struct file_archive *a = (struct file_archive *)archive;
    int root, status = open_root(a, &root, err);

    if (status != DKV_OK)
        return status;
    status = status_of(a, remove_object(root, name), err);
    close(root);
    return status;
}

static int file_open(const struct dkv_archive_args *args, struct dkv_archive **archive_out,
                     struct dkv_error *err)
{
    struct file_archive *a;

    if (args->location[0] != '/' || strlen(args->location) >= sizeof(a->path))
        return error_set(err, DKV_EINVAL,
                         "directory: write an absolute path, as in file:///mnt/backup/dkv");
    a = calloc(1, sizeof(*a));
    if (a == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    snprintf(a->path, sizeof(a->path), "%s", args->location);
    *archive_out = &a->base;
    return DKV_OK;
}

static void file_close(struct dkv_archive *archive)
{
    free(archive);
}

static int file_keeps_versions(struct dkv_archive *archive, bool *keeps_out, struct dkv_error *err)
{
    (void)archive;
    (void)err;
    *keeps_out = false;
    return DKV_OK;
}

static const struct dkv_archive_ops file_ops = {.size = sizeof(struct dkv_archive_ops),
                                                .open = file_open,
                                                .close = file_close,
                                                .put = file_put,
                                                .get = file_get,
                                                .list = file_list,
                                                .remove = file_remove,
                                                .keeps_versions = file_keeps_versions};

DKV_PLUGIN_DECLARE(.name = "file", .version = PACKAGE_VERSION, .kind = DKV_PLUGIN_ARCHIVE,
                   .abi_minor = 2, .summary = "a directory on a local or network disk",
                   .ops.archive = &file_ops);
