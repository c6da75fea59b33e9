/* Threads that do jobs for event loops, so that the loops can serve others meanwhile.
 *
 * There is one thread for each loop that uses the pool at the same time.  The end of a job is reported on its own
 * loop.  The number of jobs is that of the connections at most. */
#ifndef TLS_POOL_H
#define TLS_POOL_H

#include <stdbool.h>

struct event_base;
struct pool;
struct pool_loop;

/* Jobs of one queue are done in the order of their arrival.  While both queues have jobs, each gets half of the time.
 * With one queue, a handshake would wait twice behind a crowd, and in a large crowd none would end in time. */
enum pool_queue { POOL_BEGINNING, POOL_ENDING, POOL_QUEUES };

struct pool_link {
    struct pool_link *prev, *next;
};

/* The owner fills in the calls, and leaves the rest to the pool. */
struct pool_job {
    struct pool_link link;
    struct pool_loop *loop; /* NULL: the job is not attached */
    bool is_running, is_abandoned;

    /* On a thread of the pool. */
    void (*work)(struct pool_job *job);
    /* Afterwards, on the loop; detaches no job.  True if it was much work: a turn has only a few of those. */
    bool (*done)(struct pool_job *job);
    /* The last call, on either thread; see pool_detach. */
    void (*release)(struct pool_job *job);
};

/* Gives a pool without threads, or NULL without memory. */
struct pool *pool_new(void);
/* Waits for the work that is running, and begins no more.  Jobs may be detached later. */
void pool_close(struct pool *pool);

/* The rest is called on the thread of `base`. */

/* False if there is no thread, memory or descriptor for it. */
bool pool_attach(struct pool *pool, struct event_base *base, struct pool_job *job);
/* What work() uses belongs to the pool until done() is called.  Not twice before that. */
void pool_submit(struct pool_job *job, enum pool_queue queue);
/* Never waits, and done() is not called any more.  release() is called now; or after work(), if that is running. */
void pool_detach(struct pool_job *job);

#endif
