/* Writes of a whole vector to a file descriptor.  They block, go on after EINTR and short writes, and
 * return DKV_OK or a negative status.  Any thread. */
#ifndef BASE_FD_WRITE_H
#define BASE_FD_WRITE_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/uio.h>

/* The one flag: Linux's RWF_DSYNC.  A kernel without it gives DKV_ENOTSUP. */
enum { FD_WRITE_SYNC = 0x2 };

/* Whether the end of the range fits an off_t. */
bool fd_range_fits(uint64_t offset, size_t len);
int fd_write_all(int fd, const struct iovec *iov, int iov_count, uint64_t offset, int flags);
/* DKV_EINVAL: the file system does not do direct I/O, or not with this alignment. */
int fd_write_direct(int fd, const struct iovec *iov, int iov_count, uint64_t offset, int flags);
/* Grows the file to `size` bytes, and reserves their blocks.  DKV_ENOTSUP: write them instead. */
int fd_allocate(int fd, uint64_t size);
/* Copies `len` bytes of the vector, from `skip` on. */
void fd_write_gather(uint8_t *to, const struct iovec *iov, size_t skip, size_t len);

/* Waits for the earlier write-back, and starts the next.  It may give DKV_ENOTSUP. */
int fd_write_behind(int fd);

#endif
