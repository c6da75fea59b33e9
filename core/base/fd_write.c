#include "base/fd_write.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <string.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "base/error.h"

bool fd_range_fits(uint64_t offset, size_t len)
{
    uint64_t end;

    return !__builtin_add_overflow(offset, len, &end) && end <= INT64_MAX;
}

/* musl has pwritev2 and its flags only from 1.2.5 on. */
#ifndef RWF_DSYNC
static ssize_t pwritev2(int fd, const struct iovec *iov, int iov_count, off_t offset, int flags)
{
    ssize_t n;

    if (flags == 0)
        return pwritev(fd, iov, iov_count, offset);
    /* The kernel takes the offset in two words, and ignores the second on 64-bit targets. */
    n = syscall(SYS_pwritev2, fd, iov, iov_count, offset, 0L, flags);
    if (n < 0 && errno == ENOSYS)
        errno = EOPNOTSUPP;
    return n;
}
#endif

/* The first iovec may be partly written already: its rest goes alone, so that the caller's array
 * need not be copied. */
static ssize_t write_some(int fd, const struct iovec *iov, int iov_count, size_t skip,
                          uint64_t offset, int flags)
{
    struct iovec rest;
    ssize_t n;

    if (skip > 0) {
        rest = (struct iovec){(char *)iov->iov_base + skip, iov->iov_len - skip};
        iov = &rest;
        iov_count = 1;
    }
    do
        n = pwritev2(fd, iov, iov_count < IOV_MAX ? iov_count : IOV_MAX, (off_t)offset, flags);
    while (n < 0 && errno == EINTR);
    return n;
}

int fd_write_all(int fd, const struct iovec *iov, int iov_count, uint64_t offset, int flags)
{
    size_t skip = 0;
    int i = 0;

    while (true) {
        ssize_t n;

        while (i < iov_count && skip >= iov[i].iov_len) {
            skip -= iov[i].iov_len;
            i++;
        }
        if (i == iov_count)
            return DKV_OK;
        if (!fd_range_fits(offset, iov[i].iov_len - skip))
            return DKV_EINVAL;
        n = write_some(fd, iov + i, iov_count - i, skip, offset, flags);
        if (n < 0)
            return errno == EOPNOTSUPP ? DKV_ENOTSUP : status_from_errno(errno);
        if (n == 0)
            return DKV_EIO;
        offset += (uint64_t)n;
        skip += (size_t)n;
    }
}

int fd_write_direct(int fd, const struct iovec *iov, int iov_count, uint64_t offset, int flags)
{
    int status;

    /* No other flag that F_SETFL changes is ever set. */
    if (fcntl(fd, F_SETFL, O_DIRECT) != 0)
        return DKV_EINVAL;
    status = fd_write_all(fd, iov, iov_count, offset, flags);
    (void)fcntl(fd, F_SETFL, 0);
    return status;
}

/* The wait consumes the error of a lost page, which a later sync would not report again. */
int fd_write_behind(int fd)
{
    if (sync_file_range(fd, 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) == 0)
        return DKV_OK;
    /* Sandboxes lack or forbid the call. */
    return errno == ENOSYS || errno == EPERM || errno == EINTR ? DKV_ENOTSUP
                                                               : status_from_errno(errno);
}

int fd_allocate(int fd, uint64_t size)
{
    int error;

    if (size == 0)
        return DKV_OK;
    if (size > INT64_MAX)
        return DKV_EINVAL;
    do
        error = posix_fallocate(fd, 0, (off_t)size);
    while (error == EINTR);
    /* Only glibc stands in for a file system without the call, and sandboxes lack or forbid it. */
    if (error == EOPNOTSUPP || error == EINVAL || error == ENOSYS || error == EPERM)
        return DKV_ENOTSUP;
    return error == 0 ? DKV_OK : status_from_errno(error);
}

void fd_write_gather(uint8_t *to, const struct iovec *iov, size_t skip, size_t len)
{
    for (; len > 0; iov++) {
        size_t from = skip < iov->iov_len ? skip : iov->iov_len;
        size_t part = iov->iov_len - from < len ? iov->iov_len - from : len;

        if (part > 0)
            memcpy(to, (const uint8_t *)iov->iov_base + from, part);
        to += part;
        len -= part;
        skip -= from;
    }
}
