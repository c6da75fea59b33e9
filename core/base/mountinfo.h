/* Reads one line of /proc/self/mountinfo.  Pure; any thread. */
#ifndef BASE_MOUNTINFO_H
#define BASE_MOUNTINFO_H

#include <stdbool.h>

struct mountinfo {
    long id;
    const char *root;  /* This directory of the file system is mounted. */
    const char *point; /* It is mounted here. */
    const char *type;
    char *options; /* These are the file system's, and not the mount's. */
};

/* Splits and unescapes the line in place, and borrows from it.  Returns false if a field is missing. */
bool mountinfo_parse(char *line, struct mountinfo *mount_out);

#endif
