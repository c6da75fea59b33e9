/* This add-on drives the history's files (history/disk/disk.h). It runs their writer in the
 * background, fetches gaps from peers, and answers the peers' requests. */
#ifndef REPLICA_HISTORY_API_H
#define REPLICA_HISTORY_API_H

#include "replica/addon.h"

extern const struct replica_addon undo__addon;

#endif
