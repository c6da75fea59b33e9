#include "pool.h"

#include <event2/event.h>
#include <pthread.h>
#include <signal.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "pace.h"

enum {
    THREADS_MAX = 64,
    DONE_PER_TURN = 1024,
    COSTLY_PER_TURN = 4,
    LEAD_MAX_US = 100 * 1000 /* if a job has taken longer, the process has stood still */
};

/* Lives while jobs of this loop are attached. */
struct pool_loop {
    struct pool_link link;
    struct pool *pool;
    struct event_base *base;
    struct event *has_done; /* of an eventfd, which is readable while `done` has a job */
    int fd;
    size_t jobs_count;
    struct pool_link done;
};

/* Lives until it is closed and has no loops: libevent frees a connection later than its owner does. */
struct pool {
    pthread_mutex_t
        lock; /* of all that is below, of `done`, and of the first members of each job */
    pthread_cond_t has_work;
    struct pool_link waiting[POOL_QUEUES], loops;
    int64_t
        lead_us; /* how much more time POOL_BEGINNING has had, while both queues have had jobs */
    size_t loops_count, threads_count;
    pthread_t threads[THREADS_MAX];
    bool is_closing, is_closed;
};

/* --- rings, whose head is a link too --- */

static void ring_init(struct pool_link *link)
{
    link->prev = link->next = link;
}

static bool ring_is_empty(const struct pool_link *head)
{
    return head->next == head;
}

static void ring_push(struct pool_link *head, struct pool_link *link)
{
    *link = (struct pool_link){.prev = head->prev, .next = head};
    head->prev->next = link;
    head->prev = link;
}

static void ring_remove(struct pool_link *link)
{
    link->prev->next = link->next;
    link->next->prev = link->prev;
    ring_init(link);
}

/* NULL if there is none. */
static struct pool_job *take_job(struct pool_link *head)
{
    struct pool_link *first = head->next;

    if (first == head)
        return NULL;
    ring_remove(first);
    return (struct pool_job *)first;
}

/* --- the threads --- */

/* Called with the lock, which it gives up meanwhile.  The loop of an abandoned job may be gone. */
static void do_job(struct pool *pool, enum pool_queue queue)
{
    struct pool_job *job = take_job(&pool->waiting[queue]);
    uint64_t began_us = pace_now_us(), took_us;

    job->is_running = true;
    (void)pthread_mutex_unlock(&pool->lock);
    job->work(job);
    took_us = pace_now_us() - began_us;
    took_us = took_us < LEAD_MAX_US ? took_us + 1 : LEAD_MAX_US;
    (void)pthread_mutex_lock(&pool->lock);
    pool->lead_us += queue == POOL_BEGINNING ? (int64_t)took_us : -(int64_t)took_us;
    job->is_running = false;
    if (job->is_abandoned) {
        (void)pthread_mutex_unlock(&pool->lock);
        job->release(job);
        (void)pthread_mutex_lock(&pool->lock);
        return;
    }
    if (ring_is_empty(&job->loop->done))
        (void)eventfd_write(job->loop->fd, 1);
    ring_push(&job->loop->done, &job->link);
}

static void *run(void *arg)
{
    struct pool *pool = arg;

    (void)pthread_setname_np(pthread_self(), "tls-handshakes");
    (void)pthread_mutex_lock(&pool->lock);
    while (!pool->is_closing) {
        bool can_begin = !ring_is_empty(&pool->waiting[POOL_BEGINNING]);
        bool can_end = !ring_is_empty(&pool->waiting[POOL_ENDING]);

        if (!can_begin || !can_end)
            pool->lead_us = 0;
        if (can_end && pool->lead_us >= 0)
            do_job(pool, POOL_ENDING);
        else if (can_begin)
            do_job(pool, POOL_BEGINNING);
        else
            (void)pthread_cond_wait(&pool->has_work, &pool->lock);
    }
    (void)pthread_mutex_unlock(&pool->lock);
    return NULL;
}

/* Signals are for the daemon's main thread. */
static void add_thread(struct pool *pool)
{
    sigset_t all, before;

    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    if (pthread_create(&pool->threads[pool->threads_count], NULL, run, pool) == 0)
        pool->threads_count++;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
}

/* --- the loops --- */

static struct pool_job *take_done(struct pool_loop *loop)
{
    struct pool_job *job;
    eventfd_t count;

    (void)pthread_mutex_lock(&loop->pool->lock);
    job = take_job(&loop->done);
    if (job == NULL)
        (void)eventfd_read(loop->fd, &count);
    (void)pthread_mutex_unlock(&loop->pool->lock);
    return job;
}

