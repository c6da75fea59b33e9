/* run: adds the keys of some prefixes to the environment, and becomes the command. */
#include <errno.h>
#include <string.h>
#include <unistd.h>

#include "cli/commands/commands.h"
#include "cli/files/stream.h"
#include "cli/plan/key_cursor.h"
#include "cli/settings/variable.h"
#include "cli/term/escape.h"

/* Linux limits each NAME=VALUE to this many pages, with its zero byte. */
enum { VARIABLE_PAGES_MAX = 32 };
/* It takes no more in all, whatever the size of the stack.  This bounds what is read. */
enum { ENVIRONMENT_BYTES_MAX = 6 << 20 };

/* Both objects map the name of a variable to a string. */
struct environment {
    json_t *assignments; /* NAME=VALUE */
    json_t *keys;        /* the escaped key, for the prefix that is being read */
    size_t bytes;        /* of the assignments of that prefix */
    uint64_t revision;
    struct buf key, variable, assignment; /* of the present key, which is escaped */
    struct buf largest_key;
    size_t largest_bytes;
};

static int refuse_total(struct environment *e)
{
    return say_error(CTL_LIMIT,
                     "the environment exceeds the kernel's limit of %s; the largest value is that "
                     "of \"%s\"",
                     human_size((double)sysconf(_SC_ARG_MAX)).text, buf_to_text(&e->largest_key));
}

static int check_size(struct environment *e)
{
    size_t bytes = e->assignment.len + 1, max = VARIABLE_PAGES_MAX * (size_t)sysconf(_SC_PAGESIZE);

    if (bytes > max)
        return say_error(CTL_LIMIT, "\"%s\" exceeds the kernel's limit of %s for a variable",
                         buf_to_text(&e->key), human_size((double)max).text);
    if (bytes > e->largest_bytes) {
        e->largest_bytes = bytes;
        buf_set(&e->largest_key, slice_of_buf(&e->key));
    }
    e->bytes += bytes;
    return e->bytes > ENVIRONMENT_BYTES_MAX ? refuse_total(e) : CTL_OK;
}

static int add_variable(struct environment *e, struct buf *value)
{
    const char *key = buf_to_text(&e->key), *variable = buf_to_text(&e->variable);

    if (field_exists(e->keys, variable))
        return say_error(CTL_FAILED, "\"%s\" and \"%s\" would both set %s; rename or delete one",
                         field_text(e->keys, variable), key, variable);
    if (strlen(buf_to_text(value)) != value->len)
        return say_error(CTL_FAILED, "the value of \"%s\" has a NUL, which no variable can hold",
                         key);
    if (variable_runs_code(variable, buf_to_text(value)))
        return say_error(CTL_FAILED,
                         "\"%s\" would set %s, which makes the loader or a shell run code; rename "
                         "the key, or set the variable outside dkv",
                         key, variable);
    buf_reset(&e->assignment);
    buf_addf(&e->assignment, "%s=%s", variable, buf_to_text(value));
    json_object_set_new(e->keys, variable, json_string_nocheck(key));
    json_object_set_new(e->assignments, variable, json_string_nocheck(buf_to_text(&e->assignment)));
    return check_size(e);
}

static int add_key(struct environment *e, struct key_cursor *cursor)
{
    struct dkv_slice key = slice_of_buf(&cursor->key), name;

    if (key_is_folder_marker(key, cursor->value.len))
        return CTL_OK;
    buf_reset(&e->key);
    escape_line(&e->key, key);
    if (key.len <= cursor->range.len)
        return say_error(CTL_FAILED, "\"%s\" has no name after the prefix", buf_to_text(&e->key));
    name = (struct dkv_slice){cursor->key.data + cursor->range.len, key.len - cursor->range.len};
    variable_of_name(&e->variable, name);
    return add_variable(e, &cursor->value);
}

static int add_prefix(struct ctl *ctl, struct environment *e, const char *prefix)
{
    struct key_cursor cursor = key_cursor_of_prefix(ctl, slice_of(prefix), e->revision);
    int exit;

    /* Otherwise prod/shop would also give the keys of prod/shop2/, and an unset variable all keys. */
    if (!key_is_folder(cursor.range))
        return say_error(CTL_USAGE, "the prefix \"%s\" must end with a slash", prefix);
    json_object_clear(e->keys);
    e->bytes = 0;
    exit = key_cursor_next(&cursor);
    while (exit == CTL_OK && !cursor.is_over) {
        exit = add_key(e, &cursor);
        if (exit == CTL_OK)
            exit = key_cursor_next(&cursor);
    }
    e->revision = cursor.revision;
    key_cursor_fini(&cursor);
    if (exit == CTL_OK && json_object_size(e->keys) == 0)
        return say_error(CTL_NOT_FOUND, "there are no keys below \"%s\"", prefix);
    return exit;
}

static void add_pointer(struct buf *to, const char *text)
{
    buf_add(to, (const void *)&text, sizeof(text));
}

/* Returns only if it fails.  setenv would take quadratic time. */
static int execute(struct environment *e, const char *const *argv)
{
    struct buf pointers = {0};
    const char *variable;
    json_t *assignment;
    int error;

    for (size_t i = 0; environ[i] != NULL; i++) {
        buf_set(&e->variable, (struct dkv_slice){environ[i], strcspn(environ[i], "=")});
        if (!field_exists(e->assignments, buf_to_text(&e->variable)))
            add_pointer(&pointers, environ[i]);
    }
    json_object_foreach(e->assignments, variable, assignment)
        add_pointer(&pointers, json_string_value(assignment));
    add_pointer(&pointers, NULL);
    execvpe(argv[0], (char *const *)argv, (void *)pointers.data);
    error = errno;
    buf_fini(&pointers);
    return error == E2BIG ? refuse_total(e) : report_exec_failure(argv[0], error);
}

int run_run(struct ctl *ctl)
{
    struct environment e = {.assignments = json_object(), .keys = json_object()};
    int exit = CTL_OK;

    for (size_t i = 0; i < ctl->args.separator && exit == CTL_OK; i++)
        exit = add_prefix(ctl, &e, ctl->args.operands[i]);
    /* The command must not inherit the connections. */
    client_close(&ctl->client);
    if (exit == CTL_OK)
        exit = execute(&e, ctl->args.operands + ctl->args.separator);
    json_decref(e.assignments);
    json_decref(e.keys);
    buf_fini(&e.key);
    buf_fini(&e.variable);
    buf_fini(&e.assignment);
    buf_fini(&e.largest_key);
    return exit;
}
