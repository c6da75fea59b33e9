/* Whose the files of a data directory are: dkvd as root leaves some there that the service's user
 * cannot use afterwards.  Main thread, at start only. */
#ifndef DATADIR_OWNERSHIP_H
#define DATADIR_OWNERSHIP_H

#include <stdbool.h>
#include <sys/stat.h>

#include "dkv/types.h"

/* False, and DKV_EPERM in err, for root in a directory that belongs to somebody else. */
bool ownership_allows(const char *data_dir, const struct stat *st, struct dkv_error *err);

/* Whether root owns the directory and another user runs dkvd, as with a Kubernetes volume.  dkvd
 * cannot change the mode of such a directory; what it creates inside is private all the same. */
bool ownership_is_volume(const struct stat *st);
/* DKV_EPERM if every user can write to the volume and a third user has a file in it. */
int ownership_check_volume(const char *data_dir, const struct stat *st, struct dkv_error *err);

struct file_use {
    const char *pattern; /* For glob(3). NULL ends a list. */
    int mode;            /* For access(2). X_OK means a directory. */
};

/* 0 if this user may use the path in such a mode, or may create it; else an errno. */
int ownership_probe(const char *path, int mode);
/* Probes the matching files in a folder, which need not exist. */
int ownership_check_files(const char *folder, const struct file_use *uses, struct dkv_error *err);
/* The same for what a node needs in its data directory, apart from the backend. */
int ownership_check_data(const char *data_dir, struct dkv_error *err);
/* Its error is meant as a warning, because a node starts although it cannot write snapshots. */
int ownership_check_snapshots(const char *data_dir, struct dkv_error *err);

/* Whether the log was write-protected on purpose, by its mount or by its modes. Files that are
 * closed to this user only, or a few that are, do not count. */
bool ownership_is_read_only(const char *data_dir);

/* If err is DKV_EPERM and a file's owner or mode explains it, err says which and what to do. */
void ownership_explain(const char *data_dir, struct dkv_error *err);

#endif
