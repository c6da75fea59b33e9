/* This add-on frees a node's files of old values after a PURGE, one member at a time, and rewrites
 * the storage for etcd's Defragment (docs/internals/decisions/0048-history-on-disk.md). */
#ifndef REPLICA_PURGE_API_H
#define REPLICA_PURGE_API_H

#include "replica/addon.h"

extern const struct replica_addon purge__addon;

/* reports.c */
bool purge__on_report(struct replica *r, const struct peer_frame *frame);

#endif
