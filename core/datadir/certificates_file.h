/* The file CERTIFICATES, whose lines belong to core/trust.  Both calls block. */
#ifndef DATADIR_CERTIFICATES_FILE_H
#define DATADIR_CERTIFICATES_FILE_H

#include "base/buf.h"
#include "base/fs.h"

/* Appends up to `len_max` bytes.  A missing file is an empty one. */
int certificates_file_read(struct fs *fs, size_t len_max, struct buf *to, struct dkv_error *err);
/* Replaces the file durably, or not at all. */
int certificates_file_write(struct fs *fs, const char *text);

#endif
