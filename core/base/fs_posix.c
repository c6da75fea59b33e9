#include "base/fs.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/fd_remove.h"
#include "base/fd_write.h"
#include "base/list.h"
#include "base/mem.h"

/* Covers every sector size in use, so one value serves all file systems. */
#define DIRECT_ALIGN 4096u
#define DIRECT_CHUNK ((size_t)1 << 20)
/* Without a sync, a shorter write is not worth waiting for the disk. */
#define DIRECT_WRITE_MIN ((size_t)128 << 10)

enum { BULK_STEP_BYTES = 256 << 10, BULK_STEP_US = 1250, BUSY_US = 100 * 1000 };
enum { LULL_US = 10 * 1000 * 1000 }; /* Freeing gigabytes at once would outlast a shorter lull. */
enum { SLOW_SYNC_US = 50 * 1000, SLOW_SYNC_PAUSES = 10 };

/* Direct I/O makes these pages resident, so a write names a small buffer many times. */
static uint8_t zeros[64 << 10] __attribute__((aligned(DIRECT_ALIGN)));

struct posix_fs {
    struct fs base;
    int root;
    _Atomic uint64_t synced_us; /* when the log's last sync ended; INT64_MAX during one */
};

struct posix_file {
    struct fs_file base;
    int fd;
    bool is_direct, is_bulk, is_read_once, writes_direct;
    bool refuses_direct; /* writes */
    size_t bulk_bytes;   /* since the last step */
    uint64_t step_us;    /* when that ended */
    uint8_t *bounce;     /* DIRECT_CHUNK bytes, made at the first direct transfer */
    uint64_t defers_sync_until_us;
};

static int root_of(struct fs *fs)
{
    return container_of(fs, struct posix_fs, base)->root;
}

static struct posix_file *posix_file(struct fs_file *file)
{
    return container_of(file, struct posix_file, base);
}

static bool path_is_inside(const char *path)
{
    if (path[0] == '/' || path[0] == '\0')
        return false;
    for (const char *part = path; part != NULL;) {
        size_t len = strcspn(part, "/");

        if (len == 2 && part[0] == '.' && part[1] == '.')
            return false;
        part = part[len] == '\0' ? NULL : part + len + 1;
    }
    return true;
}

static int open_retry(int root, const char *path, int flags)
{
    int fd;

    do
        fd = openat(root, path, flags | O_CLOEXEC | O_NOFOLLOW, 0600);
    while (fd < 0 && errno == EINTR);
    return fd;
}

static int posix_flags(unsigned flags)
{
    int how = O_RDONLY;

    if ((flags & FS_WRITE) != 0)
        how = (flags & FS_READ) != 0 ? O_RDWR : O_WRONLY;
    if ((flags & FS_CREATE) != 0)
        how |= O_CREAT | O_EXCL;
    return how;
}

static int posix_open(struct fs *fs, const char *path, unsigned flags, struct fs_file **file_out)
{
    /* Direct writes would need aligned buffers from every caller. */
    bool is_direct = (flags & FS_DIRECT) != 0 && (flags & FS_WRITE) == 0;
    int how = posix_flags(flags);
    struct posix_file *file;
    int fd;

    dkv_assert((flags & (FS_READ | FS_WRITE)) != 0);
    dkv_assert((flags & FS_CREATE) == 0 || (flags & FS_WRITE) != 0);
    if (!path_is_inside(path))
        return DKV_EINVAL;
    fd = open_retry(root_of(fs), path, how | (is_direct ? O_DIRECT : 0));
    if (fd < 0 && errno == EINVAL && is_direct) {
        is_direct = false;
        fd = open_retry(root_of(fs), path, how);
    }
    if (fd < 0)
        return status_from_errno(errno);
    if ((flags & FS_DIRECT) != 0)
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    file = xcalloc(1, sizeof(*file));
    file->base.fs = fs;
    file->fd = fd;
    file->is_direct = is_direct;
    file->writes_direct = (flags & FS_DIRECT) != 0;
    file->is_bulk = (flags & FS_BULK) != 0;
    file->step_us = clock_now_us();
    file->is_read_once = (flags & FS_ONCE) != 0;
    *file_out = &file->base;
    return DKV_OK;
}

