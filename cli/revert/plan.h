/* The writes that take keys back to an earlier revision.
 *
 * The plan is complete before its first write, because the writes may push that revision out of a
 * full history.  It lies in a spool, so a prefix of any size needs little memory. */
#ifndef CLI_REVERT_PLAN_H
#define CLI_REVERT_PLAN_H

#include "cli/commands/commands.h"

enum plan_action { PLAN_CREATE, PLAN_CHANGE, PLAN_DELETE, PLAN_SKIP, PLAN_ACTIONS };

struct plan {
    uint64_t past, present; /* the revisions that are compared */
    uint64_t counts[PLAN_ACTIONS];
    uint64_t conflicts; /* skipped keys that another writer has changed */
    uint64_t leased;    /* skipped keys that --leased would revert */
    uint64_t bytes;     /* of the JSON of all steps */
    /* A step is a record with the key, its operation of POST /txn, and in `line` the revision that
     * the key must still have. */
    FILE *steps;
};

static inline uint64_t plan_size(const struct plan *plan)
{
    return plan->counts[PLAN_CREATE] + plan->counts[PLAN_CHANGE] + plan->counts[PLAN_DELETE];
}

/* What a step takes in the body of a transaction at most, with its condition. */
static inline size_t plan_step_bytes(size_t key_len, size_t operation_len)
{
    enum { PUNCTUATION = 64 };

    return key_len * 4 / 3 + operation_len + PUNCTUATION;
}

/* Compares --revision with the present, and prints what differs.  Returns the exit code, and has said
 * why it failed.  Call plan_fini in any case. */
int plan_make(struct ctl *ctl, struct plan *plan_out);
void plan_fini(struct plan *plan);

#endif
