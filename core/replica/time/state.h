/* Private to core/replica/time.
 *
 *   FRAME_CLOCK_WANTED  u64 the sender's monotonic time | u8 1 if the receiver is to ask back
 *   FRAME_CLOCK         that time | u64 microseconds since 1970
 *                       | since 0.12: u64 steady_ms | u8 source | u64 base | u64 ttl_clock_ms */
#ifndef REPLICA_TIME_STATE_H
#define REPLICA_TIME_STATE_H

#include "replica/time/api.h"

/* The TTL clock as a leader has last had it.  From there it runs on by the monotonic clock. */
struct ttl_clock {
    bool is_known;
    uint64_t base; /* kv_state.base of the content, because a restore brings another clock */
    uint64_t least_ms, most_ms, at_us;
    raft_term led_term; /* This node has set it as the leader of that term. */
};

struct time_state {
    uint64_t opened_us, ask_us;
    bool is_settled;
    struct clock_sample own;   /* the last reading of this node's clock */
    struct clock_sample first; /* the first one since it was set */
    struct ttl_clock ttl;

    /* As leader. */
    raft_term logged_term; /* of the last entry that this node has given a time */
    raft_index logged_index;
    uint64_t logged_ms;
    uint64_t check_us;
    uint64_t
        trusted_us; /* From then on a clock that is behind the log wins.  0: it is not behind. */
};

/* clocks.c */
/* Of the times that the sampled clock may show now, the nearest to `own_us`. */
uint64_t time__project(const struct clock_sample *sample, uint64_t now_us, uint64_t own_us);
/* Since 1970; 0: it has never been set. */
uint64_t time__own_clock_us(const struct replica *r, uint64_t now_us);

/* ttl_clock.c */
struct clock_report time__own_report(const struct replica *r);
void time__take_report(struct replica *r, struct replica_peer *peer,
                       const struct clock_report *report);

#endif
