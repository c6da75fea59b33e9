#include "cli/pod/pod.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "cli/term/term.h"

enum { LINE_SIZE = 1024, LINES_REMEMBERED = 4 };

const char *pod_variable(const char *name)
{
    const char *value = getenv(name);

    return value != NULL ? value : "";
}

struct path pod_temporary_path(const char *name)
{
    const char *directory = pod_variable("TMPDIR");

    return path_format("%s/%s", directory[0] != '\0' ? directory : "/tmp", name);
}

void pod_log(const char *format, ...)
{
    static struct line {
        char text[LINE_SIZE];
        uint64_t quiet_until_us;
    } lines[LINES_REMEMBERED];
    static size_t count;
    struct line line = {.quiet_until_us = clock_now_us() + 60 * POD_SECOND_US};
    va_list arguments;

    va_start(arguments, format);
    (void)vsnprintf(line.text, sizeof(line.text), format, arguments);
    va_end(arguments);
    for (size_t i = 0; i < LINES_REMEMBERED; i++) {
        if (strcmp(lines[i].text, line.text) == 0 && clock_now_us() < lines[i].quiet_until_us)
            return;
    }
    lines[count++ % LINES_REMEMBERED] = line;
    say("dkv-pod: %s", line.text);
}
