/* Private to this folder: the members' timing, and what is concluded from it once a second
 * (docs/internals/decisions/0072-slow-members.md). */
#ifndef REPLICA_STATUS_TIMING_H
#define REPLICA_STATUS_TIMING_H

#include "replica/status/api.h"

enum { TIMING_INTERVAL_US = 1000 * 1000 };
/* A condition counts once it has held for so many intervals. */
enum { TIMING_SUSTAINED = 10 };

/* The samples of the present interval. */
struct sample_sum {
    uint64_t us, count;
};

struct measure_state {
    struct sample_window syncs, loop_delays, applies;
    struct sample_sum loop_delay, apply;
    uint64_t timer_us; /* when the loop delay is sampled next */

    uint64_t log_sync_us, log_written_bytes; /* one interval ago */
    uint64_t sync_us;                        /* the last one, of the log or of a probe */
    struct replica_job probe;
    uint64_t probe_due_us;
    uint64_t probe_took_us; /* the job's */
};

struct slowness_state {
    unsigned score;
    enum slow_cause cause;
    char text[120];
};

struct placement_state {
    bool has_led; /* and no other node since */
    bool is_chosen;
    struct member_timing best; /* since it was elected or chosen */
    raft_index applied_before; /* one interval ago */
    unsigned attempts;
    uint64_t attempted_us;
    uint64_t yielded_cost_us;
};

struct timing_state {
    uint64_t due_us;
    struct measure_state measure;
    struct slowness_state slowness;
    struct placement_state placement;
};

/* All limits grow with an election timeout that is set above its default. */
static inline uint64_t status__timing_scale_us(const struct replica *r)
{
    return max_u64(r->config.election_us, TIMING_INTERVAL_US / 2);
}

/* Smaller differences between members are ignored. */
static inline uint64_t status__noise_us(const struct replica *r)
{
    return status__timing_scale_us(r) / 16;
}

/* The score falls twice as fast as it rises, so a condition must hold most of the time. */
static inline unsigned status__next_score(unsigned score, bool holds)
{
    if (holds)
        return score < TIMING_SUSTAINED ? score + 1 : score;
    return score > 2 ? score - 2 : 0;
}

/* measure.c */
void status__window_add(struct sample_window *window, uint64_t us);
uint64_t status__window_median(const struct sample_window *window); /* 0 if it is empty */
/* Sorts the values, and returns the one at `rank`, from 0. */
uint64_t status__ranked(uint64_t *values, size_t count, size_t rank);
void status__end_interval(struct replica *r);

/* timing.c */
/* NULL unless the member's timing is current. `peer` may be NULL. */
const struct timed_member *status__timed(const struct replica *r, const struct replica_peer *peer);
/* This node's last samples, instead of their medians. */
struct member_timing status__newest_timing(const struct replica *r);

/* slowness.c */
bool status__is_slow_now(const struct replica *r, const struct timed_member *member);
void status__judge_slowness(struct replica *r, const struct timed_member *self);

/* placement.c */
void status__follow_leadership(struct replica *r); /* in each tick */
void status__place_leader(struct replica *r, const struct timed_member *self);

#endif
