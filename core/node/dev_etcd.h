/* Decides whether a node with --dev serves etcd's API on its default port.  A process decides once, so
 * that a reload does not find the node's own listener in the way.
 *
 * The first call is on the main thread, before others start. */
#ifndef NODE_DEV_ETCD_H
#define NODE_DEV_ETCD_H

#include <stdbool.h>

#include "conf/settings.h"

/* For conf_input.can_serve_dev_etcd.  Other nodes with --dev do without the port from now on. */
bool dev_etcd_claim(const struct settings *settings);
/* The same for a process that will not listen, for which only the build and the settings matter. */
bool dev_etcd_is_possible(const struct settings *settings);
/* Logs why dev_etcd_claim has failed, if it has. */
void dev_etcd_log_failure(void);

#endif
