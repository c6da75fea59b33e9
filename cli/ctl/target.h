/* Tells the user which cluster a command acts on, and which command reaches that cluster again. */
#ifndef CLI_CTL_TARGET_H
#define CLI_CTL_TARGET_H

#include "cli/ctl/ctl.h"

#define WORDS(...) ((const char *const[]){__VA_ARGS__, NULL})

/* Appends a text such as "cluster prod at https://10.0.0.1:8500 (from DKVCTL_ENDPOINTS)".  It asks
 * no node, so it has the name only after client_keep_cluster, or with --cluster. */
void target_describe(struct buf *to, const struct ctl *ctl);
/* Shows that on standard error, unless it has just been shown.  It precedes the result of every
 * command that changes many keys, members or access. */
void target_show(struct ctl *ctl);
/* Shows the target, and asks before something is destroyed, unless --yes is given.  Either way the
 * command then stays with its cluster.  Returns CTL_OK to go on, and otherwise the exit code. */
int target_confirm(struct ctl *ctl, const char *format, ...) DKV_PRINTF(2, 3);

/* Gives a command line that reaches the target from any shell and directory, or is refused.  It has
 * no secret.  `name` is that of a command.  Its `words`, if there are any, end with NULL, and are
 * quoted here. */
char *target_command(const struct ctl *ctl, const char *name, const char *const *words);
/* The same with the values of the flags that select the cluster, where NULL leaves a flag out. */
char *target_command_with(const char *const values[FLAG_COUNT], const char *name,
                          const char *const *words);

/* Refuses to act on a directory if only --config or --endpoints say which cluster is meant. */
int target_check_directory(const struct ctl *ctl);
/* Refuses to run under the lock of another cluster, unless a flag names the target.  It may ask a
 * node, so it follows the login. */
int target_check_lock(struct ctl *ctl);
/* False if this command runs under a lock that is known to be another cluster's.  It may ask too. */
bool target_may_have_lock(struct ctl *ctl);
/* Leaves in the environment what that needs in the command of a lock.  False with errno. */
bool target_export_lock(const struct ctl *ctl);

#endif