static int posix_close_file(struct fs_file *base)
{
    struct posix_file *file = posix_file(base);
    /* On Linux the descriptor is gone even after EINTR, and nothing was lost. */
    int status = close(file->fd) == 0 || errno == EINTR ? DKV_OK : status_from_errno(errno);

    free(file->bounce);
    free(file);
    return status;
}

/* A log whose syncs have become slow calls sync in place of write_sync, so its thread is marked. */
static _Thread_local bool is_log_thread;

static void note_sync(struct fs *base, uint64_t ended_us)
{
    if (is_log_thread)
        atomic_store(&container_of(base, struct posix_fs, base)->synced_us, ended_us);
}

static bool was_log_busy(struct fs *base, uint64_t within_us)
{
    return clock_now_us() < container_of(base, struct posix_fs, base)->synced_us + within_us;
}

/* Leaves the disk and the processor to the log for a moment.  It only limits the rate, so a copy that
 * is slow already loses nothing; with a low priority a snapshot might never end. */
static void pace(struct posix_file *file, size_t len)
{
    uint64_t spent_us;

    if (!file->is_bulk)
        return;
    file->bulk_bytes += len;
    if (file->bulk_bytes < BULK_STEP_BYTES)
        return;
    file->bulk_bytes = 0;
    spent_us = clock_now_us() - file->step_us;
    if (spent_us < BULK_STEP_US && was_log_busy(file->base.fs, BUSY_US))
        clock_sleep_us(BULK_STEP_US - spent_us);
    file->step_us = clock_now_us();
}

static int read_buffered(struct posix_file *file, uint8_t *to, size_t len, uint64_t offset,
                         size_t *len_out)
{
    size_t done = 0;

    while (done < len) {
        ssize_t n = pread(file->fd, to + done, len - done, (off_t)(offset + done));

        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return status_from_errno(errno);
        if (n == 0)
            break;
        done += (size_t)n;
    }
    *len_out = done;
    return DKV_OK;
}

static bool has_bounce(struct posix_file *file)
{
    if (file->bounce == NULL)
        file->bounce = aligned_alloc(DIRECT_ALIGN, DIRECT_CHUNK);
    return file->bounce != NULL;
}

static void stop_direct(struct posix_file *file)
{
    int flags = fcntl(file->fd, F_GETFL);

    file->is_direct = false;
    if (flags >= 0)
        (void)fcntl(file->fd, F_SETFL, flags & ~O_DIRECT);
}

/* Reads the aligned blocks around what is wanted and copies the middle. */
static int read_direct(struct posix_file *file, uint8_t *to, size_t len, uint64_t offset,
                       size_t *len_out)
{
    size_t done = 0;

    while (done < len) {
        uint64_t start = (offset + done) & ~(uint64_t)(DIRECT_ALIGN - 1);
        size_t skip = (size_t)(offset + done - start);
        size_t want = len - done < DIRECT_CHUNK - skip ? skip + len - done : DIRECT_CHUNK;
        ssize_t n;

        want = (want + DIRECT_ALIGN - 1) & ~(size_t)(DIRECT_ALIGN - 1);
        n = pread(file->fd, file->bounce, want, (off_t)start);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno == EINVAL) {
            size_t rest = 0;
            int status;

            stop_direct(file);
            status = read_buffered(file, to + done, len - done, offset + done, &rest);
            if (status == DKV_OK)
                *len_out = done + rest;
            return status;
        }
        if (n < 0)
            return status_from_errno(errno);
        if ((size_t)n <= skip)
            break;
        n -= (ssize_t)skip;
        if ((size_t)n > len - done)
            n = (ssize_t)(len - done);
        memcpy(to + done, file->bounce + skip, (size_t)n);
        done += (size_t)n;
    }
    *len_out = done;
    return DKV_OK;
}

/* The steps are aligned, because the kernel drops only whole folios, of up to 2 MiB. */
static void drop_behind(const struct posix_file *file, uint64_t offset, size_t len)
{
    enum { STEP = 2 << 20 };

    if (offset >= STEP && offset / STEP != (offset + len) / STEP &&
        (file->is_read_once || (file->is_bulk && was_log_busy(file->base.fs, BUSY_US))))
        (void)posix_fadvise(file->fd, 0, (off_t)(offset / STEP * STEP), POSIX_FADV_DONTNEED);
}

