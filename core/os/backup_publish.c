#include "os/backup_publish.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/buf_text.h"
#include "kv/files/backup.h"

/* No cluster is recovered so often, and one that is rebuilt every night gets there in a week. */
enum { KEPT_MAX = 7 };

struct publication {
    const char *temporary, *path;
    struct buf *message;
    struct kv_backup_info old;
    struct buf kept;
};

static int fail(struct publication *p, const char *verb, const char *path)
{
    int error = errno;

    buf_addf(p->message, "cannot %s %s: %s", verb, path, strerror(error));
    return error;
}

/* Returns 0 or an errno: ENOENT also for an empty file, and EEXIST for one that is no backup. */
static int read_head(const char *path, struct kv_backup_info *info_out)
{
    FILE *file = fopen(path, "re");
    uint8_t bytes[KV_BACKUP_HEAD_BYTES];
    struct dkv_slice start = {bytes, 0};
    int error;

    if (file == NULL)
        return errno;
    start.len = fread(bytes, 1, sizeof(bytes), file);
    error = ferror(file) != 0 ? errno : 0;
    (void)fclose(file);
    if (error != 0 || start.len == 0)
        return error != 0 ? error : ENOENT;
    return kv_backup_read_head(start, info_out, &(struct dkv_error){0}) == DKV_OK ? 0 : EEXIST;
}

static bool choose_kept_name(struct publication *p)
{
    struct stat facts;

    for (int number = 1; number <= KEPT_MAX; number++) {
        buf_reset(&p->kept);
        buf_addf(&p->kept, "%s.kept-%d", p->path, number);
        if (lstat(buf_to_text(&p->kept), &facts) != 0 && errno == ENOENT)
            return true;
    }
    return false;
}

static void describe_old(struct publication *p, const char *verb)
{
    buf_addf(p->message,
             "%s %s a backup of another cluster, or of this one before it was set up again (%s at "
             "revision %" PRIu64 ")",
             p->path, verb, p->old.cluster, p->old.revision);
}

/* The directory may be writable without being readable, so a file in it names the file system. */
static bool sync_file_system(const char *file)
{
    int fd = open(file, O_RDONLY | O_CLOEXEC), error;

    if (fd < 0)
        return false;
    error = syncfs(fd) == 0 ? 0 : errno;
    (void)close(fd);
    errno = error;
    return error == 0;
}

static int keep_and_replace(struct publication *p)
{
    const char *kept;
    int error;

    if (!choose_kept_name(p)) {
        describe_old(p, "is");
        buf_addf(p->message,
                 ", and %d such files are kept already; remove those of %s.kept-* that you do not "
                 "need, or add --overwrite if the cluster is rebuilt regularly",
                 KEPT_MAX, p->path);
        return EEXIST;
    }
    kept = buf_to_text(&p->kept);
    /* A link leaves no moment without a file at the path, but many backup volumes have no links. */
    if (link(p->path, kept) != 0 && (errno == EEXIST || rename(p->path, kept) != 0))
        return fail(p, "keep another cluster's backup as", kept);
    /* The old file's new name must be on disk before its old name is taken. */
    if (sync_file_system(p->temporary) && rename(p->temporary, p->path) == 0) {
        describe_old(p, "was");
        buf_addf(p->message, "; it is kept as %s until you remove it", kept);
        return 0;
    }
    error = fail(p, "write", p->path);
    /* A rename leaves both names if they are links to one file. */
    if (rename(kept, p->path) == 0)
        (void)unlink(kept);
    else
        buf_addf(p->message, "; the earlier backup is kept as %s", kept);
    return error;
}

static int replace(struct publication *p)
{
    struct kv_backup_info info;
    int error = read_head(p->temporary, &info);

    if (error != 0) {
        errno = error;
        return fail(p, "read", p->temporary);
    }
    error = read_head(p->path, &p->old);
    if (error == 0 && !kv_backup_supersedes(&info, &p->old))
        return keep_and_replace(p);
    if (error == 0 || error == ENOENT)
        return rename(p->temporary, p->path) == 0 ? 0 : fail(p, "write", p->path);
    if (error == EEXIST)
        buf_addf(p->message,
                 "%s exists, and is no intact backup of dkv; move it elsewhere, choose another "
                 "name, or add --overwrite",
                 p->path);
    else
        buf_addf(p->message, "cannot tell whose backup %s is: %s; --overwrite replaces it anyway",
                 p->path, strerror(error));
    return error;
}

/* Without the lock, a job could replace a backup that a second job has just put at the path.  It is
 * a file of its own, because jobs often run under flock(1) on the directory or on the backup. */
static int take_lock(const char *name)
{
    for (;;) {
        int fd = open(name, O_RDWR | O_CREAT | O_NOFOLLOW | O_CLOEXEC, 0600);
        struct stat held, named;

        /* Neither another user's lock file nor a file system without locks may stop backups. */
        if (fd < 0 || flock(fd, LOCK_EX) != 0 || fstat(fd, &held) != 0)
            return fd;
        /* The last holder has removed the file that it had locked. */
        if (stat(name, &named) == 0 ? named.st_ino == held.st_ino : errno != ENOENT)
            return fd;
        (void)close(fd);
    }
}

int backup_publish(const char *temporary, const char *path, struct buf *message_out)
{
    struct publication p = {.temporary = temporary, .path = path, .message = message_out};
    struct buf lock_name = {0};
    int error, lock;

    buf_addf(&lock_name, "%s.part-lock", path);
    lock = take_lock(buf_to_text(&lock_name));
    error = replace(&p);
    if (lock >= 0) {
        (void)unlink(buf_to_text(&lock_name));
        (void)close(lock);
    }
    buf_fini(&lock_name);
    buf_fini(&p.kept);
    return error;
}
