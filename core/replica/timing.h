/* How fast a member is, by its own measurement. Plain values, for any thread. */
#ifndef REPLICA_TIMING_H
#define REPLICA_TIMING_H

#include <stdint.h>

enum slow_cause { SLOW_NONE, SLOW_DISK, SLOW_CPU, SLOW_NETWORK, SLOW_STORAGE };

/* Each figure is the median of the last five seconds. */
struct member_timing {
    uint64_t sync_us;       /* of the log */
    uint64_t loop_delay_us; /* for which an event waits for the Raft thread */
    uint64_t round_trip_us; /* to the nearest majority of voters; 0 without one */
    uint64_t apply_us;      /* of a batch; 0 without writes */
};

#endif
