/* Runs a user's command, and waits for it. */
#ifndef CLI_COMMANDS_CHILD_H
#define CLI_COMMANDS_CHILD_H

#include <signal.h>

struct child {
    const char *const *argv;
    char *const *environment;
    int input;     /* borrowed as its standard input */
    sigset_t mask; /* child_hold_signals sets it to the signals that were blocked before */
};

/* Until they are released, SIGHUP, SIGINT and SIGTERM do not end dkvctl. */
void child_hold_signals(struct child *child);
/* Call it while the signals are held.  It returns the exit code as a shell would.  A signal that
 * arrives meanwhile goes to the command, and ends dkvctl when it is released. */
int child_run(const struct child *child);
void child_release_signals(const struct child *child);

#endif
