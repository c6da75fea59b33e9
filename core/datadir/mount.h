/* Tells a directory that has no data from one whose file system is not mounted yet.  Calls block. */
#ifndef DATADIR_MOUNT_H
#define DATADIR_MOUNT_H

#include <stdbool.h>

#include "dkv/types.h"

/* For a directory without data.  True, with the reason in `why`, if files that are made there may end
 * up under a mount point.  *was_missing starts false, and is kept between the calls. */
bool mount_is_awaited(const char *path, bool *was_missing, struct dkv_error *why);
bool mount_has_files(const char *path);
/* Whether the path is on another file system than its parent. */
bool mount_is_at(const char *path);
/* Whether the path is `dir` or below it, by their texts.  False for "/", which is always mounted. */
bool mount_contains(const char *dir, const char *path);

#endif
