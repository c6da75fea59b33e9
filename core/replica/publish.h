/* The publisher keeps other members up to date on facts about this node. A module supplies a fact's
 * bytes, its audience and its interval. The publisher sends it on a change, after a reconnection, and
 * when the interval has passed. All of it is for the Raft thread. */
#ifndef REPLICA_PUBLISH_H
#define REPLICA_PUBLISH_H

#include "replica/internal.h"

/* The last two audiences also get the fact again in each term. */
enum audience { TO_MEMBERS, TO_LEADER, TO_FOLLOWERS };

struct fact {
    enum frame_type frame;
    enum audience audience;
    uint64_t interval_us; /* 0: an unchanged fact is not repeated. */
    /* Appends the payload. `to` is NULL for a leader that has no record here. */
    void (*encode)(struct replica *r, const struct replica_peer *to, struct buf *payload);
    /* Optional: a number that changes when the fact is to be sent. Without it, each call of
     * replica__publish encodes the fact, and any other bytes count as a change. */
    uint64_t (*version)(const struct replica *r);
};

/* Sends the fact to those of its audience for whom it is due. Call it in each tick, or in each turn
 * if a change must be known at once. What cannot be sent stays due. */
void replica__publish(struct replica *r, const struct fact *fact);
/* Makes the facts of this frame due for everybody, although they have not changed. */
void replica__republish(struct replica *r, enum frame_type frame);
/* Makes all facts due for this peer, because the connection to it was made or lost. */
void replica__republish_to(struct replica *r, raft_id id);

/* Folds a further value into a version. The factor is odd, so a change of one value always shows. */
static inline uint64_t fact_version_add(uint64_t version, uint64_t value)
{
    return version * UINT64_C(0x9e3779b97f4a7c15) + value;
}

#endif
