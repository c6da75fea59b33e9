/* Compares the input of `diff` and `apply` with one revision of the cluster. */
#ifndef CLI_SETTINGS_DIFF_H
#define CLI_SETTINGS_DIFF_H

#include "cli/import/input.h"
#include "cli/plan/plan.h"
#include "cli/settings/prune_guard.h"
#include "cli/settings/wanted.h"

struct diff {
    struct plan plan;
    struct records changed; /* the keys of the plan, for records_check; a delete has no value */
    uint64_t revision;
    uint64_t unchanged;
    uint64_t leased_changes;   /* keys with a lease that the plan would make permanent */
    uint64_t leased_spared;    /* keys that need no write, or that --prune leaves, with a lease */
    uint64_t replaced_leases;  /* keys that the plan takes from their lease to a TTL */
    uint64_t mentioned_spared; /* keys that it leaves because the input names them */
    struct prune_guard guard;

    struct import_input input;
    struct wanted wanted;
};

/* Prints what differs.  Returns the exit code, and has said why it failed.  Call diff_fini in any
 * case. */
int diff_make(struct ctl *ctl, struct diff *diff_out);
/* Refuses a plan of --prune that may come from a wrong file or a server's error. */
int diff_check_prune(const struct ctl *ctl, struct diff *diff);
void diff_fini(struct diff *diff);

#endif
