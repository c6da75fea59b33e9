/* Help and the manual page, made from the table.  Pure; each function appends to `to`. */
#ifndef CLI_ARGS_HELP_H
#define CLI_ARGS_HELP_H

#include "base/buf.h"
#include "cli/args/table.h"

void help_overview(struct buf *to);
/* The commands whose first word is `family`. */
void help_family(struct buf *to, const char *family);
void help_command(struct buf *to, const struct command *command);
/* "dkvctl put [FLAGS] KEY [VALUE]" */
void help_usage(struct buf *to, const struct command *command);
/* "-o, --output table|json|raw" */
void help_flag_name(struct buf *to, const struct flag *flag);

/* dkvctl(1) in roff. */
void help_manual(struct buf *to);

#endif
