#include "pacer.h"

#include <assert.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/magic.h>
#include <pthread.h>
#include <stdio.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

/* Older versions of glibc lack this name from sigevent(3type). */
#ifndef sigev_notify_thread_id
#define sigev_notify_thread_id _sigev_un._tid
#endif

enum {
    STEP_US = 100, /* LMDB writes some dozens of scattered pages in this time. */
    STEP_US_MAX = 3200,
    GROWTH_SHARE = 16,
    LONG_GROWTH_SHARE = 2,
    STEP_CALLS = 8,
    OVERRUN_US = 500, /* A step that takes so much more CPU time has ended with a long write. */
    CLEAN_US = 20,    /* A writeback that takes less has found no dirty page. */
    DIRTY_US = 200,   /* A writeback that takes less may be clean too, if the caches are cold. */
    SLOW_US = 5000,   /* A writeback that takes less holds up the log too little to need a rest. */
    LONG_SLOW_US = 40000,
    VAIN_RESTS_MAX = 8,
    REST_US_MAX = 100000,
    RANGE_BYTES_MIN = 2 << 20,
    RANGES_MAX = 2048
};

static uint64_t clock_us(clockid_t clock)
{
    struct timespec now;

    (void)clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static struct timespec timespec_of(uint64_t us)
{
    return (struct timespec){.tv_sec = (time_t)(us / 1000000),
                             .tv_nsec = (long)(us % 1000000) * 1000};
}

/* The signal handler and what it calls take no lock and allocate nothing. */

static enum pace pace_of(const struct pacer *pacer)
{
    const struct dkv_host *host = pacer->host;
    bool is_awaited = host != NULL && host->size > offsetof(struct dkv_host, is_waiting) &&
                      host->is_waiting != NULL && host->is_waiting(host->ctx);

    return is_awaited ? PACE_URGENT : atomic_load(pacer->pace);
}

static bool is_slow(enum pace pace, uint64_t took_us)
{
    return took_us >= (pace == PACE_ROUTINE ? SLOW_US : LONG_SLOW_US);
}

/* A disk with a limit is fast again after a rest.  One that stays slow has a high latency instead, and
 * rests would only double the time of a rewrite. */
static bool needs_rest(const struct pacer *pacer, uint64_t took_us)
{
    enum pace pace = pace_of(pacer);

    if (pace == PACE_URGENT || !is_slow(pace, took_us))
        return false;
    return pace == PACE_ROUTINE || pacer->slow_in_a_row <= VAIN_RESTS_MAX;
}

static void rest(struct pacer *pacer, uint64_t us)
{
    struct timespec duration = timespec_of(us);

    if (nanosleep(&duration, NULL) == 0)
        atomic_fetch_add(&pacer->rested_us, us);
}

/* A length of 0 means up to the end of the file.  Returns how long the writeback took. */
static uint64_t write_back(struct pacer *pacer, off_t offset, off_t length)
{
    uint64_t began_us = clock_us(CLOCK_MONOTONIC), took_us;

    /* Linux reports a lost page once to each open file, so LMDB's own sync still gets the error. */
    (void)sync_file_range(pacer->fd, offset, length,
                          SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
                              SYNC_FILE_RANGE_WAIT_AFTER);
    took_us = clock_us(CLOCK_MONOTONIC) - began_us;
    if (took_us >= DIRTY_US)
        pacer->slow_in_a_row = took_us >= LONG_SLOW_US ? pacer->slow_in_a_row + 1 : 0;
    if (needs_rest(pacer, took_us))
        rest(pacer, MIN(took_us, REST_US_MAX));
    return took_us;
}

/* A signal does not interrupt a write to a file, and LMDB puts up to 64 large values into one.  Where
 * they went is unknown, so all ranges of the file are tried.  A clean one costs only the call. */
static uint64_t write_back_in_ranges(struct pacer *pacer)
{
    struct stat file;
    off_t length;
    uint64_t took_us = 0;

    if (fstat(pacer->fd, &file) != 0)
        return write_back(pacer, 0, 0);
    length = MAX(file.st_size / RANGES_MAX, RANGE_BYTES_MIN);
    for (off_t offset = 0; offset < file.st_size; offset += length)
        took_us += write_back(pacer, offset, length);
    return took_us;
}

/* Under strace or an emulator, a short step could be over before the handler has returned, and the
 * commit would never end.  So a step lasts at least as long as several system calls. */
static void step_begin(struct pacer *pacer, uint64_t step_us)
{
    struct itimerspec once = {0};

    for (;;) {
        uint64_t call_began_us = clock_us(CLOCK_MONOTONIC);

        pacer->step_began_cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
        if (step_us >= STEP_CALLS * (clock_us(CLOCK_MONOTONIC) - call_began_us))
            break;
        step_us *= 2;
    }
    pacer->step_us = step_us;
    once.it_value = timespec_of(step_us);
    (void)timer_settime(pacer->timer, 0, &once, NULL);
}

/* Long steps cost less CPU time, and use the bandwidth of a disk with a high latency.  They grow
 * slowly, because a limited disk is fast too until its allowance is used up. */
static uint64_t next_step_us(const struct pacer *pacer, uint64_t cpu_us, uint64_t took_us)
{
    enum pace pace = pace_of(pacer);
    uint64_t share = pace == PACE_ROUTINE ? GROWTH_SHARE : LONG_GROWTH_SHARE;

    /* If LMDB has neither written nor computed, each signal may restart a call, as under seccomp. */
    if (took_us < CLEAN_US)
        return cpu_us < STEP_US / 2 ? 2 * pacer->step_us : pacer->step_us;
    if (is_slow(pace, took_us))
        return MAX(pacer->step_us / 2, STEP_US);
    return MIN(pacer->step_us + pacer->step_us / share, STEP_US_MAX);
}

static void step_end(struct pacer *pacer)
{
    uint64_t cpu_us = clock_us(CLOCK_THREAD_CPUTIME_ID) - pacer->step_began_cpu_us;
    uint64_t took_us = cpu_us > pacer->step_us + OVERRUN_US ? write_back_in_ranges(pacer)
                                                            : write_back(pacer, 0, 0);

    step_begin(pacer, next_step_us(pacer, cpu_us, took_us));
}

static void on_signal(int number, siginfo_t *info, void *context)
{
    /* Only a timer's signal has a pointer; one from kill(1) is ignored. */
    struct pacer *pacer = info->si_code == SI_TIMER ? info->si_value.sival_ptr : NULL;
    int errno_before = errno;

    (void)number;
    (void)context;
    if (pacer != NULL && atomic_load(&pacer->is_running))
        step_end(pacer);
    errno = errno_before;
}

static void handler_install(void)
{
    struct sigaction action = {.sa_flags = SA_SIGINFO | SA_RESTART};

    action.sa_sigaction = on_signal;
    (void)sigemptyset(&action.sa_mask);
    (void)sigaction(PACER_SIGNAL, &action, NULL);
}

/* On others, sync_file_range() does nothing (ZFS, overlayfs), or a signal can make LMDB's sync fail
 * (FUSE). */
static bool is_on_known_file_system(int fd)
{
    struct statfs fs;
    uint32_t type = fstatfs(fd, &fs) == 0 ? (uint32_t)fs.f_type : 0;

    return type == EXT4_SUPER_MAGIC || type == XFS_SUPER_MAGIC || type == BTRFS_SUPER_MAGIC ||
           type == F2FS_SUPER_MAGIC;
}

static bool timer_open(struct pacer *pacer)
{
    struct sigevent event = {.sigev_notify = SIGEV_THREAD_ID,
                             .sigev_signo = PACER_SIGNAL,
                             .sigev_value.sival_ptr = pacer};

    event.sigev_notify_thread_id = (pid_t)syscall(SYS_gettid);
    return timer_create(CLOCK_MONOTONIC, &event, &pacer->timer) == 0;
}

void pacer_start(struct pacer *pacer, const char *folder)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    char name[PATH_MAX];
    sigset_t signals;

    assert(pacer->pace != NULL && !atomic_load(&pacer->is_running));
    (void)snprintf(name, sizeof(name), "%s/data.mdb", folder);
    pacer->fd = open(name, O_RDONLY | O_CLOEXEC);
    if (pacer->fd < 0)
        return;
    if (!is_on_known_file_system(pacer->fd) || !timer_open(pacer)) {
        (void)close(pacer->fd);
        return;
    }
    (void)pthread_once(&once, handler_install);
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, PACER_SIGNAL);
    (void)pthread_sigmask(SIG_UNBLOCK, &signals, &pacer->mask_before);
    atomic_store(&pacer->is_running, true);
    step_begin(pacer, STEP_US);
}

void pacer_stop(struct pacer *pacer)
{
    if (!atomic_exchange(&pacer->is_running, false))
        return;
    /* The signal is blocked only afterwards, so that none stays pending. */
    (void)timer_delete(pacer->timer);
    (void)pthread_sigmask(SIG_SETMASK, &pacer->mask_before, NULL);
    (void)close(pacer->fd);
}
