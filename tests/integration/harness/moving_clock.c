/* Preloaded into a process, it lets a test move its clocks.  The file MOVING_CLOCK has two numbers of
 * seconds: one for the wall clock, and one for CLOCK_BOOTTIME, by which the daemon measures intervals.
 * libfaketime could only move that one together with the clock of all timed waits. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static const volatile struct {
    int64_t wall_s, boot_s;
} * shift;

__attribute__((constructor)) static void map_shift(void)
{
    const char *path = getenv("MOVING_CLOCK");
    int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *map = mmap(NULL, sizeof(*shift), PROT_READ, MAP_SHARED, fd, 0);

    if (map == MAP_FAILED)
        abort();
    close(fd);
    shift = map;
}

/* NOLINTBEGIN(readability-inconsistent-declaration-parameter-name) */
int clock_gettime(clockid_t id, struct timespec *time_out)
{
    int result = (int)syscall(SYS_clock_gettime, id, time_out);

    if (result != 0 || shift == NULL)
        return result;
    if (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)
        time_out->tv_sec += shift->wall_s;
    else if (id == CLOCK_BOOTTIME)
        time_out->tv_sec += shift->boot_s;
    return 0;
}

int gettimeofday(struct timeval *time_out, void *zone)
{
    struct timespec now = {0};
    int result = clock_gettime(CLOCK_REALTIME, &now);

    (void)zone;
    *time_out = (struct timeval){.tv_sec = now.tv_sec, .tv_usec = now.tv_nsec / 1000};
    return result;
}

time_t time(time_t *time_out)
{
    struct timespec now = {0};

    clock_gettime(CLOCK_REALTIME, &now);
    if (time_out != NULL)
        *time_out = now.tv_sec;
    return now.tv_sec;
}
/* NOLINTEND(readability-inconsistent-declaration-parameter-name) */
