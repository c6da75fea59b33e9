/* The service of a simulated host, as the daemon has it on its Raft thread: over the host's replica,
 * history window, storage and access board.  Time is the host's, and randomness comes from its seed.
 *
 * host_start opens it if the host has `has_service`, and it ends with the process. */
#ifndef SIM_HOST_SERVICE_H
#define SIM_HOST_SERVICE_H

#include "base/rng.h"
#include "datadir/auth_mark.h"
#include "kv/machine/machine.h"
#include "node/token_sync.h"
#include "service/backend.h"
#include "service/service.h"

/* The secret of access.token_file. */
#define HOST_FIRST_TOKEN "dkv_first-token-of-the-node-0123456789abcdefghijk"

struct host;

/* What the owner sets at any time.  It outlasts restarts, and all of it may be zero. */
struct host_hooks {
    void *ctx;
    /* Sees each request on its way to the replica.  True takes it: the hook then owes it to
     * host_service_forward or host_service_answer, after it has returned. */
    bool (*ask)(void *ctx, struct request *request);
    /* The replica has answered, and the service has not heard it yet.  It may change the answer. */
    void (*answered)(void *ctx, struct request *request);
    const struct node_view *view;       /* The service sees it in place of the replica's. */
    const struct cluster_view *members; /* likewise */
    /* The process ends, and all operations have ended.  Front ends close theirs now. */
    void (*closing)(void *ctx);

    bool holds_requests;   /* They wait in `held`. */
    bool holds_answers;    /* They are carried out, and wait in `answers`. */
    bool holds_reads;      /* The storage answers the service's gets and scans with DKV_PENDING. */
    bool holds_scans;      /* The same for scans alone. */
    bool holds_jobs;       /* Reads of the history's files and password hashes wait. */
    bool holds_turns;      /* The service gets none, as on a worker that stalls. */
    int read_status;       /* Unless it is DKV_OK, the service's gets and scans fail with it. */
    int64_t wall_offset_s; /* The wall clock is the host's clock plus this. */
};

struct host_service {
    struct service *service; /* NULL while the host does not run */
    /* A test may change its limits, and the board's mode.  Both are new after each start. */
    struct service_backend backend;
    struct pressure pressure; /* Memory has no limit unless a test sets one. */
    struct pressure_thread pressure_thread;
    struct access_board *board;
    struct node_header header;
    atomic_int verdict; /* of the storage, as in kv_reader_open */
    struct host_hooks hooks;
    struct list held, answers;         /* of struct request */
    struct list reads;                 /* that are held */
    uint64_t asked[REQUEST_FLUSH + 1]; /* by the service, of each kind */
    uint64_t offloaded;                /* jobs */
    struct dkv_store store;            /* The service reads the host's storage through it. */

    /* The rest is private. */
    struct host *host;
    struct token_sync tokens;
    struct auth_mark mark;
    struct request_origin origin;
    struct list jobs;
    struct service_hash *hash;
    struct rng rng;
    uint64_t sweep_us; /* 0: none is due */
    bool wants_turn, is_stopping;
};

/* One pass of the loop: what is no longer held, sweeps, a turn, and the listeners of the history. */
void host_service_turn(struct host_service *s);
/* By the host's clock; 0: at once; UINT64_MAX: never.  What is held does not count. */
uint64_t host_service_deadline_us(const struct host_service *s);

/* These take a request that is in no list. */
void host_service_forward(struct host_service *s, struct request *request);
/* The replica never sees it.  The service hears the answer before this returns. */
void host_service_answer(struct request *request, int status);
/* Completes the reads that are held, and those that this starts.  False: there is none. */
bool host_service_complete_reads(struct host_service *s);
/* Runs the oldest job that is held.  False: there is none. */
bool host_service_run_job(struct host_service *s);

/* For host.c, in this order. */
void host_service_prepare(struct host *h, uint64_t seed, struct kv_machine_config *machine,
                          struct replica_config *config);
void host_service_open(struct host_service *s, const struct replica_config *config);
void host_service_sync_tokens(struct host_service *s); /* before each replica_turn */
void host_service_close(struct host_service *s);       /* in place of replica_cancel */

#endif
