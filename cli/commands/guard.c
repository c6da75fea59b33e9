#include "cli/commands/guard.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/clock.h"
#include "cli/commands/commands.h"
#include "cli/files/descriptors.h"
#include "cli/files/stream.h"

/* The time-out of poll() pauses during suspend, and the lease does not. */
enum { LONGEST_SLEEP_MS = 100, CANNOT_EXECUTE = 126, SIGNALED = 128 };

static const int passed_signals[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};
static volatile sig_atomic_t guard_pid;

struct watchdog {
    int socket, signals, terminal, pipe_fds[2];
    pid_t command, caller_group;
    uint64_t deadline_us, grace_us;
    int exit;
    bool has_exited, is_ending, wants_terminal, has_terminal;
};

static int exit_of_status(int status)
{
    return WIFEXITED(status) ? WEXITSTATUS(status) : SIGNALED + WTERMSIG(status);
}

/* A process of another user, as under sudo, takes no signal but still runs. */
static bool group_exists(pid_t group)
{
    return kill(-group, 0) == 0 || errno == EPERM;
}

/* --- the guard's process --- */

/* Only the guard keeps this pipe open.  When it dies, one end closes first, and the kernel signals the
 * owner of the other.  Unlike PR_SET_PDEATHSIG, that reaches a whole group, and needs no survivor. */
static bool kill_group_on_close(const int pipe_fds[2], pid_t group)
{
    for (size_t i = 0; i < 2; i++) {
        if (fcntl(pipe_fds[i], F_SETOWN, -group) != 0 ||
            fcntl(pipe_fds[i], F_SETSIG, SIGKILL) != 0 || fcntl(pipe_fds[i], F_SETFL, O_ASYNC) != 0)
            return false;
    }
    return true;
}

static _Noreturn void execute(const struct watchdog *dog, const char *const *argv,
                              const sigset_t *mask, pid_t parent)
{
    pid_t self = getpid();

    setpgid(0, 0);
    if (!kill_group_on_close(dog->pipe_fds, self))
        say_warning("the children of %s can outlive a killed dkvctl: %s", argv[0], strerror(errno));
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent ||
        send(dog->socket, &self, sizeof(self), MSG_NOSIGNAL) != sizeof(self))
        _exit(CANNOT_EXECUTE);
    sigprocmask(SIG_SETMASK, mask, NULL);
    descriptors_close_on_exec();
    execvp(argv[0], (char *const *)argv);
    _exit(report_exec_failure(argv[0], errno));
}

static void reap(struct watchdog *dog)
{
    pid_t pid;
    int status;

    while ((pid = waitpid(-1, &status, WNOHANG | WUNTRACED)) > 0) {
        /* What the command has left in its group may stop for the terminal too. */
        if (pid != dog->command && !(WIFSTOPPED(status) && getpgid(pid) == dog->command))
            continue;
        if (!WIFSTOPPED(status)) {
            dog->exit = exit_of_status(status);
            dog->has_exited = true;
        } else if (WSTOPSIG(status) == SIGTTIN || WSTOPSIG(status) == SIGTTOU) {
            dog->wants_terminal = true;
        } else if (WSTOPSIG(status) == SIGTSTP) {
            /* No shell knows of this process group, so none could continue it. */
            kill(-dog->command, SIGCONT);
        }
    }
}

/* The command gets the terminal only when it asks, because a pager behind dkvctl may need it. */
static void pass_terminal(struct watchdog *dog)
{
    if (!dog->wants_terminal || tcgetpgrp(dog->terminal) != dog->caller_group)
        return;
    dog->has_terminal = tcsetpgrp(dog->terminal, dog->command) == 0;
    dog->wants_terminal = false;
    kill(-dog->command, SIGCONT);
}

static void signal_command(const struct watchdog *dog, int number)
{
    kill(-dog->command, number);
    kill(-dog->command, SIGCONT);
}

static void wait_for_news(struct watchdog *dog, uint64_t until_us)
{
    struct pollfd fds[] = {{dog->signals, POLLIN, 0},
                           {dog->is_ending ? -1 : dog->socket, POLLIN, 0}};
    uint64_t now_us = clock_now_us(), ms = until_us > now_us ? (until_us - now_us) / 1000 + 1 : 0;
    struct signalfd_siginfo info;

    poll(fds, 2, ms < LONGEST_SLEEP_MS ? (int)ms : LONGEST_SLEEP_MS);
    if (fds[0].revents != 0 && read(dog->signals, &info, sizeof(info)) == sizeof(info) &&
        info.ssi_signo != SIGCHLD)
        signal_command(dog, (int)info.ssi_signo);
    /* If dkvctl is gone, nobody renews the lease. */
    if (fds[1].revents != 0 &&
        read(dog->socket, &dog->deadline_us, sizeof(dog->deadline_us)) != sizeof(dog->deadline_us))
        dog->deadline_us = now_us;
    reap(dog);
    pass_terminal(dog);
}

static bool is_running(const struct watchdog *dog)
{
    return !dog->has_exited || group_exists(dog->command);
}

