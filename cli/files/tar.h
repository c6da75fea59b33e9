/* Writes a ustar archive of regular files.  Pure; each function appends to `to`. */
#ifndef CLI_FILES_TAR_H
#define CLI_FILES_TAR_H

#include "base/buf.h"

/* The path has two folders, of which the second may be empty, and a name.  No part can lead out of
 * the archive, because other characters than those of a node's name become _. */
void tar_add(struct buf *to, const char *const path[3], struct dkv_slice content, int64_t time_s);
void tar_end(struct buf *to);

#endif
