/* Private to core/replica: a row of the table in frames.c, and the frame that its handler gets. All
 * of it is for the Raft thread. */
#ifndef REPLICA_FRAMES_H
#define REPLICA_FRAMES_H

#include "base/blob.h"
#include "base/buf.h"
#include "base/codec.h"
#include "net/frame.h"
#include "raft/types.h"

struct replica;
struct replica_peer;

struct peer_frame {
    raft_id from;
    struct replica_peer
        *sender;          /* The record of `from`, or NULL if this node knows no such member. */
    uint8_t type;         /* enum frame_type */
    struct blob *payload; /* borrowed */
};

struct frame_kind {
    /* Returns false if the payload is invalid. NULL: the frame is not for the replica. */
    bool (*handle)(struct replica *r, const struct peer_frame *frame);
    /* An urgent frame must be short, because it is sent in one piece. */
    bool (*is_urgent)(const struct buf *payload);
    unsigned first_release; /* as NET_RELEASE */
    bool needs_member;      /* The frame is ignored unless the sender has a record. */
};

/* What the publisher (publish.h) has last sent of one fact to one receiver. */
struct published {
    uint64_t version;
    uint64_t until_us; /* Then the fact is due again. */
};

struct frames_state {
    const struct frame_kind *kinds; /* by enum frame_type */
    uint64_t refused;
    /* This is not in the leader's record, because a node that joins may not have one yet. */
    struct published to_leader[FRAME_TYPE_LIMIT];
};

static inline struct decoder frame_decoder(const struct peer_frame *frame)
{
    return decoder_of(frame->payload->bytes, frame->payload->len);
}

#endif
