/* The names of --exclude and --exclude-optional.  A misspelled name protects nothing, so an
 * --exclude that matches no key allows no overwrite and no delete. */
#ifndef CLI_PLAN_EXCLUSIONS_H
#define CLI_PLAN_EXCLUSIONS_H

#include "cli/ctl/key_set.h"
#include "cli/plan/plan.h"

/* `excluded` has each name of the command line after `prefix`.  For a name that has not matched
 * yet, the cluster is asked at the revision.  With `is_revert`, a new key counts as an overwrite of
 * its delete.  It ends the adding to the plan.  Returns the exit code, and has said why it
 * failed. */
int exclusions_check(struct ctl *ctl, const struct plan *plan, struct key_set *excluded,
                     struct dkv_slice prefix, uint64_t revision, bool is_revert);

#endif
