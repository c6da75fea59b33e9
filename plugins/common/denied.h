/* Says which permission a path lacks, and how to give it. Any thread, for the daemon and for plugins. */
#ifndef COMMON_DENIED_H
#define COMMON_DENIED_H

#include <errno.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct denied {
    char text[288];
};

/* Replaces a symbolic link by its target. Returns false for any other path. */
static inline bool denied__follow_link(char path[PATH_MAX])
{
    char target[PATH_MAX];
    ssize_t len = readlink(path, target, sizeof(target));
    const char *slash = strrchr(path, '/');
    size_t kept;

    if (len <= 0)
        return false;
    kept = target[0] == '/' || slash == NULL ? 0 : (size_t)(slash - path) + 1;
    if (kept + (size_t)len >= PATH_MAX)
        return false;
    memcpy(path + kept, target, (size_t)len);
    path[kept + (size_t)len] = '\0';
    return true;
}

/* Shortens the path to its longest part that this user can see. Returns the errno that hides the
 * rest, or 0 if all is visible, or -1 if nothing is. */
static inline int denied_find_visible(char path[PATH_MAX], struct stat *st_out)
{
    int hidden_by = 0, links_left = 8;

    for (;;) {
        int error = stat(path, st_out) == 0 ? 0 : errno;
        char *slash = strrchr(path, '/');

        /* The obstacle may be on the way to a link's target, and chown -R follows no link. */
        if ((error != 0 || S_ISDIR(st_out->st_mode)) && links_left > 0 &&
            denied__follow_link(path)) {
            links_left--;
            continue;
        }
        if (error == 0)
            return hidden_by;
        if ((error != EACCES && error != ENOENT) || slash == NULL || strcmp(path, "/") == 0)
            return -1;
        hidden_by = error;
        slash[slash == path] = '\0';
    }
}

/* `hidden_by` is the result of denied_find_visible, and `st` describes what it has found. */
static inline void denied__advise(const struct stat *st, int hidden_by, int mode, int missing,
                                  char *to, size_t size)
{
    bool is_own = st->st_uid == geteuid();
    bool owner_may = (st->st_mode >> 6 & (unsigned)mode) == (unsigned)mode;

    if (is_own)
        (void)snprintf(to, size, "run chmod u+%s%s%s on it", (missing & R_OK) != 0 ? "r" : "",
                       (missing & W_OK) != 0 ? "w" : "", (missing & X_OK) != 0 ? "x" : "");
    else if (hidden_by == EACCES)
        (void)snprintf(to, size, "run chmod go+x on it");
    else if (hidden_by == ENOENT)
        (void)snprintf(to, size, "%s",
                       (mode & X_OK) != 0 ? "create the directory for that user"
                                          : "use a directory that belongs to that user");
    else
        (void)snprintf(to, size, "unless it is shared, run chown%s %u%s on it",
                       S_ISDIR(st->st_mode) ? " -R" : "", (unsigned)geteuid(),
                       owner_may ? "" : " and chmod u+rwX");
}

/* Describes the errno of a failure to use or create a path. `mode` is as for access(2), and X_OK
 * means a directory. The text begins with that of strerror. */
static inline struct denied denied_explain(const char *path, int mode, int error)
{
    char obstacle[PATH_MAX], advice[80];
    int hidden_by, needed, missing = 0;
    struct denied why;
    struct stat st;

    (void)snprintf(why.text, sizeof(why.text), "%s%s", strerror(error),
                   error == EROFS ? "; mount it writable, or name it in ReadWritePaths= of the "
                                    "systemd unit"
                                  : "");
    (void)snprintf(obstacle, sizeof(obstacle), "%s", path);
    if (error != EACCES || (hidden_by = denied_find_visible(obstacle, &st)) < 0)
        return why;
    needed = hidden_by == 0 ? mode : hidden_by == EACCES ? X_OK : W_OK;
    for (int bit = X_OK; bit <= R_OK; bit <<= 1)
        missing |= (needed & bit) != 0 && access(obstacle, bit) != 0 ? bit : 0;
    /* Then the cause is elsewhere, such as in a security module or at the target of a link. */
    if (missing == 0)
        return why;
    denied__advise(&st, hidden_by, mode, missing, advice, sizeof(advice));
    (void)snprintf(why.text, sizeof(why.text),
                   "%.32s: user %u may not %s %.100s (mode %04o, owner %u); %s", strerror(error),
                   (unsigned)geteuid(),
                   (missing & X_OK) != 0   ? "enter"
                   : (missing & R_OK) != 0 ? "read"
                                           : "write to",
                   strcmp(obstacle, path) == 0 ? "it" : obstacle, (unsigned)(st.st_mode & 07777),
                   (unsigned)st.st_uid, advice);
    return why;
}

#endif
