/* Work for the storage plugin's home thread, handed over by the raft thread and handed back.
 *
 * The applier runs one job after another, in the order they came.  The owner allocates a job and
 * gets it back through its `done`, on the raft thread. */
#ifndef REPLICA_APPLY_JOB_H
#define REPLICA_APPLY_JOB_H

#include "base/list.h"
#include "kv/machine/machine.h"
#include "kv/rewrite.h"
#include "kv/files/snapshot.h"

enum apply_kind {
    APPLY_ENTRIES, /* batch: a run of committed entries */
    APPLY_SYNC,    /* durable_index: up to where the storage survives a crash */
    APPLY_PIN,     /* view, state: a snapshot view of exactly state.index */
    APPLY_RESTORE, /* path, or "" for no data: replaces the storage's content, then state */
    APPLY_REWRITE, /* rewrite: frees the storage's files of old values */
    APPLY_LOOK     /* nothing but what every job tells */
};

struct apply_job {
    struct list link;
    enum apply_kind kind;
    void (*done)(struct apply_job *job); /* raft thread */
    void *owner;                         /* the raft thread's */
    void *batch_owner;                   /* the applier's */
    int status;                          /* out */
    struct dkv_error err;                /* out: what failed; of what may pass, why it fails now */
    struct kv_batch batch;
    uint64_t durable_index;
    struct dkv_index index; /* scratch of SYNC */
    bool is_awaited; /* SYNC: the storage should hurry; the raft thread may set it any time */
    struct dkv_snapshot *view;
    struct kv_state state; /* out: after the job */
    const char *full;      /* out: what the storage says is full; NULL: it takes new values */
    struct kv_deadlines deadlines; /* out: of LOOK, and of ENTRIES with DKV_OK */
    char path[64];
    struct kv_rewrite *rewrite;
    const atomic_bool *is_cancelled; /* RESTORE: the node stops; NULL: never */
};

/* For the applier, when the job has its status.  These jobs end in order, so their reports do. */
static inline void apply_job_take_deadlines(struct apply_job *job, struct kv_machine *machine)
{
    if (job->kind == APPLY_LOOK || (job->kind == APPLY_ENTRIES && job->status == DKV_OK))
        kv_machine_take_deadlines(machine, &job->deadlines);
}

/* On any thread.  Closes the view of an APPLY_PIN, if it is still open. */
static inline void apply_job_close_view(struct apply_job *job)
{
    struct dkv_snapshot *view = job->view;

    job->view = NULL;
    if (view != NULL)
        view->store->ops->snapshot_close(view);
}

#endif
