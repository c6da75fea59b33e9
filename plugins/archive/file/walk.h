/* Lists the files below a directory, at any depth. */
#ifndef FILE_WALK_H
#define FILE_WALK_H

#include "dkv/archive.h"

/* As dkv_archive_ops.list, below the open directory `root`.  Returns 0 or an errno. */
int walk_objects(int root, const char *prefix, const char *after, dkv_archive_name_fn *each,
                 void *ctx);

#endif
