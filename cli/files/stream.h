/* Reads the file or the standard input that an operand names, and gives the exit codes for errors
 * of the system.  A function that returns an exit code has said why it failed. */
#ifndef CLI_FILES_STREAM_H
#define CLI_FILES_STREAM_H

#include <stdio.h>

#include "base/buf.h"

/* "-" is standard input.  NULL after it has said why. */
FILE *input_open(const char *path);
void input_close(FILE *file);
const char *input_name(const char *path);
int input_read_all(const char *path, size_t max, struct buf *to);

int exit_of_errno(int error);
/* Says why a program cannot be run, and returns 126 or 127 as a shell would. */
int report_exec_failure(const char *program, int error);

#endif
