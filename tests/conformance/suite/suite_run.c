#include "suite_run.h"

#include <errno.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum { CASE_SECONDS = 900, LONG_CASE_SECONDS = 1800 };

static int report_fd = -1;
static const char *scratch_path;
static sigset_t awaited, original_mask;
static atomic_bool *has_progressed; /* is shared with all children */

void run_init(const char *scratch)
{
    static const int stops[] = {SIGHUP, SIGINT, SIGTERM};

    has_progressed = mmap(NULL, sizeof(*has_progressed), PROT_READ | PROT_WRITE,
                          MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    CHECK(has_progressed != MAP_FAILED);
    scratch_path = scratch;
    (void)signal(SIGCHLD, SIG_DFL);
    (void)sigemptyset(&awaited);
    (void)sigaddset(&awaited, SIGCHLD);
    for (size_t i = 0; i < sizeof(stops) / sizeof(stops[0]); i++) {
        struct sigaction action;

        /* What nohup has made the process ignore stays ignored. */
        if (sigaction(stops[i], NULL, &action) == 0 && action.sa_handler != SIG_IGN)
            (void)sigaddset(&awaited, stops[i]);
    }
    (void)sigprocmask(SIG_BLOCK, &awaited, &original_mask);
}

void run_note_progress(void)
{
    /* A stronger order would hide the plugin's races from the thread sanitizer. */
    if (!atomic_load_explicit(has_progressed, memory_order_relaxed))
        atomic_store_explicit(has_progressed, true, memory_order_relaxed);
}

pid_t run_fork(void)
{
    pid_t parent = getpid(), pid;

    (void)fflush(stdout);
    pid = fork();
    if (pid == 0 && (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent))
        _exit(RUN_FAILED);
    return pid;
}

void run_report(const void *bytes, size_t len)
{
    if (write(report_fd, bytes, len) != (ssize_t)len)
        _exit(RUN_FAILED);
}

void run_report_skip(const char *reason)
{
    run_report(reason, strlen(reason));
}

static void child(void (*fn)(void), int fd)
{
    (void)setpgid(0, 0);
    (void)sigprocmask(SIG_SETMASK, &original_mask, NULL);
    report_fd = fd;
    fn();
    (void)fflush(stdout);
    exit(RUN_OK); /* not _exit: a leak checker wants its turn */
}

/* Whatever the case has started goes with it. */
static void reap_group(pid_t pid)
{
    (void)kill(-pid, SIGKILL);
}

/* Returns the signal that has asked the checker to stop meanwhile, or 0.  The parent keeps the time,
 * because a plugin may block signals.  It counts ticks, so a pause of the machine costs only one. */
static int wait_for_child(pid_t pid, unsigned stall_seconds, int *status_out)
{
    unsigned limit = suite.is_long ? LONG_CASE_SECONDS : CASE_SECONDS, seconds = 0, stalled = 0;
    int stop = 0;

    while (waitpid(pid, status_out, WNOHANG) == 0) {
        int number = sigtimedwait(&awaited, NULL, &(struct timespec){.tv_sec = 1});

        if (number == SIGCHLD)
            continue;
        stalled = atomic_exchange(has_progressed, false) ? 0 : stalled + 1;
        if (number > 0)
            stop = number;
        else if (stalled == stall_seconds)
            suite_note("deadline: it made no progress for %u s", stalled);
        else if (++seconds == limit)
            suite_note("deadline: it took more than %u s", limit);
        else
            continue;
        (void)kill(pid, SIGKILL);
    }
    return stop;
}

static void stop_by(int number)
{
    printf("Bail out! stopped by signal %d\n", number);
    (void)fflush(stdout);
    remove_tree(scratch_path);
    (void)sigprocmask(SIG_UNBLOCK, &awaited, NULL);
    (void)raise(number);
    _exit(RUN_FAILED);
}

void run_child(void (*fn)(void), unsigned stall_seconds, struct run_result *result_out)
{
    size_t used = 0;
    ssize_t len;
    int fds[2], status, stop;
    pid_t pid;

    *result_out = (struct run_result){.outcome = RUN_FAILED};
    if (pipe(fds) != 0 || (pid = run_fork()) < 0) {
        (void)snprintf(result_out->reason, sizeof(result_out->reason), "fork: %s", strerror(errno));
        return;
    }
    if (pid == 0) {
        (void)close(fds[0]);
        child(fn, fds[1]);
    }
    (void)close(fds[1]);
    stop = wait_for_child(pid, stall_seconds, &status);
    reap_group(pid);
    while (used < sizeof(result_out->reason) - 1 &&
           (len = read(fds[0], result_out->reason + used, sizeof(result_out->reason) - 1 - used)) >
               0)
        used += (size_t)len;
    (void)close(fds[0]);
    if (stop != 0)
        stop_by(stop);
    if (WIFSIGNALED(status))
        (void)snprintf(result_out->reason, sizeof(result_out->reason), "killed by signal %d",
                       WTERMSIG(status));
    else
        result_out->outcome = WEXITSTATUS(status);
}
