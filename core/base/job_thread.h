/* A thread that runs the work() of jobs in the order of their submission, and posts each finished
 * job to a mailbox.  Several threads may share that mailbox; its reader calls done() or drop(). */
#ifndef BASE_JOB_THREAD_H
#define BASE_JOB_THREAD_H

#include "base/env.h"
#include "base/mailbox.h"
#include "base/thread.h"

struct job_thread {
    struct thread thread;
    struct mailbox jobs, *finished;
    struct list taken; /* from `jobs`, and not begun yet */
};

/* Borrows `finished`.  The struct must not move.  Fails for lack of descriptors or threads. */
int job_thread_start(struct job_thread *t, const char *name, struct mailbox *finished,
                     struct dkv_error *err);
/* Any thread.  The caller limits the number of its jobs. */
void job_thread_submit(struct job_thread *t, struct env_job *job);
/* Waits for the running job.  The jobs that have not begun join the finished ones. */
void job_thread_stop(struct job_thread *t);

/* Calls done() of every finished job, and returns whether there was one. */
bool job_thread_complete(struct mailbox *finished);
/* Calls drop() instead, after all threads of the mailbox have stopped. */
void job_thread_drop(struct mailbox *finished);

#endif
