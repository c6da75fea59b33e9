#include "cli/files/stream.h"

#include <errno.h>
#include <string.h>

#include "base/human.h"
#include "cli/exit.h"
#include "cli/term/term.h"

const char *input_name(const char *path)
{
    return strcmp(path, "-") == 0 ? "standard input" : path;
}

FILE *input_open(const char *path)
{
    FILE *file = strcmp(path, "-") == 0 ? stdin : fopen(path, "re");

    if (file == NULL)
        say_error(CTL_FAILED, "cannot open %s: %s", path, strerror(errno));
    else if (file == stdin && term_is_terminal(stdin))
        say("Reading standard input; end it with Ctrl-D.");
    return file;
}

void input_close(FILE *file)
{
    if (file != stdin)
        (void)fclose(file);
}

int input_read_all(const char *path, size_t max, struct buf *to)
{
    enum { STEP = 64 * 1024 };
    FILE *file = input_open(path);
    int exit = CTL_OK;

    if (file == NULL)
        return CTL_FAILED;
    while (!feof(file) && !ferror(file) && to->len <= max) {
        size_t len = fread(buf_reserve(to, STEP), 1, STEP, file);

        to->len += len;
    }
    if (ferror(file))
        exit = say_error(CTL_FAILED, "cannot read %s: %s", input_name(path), strerror(errno));
    else if (to->len > max)
        exit = say_error(CTL_LIMIT, "%s has more than %s, which no cluster takes", input_name(path),
                         human_size((double)max).text);
    input_close(file);
    return exit;
}

int exit_of_errno(int error)
{
    return error == ENOSPC || error == EDQUOT || error == EFBIG ? CTL_LIMIT : CTL_FAILED;
}

int report_exec_failure(const char *program, int error)
{
    enum { NOT_EXECUTABLE = 126, NOT_FOUND = 127 };

    return say_error(error == ENOENT ? NOT_FOUND : NOT_EXECUTABLE, "cannot run %s: %s", program,
                     strerror(error));
}
