/* The markers of archive/marker.h in backup.dir, which count for a node without an archive. Calls
 * that take the folder block. */
#ifndef NODE_STORAGE_BACKUP_MARKER_H
#define NODE_STORAGE_BACKUP_MARKER_H

#include "archive/marker.h"
#include "replica/backup/folder.h"

/* As archive_markers_show_leftover(), for the markers with the folder's names. */
bool backup_shows_leftover(const struct backup_folder *folder,
                           const struct archive_marking *marking,
                           char pass_over_out[ARCHIVE_PASS_OVER_DIGITS + 1]);
/* Durably creates this node's marker if it needs one, and removes outdated ones. */
int backup_update_markers(const struct backup_folder *folder,
                          const struct archive_marking *marking);

#endif
