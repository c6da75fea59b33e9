/* Says why a file cannot be read. Any thread, for the daemon and for plugins. */
#ifndef COMMON_UNREADABLE_H
#define COMMON_UNREADABLE_H

#include <errno.h>
#include <limits.h>
#include <pwd.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/denied.h"

struct unreadable {
    char text[256];
};

/* Describes the errno of a failed open. For EACCES it adds the user, and the mode and owner of the
 * file or of the directory that hides it. */
static inline struct unreadable unreadable_explain(const char *path, int error)
{
    char obstacle[PATH_MAX], entry[1024], name[40] = "";
    struct passwd user, *found = NULL;
    struct unreadable why;
    struct stat st;

    (void)snprintf(why.text, sizeof(why.text), "%s", strerror(error));
    (void)snprintf(obstacle, sizeof(obstacle), "%s", path);
    if (error != EACCES || denied_find_visible(obstacle, &st) < 0)
        return why;
    if (getpwuid_r(geteuid(), &user, entry, sizeof(entry), &found) == 0 && found != NULL)
        (void)snprintf(name, sizeof(name), " (%.32s)", found->pw_name);
    (void)snprintf(why.text, sizeof(why.text),
                   "%.32s for user %u%s; %.100s has mode %04o and owner %u:%u", strerror(error),
                   (unsigned)geteuid(), name, strcmp(obstacle, path) == 0 ? "it" : obstacle,
                   (unsigned)(st.st_mode & 07777), (unsigned)st.st_uid, (unsigned)st.st_gid);
    return why;
}

#endif
