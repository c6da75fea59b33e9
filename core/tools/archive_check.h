/* dkvd --archive-check: tries each operation on the archive, and asks whether a recovery would
 * work. */
#ifndef TOOLS_ARCHIVE_CHECK_H
#define TOOLS_ARCHIVE_CHECK_H

#include <stdbool.h>

struct conf;

/* The configuration has an archive.  Prints a line for each step, and returns the exit code. */
int archive_check_main(struct conf *conf, bool is_full);

#endif
