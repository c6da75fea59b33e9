/* Small files that are read whole, and replaced together.  A set first stages all its files under
 * other names, so a full disk changes nothing, and a crash leaves each file either old or new.
 *
 * Blocking; for command-line tools.  Errors name the path. */
#ifndef SETUP_FILES_H
#define SETUP_FILES_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

#include "base/buf_text.h"

#define FILES_STAGED ".staged"

/* A path that does not fit is still too long for the kernel, so it never names another file. */
struct path {
    char text[PATH_MAX + 1];
};

struct path path_format(const char *format, ...) DKV_PRINTF(1, 2);
/* Quotes a path, if need be, for a command that is printed. */
struct path path_for_shell(const char *path);
bool path_exists(const char *path);

/* Sets the error from errno, as "cannot VERB PATH: cause". */
int files_fail(struct dkv_error *err, const char *verb, const char *path);
/* Replaces the content of `to`, and puts a NUL behind it.  DKV_ETOOBIG beyond 16 MiB. */
int files_read(const char *path, struct buf *to, struct dkv_error *err);
/* Renames within a directory, durably. */
int files_rename(const char *from, const char *to, struct dkv_error *err);
/* Waits for other tools that work on the directory.  Closing *fd_out unlocks it. */
int files_lock(const char *directory, int *fd_out, struct dkv_error *err);

/* Zero it and set `err`.  After a failure, further calls do nothing, and `status` keeps it. */
struct file_set {
    struct dkv_error *err;
    int status;
    gid_t group; /* of files that their group may read and others may not; 0 leaves it */
    struct file_set_entry *entries;
    size_t count;
};

/* Creates a missing directory and its missing parents.  No mode depends on the umask. */
int file_set_mkdir(struct file_set *set, const char *path, mode_t mode);
/* Writes PATH.staged.  The caller holds the lock of the directory. */
int file_set_stage(struct file_set *set, const char *path, const char *text, mode_t mode);
/* Renames the files in the order of their staging, and empties the set in any case. */
int file_set_commit(struct file_set *set);
/* Removes the staged files, and the new directories that are empty. */
void file_set_abort(struct file_set *set);

#endif
