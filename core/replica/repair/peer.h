/* What the repair module keeps in each struct replica_peer.
 *
 * A damaged entry is fetched from any node that has it (docs/internals/decisions/0032-repair.md):
 *
 *   ENTRY_WANTED   u64 index | u64 term
 *   ENTRY          u64 index | u64 term | u8 answer | with a copy: u8 type, payload */
#ifndef REPLICA_REPAIR_PEER_H
#define REPLICA_REPAIR_PEER_H

#include "replica/relay.h"

/* On the wire: append, never renumber. */
enum repair_answer {
    REPAIR_NO_ANSWER = 0,
    REPAIR_COPY = 1,
    REPAIR_COMPACTED = 2, /* the sender's log begins later: it has a snapshot, or can make one */
    REPAIR_ABSENT = 3,    /* it does not have this entry, and has not lost it either */
    REPAIR_DAMAGED = 4    /* it had the entry, or has lost some among which it may have been */
};

struct compare_peer {
    struct relay_mark
        asked;          /* it waits until this node has applied so much; index 0: it does not */
    uint64_t poll_mark; /* what it has at the index of the poll */
};

#endif
