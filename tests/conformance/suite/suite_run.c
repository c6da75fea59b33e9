#include "suite_run.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

static int report_fd = -1;
static const char *scratch_path;
static sigset_t awaited, original_mask;

void run_init(const char *scratch)
{
    static const int stops[] = {SIGHUP, SIGINT, SIGTERM};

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

static void child(void (*fn)(void), int fd, unsigned seconds)
{
    (void)setpgid(0, 0);
    (void)sigprocmask(SIG_SETMASK, &original_mask, NULL);
    report_fd = fd;
    (void)alarm(seconds);
    fn();
    (void)fflush(stdout);
    exit(RUN_OK); /* not _exit: a leak checker wants its turn */
}

/* Whatever the case has started goes with it. */
static void reap_group(pid_t pid)
{
    (void)kill(-pid, SIGKILL);
}

/* Returns the signal that has asked the checker to stop meanwhile, or 0. */
static int wait_for_child(pid_t pid, int *status_out)
{
    int stop = 0, number;

    while (waitpid(pid, status_out, WNOHANG) == 0) {
        if (sigwait(&awaited, &number) == 0 && number != SIGCHLD) {
            stop = number;
            (void)kill(pid, SIGKILL);
        }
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

void run_child(void (*fn)(void), unsigned seconds, struct run_result *result_out)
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
        child(fn, fds[1], seconds);
    }
    (void)close(fds[1]);
    stop = wait_for_child(pid, &status);
    reap_group(pid);
    while (used < sizeof(result_out->reason) - 1 &&
           (len = read(fds[0], result_out->reason + used, sizeof(result_out->reason) - 1 - used)) >
               0)
        used += (size_t)len;
    (void)close(fds[0]);
    if (stop != 0)
        stop_by(stop);
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGALRM)
        (void)snprintf(result_out->reason, sizeof(result_out->reason), "took more than %u s",
                       seconds);
    else if (WIFSIGNALED(status))
        (void)snprintf(result_out->reason, sizeof(result_out->reason), "killed by signal %d",
                       WTERMSIG(status));
    else
        result_out->outcome = WEXITSTATUS(status);
}