/* done() does not detach a job, so the loop stays. */
static void on_done(evutil_socket_t fd, short what, void *arg)
{
    struct pool_job *job;
    int costly = 0;

    (void)fd;
    (void)what;
    for (int i = 0; i < DONE_PER_TURN && costly < COSTLY_PER_TURN && (job = take_done(arg)) != NULL;
         i++)
        costly += job->done(job);
}

static void loop_free(struct pool_loop *loop)
{
    if (loop->has_done != NULL)
        event_free(loop->has_done);
    if (loop->fd >= 0)
        (void)close(loop->fd);
    free(loop);
}

static struct pool_loop *loop_new(struct pool *pool, struct event_base *base)
{
    struct pool_loop *loop = malloc(sizeof(*loop));

    if (loop == NULL)
        return NULL;
    *loop = (struct pool_loop){
        .pool = pool, .base = base, .fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)};
    ring_init(&loop->done);
    if (loop->fd >= 0)
        loop->has_done = event_new(base, loop->fd, EV_READ | EV_PERSIST, on_done, loop);
    if (loop->has_done == NULL || event_add(loop->has_done, NULL) != 0) {
        loop_free(loop);
        return NULL;
    }
    ring_push(&pool->loops, &loop->link);
    pool->loops_count++;
    return loop;
}

static struct pool_loop *loop_of(struct pool *pool, struct event_base *base)
{
    for (struct pool_link *at = pool->loops.next; at != &pool->loops; at = at->next)
        if (((struct pool_loop *)at)->base == base)
            return (struct pool_loop *)at;
    if (pool->threads_count <= pool->loops_count && pool->threads_count < THREADS_MAX)
        add_thread(pool);
    return pool->threads_count > 0 ? loop_new(pool, base) : NULL;
}

/* --- life --- */

struct pool *pool_new(void)
{
    struct pool *pool = calloc(1, sizeof(*pool));

    if (pool == NULL)
        return NULL;
    (void)pthread_mutex_init(&pool->lock, NULL);
    (void)pthread_cond_init(&pool->has_work, NULL);
    for (int i = 0; i < POOL_QUEUES; i++)
        ring_init(&pool->waiting[i]);
    ring_init(&pool->loops);
    return pool;
}

static void unlock_and_free_if_unused(struct pool *pool)
{
    bool is_unused = pool->is_closed && pool->loops_count == 0;

    (void)pthread_mutex_unlock(&pool->lock);
    if (!is_unused)
        return;
    (void)pthread_cond_destroy(&pool->has_work);
    (void)pthread_mutex_destroy(&pool->lock);
    free(pool);
}

void pool_close(struct pool *pool)
{
    (void)pthread_mutex_lock(&pool->lock);
    pool->is_closing = true;
    (void)pthread_cond_broadcast(&pool->has_work);
    (void)pthread_mutex_unlock(&pool->lock);
    for (size_t i = 0; i < pool->threads_count; i++)
        (void)pthread_join(pool->threads[i], NULL);
    (void)pthread_mutex_lock(&pool->lock);
    pool->is_closed = true;
    unlock_and_free_if_unused(pool);
}

/* --- jobs --- */

bool pool_attach(struct pool *pool, struct event_base *base, struct pool_job *job)
{
    ring_init(&job->link);
    (void)pthread_mutex_lock(&pool->lock);
    job->loop = loop_of(pool, base);
    if (job->loop != NULL)
        job->loop->jobs_count++;
    (void)pthread_mutex_unlock(&pool->lock);
    return job->loop != NULL;
}

void pool_submit(struct pool_job *job, enum pool_queue queue)
{
    struct pool *pool = job->loop->pool;

    (void)pthread_mutex_lock(&pool->lock);
    ring_push(&pool->waiting[queue], &job->link);
    (void)pthread_mutex_unlock(&pool->lock);
    (void)pthread_cond_signal(&pool->has_work);
}

void pool_detach(struct pool_job *job)
{
    struct pool_loop *loop = job->loop;
    struct pool *pool = loop->pool;
    bool is_running;

    (void)pthread_mutex_lock(&pool->lock);
    is_running = job->is_abandoned = job->is_running;
    ring_remove(&job->link);
    if (--loop->jobs_count == 0) {
        ring_remove(&loop->link);
        pool->loops_count--;
        loop_free(loop);
    }
    unlock_and_free_if_unused(pool);
    if (!is_running)
        job->release(job);
}
