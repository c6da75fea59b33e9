/* Judges from a survey whether the present step of a CA's rotation has reached everybody.  No I/O. */
#ifndef CLI_INIT_ROTATION_H
#define CLI_INIT_ROTATION_H

#include "cli/init/remote.h"

/* Appends a line for each node that is behind. */
void rotation_check_nodes(const struct directory *d, const json_t *nodes, struct buf *findings);
/* Gives a certificate of each client that still uses an old CA. */
json_t *rotation_find_old_clients(const struct directory *d, const json_t *nodes);
bool rotation_has_seen_client(const json_t *nodes, const char *name);

#endif
