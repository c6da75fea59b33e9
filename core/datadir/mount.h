/* Tells a directory that has no data from one whose file system is not mounted yet.  Calls block. */
#ifndef DATADIR_MOUNT_H
#define DATADIR_MOUNT_H

#include <limits.h>
#include <stdbool.h>

#include "dkv/types.h"

struct fs;

struct mount_path {
    char text[PATH_MAX];
};

struct mount_path mount_parent_of(const char *path);

/* For a directory without data.  True, with the reason in `why`, if files that are made there may end
 * up under a mount point.  *was_missing starts false, and is kept between the calls. */
bool mount_is_awaited(const char *path, bool *was_missing, struct dkv_error *why);
/* True, with the reason in `why`, if /etc/fstab has a file system for the path that is not mounted. */
bool mount_is_in_fstab_only(const char *path, struct dkv_error *why);
/* lost+found does not count, because a new file system has it. */
bool mount_has_files(const char *path);
/* Whether the path is on another file system than its parent, or another directory is bound to it. */
bool mount_is_at(const char *path);
/* Whether the path is `dir` or below it, by their texts.  False for "/", which is always mounted. */
bool mount_contains(const char *dir, const char *path);

/* --- directories outside the data directory ---
 *
 * The data directory has a file PLACE-HASH for each, with the mount point of its volume.  Any volume
 * that is mounted there will do.  `fs` is the open data directory. */

/* Remembers the directory's volume.  A full disk must stop nothing, so errors are left to the next call. */
void mount_note_place(struct fs *fs, const char *data_dir, const char *path);
/* True, with the reason and the remedies in `why`, if the directory has no files, and its volume is
 * not mounted, or does not let this user create it. */
bool mount_place_is_lost(const char *data_dir, const char *path, struct dkv_error *why);
/* The same for the directory of a file, if that is missing or was the mount point.  "" is no file. */
bool mount_file_is_lost(const char *data_dir, const char *file, struct dkv_error *why);
/* Whether the directory was on a volume, and one is mounted there. */
bool mount_place_has_volume(const char *data_dir, const char *path);
/* Whether such a directory is missing, as on a new volume. */
bool mount_place_will_be_made(const char *data_dir, const char *path);
/* Creates it then, with its parents and behind any links.  Its user reports a failure. */
void mount_make_place(const char *data_dir, const char *path);
void mount_forget_place(struct fs *fs, const char *path);
/* Forgets all but these directories, which end with NULL. */
void mount_keep_places(struct fs *fs, const char *const *paths);

#endif
