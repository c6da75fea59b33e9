/* Private to core/service: the state of one thread's service, and the steps of an operation. */
#ifndef SERVICE_PRIVATE_H
#define SERVICE_PRIVATE_H

#include "base/assert.h"
#include "base/minmax.h"
#include "service/backend.h"
#include "service/queue.h"
#include "service/read/admission.h"
#include "service/read/revisions.h"
#include "service/values.h"

/* Reading, checking and sending a megabyte takes about half a millisecond.  Raft may run on this
 * thread, and has to send its heartbeats in between. */
enum { SERVICE_TURN_BYTES_MAX = 4 << 20 };

/* Operations that the storage answers later, the oldest first. */
struct service_reads {
    struct list ops;
    size_t count;
};

/* history_jobs.c */
struct service_history_jobs {
    struct service_reads running;
    atomic_size_t unfinished;      /* whose work() has not ended */
    struct history_reader *reader; /* NULL until the first job */
};

struct service {
    struct service_backend *backend;
    struct service_queue deferred; /* operations whose proceed() is due in a later turn */
    size_t turn_bytes;             /* of values read since the last service_turn */
    struct service_values values;
    struct service_reads gets, lists;
    struct read_admission read_admission;
    struct service_history_jobs history_jobs;
    struct list listeners;
    size_t listener_count;
    uint64_t history_version; /* that the listeners have heard of */
    struct list awaiting;     /* operations that wait until a revision is applied */
    struct service_listener awaiting_listener;
    struct watchers *watchers;                 /* NULL until the first watch */
    struct lock_queues *lock_queues;           /* NULL until a request waits for a lock */
    struct creation_indexes *creation_indexes; /* NULL until the first search */
    struct passwords *passwords;               /* NULL until the first is hashed */
    struct list edits;                         /* of the token table, which wait while is_editing */
    struct list flood;                         /* operations whose refusal waits for the sweep */
    size_t flood_count;
    bool is_editing;
    bool is_draining;
    size_t probes_waiting;
    int probe_status; /* of the newest probe, which ended at probe_us */
    uint64_t probe_us;
    uint64_t random[32]; /* for lease ids; the first random_count are unused */
    size_t random_count;
    size_t txn_reader_bytes; /* that all transactions have read for their results */
};

static inline uint64_t service__now_us(const struct service *service)
{
    return service->backend->now_us(service->backend);
}

static inline int64_t service__wall_s(const struct service *service)
{
    return service->backend->wall_s(service->backend);
}

static inline void service__random(const struct service *service, void *bytes_out, size_t len)
{
    service->backend->random(service->backend, bytes_out, len);
}

static inline void service__ask(const struct service *service, struct request *request)
{
    service->backend->ops->ask(service->backend, request);
}

/* The client's address.  It is empty for the service's own operations. */
static inline const char *service__peer(const struct service_op *op)
{
    return op->front_end->peer != NULL ? op->front_end->peer(op) : "";
}

static inline bool service__park(struct service_op *op)
{
    return op->front_end->park(op);
}

static inline void service__begin(struct service_op *op, service_done_fn *done)
{
    dkv_assert(done != NULL);
    dkv_assert(op->done == NULL && !op->is_held && !op->is_closed);
    op->done = done;
}

/* Clears *slot first, so that done() may begin the next operation with the same struct. */
static inline void service__call_done(service_done_fn **slot, struct service_op *op, int status)
{
    service_done_fn *done = *slot;

    dkv_assert(done != NULL);
    *slot = NULL;
    done(op, status);
}

/* The op may be gone when this returns, unless the storage holds it. */
static inline void service__finish(struct service_op *op, int status)
{
    service__call_done(&op->done, op, status);
}

/* The storage may be ahead of what was known of it when the read began. */
static inline void service__note_shown(struct service_op *op, uint64_t revision)
{
    op->stale_index = max_u64(op->stale_index, revision);
}

void service__succeed(struct service_op *op);
void service__release(struct service_op *op); /* It is closed, and no storage holds it. */
/* For a row of operations, which may end before their functions return and must not nest.  step()
 * starts the next one, whose done() calls this again, or returns false if there is none.  True is
 * returned once, to the call that has seen that. */
bool service__loop(struct service_loop *loop, bool (*step)(struct service_loop *loop));
uint32_t service__client_hash(const struct service_op *op);
/* Takes the command, which is NULL if memory was out, for an operation that has begun. */
void service__propose(struct service_op *op, struct blob *command, struct service_cost cost);
/* Runs proceed() in a later turn, or fails the operation as service_defer says. */
void service__defer(struct service_op *op, void (*proceed)(struct service_op *op));
/* As service_defer, but it asks for no turn before the next sweep. */
void service__pause(struct service_op *op, service_done_fn *done);
/* Runs proceed() when the local state is new enough, or fails the operation. */
void service__when_readable(struct service_op *op, enum service_consistency consistency,
                            void (*proceed)(struct service_op *op));
/* The same for a read at a revision, as service_await_revision says. */
void service__when_at(struct service_op *op, uint64_t revision,
                      enum service_consistency consistency, void (*proceed)(struct service_op *op));
/* For service_await_applied: fails the waits that are overdue, and says whether any is left. */
bool service__sweep_waits(struct service *service);
void service__cancel_waits(struct service *service);
/* Repeats the checks after a wait, if the tokens have changed.  That refuses a revoked token even
 * if this node had not heard of the revocation when the request came.  A read that shows more than
 * the revision of its barrier calls it again, or it could show what was written after one. */
int service__reauthorize(struct service_op *op);

/* Replaces the table of tokens, on the condition that it still is the one of service_tokens.
 * A revocation only shortens the table, so it passes even if service_tokens_max was lowered. */
void service__write_tokens(struct service_op *op, struct dkv_slice text, bool is_revocation,
                           bool sets_user_expiry, service_done_fn *done);
/* Starts the next change of users or tokens, or cancels all if the node is stopping. */
void users__run_edits(struct service *service);

/* history_jobs.c */
void history_jobs__free(struct service *service);

/* creation.c */
void creation__free(struct service *service);

/* watch.c, lock_queue.c */
void watch__turn(struct service *service);
void watch__free(struct service *service);
void lock__turn(struct service *service);
bool lock__sweep(struct service *service); /* whether a request still waits for a lock */
void lock__free(struct service *service);

#endif
