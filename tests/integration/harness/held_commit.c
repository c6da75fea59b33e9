/* Preloaded into dkvd: a paced commit of lmdb does not end while the file that HELD_COMMIT names
 * exists.  That file shows what the pacer does meanwhile: it gets a 'w' for each writeback, which is
 * slow, and an 'r' for each rest. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <signal.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <time.h>
#include <unistd.h>

enum { WRITEBACK_MS = 10, THREAD_NAME_SIZE = 16 };

/* The pacer's signal handler reads it. */
static _Thread_local volatile sig_atomic_t trace_fd = -1;

static bool is_committer(void)
{
    char name[THREAD_NAME_SIZE];

    return prctl(PR_GET_NAME, name) == 0 && strcmp(name, "lmdb-commit") == 0;
}

static bool is_in_paced_commit(void)
{
    sigset_t blocked;

    return is_committer() && pthread_sigmask(SIG_BLOCK, NULL, &blocked) == 0 &&
           !sigismember(&blocked, SIGVTALRM);
}

/* Only some file systems are paced. */
int fstatfs(int fildes, struct statfs *buf)
{
    int result = (int)syscall(SYS_fstatfs, fildes, buf);

    if (is_committer())
        buf->f_type = EXT4_SUPER_MAGIC;
    return result;
}

int fdatasync(int fildes)
{
    struct stat file;
    const char *path = getenv("HELD_COMMIT");
    int fd = path && is_in_paced_commit() ? open(path, O_WRONLY | O_APPEND | O_CLOEXEC) : -1;

    if (fd >= 0) {
        trace_fd = fd;
        while (fstat(fd, &file) == 0 && file.st_nlink > 0)
            (void)poll(NULL, 0, WRITEBACK_MS);
        trace_fd = -1;
        (void)close(fd);
    }
    return (int)syscall(SYS_fdatasync, fildes);
}

int sync_file_range(int fd, off_t offset, off_t count, unsigned flags)
{
    (void)fd, (void)offset, (void)count, (void)flags;
    if (trace_fd >= 0 && write(trace_fd, "w", 1) == 1)
        (void)poll(NULL, 0, WRITEBACK_MS);
    return 0;
}

int nanosleep(const struct timespec *requested_time, struct timespec *remaining)
{
    if (trace_fd >= 0)
        (void)!write(trace_fd, "r", 1);
    return (int)syscall(SYS_nanosleep, requested_time, remaining);
}
