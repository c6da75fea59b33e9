/* A plan: what cluster it is, and what happens to it when.  Text, so that it outlives the code that made it
 * and people can change it (README.md has the format).  The same plan gives the same run. */
#ifndef SIM_PLAN_H
#define SIM_PLAN_H

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "dkv/types.h"

enum { PLAN_NAME_MAX = 16, PLAN_LEADER = 1000 };

struct plan_settings {
    uint64_t seed;      /* of all chance in the run */
    uint64_t nodes;     /* members at the start */
    uint64_t nodes_max; /* no more are added */
    uint64_t seconds;   /* until everything heals */
    uint64_t in_memory; /* storage forgets everything when its node ends */
    uint64_t clients, think_us, keys, cold_keys, value_max;
    uint64_t file_chunk_bytes; /* of snapshots; 0: as in the daemon, so that a file has one */
    uint64_t idle_us; /* in place of think_us while there is no burst; 0: clients are always busy */
    uint64_t reads_percent, deletes_percent, conditions_percent;
    uint64_t txn_percent;         /* of all requests: transactions, leases and renewals */
    uint64_t delay_us, jitter_us; /* of a frame */
    uint64_t loss_ppm, duplicate_ppm, reorder_ppm;
    uint64_t queue_frames; /* a link takes no more while so many are on their way; 0: any number */
    uint64_t disk_us;      /* of a job, on the average */
    uint64_t drift_ppm;
    uint64_t leases;    /* the nodes with lease reads: a bit for each, the lowest for node 1 */
    uint64_t log_bytes; /* a longer log is cut */
    uint64_t check_ms;  /* how often storage is looked through for damage; 0: never */
    uint64_t clusters;  /* there may be several, so the ledger is not kept */
    uint64_t tls;       /* the transport authenticates the names of nodes */
    uint64_t archive;   /* the leader uploads to a bucket that has faults of its own */
    uint64_t bug;       /* enum host_sabotage, which must be found */

    uint64_t history_bytes;   /* of the history's files on each node; 0: it has none */
    uint64_t service_clients; /* besides their admin; they need txn_percent */
    uint64_t session_clients; /* so many of them keep keys with a TTL */
    uint64_t service_delays;  /* its requests, answers, reads and jobs wait by chance */
    uint64_t whole_history;   /* in the end each node must have all that is not compacted */
    uint64_t range_deletes;   /* clients also send deletes of a range that stand alone */

    /* Unless kbit_min is 0, each node draws its speed within these, and progress is judged. */
    uint64_t sync_max_us, rtt_max_us, kbit_min;
};

