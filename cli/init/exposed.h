/* The secrets that stay on the machine of a revoked node.  All nodes share them, so they open the
 * cluster until they are replaced.  The topology keeps their fingerprints. */
#ifndef CLI_INIT_EXPOSED_H
#define CLI_INIT_EXPOSED_H

#include "cli/init/secrets.h"

/* Notes that the machine of `node` has the directory's present secrets.  Returns the exit code. */
int exposed_record(struct directory *d, const char *node);
bool exposed_is_recorded(const struct directory *d, const char *node);
/* Whether the machine of any revoked node has the current secret of this kind. */
bool exposed_has(const struct directory *d, const struct bundle *secrets, enum lineage_kind kind);
/* CTL_CONDITION, with the steps to take, while the machine of `name` has a current secret. */
int exposed_check(struct directory *d, const char *name);
/* Follows that check, and asks the cluster through ctl->client.  CTL_CONDITION, with the steps to
 * take, while a token or user may come from the machine's root token, or from a client that was
 * an admin, and --keep does not name it.  A secret that has passed is not reviewed again. */
int exposed_check_tokens(struct ctl *ctl, struct directory *d, const char *name);

#endif
