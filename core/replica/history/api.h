/* This add-on drives the history's files (history/disk/disk.h). It runs their writer in the
 * background, fetches gaps from peers, and answers the peers' requests. */
#ifndef REPLICA_HISTORY_API_H
#define REPLICA_HISTORY_API_H

#include "replica/addon.h"

extern const struct replica_addon undo__addon;

/* fetch.c */
bool undo__on_chunk(struct replica *r, const struct peer_frame *frame);

/* supply.c */
bool undo__on_wanted(struct replica *r, const struct peer_frame *frame);

#endif
