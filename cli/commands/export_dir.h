/* export --dir: replaces a directory with the keys of a prefix, if the user's check agrees. */
#ifndef CLI_COMMANDS_EXPORT_DIR_H
#define CLI_COMMANDS_EXPORT_DIR_H

#include "cli/ctl/ctl.h"

/* Returns the exit code, and has said why it failed. */
int export_dir_run(struct ctl *ctl);

#endif
