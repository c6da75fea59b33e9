/* Runs cases in child processes, none of which outlives the checker. */
#ifndef SUITE_RUN_H
#define SUITE_RUN_H

#include <sys/types.h>

#include "suite.h"

enum { RUN_OK = 0, RUN_FAILED = 1, RUN_SKIPPED = 77 };

struct run_result {
    int outcome;
    char reason[256]; /* why it was skipped, or how the process ended if not by a check */
};

/* The child of the case that runs now; the reason goes to the parent. */
void run_report_skip(const char *reason);
/* Gives bytes (of a probe) to the parent instead of a reason. */
void run_report(const void *bytes, size_t len);

/* From now on SIGHUP, SIGINT and SIGTERM make run_child() kill the case, remove the directory
 * `scratch`, which is borrowed, and end the checker. */
void run_init(const char *scratch);

/* As fork(), but the child is killed when the calling thread ends. */
pid_t run_fork(void);

/* Any thread of any child: the case has come to another check. */
void run_note_progress(void);

/* Runs fn in a process of its own, which is killed after `stall_seconds` without progress. */
void run_child(void (*fn)(void), unsigned stall_seconds, struct run_result *result_out);

#endif
