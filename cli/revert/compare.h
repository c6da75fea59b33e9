/* Plans the writes that take keys back to an earlier revision. */
#ifndef CLI_REVERT_COMPARE_H
#define CLI_REVERT_COMPARE_H

#include "cli/plan/plan.h"

struct revert {
    struct plan plan;
    uint64_t past, present; /* the revisions that are compared */
    uint64_t conflicts;     /* skipped keys that another writer has changed */
    uint64_t held;          /* skipped keys that are held locks, or new keys with a lease */
    uint64_t leased;        /* skipped keys that --leased would revert */
};

/* Compares --revision with the present, and prints what differs.  Returns the exit code, and has said
 * why it failed.  Call plan_fini in any case. */
int revert_compare(struct ctl *ctl, struct revert *revert_out);

#endif
