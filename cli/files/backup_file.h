/* Reads a backup (kv/files/backup.h) from a file. */
#ifndef CLI_FILES_BACKUP_FILE_H
#define CLI_FILES_BACKUP_FILE_H

#include <stdio.h>

#include "kv/files/backup.h"

struct backup_pass {
    const char *label; /* of the progress bar */
    /* Optional; it gets plain values.  DKV_ECANCELED ends the pass silently with CTL_FAILED. */
    kv_backup_record_fn *each;
    void *context;
    FILE *copy; /* Optional: a spool (files/spool.h), which gets all that is read. */
};

/* All return the exit code, and have said why they failed.  `path` is only for messages. */

/* Reads and verifies the rest of the file. */
int backup_file_read(FILE *file, const char *path, const struct backup_pass *pass,
                     struct kv_backup_info *info_out);
/* For the errno of a spool. */
int backup_file_refuse_copy(const char *path);
/* Refuses a pipe. */
int backup_file_rewind(FILE *file, const char *path);

#endif