static int posix_read(struct fs_file *base, void *to, size_t len, uint64_t offset, size_t *len_out)
{
    struct posix_file *file = posix_file(base);

    if (!fd_range_fits(offset, len))
        return DKV_EINVAL;
    pace(file, len);
    drop_behind(file, offset, len);
    if (!file->is_direct)
        return read_buffered(file, to, len, offset, len_out);
    return has_bounce(file) ? read_direct(file, to, len, offset, len_out) : DKV_ENOMEM;
}

/* For what is seldom read: new pages of the page cache cost more than this copy. DKV_EINVAL: these
 * bytes have to go through the page cache. */
static int write_bounced(struct posix_file *file, const struct iovec *iov, size_t len,
                         uint64_t offset, int flags)
{
    int status = DKV_OK;

    if (file->refuses_direct || (offset | len) % DIRECT_ALIGN != 0 || !fd_range_fits(offset, len) ||
        !has_bounce(file))
        return DKV_EINVAL;
    for (size_t at = 0; at < len && status == DKV_OK; at += DIRECT_CHUNK) {
        struct iovec chunk = {file->bounce, len - at < DIRECT_CHUNK ? len - at : DIRECT_CHUNK};

        fd_write_gather(file->bounce, iov, at, chunk.iov_len);
        status = fd_write_direct(file->fd, &chunk, 1, offset + at, flags);
    }
    file->refuses_direct = status == DKV_EINVAL;
    return status;
}

/* The rest of a block that an earlier write has begun goes through the page cache. */
static int write_blocks(struct posix_file *file, struct iovec bytes, uint64_t offset)
{
    const struct iovec head = {bytes.iov_base, bytes.iov_len % DIRECT_ALIGN};
    const struct iovec blocks = {(uint8_t *)bytes.iov_base + head.iov_len,
                                 bytes.iov_len - head.iov_len};
    int status = fd_write_all(file->fd, &head, 1, offset, 0);

    return status == DKV_OK ? write_bounced(file, &blocks, blocks.iov_len, offset + head.iov_len, 0)
                            : status;
}

static int posix_write(struct fs_file *base, const struct iovec *iov, int iov_count,
                       uint64_t offset)
{
    struct posix_file *file = posix_file(base);
    int status = DKV_EINVAL;

    for (int i = 0; i < iov_count; i++)
        pace(file, iov[i].iov_len);
    if (iov_count == 1)
        drop_behind(file, offset, iov->iov_len);
    if (file->writes_direct && iov_count == 1 && iov->iov_len >= DIRECT_WRITE_MIN &&
        (offset + iov->iov_len) % DIRECT_ALIGN == 0)
        status = write_blocks(file, *iov, offset);
    return status == DKV_EINVAL ? fd_write_all(file->fd, iov, iov_count, offset, 0) : status;
}

static int write_sync_direct(struct posix_file *file, const struct iovec *iov, int iov_count,
                             uint64_t offset)
{
    size_t len = 0;
    int status;

    for (int i = 0; i < iov_count; i++)
        len += iov[i].iov_len;
    if (len <= DIRECT_CHUNK)
        return write_bounced(file, iov, len, offset, FD_WRITE_SYNC);
    status = write_bounced(file, iov, len, offset, 0);
    return status == DKV_OK ? file->base.fs->ops->sync(&file->base) : status;
}

static int posix_write_sync(struct fs_file *base, const struct iovec *iov, int iov_count,
                            uint64_t offset)
{
    int status;

    is_log_thread = true;
    note_sync(base->fs, INT64_MAX);
    status = write_sync_direct(posix_file(base), iov, iov_count, offset);
    if (status == DKV_EINVAL)
        status = fd_write_all(posix_file(base)->fd, iov, iov_count, offset, FD_WRITE_SYNC);
    note_sync(base->fs, clock_now_us());
    if (status != DKV_ENOTSUP)
        return status;
    status = posix_write(base, iov, iov_count, offset);
    return status == DKV_OK ? base->fs->ops->sync(base) : status;
}

