/* Finds out whether programs still write to an etcd. */
#ifndef CLI_ETCD_CHANGES_H
#define CLI_ETCD_CHANGES_H

#include "cli/etcd/gateway.h"

/* Fails, and names a key, if anything but keys with a lease has changed after the revision.  Returns
 * the exit code. */
int changes_check(struct gateway *gateway, int64_t revision);

#endif
