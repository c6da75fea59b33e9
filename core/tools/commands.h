/* Commands of dkvd that run instead of the daemon.  They block, in a process of their own. */
#ifndef TOOLS_COMMANDS_H
#define TOOLS_COMMANDS_H

#include <stdbool.h>
#include <stdio.h>

#include "conf/conf.h"

/* --check-config, besides the text of the configuration: takes those steps of a start that change
 * nothing, as the user who asks.  What would fail the start is added to the conf's errors.  If there
 * are none, it prints that, and what it has not checked.  The conf may have failed since it was
 * loaded, and not before. */
void check_config_places(struct conf *conf, FILE *to);

/* --health, for containers that have neither shell nor curl: DKV_OK if /readyz on http.listen answers
 * 200 within two seconds.  Otherwise err has the answer. */
int health_probe(struct conf *conf, struct dkv_error *err);

/* --recover-alone: a majority is lost for good, and the node of this data directory, on which no dkvd
 * may run, goes on without it.  It says what that means, and only the line "yes" from `in` changes
 * anything.  Returns the exit code. */
int recover_alone(const char *data_dir, FILE *in, FILE *to);

/* --archive-check, with a configuration that has an archive: tries each operation on it, and asks
 * whether a recovery would work.  Prints a line for each step, and returns the exit code. */
int archive_check_main(struct conf *conf, bool is_full);

#endif
