/* What the snapshot module keeps in each struct replica_peer. */
#ifndef REPLICA_SNAPSHOT_PEER_H
#define REPLICA_SNAPSHOT_PEER_H

#include "raft/types.h"

/* FRAME_RETAIN: the log that a node needs, for itself or for a member that it brings up to date. */
struct retention_request {
    raft_index first; /* 0: none */
    raft_id source;   /* It sends the node the snapshot that ends before `first`; 0: nobody does. */
    uint64_t at_us;   /* when it was sent or received */
};

struct retention_peer {
    struct retention_request request;
    /* It has got a snapshot of the first index, and catches up until it has the second; 0: no. */
    raft_index snapshot_index, caught_up_index;
};

#endif
