/* Preloaded into a program: while the file that BAD_MEMORY names is there, one allocation of 997 fails.  Each
 * time, a byte is appended to that file.  For glibc. */
#include <errno.h>
#include <fcntl.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <unistd.h>

void *__libc_malloc(size_t size);
void *__libc_calloc(size_t count, size_t size);
void *__libc_realloc(void *old, size_t size);

static bool fails(void)
{
    static atomic_uint calls;
    int fd, before = errno;

    if (++calls % 997 != 0)
        return false;
    fd = open(getenv("BAD_MEMORY"), O_WRONLY | O_APPEND | O_CLOEXEC);
    if (fd >= 0) {
        (void)!write(fd, "x", 1);
        close(fd);
    }
    errno = fd >= 0 ? ENOMEM : before;
    return fd >= 0;
}

void *malloc(size_t size)
{
    return fails() ? NULL : __libc_malloc(size);
}

void *calloc(size_t count, size_t size)
{
    return fails() ? NULL : __libc_calloc(count, size);
}

void *realloc(void *old, size_t size)
{
    return fails() ? NULL : __libc_realloc(old, size);
}