static void end_command(struct watchdog *dog)
{
    uint64_t kill_us = dog->deadline_us + dog->grace_us;

    dog->is_ending = true;
    signal_command(dog, SIGTERM);
    while (clock_now_us() < kill_us && is_running(dog))
        wait_for_news(dog, kill_us);
    kill(-dog->command, SIGKILL);
    if (!dog->has_exited)
        kill(dog->command, SIGKILL);
    while (is_running(dog))
        wait_for_news(dog, UINT64_MAX);
}

static _Noreturn void watch(struct watchdog *dog, const char *const *argv, const sigset_t *handled,
                            const sigset_t *mask)
{
    pid_t self = getpid();

    /* What stops or kills dkvctl, by its job or its name, must not reach the guard. */
    setpgid(0, 0);
    prctl(PR_SET_NAME, "dkv-lock-guard");
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    dog->terminal = open("/dev/tty", O_RDWR | O_CLOEXEC);
    dog->signals = signalfd(-1, handled, SFD_CLOEXEC);
    dog->command = dog->signals < 0 || pipe2(dog->pipe_fds, O_CLOEXEC) != 0 ? -1 : fork();
    if (dog->command < 0)
        _exit(say_error(CANNOT_EXECUTE, "cannot start %s: %s", argv[0], strerror(errno)));
    if (dog->command == 0)
        execute(dog, argv, mask, self);
    setpgid(dog->command, dog->command);
    while (is_running(dog) && clock_now_us() < dog->deadline_us)
        wait_for_news(dog, dog->deadline_us);
    if (is_running(dog))
        end_command(dog);
    if (dog->has_terminal)
        tcsetpgrp(dog->terminal, dog->caller_group);
    send(dog->socket, &dog->is_ending, sizeof(dog->is_ending), MSG_NOSIGNAL);
    _exit(dog->exit);
}

/* --- the process of dkvctl --- */

static void pass_signal(int number)
{
    int error = errno;

    if (guard_pid > 0)
        kill(guard_pid, number);
    errno = error;
}

static void handle_signals(void (*passed)(int), void (*suspend)(int))
{
    for (size_t i = 0; i < sizeof(passed_signals) / sizeof(passed_signals[0]); i++) {
        struct sigaction action = {.sa_handler = passed, .sa_flags = SA_RESTART}, before;

        /* A signal that nohup has ignored stays so. */
        if (sigaction(passed_signals[i], NULL, &before) == 0 && before.sa_handler != SIG_IGN)
            sigaction(passed_signals[i], &action, NULL);
    }
    /* Ctrl-Z would stop the renewals, and not the command. */
    (void)signal(SIGTSTP, suspend);
}

bool guard_start(struct guard *guard, const char *const *argv, uint64_t deadline_us,
                 uint64_t grace_us)
{
    struct watchdog dog = {
        .caller_group = getpgrp(), .deadline_us = deadline_us, .grace_us = grace_us};
    sigset_t handled, blocked, mask;
    int fds[2];

    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) != 0)
        return false;
    (void)signal(SIGCHLD, SIG_DFL);
    sigemptyset(&handled);
    sigaddset(&handled, SIGCHLD);
    for (size_t i = 0; i < sizeof(passed_signals) / sizeof(passed_signals[0]); i++)
        sigaddset(&handled, passed_signals[i]);
    sigfillset(&blocked);
    sigprocmask(SIG_BLOCK, &blocked, &mask);
    prctl(PR_SET_CHILD_SUBREAPER, 1);
    *guard = (struct guard){.pid = fork(), .fd = fds[0]};
    if (guard->pid == 0) {
        close(fds[0]);
        dog.socket = fds[1];
        watch(&dog, argv, &handled, &mask);
    }
    guard_pid = guard->pid;
    if (guard->pid > 0)
        handle_signals(pass_signal, SIG_IGN);
    else
        close(fds[0]);
    close(fds[1]);
    if (guard->pid > 0 &&
        read(guard->fd, &guard->group, sizeof(guard->group)) != sizeof(guard->group))
        guard->group = 0;
    sigprocmask(SIG_SETMASK, &mask, NULL);
    return guard->pid > 0;
}

void guard_set_deadline(const struct guard *guard, uint64_t deadline_us)
{
    send(guard->fd, &deadline_us, sizeof(deadline_us), MSG_NOSIGNAL | MSG_DONTWAIT);
}

/* The guard was killed, so nothing keeps the deadline.  Its orphans have become children of dkvctl. */
static void kill_group(pid_t group)
{
    kill(-group, SIGKILL);
    while (group_exists(group)) {
        if (waitpid(-group, NULL, 0) < 0)
            poll(NULL, 0, LONGEST_SLEEP_MS);
    }
}

int guard_finish(struct guard *guard, bool *was_ended_out)
{
    int status = 0;

    *was_ended_out = false;
    /* A deadline that the guard has left unread shows as ECONNRESET, once, before its message. */
    while (read(guard->fd, was_ended_out, sizeof(*was_ended_out)) < 0 && errno == ECONNRESET)
        continue;
    handle_signals(SIG_DFL, SIG_DFL);
    guard_pid = 0;
    close(guard->fd);
    if (waitpid(guard->pid, &status, 0) != guard->pid)
        return CTL_FAILED;
    if (WIFSIGNALED(status) && guard->group > 0)
        kill_group(guard->group);
    return exit_of_status(status);
}
