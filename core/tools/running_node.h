/* Recognizes the dkvd that a restart with a configuration would replace. Main thread; reads /proc. */
#ifndef TOOLS_RUNNING_NODE_H
#define TOOLS_RUNNING_NODE_H

#include "base/port_owner.h"
#include "conf/conf.h"

/* Whether that dkvd is all that listens at the address. Every dkvd may be it, except one with --dev
 * and one whose configuration names another node. */
enum port_owner_match running_node_holds(const struct settings *settings,
                                         const struct conf_address *at);

#endif
