/* Revokes a name's certificates, in the directory and in its running cluster.  The functions take a
 * surveyed cluster, return the exit code, and have said what failed. */
#ifndef CLI_INIT_REVOCATION_H
#define CLI_INIT_REVOCATION_H

#include "cli/init/remote.h"

/* Refuses to lock out a voter that the quorum needs. */
int revocation_check_quorum(const struct remote *remote, const char *name);
/* Whether the directory or the cluster knows a certificate of the name. */
bool revocation_has_target(const struct directory *d, const struct remote *remote,
                           const char *name);
/* The same for a certificate of a node. */
bool revocation_was_node(const struct directory *d, const struct remote *remote, const char *name);
int revocation_record(struct directory *d, const struct remote *remote, const char *name);
/* CTL_UNREACHABLE if the nodes need their bundles to learn of it. */
int revocation_deliver(const struct directory *d, struct remote *remote, const char *name);

#endif