/* What can happen, in groups that faults.c tells apart by their first and last. */
enum plan_verb {
    PLAN_POWER,    /* node, mode, for: the power fails */
    PLAN_POWER_AT, /* the same, in the middle of what it writes: after that many changes of its disk */
    PLAN_KILL,     /* node, for */
    PLAN_STOP,     /* node, for: in order */
    PLAN_PAUSE,    /* node, for: stands still, and its clock goes on */
    PLAN_JUMP,     /* node, amount: its clock, ahead */
    PLAN_CUT,      /* node, to, for: frames from one to the other vanish */
    PLAN_SPLIT,    /* nodes, for: between these and all others, both ways */
    PLAN_ISOLATE,   /* node, for: from all others */
    PLAN_DEAF,      /* node, for: hears nobody, and is heard */
    PLAN_MUTE,      /* node, for: the other way round */
    PLAN_BRIDGE,    /* node, nodes, for: a split, but this one reaches both sides */
    PLAN_RING,      /* for: each reaches a majority, and no two the same */
    PLAN_FLAP,      /* nodes, amount, for: a split that comes and goes every so many microseconds */
    PLAN_CLOG,      /* node, for: frames from and to it wait, and then all arrive */
    PLAN_RESET,     /* node, to: the connection breaks */
    PLAN_SLOW_LINK, /* node, to, amount, for: microseconds more */
    PLAN_LOSS,      /* amount, for: of a million frames, on all links */
    PLAN_SLOW_DISK, /* node, amount, for: microseconds more for each job */
    PLAN_STALL_DISK,    /* node, for: no job ends */
    PLAN_STALL_REST,    /* node, for: none but those of the log */
    PLAN_FULL_DISK,     /* node, amount, for: so many bytes are left */
    PLAN_IO_ERROR,      /* node, amount: after so many changes of its disk one fails */
    PLAN_STALL_STORE,   /* node, for: nothing is applied */
    PLAN_FULL_STORE,    /* node, for */
    PLAN_AWAY_STORE,    /* node, for: says that it cannot now */
    PLAN_NO_SYNC,       /* node, for: the storage does not say what is durable */
    PLAN_DAMAGE,        /* node: damage is found in its storage */
    PLAN_SAVE,          /* node: its disk is copied */
    PLAN_DIVERGE,       /* its next batch leaves other content than on the other nodes */
    PLAN_PUT_BACK,      /* node: the copy takes the place of the disk */
    PLAN_LOSE_FILE,     /* node: it is killed, and a file of its log is gone */
    PLAN_ROT_ENTRY,     /* node: some of its entries rot, and it may be killed */
    PLAN_ROT,           /* node: it is killed, and a bit of its disk changes */
    PLAN_ROT_SNAPSHOTS, /* node: its storage is gone, and a bit of each snapshot changes */
    PLAN_ROT_HISTORY,   /* node: a bit changes in a file of its history */
    PLAN_LOSE_STORE,    /* node: its storage and its snapshots are gone */
    PLAN_ADD,           /* a new node joins */
    PLAN_REMOVE,        /* node: leaves */
    PLAN_REPLACE,       /* node: a new one takes its place */
    PLAN_DEMOTE,        /* node: becomes a learner */
    PLAN_PROMOTE,       /* all learners vote again */
    PLAN_ADD_EMPTIED, /* for: a new node asks to join, is emptied, and asks again after that time */
    PLAN_MISTYPE,     /* node: a voter is to get an address where nobody listens */
    PLAN_LEAD,        /* node: takes the lead */
    PLAN_BAD_HELLO,   /* node: gets hellos with lower limits, and with `tls` from a non-member */
    PLAN_RESTORE,     /* node: a client uploads a backup to it */
    PLAN_EMPTY,       /* nodes, for: they are killed, and start with empty data directories */
    PLAN_GROW,        /* a node with cluster.join starts */
    PLAN_RECOVER_ALONE, /* node, for: it is stopped, and starts without the others */
    PLAN_LIFT,          /* node: is asked to lift the fence; amount=1: with force */
    PLAN_SERVES,        /* nodes, amount: the plan expects them in the cluster with this number */
    PLAN_IS_FENCED,     /* the same, and that it is fenced */
    PLAN_WAITS,         /* the same, and that it neither serves nor is fenced */
    PLAN_CLOCK_AHEAD,   /* node, amount: its time of day is so much ahead from now on */
    PLAN_CLOCK_BEHIND,  /* the same, behind */
    PLAN_BURST,         /* for: clients are busy */
    PLAN_VERBS
};

struct plan_item {
    uint64_t at_us;
    enum plan_verb verb;
    uint32_t node, to; /* from 1, as people count; 0 = not said; PLAN_LEADER: who leads then */
    uint64_t nodes;    /* bit n - 1 for node n */
    uint64_t for_us, amount;
    uint32_t mode; /* enum fs_mem_crash_mode */
};

struct plan {
    char profile[PLAN_NAME_MAX];
    struct plan_settings settings;
    struct plan_item *items; /* by time */
    uint32_t count, max;
};

/* False: there is no such profile. */
bool plan_make(struct plan *plan_out, const char *profile, uint64_t seed, uint64_t seconds);
/* DKV_EINVAL: err names the line. */
int plan_read(struct plan *plan_out, const char *path, struct dkv_error *err);
void plan_write(const struct plan *plan, FILE *to);
void plan_write_item(const struct plan_item *item, FILE *to);
const char *plan_verb_text(enum plan_verb verb);
void plan_add(struct plan *plan, const struct plan_item *item);
void plan_copy(struct plan *to, const struct plan *from);
void plan_fini(struct plan *plan);

#endif