/* Here the page cache cannot be avoided.  It remembers a long write in folios of up to 2 MiB, and the kernel
 * looks at every block of a folio whenever one is written or synced: 25 us more for each sync of a block.
 * So the writes are short. */
static int write_zeros_buffered(struct fs_file *base, uint64_t len, uint64_t offset)
{
    int status = DKV_OK;

    while (len > 0 && status == DKV_OK) {
        struct iovec iov = {zeros, len < DIRECT_ALIGN ? len : DIRECT_ALIGN};

        status = posix_write(base, &iov, 1, offset);
        offset += iov.iov_len;
        len -= iov.iov_len;
    }
    return status;
}

static int write_zeros_direct(struct fs_file *base, uint64_t len, uint64_t offset)
{
    int status = DKV_OK;

    while (len > 0 && status == DKV_OK) {
        struct iovec iov[DIRECT_CHUNK / sizeof(zeros)];
        size_t chunk = len < DIRECT_CHUNK ? len : DIRECT_CHUNK;
        int count = 0;

        for (size_t at = 0; at < chunk; at += sizeof(zeros))
            iov[count++] =
                (struct iovec){zeros, chunk - at < sizeof(zeros) ? chunk - at : sizeof(zeros)};
        pace(posix_file(base), chunk);
        status = fd_write_direct(posix_file(base)->fd, iov, count, offset, 0);
        offset += chunk;
        len -= chunk;
    }
    return status;
}

/* Past the page cache a log file is filled with a tenth of the processor's time, in half the time. */
static int posix_write_zeros(struct fs_file *base, uint64_t len, uint64_t offset)
{
    uint64_t whole = offset % DIRECT_ALIGN == 0 ? len - len % DIRECT_ALIGN : 0;
    int status = whole == 0 ? DKV_EINVAL : write_zeros_direct(base, whole, offset);

    if (status == DKV_EINVAL) /* not on every file system */
        return write_zeros_buffered(base, len, offset);
    return status == DKV_OK ? write_zeros_buffered(base, len - whole, offset + whole) : status;
}

static bool posix_defers_sync(struct fs_file *base)
{
    return clock_now_us() < posix_file(base)->defers_sync_until_us;
}

static int posix_write_behind(struct fs_file *base)
{
    if (was_log_busy(base->fs, BUSY_US) && !posix_defers_sync(base))
        return DKV_ENOTSUP;
    return fd_write_behind(posix_file(base)->fd);
}

static int posix_sync(struct fs_file *base)
{
    uint64_t began_us = clock_now_us(), ended_us;
    int rc;

    note_sync(base->fs, INT64_MAX);
    do
        rc = fdatasync(posix_file(base)->fd);
    while (rc != 0 && errno == EINTR);
    ended_us = clock_now_us();
    note_sync(base->fs, ended_us);
    if (rc != 0)
        return status_from_errno(errno);
    if (ended_us - began_us >= SLOW_SYNC_US)
        posix_file(base)->defers_sync_until_us =
            ended_us + SLOW_SYNC_PAUSES * (ended_us - began_us);
    return DKV_OK;
}

static int posix_size(struct fs_file *base, uint64_t *size_out)
{
    struct stat st;

    if (fstat(posix_file(base)->fd, &st) != 0)
        return status_from_errno(errno);
    *size_out = (uint64_t)st.st_size;
    return DKV_OK;
}

static int posix_allocate(struct fs_file *base, uint64_t size)
{
    uint64_t end = 0;
    int status = fd_allocate(posix_file(base)->fd, size);

    if (status != DKV_ENOTSUP)
        return status;
    status = posix_size(base, &end);
    return status == DKV_OK && end < size ? posix_write_zeros(base, size - end, end) : status;
}

static int posix_rename(struct fs *fs, const char *from, const char *to)
{
    int root = root_of(fs);

    if (!path_is_inside(from) || !path_is_inside(to))
        return DKV_EINVAL;
    return renameat(root, from, root, to) == 0 ? DKV_OK : status_from_errno(errno);
}

