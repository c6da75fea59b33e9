#include "base/mountinfo.h"

#include <stdlib.h>
#include <string.h>

/* In mountinfo, a space or a backslash is an octal escape.  systemd's names have backslashes. */
static const char *unescape(char *path)
{
    char *to = path;

    for (const char *at = path; *at != '\0'; at++) {
        if (*at == '\\' && strspn(at + 1, "01234567") >= 3) {
            *to++ = (char)((at[1] - '0') << 6 | (at[2] - '0') << 3 | (at[3] - '0'));
            at += 3;
        } else {
            *to++ = *at;
        }
    }
    *to = '\0';
    return path;
}

/* A line is "ID PARENT DEVICE ROOT POINT ... - TYPE SOURCE OPTIONS". */
bool mountinfo_parse(char *line, struct mountinfo *mount_out)
{
    enum { ID, ROOT = 3, POINT, FIELDS };
    char *fields[FIELDS];

    for (size_t i = 0; i < FIELDS; i++)
        fields[i] = strsep(&line, " ");
    line = line != NULL ? strstr(line, " - ") : NULL;
    if (line == NULL)
        return false;
    line += strlen(" - ");
    mount_out->type = strsep(&line, " ");
    (void)strsep(&line, " ");
    mount_out->options = strsep(&line, "\n");
    mount_out->id = strtol(fields[ID], NULL, 10);
    mount_out->root = unescape(fields[ROOT]);
    mount_out->point = unescape(fields[POINT]);
    return mount_out->options != NULL;
}
