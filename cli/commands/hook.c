#include "cli/commands/hook.h"

#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <spawn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/text.h"
#include "cli/commands/commands.h"
#include "cli/files/stream.h"

#define PREFIX "DKVCTL_WATCH_"

enum { EXIT_SIGNALED = 128 };

/* setenv would keep every value for as long as the watch runs. */
struct environment {
    struct buf texts;    /* the new variables, each with its zero byte */
    struct buf pointers; /* for exec */
};

static void describe_change(struct buf *to, const json_t *event)
{
    struct buf key = {0};

    field_bytes(event, "key", &key);
    buf_addf(to, PREFIX "TYPE=%s%c", field_text(event, "type"), 0);
    /* A key that is cut at a zero byte would be another key. */
    if (strlen(buf_to_text(&key)) == key.len)
        buf_addf(to, PREFIX "KEY=%s%c", buf_to_text(&key), 0);
    buf_add_text(to, PREFIX "KEY_B64=");
    text_add_base64(to, key.data, key.len);
    buf_add_u8(to, 0);
    buf_fini(&key);
}

static void add_pointer(struct environment *environment, const char *text)
{
    buf_add(&environment->pointers, (const void *)&text, sizeof(text));
}

static void link_environment(struct environment *environment)
{
    const char *texts = (const char *)environment->texts.data;

    for (size_t i = 0; environ[i] != NULL; i++) {
        if (strncmp(environ[i], PREFIX, strlen(PREFIX)) != 0)
            add_pointer(environment, environ[i]);
    }
    for (size_t at = 0; at < environment->texts.len; at += strlen(texts + at) + 1)
        add_pointer(environment, texts + at);
    add_pointer(environment, NULL);
}

/* Unlike a pipe, a file in memory need not be read.  Returns -1 after it has said why. */
static int open_value(const json_t *event)
{
    int fd = memfd_create("value", MFD_CLOEXEC);
    struct buf value = {0};
    ssize_t len = fd < 0 ? -1 : 0;

    field_bytes(event, "value", &value);
    for (size_t done = 0; len >= 0 && done < value.len; done += (size_t)len)
        len = pwrite(fd, value.data + done, value.len - done, (off_t)done);
    if (len < 0)
        say_error(CTL_FAILED, "cannot pass the value to the command: %s", strerror(errno));
    if (len < 0 && fd >= 0)
        close(fd);
    buf_fini(&value);
    return len < 0 ? -1 : fd;
}

/* Returns 0 or an errno. */
static int spawn(const char *const *argv, const struct environment *environment, int input,
                 const sigset_t *mask, pid_t *pid_out)
{
    char *const *arguments;
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t defaults;
    int error;

    /* POSIX declares the arguments without const, but does not change them. */
    memcpy(&arguments, &argv, sizeof(arguments));
    /* libcurl ignores SIGPIPE during a transfer, and a spool ignores SIGXFSZ. */
    sigemptyset(&defaults);
    sigaddset(&defaults, SIGPIPE);
    sigaddset(&defaults, SIGXFSZ);
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigdefault(&attributes, &defaults);
    posix_spawnattr_setsigmask(&attributes, mask);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK);
    posix_spawn_file_actions_init(&actions);
    error = posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    if (error == 0)
        error = posix_spawnp(pid_out, argv[0], &actions, &attributes, arguments,
                             (void *)environment->pointers.data);
    posix_spawn_file_actions_destroy(&actions);
    posix_spawnattr_destroy(&attributes);
    return error;
}

/* Unlike execvp and the shell, posix_spawnp does not run a script that lacks "#!". */
static int spawn_in_shell(const char *const *argv, const struct environment *environment, int input,
                          const sigset_t *mask, pid_t *pid_out)
{
    static const char *const shell[] = {"/bin/sh", "-c", "exec \"$0\" \"$@\""};
    struct buf words = {0};
    size_t count = 0;
    int error;

    while (argv[count] != NULL)
        count++;
    buf_add(&words, (const void *)shell, sizeof(shell));
    buf_add(&words, (const void *)argv, (count + 1) * sizeof(*argv));
    error = spawn((void *)words.data, environment, input, mask, pid_out);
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

static int run(const char *const *argv, const struct environment *environment, int input)
{
    sigset_t signals, before;
    int error, exit;
    pid_t pid = 0;

    sigemptyset(&signals);
    sigaddset(&signals, SIGCHLD);
    sigaddset(&signals, SIGHUP);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGTERM);
    /* If dkvctl had inherited an ignored SIGCHLD, the exit code would be lost. */
    (void)signal(SIGCHLD, SIG_DFL);
    sigprocmask(SIG_BLOCK, &signals, &before);
    error = spawn(argv, environment, input, &before, &pid);
    if (error == ENOEXEC)
        error = spawn_in_shell(argv, environment, input, &before, &pid);
    if (error == 0)
        exit = await_exit(pid, &signals);
    else
        exit = report_exec_failure(argv[0], error);
    sigprocmask(SIG_SETMASK, &before, NULL);
    return exit;
}

/* A batch has no event. */
static int run_for(const char *const *argv, uint64_t revision, const json_t *event, int input)
{
    struct environment environment = {0};
    int exit;

    buf_addf(&environment.texts, PREFIX "REVISION=%" PRIu64 "%c", revision, 0);
    if (event != NULL)
        describe_change(&environment.texts, event);
    link_environment(&environment);
    exit = run(argv, &environment, input);
    buf_fini(&environment.texts);
    buf_fini(&environment.pointers);
    return exit;
}

int hook_run(const char *const *argv, uint64_t revision, const json_t *event)
{
    int input = open_value(event), exit;

    if (input < 0)
        return CTL_FAILED;
    exit = run_for(argv, revision, event, input);
    close(input);
    return exit;
}

int hook_run_batch(const char *const *argv, uint64_t revision, int input)
{
    return run_for(argv, revision, NULL, input);
}

void hook_report(const char *const *argv, int exit, uint64_t revision)
{
    if (revision == 0)
        say_error(CTL_FAILED, "%s has failed with exit code %d; --initial repeats all keys",
                  argv[0], exit);
    else
        say_error(CTL_FAILED,
                  "%s has failed with exit code %d; --since %" PRIu64 " repeats this revision",
                  argv[0], exit, revision - 1);
}
