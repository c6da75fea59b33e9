/* Checked records in an unnamed temporary file.  So an import writes exactly what it has checked,
 * even if the file is a pipe or changes meanwhile. */
#ifndef CLI_IMPORT_SPOOL_H
#define CLI_IMPORT_SPOOL_H

#include <stdbool.h>
#include <stdio.h>

#include "base/buf.h"

/* TMPDIR, or /var/tmp, because /tmp is often memory. */
const char *spool_directory(void);

/* These set errno when they fail.  The spool is closed with fclose. */
FILE *spool_open(void);
bool spool_write(FILE *spool, struct dkv_slice key, struct dkv_slice value);
bool spool_rewind(FILE *spool);
bool spool_read(FILE *spool, struct buf *key, struct buf *value);

#endif
