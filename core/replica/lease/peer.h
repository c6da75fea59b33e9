/* What the lease module keeps in each struct replica_peer. */
#ifndef REPLICA_LEASE_PEER_H
#define REPLICA_LEASE_PEER_H

#include <stdbool.h>
#include <stdint.h>

/* A member whose memory this node reads. */
struct renewal_source {
    bool is_read;
    uint32_t position; /* below which the next page lies; 0: it is the first */
    uint64_t run_id;
    uint64_t missing_ms;                     /* It may lack renewals up to then. */
    uint64_t request_id, attempts, retry_us; /* for the next page */
};

#endif
