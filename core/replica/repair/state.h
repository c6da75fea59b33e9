/* Private to this folder: the damage that was found, and how far its repair has come. */
#ifndef REPLICA_REPAIR_STATE_H
#define REPLICA_REPAIR_STATE_H

#include "replica/repair/api.h"
#include "replica/snapshot/folder.h"

/* Damaged entries of the log, found by a start, a read or the daily scrub. */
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

/* A mark is the short form of a state, kv_state_mark(); 0 stands for none. */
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

/* A job that reads the newest snapshot with which a start could begin. */
struct verification {
    struct replica_job job;
    struct snapshot_file file;
    int status;
    struct dkv_error err;
};

struct repair_state {
    struct repair log;
    struct scrub *scrub;         /* of the log; NULL before the first */
    struct storage_check *check; /* of the storage; NULL before the first */

    /* Content that was lost: rebuild.c. */
    struct snapshot_file content; /* that brings it back; index 0: none yet */
    struct apply_job content_job;
    bool is_rebuilding;          /* the job is at work */
    uint64_t wanted_us;          /* when the leader is asked next, or the file is tried again */
    uint64_t give_way_us;        /* a leader without content hands over; not again before */
    uint64_t reported_nobody_us; /* that there is nobody to hand over to; likewise */
    /* The end of the log that was found at the start, if the storage did not come back with its content:
     * this node may have shown all of it before. */
    raft_index shown_index;
    raft_term shown_term;
    bool was_cut; /* its log, because of damage, and it does not have all of it again yet */

    /* Content that is damaged: damage.c. */
    bool begins_anew; /* the owner was asked to: it stops this replica */
    char damage[160]; /* what was found */
    struct replica_job damage_job;
    uint64_t reported_damaged_us; /* that nobody could rebuild it; not again before */
    /* The file that would replace the content is read first. */
    struct verification verification;

    /* Content that is not that of the others: digest_compare.c finds it, damage.c replaces it. */
    struct compare compare;
    uint64_t differs_us; /* since when */
    /* A snapshot of the leader with all that was applied here; 0: none yet. */
    raft_index replacement;
    struct replica_job purge_job;
};

/* damage.c */
void repair__verify_snapshot(struct replica *r, struct verification *v, replica_job_fn *done);
void replica__content_differs(struct replica *r); /* from that of the majority */

/* rebuild.c */
void replica__ask_for_content(struct replica *r); /* the leader, for a snapshot */

/* This node is the only member.  A joining node may know just one member too, but another. */
bool replica__has_nobody_to_ask(const struct replica *r);

#endif
