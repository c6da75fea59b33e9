/* What the time module keeps in each struct replica_peer.  All zero is the beginning. */
#ifndef REPLICA_TIME_PEER_H
#define REPLICA_TIME_PEER_H

#include <stdint.h>

/* A member's clock has shown `wall_us` between two readings of this node's monotonic clock. */
struct clock_sample {
    uint64_t wall_us; /* 0: that clock has never been set */
    uint64_t asked_us, answered_us;
};

struct round_trip {
    uint64_t took_us;
    uint64_t ended_us;    /* 0: there was none */
    uint64_t shortest_us; /* of all since the peer has connected; 0: unknown */
};

/* The numbers are on the wire. */
enum ttl_clock_source {
    TTL_CLOCK_UNKNOWN = 0,
    TTL_CLOCK_FOLLOWED = 1, /* The member has had it from a leader, or as one. */
    TTL_CLOCK_LED = 2       /* The member leads, and has counted all downtime. */
};

/* What a member's clocks have shown at one moment, for the measurement of downtime. */
struct clock_report {
    uint64_t asked_us, answered_us; /* by this node's monotonic clock */
    uint64_t wall_ms;               /* 0: that clock has never been set */
    uint64_t steady_ms;             /* the same, had it not been set since the member's start */
    enum ttl_clock_source source;
    uint64_t base, ttl_clock_ms; /* as in struct ttl_clock */
};

struct time_peer {
    struct clock_sample sample; /* the most precise of the recent ones */
    struct round_trip trip;
    struct clock_report report; /* the newest */
};

#endif
