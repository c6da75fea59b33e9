#include "setup/files.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/error.h"
#include "base/mem.h"
#include "base/shell.h"

enum { READ_BYTES = 16 << 10, FILE_BYTES_MAX = 16 << 20 };

struct file_set_entry {
    char *path;
    bool is_directory;
};

struct path path_format(const char *format, ...)
{
    struct path path;
    va_list arguments;

    va_start(arguments, format);
    vsnprintf(path.text, sizeof(path.text), format, arguments);
    va_end(arguments);
    return path;
}

struct path path_for_shell(const char *path)
{
    char *quoted = shell_word(path);
    struct path word = path_format("%s", quoted);

    free(quoted);
    return word;
}

bool path_exists(const char *path)
{
    struct stat facts;

    return lstat(path, &facts) == 0;
}

int files_fail(struct dkv_error *err, const char *verb, const char *path)
{
    enum { SHOWN_MAX = 160 };
    size_t cut = strlen(path) > SHOWN_MAX ? strlen(path) - SHOWN_MAX : 0;
    int error = errno;

    return dkv_error_set(err, status_from_errno(error), "cannot %s %s%s: %s", verb,
                         cut > 0 ? "..." : "", path + cut, strerror(error));
}

int files_read(const char *path, struct buf *to, struct dkv_error *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOCTTY);
    int status = fd < 0 ? files_fail(err, "read", path) : DKV_OK;

    buf_reset(to);
    while (status == DKV_OK) {
        ssize_t len = read(fd, buf_reserve(to, READ_BYTES), READ_BYTES);

        if (len == 0)
            break;
        if (len > 0)
            to->len += (size_t)len;
        else if (errno != EINTR)
            status = files_fail(err, "read", path);
        if (to->len > FILE_BYTES_MAX)
            status = dkv_error_set(err, DKV_ETOOBIG, "%s is larger than 16 MiB", path);
    }
    if (fd >= 0)
        close(fd);
    buf_to_text(to);
    return status;
}

static int sync_parent(const char *path, struct dkv_error *err)
{
    struct path copy = path_format("%s", path);
    const char *parent = dirname(copy.text);
    int status = DKV_OK, fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

    if (fd < 0)
        return errno == EACCES ? DKV_OK : files_fail(err, "open", parent);
    if (fsync(fd) != 0 && errno != EINVAL)
        status = files_fail(err, "sync", parent);
    close(fd);
    return status;
}

int files_rename(const char *from, const char *to, struct dkv_error *err)
{
    return rename(from, to) == 0 ? sync_parent(to, err) : files_fail(err, "write", to);
}

int files_lock(const char *directory, int *fd_out, struct dkv_error *err)
{
    *fd_out = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*fd_out < 0)
        return files_fail(err, "open", directory);
    /* NFS cannot lock a directory, which is no reason to refuse a home directory there. */
    (void)flock(*fd_out, LOCK_EX);
    return DKV_OK;
}

static void add_entry(struct file_set *set, const char *path, bool is_directory)
{
    set->entries = xreallocarray(set->entries, set->count + 1, sizeof(*set->entries));
    set->entries[set->count++] = (struct file_set_entry){xstrdup(path), is_directory};
}

static int make_directory(struct file_set *set, const char *path, mode_t mode)
{
    if (path_exists(path))
        return DKV_OK;
    if (mkdir(path, mode) != 0)
        return errno == EEXIST ? DKV_OK : files_fail(set->err, "create", path);
    add_entry(set, path, true);
    if (chmod(path, mode) != 0)
        return files_fail(set->err, "set the mode of", path);
    return sync_parent(path, set->err);
}

int file_set_mkdir(struct file_set *set, const char *path, mode_t mode)
{
    for (size_t len = 0; path[len] != '\0' && set->status == DKV_OK;) {
        len += strcspn(path + len, "/");
        len += strspn(path + len, "/");
        set->status = make_directory(set, path_format("%.*s", (int)len, path).text,
                                     path[len] == '\0' ? mode : 0755);
    }
    return set->status;
}

static bool fill(int fd, const char *text, mode_t mode, gid_t group)
{
    for (size_t left = strlen(text); left > 0;) {
        ssize_t len = write(fd, text, left);

        if (len < 0)
            return false;
        text += len;
        left -= (size_t)len;
    }
    if (group != 0 && (mode & 077) == S_IRGRP && fchown(fd, (uid_t)-1, group) != 0)
        return false;
    return fchmod(fd, mode) == 0 && fsync(fd) == 0;
}

int file_set_stage(struct file_set *set, const char *path, const char *text, mode_t mode)
{
    struct path staged = path_format("%s" FILES_STAGED, path);
    int fd;

    if (set->status != DKV_OK)
        return set->status;
    add_entry(set, path, false);
    (void)unlink(staged.text);
    fd = open(staged.text, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0 || !fill(fd, text, mode, set->group))
        set->status = files_fail(set->err, "write", path);
    if (fd >= 0)
        close(fd);
    return set->status;
}

static void forget(struct file_set *set)
{
    for (size_t i = 0; i < set->count; i++)
        free(set->entries[i].path);
    free(set->entries);
    set->entries = NULL;
    set->count = 0;
}

int file_set_commit(struct file_set *set)
{
    for (size_t i = 0; i < set->count && set->status == DKV_OK; i++) {
        const char *path = set->entries[i].path;

        if (!set->entries[i].is_directory)
            set->status = files_rename(path_format("%s" FILES_STAGED, path).text, path, set->err);
    }
    if (set->status == DKV_OK)
        forget(set);
    else
        file_set_abort(set);
    return set->status;
}

void file_set_abort(struct file_set *set)
{
    for (size_t i = set->count; i-- > 0;) {
        if (set->entries[i].is_directory)
            (void)rmdir(set->entries[i].path);
        else
            (void)unlink(path_format("%s" FILES_STAGED, set->entries[i].path).text);
    }
    forget(set);
}
