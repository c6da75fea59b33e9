/* Whether the history lets `revert` undo a plan.  A node that does not answer stops no write. */
#ifndef CLI_PLAN_UNDO_H
#define CLI_PLAN_UNDO_H

#include "cli/plan/plan.h"
#include "cli/plan/revisions.h"

/* Whether the node's history would have all old values of the plan.  In doubt it says no. */
bool undo_fits_history(struct ctl *ctl, const struct plan *plan);
/* Whether every node that was asked says that the revision has left its history. */
bool undo_is_compacted(struct ctl *ctl, uint64_t revision);
/* Adds the gaps in which the history has no change below the prefix.  That shortens the printed
 * command, and spares `revert` a request for each deleted key. */
void undo_fill_gaps(struct ctl *ctl, struct dkv_slice prefix, struct revisions *written);

#endif
