/* The cluster's time, which the leader puts into the log (docs/internals/decisions/0057-time-in-the-log.md).
 * Nothing in Raft depends on it, and leases only for their downtime. */
#ifndef REPLICA_TIME_API_H
#define REPLICA_TIME_API_H

#include "replica/internal.h"

struct round_trip {
    uint64_t took_us;
    uint64_t ended_us;    /* 0: there was none */
    uint64_t shortest_us; /* of all since the peer has connected; 0: unknown */
};

/* clocks.c */
void time__open(struct replica *r);
void time__close(struct replica *r);
void time__tick(struct replica *r);
void time__peer_ready(struct replica *r, raft_id peer);
bool time__on_question(struct replica *r, const struct peer_frame *frame);
bool time__on_answer(struct replica *r, const struct peer_frame *frame);
/* Of the last question for its clock that the peer has answered. */
struct round_trip time__round_trip(const struct replica *r, raft_id peer);
/* The median of the members' clocks, since 1970; 0: none of them is set. */
uint64_t time__now_ms(const struct replica *r);
/* The same, but 0 while a node that has just started knows only its own clock. */
uint64_t time__settled_ms(struct replica *r);
/* For names and ages: this node's clock, unless the median shows that it is wrong. */
uint64_t time__wall_us(const struct replica *r);

/* The time that has passed since a logged one at least, even if one clock is wrong or was wrong. */
uint64_t time__passed_since_ms(const struct replica *r, uint64_t from_ms);
/* The same, or what the latest known clock says if a further one could confirm that. */
uint64_t time__may_have_passed_ms(const struct replica *r, uint64_t from_ms);
/* Whether the known clocks are too few to outvote a wrong one, and a further member could decide. */
bool time__lacks_a_clock(const struct replica *r);
/* Whether that is so, and one of them is later than this time. */
bool time__is_disputed(const struct replica *r, uint64_t time_ms);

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
