/* Preloaded into a daemon, it shifts the wall clock by WRONG_CLOCK_S seconds.  It needs no dlsym and
 * no allocation, so it also works while a sanitizer starts. */
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
int clock_gettime(clockid_t id, struct timespec *time_out)
{
    int result = (int)syscall(SYS_clock_gettime, id, time_out);

    if (result == 0 && (id == CLOCK_REALTIME || id == CLOCK_REALTIME_COARSE)) {
        const char *shift = getenv("WRONG_CLOCK_S");

        time_out->tv_sec += shift != NULL ? strtol(shift, NULL, 10) : 0;
    }
    return result;
}

/* NOLINTNEXTLINE(readability-inconsistent-declaration-parameter-name) */
time_t time(time_t *time_out)
{
    struct timespec now = {0};

    (void)clock_gettime(CLOCK_REALTIME, &now);
    if (time_out != NULL)
        *time_out = now.tv_sec;
    return now.tv_sec;
}
