/* dkvd --archive-check: tries each operation on the archive, and the keys on what it holds. */
#ifndef TOOLS_ARCHIVE_CHECK_H
#define TOOLS_ARCHIVE_CHECK_H

struct conf;

/* The configuration has an archive.  Prints a line for each step, and returns the exit code. */
int archive_check_main(struct conf *conf);

#endif
