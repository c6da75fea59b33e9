/* Content that was found damaged: kept beside the new content as damaged.mdb, one file at most. */
#ifndef LMDB_ASIDE_H
#define LMDB_ASIDE_H

#include "env.h"

/* Before the environment in the folder `path` is opened, which is empty then. */
int aside_put(const char *path, const struct dkv_host *host, struct dkv_error *err);

/* Removes it if the disk lacks space for both, unless a salvage has set its sticky bit. */
void aside_make_room(const char *path, const struct dkv_host *host);

/* Removes it durably.  Returns an errno. */
int aside_remove(const char *path);

#endif
