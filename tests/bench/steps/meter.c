/* Preloaded into dkvd, it measures the CPU time of the main thread between two waits for events.
 *
 * The maximum goes into the first eight bytes of the file $STEP_METER, in nanoseconds.  The
 * benchmark reads and resets it there. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/mman.h>
#include <time.h>
#include <unistd.h>

/* It is NULL on all threads but the one that has run the constructor. */
static _Thread_local volatile uint64_t *longest_ns;
static uint64_t began_ns;

__attribute__((constructor)) static void open_meter(void)
{
    const char *path = getenv("STEP_METER");
    int fd = path != NULL ? open(path, O_RDWR | O_CLOEXEC) : -1;

    if (fd < 0)
        abort();
    longest_ns = mmap(NULL, sizeof(*longest_ns), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    if (longest_ns == MAP_FAILED)
        abort();
    (void)close(fd);
}

static void end_step(void)
{
    struct timespec now;
    uint64_t now_ns;

    (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &now);
    now_ns = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
    if (now_ns - began_ns > *longest_ns)
        *longest_ns = now_ns - began_ns;
    began_ns = now_ns;
}

int epoll_wait(int epfd, struct epoll_event *events, int maxevents, int timeout)
{
    if (longest_ns != NULL)
        end_step();
    return epoll_pwait(epfd, events, maxevents, timeout, NULL);
}