static int posix_link(struct fs *fs, const char *from, const char *to)
{
    int root = root_of(fs);

    if (!path_is_inside(from) || !path_is_inside(to))
        return DKV_EINVAL;
    return linkat(root, from, root, to, 0) == 0 ? DKV_OK : status_from_errno(errno);
}

static int posix_remove(struct fs *fs, const char *path)
{
    int root = root_of(fs);

    if (!path_is_inside(path))
        return DKV_EINVAL;
    if ((was_log_busy(fs, LULL_US) ? fd_remove_gradually(root, path) : unlinkat(root, path, 0)) ==
        0)
        return DKV_OK;
    if (errno == EISDIR && unlinkat(root, path, AT_REMOVEDIR) == 0)
        return DKV_OK;
    return status_from_errno(errno);
}

static int posix_mkdir(struct fs *fs, const char *path)
{
    struct stat st;
    int root = root_of(fs);

    if (!path_is_inside(path))
        return DKV_EINVAL;
    if (mkdirat(root, path, 0700) == 0)
        return DKV_OK;
    if (errno != EEXIST)
        return status_from_errno(errno);
    if (fstatat(root, path, &st, AT_SYMLINK_NOFOLLOW) != 0)
        return status_from_errno(errno);
    return S_ISDIR(st.st_mode) ? DKV_OK : DKV_EINVAL;
}

static int posix_sync_dir(struct fs *fs, const char *path)
{
    int fd, rc, error;

    if (!path_is_inside(path))
        return DKV_EINVAL;
    fd = open_retry(root_of(fs), path, O_RDONLY | O_DIRECTORY);
    if (fd < 0)
        return status_from_errno(errno);
    do
        rc = fsync(fd);
    while (rc != 0 && errno == EINTR);
    error = errno;
    close(fd);
    return rc == 0 ? DKV_OK : status_from_errno(error);
}

static int list_names(DIR *dir, int (*each)(void *ctx, const char *name), void *ctx)
{
    while (true) {
        struct dirent *entry;
        int stop;

        errno = 0;
        entry = readdir(dir);
        if (entry == NULL)
            return errno == 0 ? DKV_OK : status_from_errno(errno);
        if (strcmp(entry->d_name, ".") == 0 || strcmp(entry->d_name, "..") == 0)
            continue;
        stop = each(ctx, entry->d_name);
        if (stop != 0)
            return stop;
    }
}

static int posix_list(struct fs *fs, const char *path, int (*each)(void *ctx, const char *name),
                      void *ctx)
{
    DIR *dir;
    int fd, status;

    if (!path_is_inside(path))
        return DKV_EINVAL;
    fd = open_retry(root_of(fs), path, O_RDONLY | O_DIRECTORY);
    if (fd < 0)
        return status_from_errno(errno);
    dir = fdopendir(fd);
    if (dir == NULL) {
        status = status_from_errno(errno);
        close(fd);
        return status;
    }
    status = list_names(dir, each, ctx);
    closedir(dir);
    return status;
}

static void posix_free(struct fs *fs)
{
    close(root_of(fs));
    free(container_of(fs, struct posix_fs, base));
}

static const struct fs_ops posix_ops = {
    .open = posix_open,
    .close = posix_close_file,
    .read = posix_read,
    .write = posix_write,
    .write_sync = posix_write_sync,
    .write_zeros = posix_write_zeros,
    .sync = posix_sync,
    .write_behind = posix_write_behind,
    .defers_sync = posix_defers_sync,
    .size = posix_size,
    .allocate = posix_allocate,
    .rename = posix_rename,
    .link = posix_link,
    .remove = posix_remove,
    .mkdir = posix_mkdir,
    .sync_dir = posix_sync_dir,
    .list = posix_list,
    .free = posix_free,
};

int fs_posix_open(const char *root, struct fs **fs_out, struct dkv_error *err)
{
    struct posix_fs *fs;
    int fd;

    do
        fd = open(root, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    while (fd < 0 && errno == EINTR);
    if (fd < 0)
        return dkv_error_set(err, status_from_errno(errno), "open directory %s: %s", root,
                             strerror(errno));
    fs = xcalloc(1, sizeof(*fs));
    fs->base.ops = &posix_ops;
    fs->root = fd;
    *fs_out = &fs->base;
    return DKV_OK;
}
