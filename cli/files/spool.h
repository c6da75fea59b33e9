/* Records in an unnamed temporary file.  So a command needs little memory, and writes exactly what
 * it has checked, even if its input is a pipe or changes meanwhile. */
#ifndef CLI_FILES_SPOOL_H
#define CLI_FILES_SPOOL_H

#include <limits.h>
#include <stdbool.h>
#include <stdio.h>

#include "base/buf.h"

struct spool_record {
    struct buf key, value;
    uint64_t line;
    uint64_t ttl_ms; /* 0: none */
};

void spool_record_fini(struct spool_record *record);

/* TMPDIR, or /var/tmp, because /tmp is often memory. */
const char *spool_directory(void);

/* These set errno when they fail. */
FILE *spool_open(void);
bool spool_write(FILE *spool, struct dkv_slice key, struct dkv_slice value, uint64_t line,
                 uint64_t ttl_ms);
bool spool_rewind(FILE *spool);
bool spool_read(FILE *spool, struct spool_record *record);
/* Takes NULL too. */
void spool_close(FILE *spool);

struct spool_failure {
    char text[2 * PATH_MAX];
};

/* Describes by errno why `what` cannot be kept. */
struct spool_failure spool_describe(const char *what);
/* Says that, and returns the exit code. */
int spool_report(const char *what);

#endif
