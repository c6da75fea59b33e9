/* Makes a backup (kv/files/backup.h) of etcd's snapshot file, zipped or not, or of a stopped member's
 * database: keys, leases, roles, and users with their passwords. */
#ifndef CLI_ETCD_FILE_CONVERT_H
#define CLI_ETCD_FILE_CONVERT_H

#include <stdio.h>

#include "cli/etcd/backup.h"

/* Borrows the file, which was opened at `path` and may be a pipe.  Returns the exit code, and has said
 * why it failed.  Then the backup has no end. */
int convert_etcd_file(FILE *file, const char *path, const struct etcd_backup_config *config);
/* Whether a regular file at `path` begins like a database of bbolt or a zip file. */
bool convert_recognizes(const char *path);

#endif
