/* What `dkvctl revert --by` takes back: for each key, the writer's last run of changes that no other
 * client interrupts.  The names of the writer's keys are kept in memory, and their values are not. */
#ifndef CLI_REVERT_WRITER_H
#define CLI_REVERT_WRITER_H

#include "cli/revert/version.h"

typedef int difference_fn(void *context, struct difference *difference);

/* Calls back once for each key that the writer changed in the revisions (since, until].  Returns
 * the exit code, and has said why it failed. */
int writer_find_differences(struct ctl *ctl, uint64_t since, uint64_t until, difference_fn *each,
                            void *context);

#endif
