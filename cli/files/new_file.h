/* A file that takes its name only when it is complete and on disk.  Until then an older file of
 * that name is untouched, and a signal that ends dkvctl removes the new one.  One at a time. */
#ifndef CLI_FILES_NEW_FILE_H
#define CLI_FILES_NEW_FILE_H

#include <limits.h>
#include <stdbool.h>

#include "base/buf.h"

struct new_file {
    char path[PATH_MAX];
    int fd;
    int error; /* the errno of the first write that has failed */
    uint64_t size, flushed;
    bool protects_backup; /* The caller sets it to replace only as os/backup_publish.h allows. */
};

/* Returns the exit code, and has said what failed.  Only the owner may read the file. */
int new_file_open(struct new_file *file, const char *path);
bool new_file_write(struct new_file *file, struct dkv_slice bytes);
/* Keeps the file if `exit` is CTL_OK and all writes have succeeded.  Returns the exit code. */
int new_file_close(struct new_file *file, int exit);

#endif
