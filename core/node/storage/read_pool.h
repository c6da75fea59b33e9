/* Threads that read from a storage for event loops that must not wait for the disk.
 *
 * Each loop has a queue, and the threads serve the queues in turn.  They start with the first queue.
 * A queue is used only on the thread of its loop. */
#ifndef NODE_STORAGE_READ_POOL_H
#define NODE_STORAGE_READ_POOL_H

#include "base/list.h"
#include "dkv/storage.h"
#include "overload/pressure.h"

struct read_pool;
struct read_queue;

/* The owner keeps it until done(), and limits the number of its jobs. */
struct read_job {
    struct list link;
    /* On a thread of the pool, with that thread's reader and the loop that it was opened for. */
    void (*work)(struct read_job *job, struct dkv_reader *reader, struct event_base *base);
    /* On the queue's loop.  A canceled job may not have run, and must not be submitted again. */
    void (*done)(struct read_job *job, bool is_canceled);
    /* What work() has read.  A queue pauses while its loop has not taken 4 MiB. */
    size_t bytes;
};

/* Borrows the store. */
struct read_pool *read_pool_new(struct dkv_store *store, const struct pressure *pressure);
/* After all its queues are closed. */
void read_pool_free(struct read_pool *pool);

/* Fails if there is no descriptor, thread or reader to be had. */
int read_queue_open(struct read_pool *pool, struct event_base *base, struct read_queue **queue_out,
                    struct dkv_error *err);
/* Neither this nor the end of a job makes the loop wait for a thread of the pool. */
void read_queue_submit(struct read_queue *queue, struct read_job *job);
/* Waits for the jobs that are running, and cancels all.  Not from a job's done(). */
void read_queue_close(struct read_queue *queue);

#endif
