/* Private to core/replica: damaged entries of the log, found by a start, a read or the daily scrub, and
 * fetched from any node that has them (docs/decisions/0032-repair.md).  Raft thread.
 *
 *   ENTRY_WANTED   u64 index | u64 term
 *   ENTRY          u64 index | u64 term | u8 answer | with a copy: u8 type, payload */
#ifndef REPLICA_REPAIR_LOG_REPAIR_H
#define REPLICA_REPAIR_LOG_REPAIR_H

#include "base/blob.h"
#include "wal/wal.h"

struct replica;

/* On the wire: append, never renumber. */
enum repair_answer {
    REPAIR_NO_ANSWER = 0,
    REPAIR_COPY = 1,
    REPAIR_COMPACTED = 2, /* the sender's log begins later: it has a snapshot, or can make one */
    REPAIR_ABSENT = 3,    /* it does not have this entry, and has not lost it either */
    REPAIR_DAMAGED = 4    /* it had the entry, or has lost some among which it may have been */
};

struct repair {
    raft_index asked;     /* the hole that the others are asked for; 0: none */
    uint64_t next_us;     /* when the next one is asked for at the latest */
    uint32_t holes_count; /* as it was last seen, */
    uint64_t since_us;    /* and since when none was filled */
    uint64_t reported_us; /* that the node waits; not again before */
    raft_index settled;   /* a peer's log begins after it, so all up to here is decided */
    raft_index open_first, open_last; /* the holes behind that, as Raft knows them */
    raft_index forget;                /* the log is to be cut up to here */
    raft_index content_least; /* an older snapshot does not bring the content past the holes */
    uint32_t stranger_reads;  /* of the log, under way for nodes that are no members here */
};

/* log_repair.c */
void replica__repair(struct replica *r); /* in each turn, before Raft is polled */
void replica__note_read(struct replica *r,
                        const struct wal_read *read); /* it may have found damage */
void replica__on_entry(struct replica *r, raft_id from, struct blob *payload);

/* log_answer.c */
void replica__on_entry_wanted(struct replica *r, raft_id from, const struct blob *payload);

/* log_scrub.c */
void replica__scrub(struct replica *r); /* the next step, if one is due */

#endif
