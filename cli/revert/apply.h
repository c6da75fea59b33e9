/* Carries out a plan with conditional writes, in as few transactions as the cluster allows. */
#ifndef CLI_REVERT_APPLY_H
#define CLI_REVERT_APPLY_H

#include "cli/revert/plan.h"

struct applied {
    uint64_t keys, transactions;
    uint64_t revision; /* of the last transaction */
    uint64_t missed; /* keys that have changed, or whose lease has ended, since the plan was made */
};

/* Whether the cluster is expected to take the plan as one transaction.  It writes nothing. */
bool apply_fits_one_transaction(struct ctl *ctl, const struct plan *plan);
/* Names each key that it misses, and goes on.  Returns the exit code, and has said why it failed;
 * the result counts then too. */
int apply_plan(struct ctl *ctl, const struct plan *plan, bool is_one_transaction,
               struct applied *result_out);

#endif
