#include "node/storage/read_pool.h"

#include <event2/event.h>
#include <semaphore.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/mailbox.h"
#include "base/mem.h"
#include "base/thread.h"

enum { THREADS = 4 };
/* The results that a queue's loop has not taken yet: usually, and while memory is short. */
enum { UNTAKEN_BYTES_MAX = 4 << 20, UNTAKEN_BYTES_MAX_IF_SHORT = 256 << 10 };

struct read_thread {
    struct read_pool *pool;
    struct thread thread;
    struct event_base *base;
    struct dkv_reader *reader;
};

struct read_pool {
    struct dkv_store *store;
    const struct pressure *pressure;
    sem_t has_work;        /* Unlike a condition, it never blocks the thread that posts it. */
    atomic_bool is_posted; /* One post serves all jobs that come before a thread has woken. */
    pthread_mutex_t lock;  /* guards all below; a loop takes it only to open and close its queue */
    pthread_cond_t job_ended;
    struct list queues; /* The one that was served last is at the end. */
    bool is_stopping;
    struct read_thread threads[THREADS];
    size_t thread_count;
};

struct read_queue {
    struct read_pool *pool;
    struct mailbox finished;
    struct event *finished_event;
    _Atomic(struct list *) submitted; /* a stack through ->next, which the threads take whole */
    atomic_size_t untaken_bytes;

    /* Under the pool's lock. */
    struct list link;
    struct list waiting;
    size_t running;
};

/* --- the threads --- */

static void wake_thread(struct read_pool *pool)
{
    if (!atomic_exchange(&pool->is_posted, true))
        (void)sem_post(&pool->has_work);
}

static void wait_for_work(struct read_pool *pool)
{
    pthread_mutex_unlock(&pool->lock);
    if (sem_wait(&pool->has_work) == 0)
        atomic_store(&pool->is_posted, false);
    pthread_mutex_lock(&pool->lock);
}

static void take_submitted(struct read_queue *queue)
{
    struct list *node = atomic_exchange(&queue->submitted, NULL);
    struct list jobs;

    list_init(&jobs);
    while (node != NULL) {
        struct list *older = node->next;

        list_push_front(&jobs, node);
        node = older;
    }
    list_splice(&queue->waiting, &jobs);
}

static bool may_read_more(const struct read_queue *queue)
{
    const struct pressure *pressure = queue->pool->pressure;

    return queue->untaken_bytes <
           (pressure_is_short(pressure) ? UNTAKEN_BYTES_MAX_IF_SHORT : UNTAKEN_BYTES_MAX);
}

static struct read_queue *next_queue(const struct read_pool *pool)
{
    FOR_EACH (read_queue, queue, &pool->queues, link) {
        take_submitted(queue);
        if (!list_is_empty(&queue->waiting) && may_read_more(queue))
            return queue;
    }
    return NULL;
}

static void serve(const struct read_thread *t, struct read_queue *queue)
{
    struct read_pool *pool = t->pool;
    struct read_job *job = container_of(list_pop(&queue->waiting), struct read_job, link);
    bool has_more = next_queue(pool) != NULL;

    list_remove(&queue->link);
    list_push(&pool->queues, &queue->link);
    queue->running++;
    pthread_mutex_unlock(&pool->lock);
    if (has_more)
        wake_thread(pool);
    job->work(job, t->reader, t->base);
    atomic_fetch_add(&queue->untaken_bytes, job->bytes);
    mailbox_post(&queue->finished, &job->link);
    pthread_mutex_lock(&pool->lock);
    queue->running--;
    pthread_cond_broadcast(&pool->job_ended);
}

static int begin_thread(void *ctx, struct dkv_error *err)
{
    struct read_thread *t = ctx;
    struct dkv_store *store = t->pool->store;
    int status;

    t->base = event_base_new();
    if (t->base == NULL)
        return dkv_error_set(err, DKV_ENOMEM, "no event loop can be created");
    status = store->ops->reader_open(store, t->base, &t->reader, err);
    if (status != DKV_OK)
        event_base_free(t->base);
    return status;
}

static void run_thread(void *ctx)
{
    const struct read_thread *t = ctx;
    struct read_pool *pool = t->pool;

    pthread_mutex_lock(&pool->lock);
    while (!pool->is_stopping) {
        struct read_queue *queue = next_queue(pool);

        if (queue != NULL)
            serve(t, queue);
        else
            wait_for_work(pool);
    }
    pthread_mutex_unlock(&pool->lock);
    wake_thread(pool); /* The next one has to stop too. */
    pool->store->ops->reader_close(t->reader);
    event_base_free(t->base);
}

