#include "cli/commands/child.h"

#include <errno.h>
#include <spawn.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/buf.h"
#include "cli/files/descriptors.h"
#include "cli/files/stream.h"

enum { EXIT_SIGNALED = 128 };

static sigset_t held_signals(void)
{
    sigset_t signals;

    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGHUP);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    return signals;
}

void child_hold_signals(struct child *child)
{
    sigset_t signals = held_signals();

    /* If dkvctl had inherited an ignored SIGCHLD, the exit code would be lost. */
    (void)signal(SIGCHLD, SIG_DFL);
    sigprocmask(SIG_BLOCK, &signals, &child->mask);
}

void child_release_signals(const struct child *child)
{
    sigprocmask(SIG_SETMASK, &child->mask, NULL);
}

/* Returns 0 or an errno. */
static int spawn(const struct child *child, const char *const *argv, pid_t *pid_out)
{
    char *const *arguments;
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t defaults;
    int error = 0;

    /* POSIX declares the arguments without const, but does not change them. */
    memcpy(&arguments, &argv, sizeof(arguments));
    /* libcurl ignores SIGPIPE during a transfer, and writers of files ignore SIGXFSZ. */
    sigemptyset(&defaults);
    sigaddset(&defaults, SIGPIPE);
    sigaddset(&defaults, SIGXFSZ);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &defaults);
    posix_spawnattr_setsigmask(&attributes, &child->mask);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK);
    posix_spawn_file_actions_init(&actions);
    if (child->input != STDIN_FILENO)
        error = posix_spawn_file_actions_adddup2(&actions, child->input, STDIN_FILENO);
    if (error == 0)
        error =
            posix_spawnp(pid_out, argv[0], &actions, &attributes, arguments, child->environment);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return error;
}

/* Unlike execvp and the shell, posix_spawnp does not run a script that lacks "#!". */
static int spawn_in_shell(const struct child *child, pid_t *pid_out)
{
    static const char *const shell[] = {"/bin/sh", "-c", "exec \"$0\" \"$@\""};
    struct buf words = {0};
    size_t count = 0;
    int error;

    while (child->argv[count] != NULL)
        count++;
    buf_add(&words, (const void *)shell, sizeof(shell));
    buf_add(&words, (const void *)child->argv, (count + 1) * sizeof(*child->argv));
    error = spawn(child, (void *)words.data, pid_out);
    buf_fini(&words);
    return error;
}

/* The signals are blocked, so one that is raised here ends dkvctl only when they are unblocked. */
static int await_exit(pid_t pid, const sigset_t *signals)
{
    /* A resolver thread of libcurl may take the SIGCHLD. */
    const struct timespec patience = {.tv_sec = 1};
    int status = 0, received = 0;
    siginfo_t info;

    while (waitpid(pid, &status, WNOHANG) == 0) {
        if (sigtimedwait(signals, &info, &patience) < 0 || info.si_signo == SIGCHLD)
            continue;
        received = info.si_signo;
        /* The terminal has sent Ctrl-C to the command too. */
        if (received != SIGINT || info.si_code != SI_KERNEL)
            kill(pid, received);
    }
    if (received != 0)
        (void)raise(received);
    return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_SIGNALED + WTERMSIG(status);
}

int child_run(const struct child *child)
{
    sigset_t signals = held_signals();
    pid_t pid = 0;
    int error;

    descriptors_close_on_exec();
    error = spawn(child, child->argv, &pid);
    if (error == ENOEXEC)
        error = spawn_in_shell(child, &pid);
    return error == 0 ? await_exit(pid, &signals) : report_exec_failure(child->argv[0], error);
}
