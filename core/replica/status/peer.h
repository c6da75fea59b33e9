/* What the status module keeps in each struct replica_peer. */
#ifndef REPLICA_STATUS_PEER_H
#define REPLICA_STATUS_PEER_H

#include "replica/timing.h"
#include "replica/warnings.h"

enum { TIMING_SAMPLES = 5 };

struct sample_window {
    uint64_t us[TIMING_SAMPLES]; /* the newest first */
    size_t count;
};

struct timed_member {
    uint64_t heard_us; /* 0: it has sent no timing */
    struct member_timing timing;
    bool hears_majority;
    uint8_t voters_heard;     /* itself among them */
    uint64_t yielded_cost_us; /* at which it has given up leadership; 0: not lately */
    struct sample_window round_trips;
    uint64_t reverse_trip_us; /* its own figure for that round trip */
    unsigned better_score;    /* for how long it has been clearly better than this leader */
};

struct peer_warnings {
    struct warning_list list;
    uint64_t received_us; /* 0: it has sent no list. */
};

#endif
