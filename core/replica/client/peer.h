/* What the client module keeps in each struct replica_peer.  All zero is the beginning. */
#ifndef REPLICA_CLIENT_PEER_H
#define REPLICA_CLIENT_PEER_H

#include <stddef.h>
#include <stdint.h>

struct client_peer {
    uint64_t unsent_bytes;     /* in the connection's queue, when last seen, and added since */
    uint64_t drained_bytes[2]; /* have left it in this period, and in the one before */
    uint64_t backlogged_us;    /* So long this leader has had more for it than its line took. */

    /* The peer's `results` begin with those that were sent, in case the connection has lost them. */
    size_t results_sent_bytes;
    size_t results_old_bytes; /* So many of them go at the next trim. */
};

#endif
