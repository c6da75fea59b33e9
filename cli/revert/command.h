/* The command that undoes the changes of another. */
#ifndef CLI_REVERT_COMMAND_H
#define CLI_REVERT_COMMAND_H

#include "cli/ctl/ctl.h"
#include "cli/ctl/key_set.h"
#include "cli/plan/revisions.h"

/* Gives the command line that takes the keys below the prefix back to the revision.  The keys
 * in `excluded`, which may be NULL, stay as they are, and so do those beyond --from and --to. */
char *revert_command(const struct ctl *ctl, struct dkv_slice prefix, uint64_t revision,
                     const struct key_set *excluded);
/* The same for only the changes of these revisions, of which there is at least one.  `is_leased`
 * adds --leased. */
char *revert_command_for(const struct ctl *ctl, struct dkv_slice prefix,
                         const struct revisions *revisions, const struct key_set *excluded,
                         bool is_leased);

#endif
