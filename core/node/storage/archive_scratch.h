/* The scratch storage of an extraction: lmdb in a directory of its own, or the plugin memory where
 * lmdb is not installed. It ignores the options of the node's storage. */
#ifndef NODE_STORAGE_ARCHIVE_SCRATCH_H
#define NODE_STORAGE_ARCHIVE_SCRATCH_H

#include "conf/conf.h"
#include "archive/extract.h"

/* Main thread. The storage will be in `parent`/`name`, which is removed now and after each use.
 * Nothing is borrowed. */
int archive_scratch_new(const struct conf *conf, const char *parent, const char *name,
                        struct archive_scratch **scratch_out, struct dkv_error *err);
/* It is not open. NULL is fine. */
void archive_scratch_free(struct archive_scratch **scratch);

#endif
