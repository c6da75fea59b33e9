/* Private to core/replica: what a node keeps to compare its content with that of the others.
 *
 * A mark is the short form of a state, kv_state_mark(); 0 stands for none.  Raft thread. */
#ifndef REPLICA_REPAIR_DIGEST_COMPARE_H
#define REPLICA_REPAIR_DIGEST_COMPARE_H

#include <stdbool.h>

#include "raft/types.h"
#include "replica/relay.h"

struct compare_peer {
    struct relay_mark
        asked;          /* it waits until this node has applied so much; index 0: it does not */
    uint64_t poll_mark; /* what it has at the index of the poll */
};

struct compare_mark {
    raft_term term;
    uint64_t mark;
};

struct compare {
    struct compare_mark *marks; /* a ring, owned: of the entries from first to last */
    raft_index first, last;

    raft_index asked_index;  /* of the last question to the leader */
    uint64_t ask_us;         /* when the next is due */
    raft_index agreed_index; /* the newest at which another voter had the same */
    uint64_t agreed_roles;   /* replica.roles when that was the leader */

    /* A voter has something else, and all voters are asked. */
    struct relay_mark poll; /* what this node has; index 0: there is no poll */
    uint64_t poll_ends_us;
    raft_index won_index; /* of the last poll in which the majority had what this node has */
    bool is_undecided;    /* the poll before this one found no majority */
};

#endif
