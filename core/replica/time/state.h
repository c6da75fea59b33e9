/* Private to core/replica/time.
 *
 *   FRAME_CLOCK_WANTED  u64 the sender's monotonic time | u8 1 if the receiver is to ask back
 *   FRAME_CLOCK         that time | u64 microseconds since 1970 */
#ifndef REPLICA_TIME_STATE_H
#define REPLICA_TIME_STATE_H

#include "replica/time/api.h"

/* A member's clock has shown `wall_us` between two readings of this node's monotonic clock. */
struct clock_sample {
    raft_id member;   /* 0: the slot is free */
    uint64_t wall_us; /* 0: that clock has never been set */
    uint64_t asked_us, answered_us;
};

struct time_state {
    uint64_t opened_us, ask_us;
    bool is_settled;
    struct clock_sample own, peers[MEMBERS_MAX];
    struct round_trip trips[MEMBERS_MAX]; /* to those peers */

    /* As leader. */
    raft_term logged_term; /* of the last entry that this node has given a time */
    raft_index logged_index;
    uint64_t logged_ms;
    uint64_t check_us;
    uint64_t
        trusted_us; /* From then on a clock that is behind the log wins.  0: it is not behind. */
};

#endif
