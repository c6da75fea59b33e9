/* Runs a command until a deadline that can be extended.
 *
 * The deadline is kept by a process of its own, which uses no network.  So it also holds if dkvctl
 * hangs, is stopped or is killed.  Times are those of clock_now_us(). */
#ifndef CLI_COMMANDS_GUARD_H
#define CLI_COMMANDS_GUARD_H

#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

struct guard {
    pid_t pid;
    pid_t group; /* of the command; 0 if that has not started */
    int fd;      /* readable once that group, or the guard, is gone */
};

/* The command's process group gets SIGTERM at `deadline_us`, and SIGKILL `grace_us` later.  Signals
 * that would end dkvctl go to that group instead.  False with errno. */
bool guard_start(struct guard *guard, const char *const *argv, uint64_t deadline_us,
                 uint64_t grace_us);
/* A deadline in the past ends the command now.  Once it is being ended, nothing changes that. */
void guard_set_deadline(const struct guard *guard, uint64_t deadline_us);
/* Waits for the whole group, and returns the command's exit code as a shell would. */
int guard_finish(struct guard *guard, bool *was_ended_out);

#endif
