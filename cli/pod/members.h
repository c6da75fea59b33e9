/* Requests to the pod's own node, with the DKVCTL_ variables.  Each blocks for some seconds at most. */
#ifndef CLI_POD_MEMBERS_H
#define CLI_POD_MEMBERS_H

#include "cli/fields.h"
#include "cli/pod/pod.h"

/* Gives the answer to GET /node, or NULL after it has said why. */
json_t *members_ask_node(void);
/* True once the cluster has no such member.  It never forces, so a quorum remains. */
bool members_remove(const char *name);

#endif
