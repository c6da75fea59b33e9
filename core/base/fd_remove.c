/* Freeing gigabytes at once stalls the log's syncs, above all where blocks are discarded. */
#include "base/fd_remove.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"

enum { LARGE_BYTES = 256 << 20, STEP_BYTES = 8 << 20, PAUSE_US = 2000 };

static _Thread_local bool may_pause;

void fd_remove_allow_pauses(void)
{
    may_pause = true;
}

/* Only the sole user of a file gets a write lease. Should it be broken, SIGIO would end the process,
 * while SIGURG is ignored. */
static bool is_sole_user(int fd)
{
    struct stat st;

    return fstat(fd, &st) == 0 && st.st_nlink == 0 && fcntl(fd, F_SETSIG, SIGURG) == 0 &&
           fcntl(fd, F_SETLEASE, F_WRLCK) == 0 && fcntl(fd, F_SETLEASE, F_UNLCK) == 0;
}

/* A crash must not bring back the name with only a part of the content. */
static bool sync_parent(int root, const char *path)
{
    char copy[PATH_MAX];
    bool is_synced;
    int fd;

    (void)snprintf(copy, sizeof(copy), "%s", path);
    fd = openat(root, dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return false;
    is_synced = fsync(fd) == 0;
    (void)close(fd);
    return is_synced;
}

static void shrink(int fd, off_t size)
{
    for (size -= STEP_BYTES; size > 0; size -= STEP_BYTES) {
        if (ftruncate(fd, size) != 0 || fdatasync(fd) != 0)
            return;
        clock_sleep_us(PAUSE_US);
    }
}

int fd_remove_gradually(int root, const char *path)
{
    struct stat st;
    bool is_large = fstatat(root, path, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_size > LARGE_BYTES;
    int fd = is_large && may_pause
                 ? openat(root, path, O_WRONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK)
                 : -1;
    int result = unlinkat(root, path, 0), error = errno;

    if (fd < 0)
        return result;
    if (result == 0 && is_sole_user(fd) && sync_parent(root, path))
        shrink(fd, st.st_size);
    (void)close(fd);
    errno = error;
    return result;
}
