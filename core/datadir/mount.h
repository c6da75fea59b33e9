/* Tells a directory that has no data from one whose file system is not mounted yet.  Calls block. */
#ifndef DATADIR_MOUNT_H
#define DATADIR_MOUNT_H

#include <stdbool.h>

#include "dkv/types.h"

/* For a directory without data.  True, with the reason in `why`, if files that are made there may end
 * up under a mount point.  *was_missing starts false, and is kept between the calls. */
bool mount_is_awaited(const char *path, bool *was_missing, struct dkv_error *why);
/* True, with the reason in `why`, if /etc/fstab has a file system for the path that is not mounted. */
bool mount_is_in_fstab_only(const char *path, struct dkv_error *why);
bool mount_has_files(const char *path);
/* Whether the path is on another file system than its parent, or another directory is bound to it. */
bool mount_is_at(const char *path);
/* Whether the path is `dir` or below it, by their texts.  False for "/", which is always mounted. */
bool mount_contains(const char *dir, const char *path);

/* --- directories outside the data directory, which has a file PLACE-HASH for each --- */

/* Remembers the directory. */
int mount_note_place(const char *data_dir, const char *path, struct dkv_error *err);
/* True, with the reason and the remedies in `why`, if a remembered directory is absent, or another,
 * empty one has taken its place. */
bool mount_place_is_lost(const char *data_dir, const char *path, struct dkv_error *why);
/* The same for the directory of a file, unless something is mounted on it.  "" is no file. */
bool mount_file_is_lost(const char *data_dir, const char *file, struct dkv_error *why);
/* Forgets all but these directories, which end with NULL. */
int mount_keep_places(const char *data_dir, const char *const *paths, struct dkv_error *err);

#endif