/* One thread is enough to keep the loops free. */
static int start_threads(struct read_pool *pool, struct dkv_error *err)
{
    for (; pool->thread_count < THREADS; pool->thread_count++) {
        struct read_thread *t = &pool->threads[pool->thread_count];
        int status;

        t->pool = pool;
        status = thread_start(&t->thread, "dkv-read", begin_thread, run_thread, t, err);
        if (status != DKV_OK)
            return pool->thread_count > 0 ? DKV_OK : status;
    }
    return DKV_OK;
}

struct read_pool *read_pool_new(struct dkv_store *store, const struct pressure *pressure)
{
    struct read_pool *pool = xcalloc(1, sizeof(*pool));

    pool->store = store;
    pool->pressure = pressure;
    (void)pthread_mutex_init(&pool->lock, NULL);
    (void)sem_init(&pool->has_work, 0, 0);
    (void)pthread_cond_init(&pool->job_ended, NULL);
    list_init(&pool->queues);
    return pool;
}

void read_pool_free(struct read_pool *pool)
{
    pthread_mutex_lock(&pool->lock);
    dkv_assert(list_is_empty(&pool->queues));
    pool->is_stopping = true;
    pthread_mutex_unlock(&pool->lock);
    wake_thread(pool);
    for (size_t i = 0; i < pool->thread_count; i++)
        thread_join(&pool->threads[i].thread);
    (void)pthread_cond_destroy(&pool->job_ended);
    (void)sem_destroy(&pool->has_work);
    (void)pthread_mutex_destroy(&pool->lock);
    free(pool);
}

/* --- a queue --- */

static void end_jobs(struct list *jobs, bool is_canceled)
{
    struct list *node;

    while ((node = list_pop(jobs)) != NULL) {
        struct read_job *job = container_of(node, struct read_job, link);

        job->done(job, is_canceled);
    }
}

static void on_finished(evutil_socket_t fd, short what, void *arg)
{
    struct read_queue *queue = arg;
    struct list jobs;

    (void)fd;
    (void)what;
    list_init(&jobs);
    (void)mailbox_drain(&queue->finished, &jobs);
    end_jobs(&jobs, false);
    if (atomic_exchange(&queue->untaken_bytes, 0) >= UNTAKEN_BYTES_MAX_IF_SHORT)
        wake_thread(queue->pool);
    mailbox_rearm(&queue->finished);
}

int read_queue_open(struct read_pool *pool, struct event_base *base, struct read_queue **queue_out,
                    struct dkv_error *err)
{
    struct read_queue *queue = xcalloc(1, sizeof(*queue));
    int status;

    queue->pool = pool;
    list_init(&queue->waiting);
    pthread_mutex_lock(&pool->lock);
    status = start_threads(pool, err);
    if (status == DKV_OK)
        status = mailbox_open(&queue->finished, err);
    if (status == DKV_OK)
        list_push(&pool->queues, &queue->link);
    pthread_mutex_unlock(&pool->lock);
    if (status != DKV_OK) {
        free(queue);
        return status;
    }
    queue->finished_event =
        event_new(base, mailbox_fd(&queue->finished), EV_READ | EV_PERSIST, on_finished, queue);
    dkv_assert(queue->finished_event != NULL);
    (void)event_add(queue->finished_event, NULL);
    *queue_out = queue;
    return DKV_OK;
}

void read_queue_submit(struct read_queue *queue, struct read_job *job)
{
    struct list *newest = atomic_load(&queue->submitted);

    do
        job->link.next = newest;
    while (!atomic_compare_exchange_weak(&queue->submitted, &newest, &job->link));
    wake_thread(queue->pool);
}

void read_queue_close(struct read_queue *queue)
{
    struct read_pool *pool = queue->pool;

    pthread_mutex_lock(&pool->lock);
    list_remove(&queue->link);
    while (queue->running > 0)
        pthread_cond_wait(&pool->job_ended, &pool->lock);
    pthread_mutex_unlock(&pool->lock);
    take_submitted(queue);
    (void)mailbox_drain(&queue->finished, &queue->waiting);
    end_jobs(&queue->waiting, true);
    event_free(queue->finished_event);
    mailbox_close(&queue->finished);
    free(queue);
}
