#include "cli/commands/hook.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "base/text.h"
#include "cli/commands/child.h"
#include "cli/commands/commands.h"

#define PREFIX "DKVCTL_WATCH_"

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
    if (field_is_true(event, "expired"))
        buf_addf(to, PREFIX "EXPIRED=1%c", 0);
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

/* A batch has no event. */
static int run_for(const char *const *argv, uint64_t revision, const json_t *event, int input)
{
    struct environment environment = {0};
    struct child child = {.argv = argv, .input = input};
    int exit;

    buf_addf(&environment.texts, PREFIX "REVISION=%" PRIu64 "%c", revision, 0);
    if (event != NULL)
        describe_change(&environment.texts, event);
    link_environment(&environment);
    child.environment = (void *)environment.pointers.data;
    child_hold_signals(&child);
    exit = child_run(&child);
    child_release_signals(&child);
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
