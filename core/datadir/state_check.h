/* Verifies all small files of a data directory whose FORMAT and NODE can be read. Both calls block. */
#ifndef DATADIR_STATE_CHECK_H
#define DATADIR_STATE_CHECK_H

#include "base/buf.h"
#include "base/fs.h"

/* Appends a line for each corrupted file, and changes nothing. Fails if a start would. */
int state_check_report(struct fs *fs, struct buf *report, struct dkv_error *err);
/* For a start. Logs each corrupted file, and stores corrected bits and missing checksums.
 * Returns the name of one such file, or NULL. */
const char *state_check_repair(struct fs *fs);

#endif
