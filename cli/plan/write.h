/* Carries out a plan with conditional writes, in as few transactions as the cluster allows. */
#ifndef CLI_PLAN_WRITE_H
#define CLI_PLAN_WRITE_H

#include "cli/plan/plan.h"
#include "cli/plan/revisions.h"

struct applied {
    uint64_t keys, transactions;
    uint64_t revision;          /* of the last transaction */
    struct revisions revisions; /* of all; the caller frees them */
    uint64_t missed; /* keys that have changed, or whose lease has ended, since the plan was made */
    bool needs_several; /* The one transaction was refused for its size, and nothing is written. */
};

/* Whether the plan is within the node's limits for one transaction.  A proxy may still refuse it.
 * Returns the exit code, and has said why it failed. */
int plan_fits_one_transaction(struct ctl *ctl, const struct plan *plan, bool *fits_out);
/* Names each key that it misses.  Returns the exit code, and has said why it failed; the result
 * counts then too.  After `needs_several`, the plan can be written again. */
int plan_write(struct ctl *ctl, const struct plan *plan, bool is_one_transaction,
               struct applied *result_out);

#endif
