/* The cluster's time, which the leader puts into the log (docs/internals/decisions/0057-time-in-the-log.md).
 * Nothing in Raft depends on it, and leases only for their downtime. */
#ifndef REPLICA_TIME_API_H
#define REPLICA_TIME_API_H

#include "replica/internal.h"

/* clocks.c */
void time__open(struct replica *r);
void time__close(struct replica *r);
void time__tick(struct replica *r);
void time__peer_ready(struct replica *r, raft_id peer);
bool time__on_question(struct replica *r, const struct peer_frame *frame);
bool time__on_answer(struct replica *r, const struct peer_frame *frame);
/* Asks all members for their clocks at once, and makes them ask for this node's. */
void time__ask_all(struct replica *r);
/* Of the last question for its clock that the peer has answered. */
struct round_trip time__round_trip(const struct replica *r, raft_id peer);
/* The median of the members' clocks, since 1970; 0: none of them is set. */
uint64_t time__now_ms(const struct replica *r);
/* The same, but 0 while a node that has just started knows only its own clock. */
uint64_t time__settled_ms(struct replica *r);
/* For names and ages: this node's clock, unless the median shows that it is wrong. */
uint64_t time__wall_us(const struct replica *r);

/* ttl_clock.c */
/* Gives the most that the TTL clock shows now.  False: no leader has told it since this node's start
 * or the last restore. */
bool time__ttl_clock(const struct replica *r, uint64_t *clock_ms_out);
/* The leader calls it in each turn in which it has counted all downtime. */
void time__lead_ttl_clock(struct replica *r, uint64_t clock_ms);

struct time_measurement {
    uint64_t ttl_clock_ms; /* that a majority of the members' clocks has reached */
    uint64_t most_ms;      /* to which the members that have not answered could raise that */
};

/* False: no quorum has answered a question that was asked at `since_us` or later. */
bool time__measure(const struct replica *r, uint64_t since_us, struct time_measurement *result_out);
/* Gives the voters' readings for the present value of the TTL clock.  True: `old` is off. */
bool time__read_clocks(const struct replica *r, const struct kv_readings *old, uint64_t clock_ms,
                       struct kv_readings *new_out);

/* propose.c; as leader */
/* Steps Raft with a RAFT_PROPOSE.  `first` is the command of the first payload.  It gets the time if
 * that has moved, and may be replaced for it. */
int time__propose(struct replica *r, struct raft_event *event, struct raft_payload *payloads,
                  struct blob **first);
/* Takes the command, which may be NULL.  Returns its index, or 0 if it was not proposed. */
raft_index replica__propose_command(struct replica *r, struct blob *command);
/* Proposes an empty entry if the log's last time is unknown or wrong. */
void time__correct_log(struct replica *r);

#endif
