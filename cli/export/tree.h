/* Works on all that lies in an open directory.  No function follows a link or enters a mount, so
 * the directory's owner cannot redirect it.  Each returns false with errno. */
#ifndef CLI_EXPORT_TREE_H
#define CLI_EXPORT_TREE_H

#include <sys/types.h>

#include "cli/files/manifest.h"

/* Each level takes two descriptors. */
enum { TREE_DEPTH_MAX = 100 };

/* Returns the descriptor, or -1. */
int tree_open(int parent, const char *name);
/* The same for an entry of any type. */
int tree_open_entry(int parent, const char *name);
/* Makes a folder.  The umask does not apply to the owner, who must be able to fill and empty it. */
bool tree_make(int parent, const char *name, mode_t mode);
/* Checks that the directory is empty, or that its manifest lists all that it has.  Otherwise
 * `path_out` has the relative path of the obstacle, and errno is EEXIST if that is not listed. */
bool tree_check(int directory, struct manifest *manifest_out, struct buf *path_out);
/* The same for one entry and all below it, against the manifest.  `path_out` is zeroed. */
bool tree_check_entry(int directory, const char *name, const struct manifest *manifest,
                      struct buf *path_out);
/* Visits the directory's own entries, and stops at the first for which the visitor fails. */
bool tree_each(int directory, bool (*visit)(void *context, const char *name), void *context);
/* Makes it durable.  `count` is the number of its files. */
bool tree_sync(int directory, uint64_t count);
/* Removes the directory itself too.  It need not exist.  The manifest goes last, so that
 * tree_check still passes after a kill. */
bool tree_remove(int parent, const char *name);

#endif
