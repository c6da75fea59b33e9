/* Private to core/service: steps of an operation that read the history's files, on another thread.
 *
 * A job holds its op as a storage does (reads.h), so it may use all that lives until release(). */
#ifndef SERVICE_READ_HISTORY_JOBS_H
#define SERVICE_READ_HISTORY_JOBS_H

#include "base/env.h"
#include "history/query.h"
#include "service/read/reads.h"

struct history_job;

typedef int history_work_fn(struct history_job *job);
/* It does not run if the operation has failed meanwhile.  The job is freed when it returns. */
typedef void history_done_fn(struct history_job *job, int status);

struct history_job {
    struct service_op *op;
    struct history *history;
    struct history_reader *reader;
    void *ctx;
    uint64_t time_ms;
    struct history_undo undo;

    /* The queue's own. */
    struct env_job base;
    struct service *service;
    history_work_fn *work;
    history_done_fn *done;
    struct buf keys; /* of `undo` */
    size_t weight;
    int status;
};

/* Gives a job for an op that read_admission_admit has admitted.  history_job_submit takes it. */
struct history_job *history_job_new(struct service_op *op, void *ctx);
void history_job_submit(struct history_job *job, history_work_fn *work, history_done_fn *done);
history_done_fn history_job_finish; /* It ends the operation. */
/* Fills job->undo for the revision and the epoch of the op's read.  It copies the keys. */
void history_jobs_undo(struct service_op *op, const struct history_keys *keys, size_t limit,
                       enum history_detail detail, history_done_fn *done);

/* --- read_changes.c --- */

/* It starts zeroed, and lives until the op's release(). */
struct changes_read {
    struct history_pass pass;
    service_done_fn *done;
    size_t batch_size; /* of the next reads of the storage */
};

/* An operation that runs the three steps of read->pass. */
void service__read_changes(struct service_op *op, struct changes_read *read, service_done_fn *done);

#endif
