/* Gives a backup the name that an operator has chosen for it, and decides what becomes of the file
 * that has this name.  Another cluster's backup may be the only one, so it stays as PATH.kept-N.
 *
 * Blocking; for command-line tools. */
#ifndef OS_BACKUP_PUBLISH_H
#define OS_BACKUP_PUBLISH_H

#include "base/buf.h"

/* Renames `temporary`, a complete and synced backup in the directory of `path`.  The caller syncs
 * that directory afterwards.  Returns 0, or an errno and leaves both files as they were.  EEXIST:
 * `path` is no backup, or too many are kept.  It appends what failed or was kept to `message_out`. */
int backup_publish(const char *temporary, const char *path, struct buf *message_out);

#endif
