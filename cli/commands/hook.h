/* Runs the command of `dkvctl watch` for one change, or for a batch. */
#ifndef CLI_COMMANDS_HOOK_H
#define CLI_COMMANDS_HOOK_H

#include <jansson.h>
#include <stdint.h>

/* Waits for the command, and returns its exit code as a shell would.  A signal that would end dkvctl
 * meanwhile goes to the command, and ends dkvctl after it. */
int hook_run(const char *const *argv, uint64_t revision, const json_t *event);
/* The same with a borrowed file as its standard input. */
int hook_run_batch(const char *const *argv, uint64_t revision, int input);
/* Says that the command has failed, and how to repeat from `revision` on, which is 0 for --initial. */
void hook_report(const char *const *argv, int exit, uint64_t revision);

#endif
