/* The cluster whose content this one has begun with. The archive links its timelines by it. */
#ifndef REPLICA_IDENTITY_ORIGIN_H
#define REPLICA_IDENTITY_ORIGIN_H

#include "raft/types.h"

struct cluster_origin {
    uint8_t parent[16];      /* its identity; all zero: none */
    raft_index parent_index; /* the last entry that was taken over; 0 after --recover-alone */
    bool awaits_base;        /* Nothing is served before the archive has a base of this cluster. */
};

#endif
