/* Runs the command of `dkvctl watch` for one change. */
#ifndef CLI_COMMANDS_HOOK_H
#define CLI_COMMANDS_HOOK_H

#include <jansson.h>
#include <stdint.h>

/* Waits for the command, and returns its exit code as a shell would.  A signal that would end dkvctl
 * meanwhile goes to the command, and ends dkvctl after it. */
int hook_run(const char *const *argv, uint64_t revision, const json_t *event);

#endif
