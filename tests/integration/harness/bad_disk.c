/* Preloaded into a program: once the file that BAD_DISK names is there, its disk is bad.  The file says how:
 *
 *   (nothing)     every sync fails with EIO, also that of a write that syncs itself
 *   sync ERRNO    the same with another error
 *   write ERRNO   every write fails
 *   short 0       writes write half
 *   read ERRNO    every read fails
 *   NAME OFFSET   reads of that byte of the file with that name fail with EIO
 *   interrupt 0   every second write fails with EINTR
 *   create ERRNO  no file can be made
 *   slow MS       every sync takes so much longer
 *
 * Each time, a byte is appended to the file with ".hits" behind its name. */
#define _GNU_SOURCE
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/select.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

static void note_hit(const char *flag)
{
    char name[4096];
    int fd;

    snprintf(name, sizeof(name), "%s.hits", flag);
    fd = open(name, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    if (fd >= 0) {
        (void)!syscall(SYS_write, fd, "x", 1L);
        close(fd);
    }
}

/* True if the disk has this fault now; its number is left in *number_out. */
static int is_planned(const char *name, int *number_out)
{
    const char *flag = getenv("BAD_DISK");
    char text[96] = "", kind[64] = "sync";
    int fd = flag == NULL ? -1 : open(flag, O_RDONLY | O_CLOEXEC);

    if (fd < 0)
        return 0;
    (void)!syscall(SYS_read, fd, text, sizeof(text) - 1);
    close(fd);
    *number_out = EIO;
    (void)sscanf(text, "%63s %d", kind, number_out);
    return strcmp(kind, name) == 0;
}

/* The same, and it counts as a hit. */
static int has_fault(const char *name, int *number_out)
{
    if (!is_planned(name, number_out))
        return 0;
    note_hit(getenv("BAD_DISK"));
    return 1;
}

static int meets_bad_sector(int fd, size_t size, off64_t offset)
{
    char link[32], path[4096] = "";
    const char *name;
    int at;

    snprintf(link, sizeof(link), "/proc/self/fd/%d", fd);
    name = readlink(link, path, sizeof(path) - 1) < 0 ? NULL : strrchr(path, '/');
    return name != NULL && is_planned(name + 1, &at) && at >= offset &&
           at < offset + (off64_t)size && has_fault(name + 1, &at);
}

int openat64(int dir, const char *path, int flags, ...)
{
    mode_t mode = 0;
    va_list more;
    int number;

    va_start(more, flags);
    if ((flags & O_CREAT) != 0)
        mode = va_arg(more, mode_t);
    va_end(more);
    if ((flags & O_CREAT) != 0 && has_fault("create", &number)) {
        errno = number;
        return -1;
    }
    return (int)syscall(SYS_openat, dir, path, flags | O_LARGEFILE, mode);
}

int openat(int dir, const char *path, int flags, ...) __attribute__((alias("openat64")));

/* 0, or -1 with errno. */
static int before_sync(void)
{
    struct timespec pause;
    sigset_t all;
    int number;

    if (has_fault("sync", &number)) {
        errno = number;
        return -1;
    }
    if (has_fault("slow", &number)) {
        pause = (struct timespec){number / 1000, number % 1000 * 1000000L};
        /* No signal interrupts a real sync, and lmdb's commits get many. */
        sigfillset(&all);
        pselect(0, NULL, NULL, NULL, &pause, &all);
    }
    return 0;
}

int fdatasync(int fd)
{
    return before_sync() != 0 ? -1 : (int)syscall(SYS_fdatasync, fd);
}

int fsync(int fd)
{
    return before_sync() != 0 ? -1 : (int)syscall(SYS_fsync, fd);
}

/* Both names: which one a program calls depends on how it was built. */
ssize_t pwritev64v2(int fd, const struct iovec *iov, int iov_count, off64_t offset, int flags)
{
    static _Thread_local unsigned calls;
    struct iovec half = iov[0];
    int number;

    if ((flags & RWF_DSYNC) != 0 && before_sync() != 0)
        return -1;
    if (has_fault("write", &number)) {
        errno = number;
        return -1;
    }
    if (calls++ % 2 == 0 && has_fault("interrupt", &number)) {
        errno = EINTR;
        return -1;
    }
    if (half.iov_len > 1 && has_fault("short", &number)) {
        half.iov_len /= 2;
        return syscall(SYS_pwritev2, fd, &half, 1, offset, 0L, flags);
    }
    return syscall(SYS_pwritev2, fd, iov, iov_count, offset, 0L, flags);
}

ssize_t pwritev2(int fd, const struct iovec *iov, int iov_count, off_t offset, int flags)
{
    return pwritev64v2(fd, iov, iov_count, offset, flags);
}

ssize_t pread64(int fd, void *to, size_t size, off64_t offset)
{
    int number;

    if (has_fault("read", &number)) {
        errno = number;
        return -1;
    }
    if (meets_bad_sector(fd, size, offset)) {
        errno = EIO;
        return -1;
    }
    return syscall(SYS_pread64, fd, to, size, offset);
}

ssize_t pread(int fd, void *to, size_t size, off_t offset)
{
    return pread64(fd, to, size, offset);
}
