#include "pool.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/param.h>
#include <time.h>
#include <unistd.h>

#include "status.h"

enum {
    /* Callers limit their operations, but a job that has timed out is no longer one of them. */
    ABANDONED_MAX = 4096,
    UNTAKEN_BYTES_MAX = 4 << 20,
    DEADLINE_CHECK_US = 500000,
    /* A wake-up costs more than a read from the page cache, so a thread takes jobs for this long.
     * Reads that wait for the disk come in small batches, and so spread over all threads. */
    BATCH_NS = 1000000,
    NS_PER_S = 1000000000
};

struct queue {
    struct job *first, *last;
    size_t count;
};

struct pool {
    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct queue waiting;
    bool is_closing;
    _Atomic uint64_t job_ns; /* a moving average */
    size_t batch_max, started;
    pthread_t threads[];
};

struct port {
    pthread_mutex_t lock;
    pthread_cond_t returned;
    struct queue finished; /* under the lock */
    size_t wakers;         /* under the lock: threads that are about to write to fd */
    int fd;
    atomic_size_t untaken_bytes; /* of the jobs that have worked */

    const struct dkv_host *host;
    struct event *on_staged, *on_finished, *on_deadlines;
    struct queue staged;    /* They go to their pools together, when the loop runs again. */
    struct job *newest;     /* of all that are not released */
    struct dkv_op *expired; /* linked by plugin[0] */
    size_t submitted, abandoned;
    /* A done() may close the port, which the callback that called it then frees. */
    bool is_in_callback, is_closed;
};

static void queue_push(struct queue *queue, struct job *job)
{
    job->next = NULL;
    if (queue->first == NULL)
        queue->first = job;
    else
        queue->last->next = job;
    queue->last = job;
    queue->count++;
}

static struct job *queue_pop(struct queue *queue)
{
    struct job *job = queue->first;

    queue->first = job->next;
    queue->count--;
    return job;
}

/* --- pools --- */

/* Gives jobs of one port, or none if the pool closes. */
static struct queue take_batch(struct pool *pool)
{
    struct queue batch = {0}, *waiting = &pool->waiting;
    uint64_t share = BATCH_NS / (atomic_load(&pool->job_ns) + 1) + 1;
    bool has_more;

    pthread_mutex_lock(&pool->lock);
    while (waiting->first == NULL && !pool->is_closing)
        pthread_cond_wait(&pool->wake, &pool->lock);
    while (waiting->first != NULL && batch.count < MIN(share, pool->batch_max) &&
           (batch.first == NULL || batch.first->port == waiting->first->port))
        queue_push(&batch, queue_pop(waiting));
    has_more = waiting->first != NULL;
    pthread_mutex_unlock(&pool->lock);
    if (has_more)
        pthread_cond_signal(&pool->wake);
    return batch;
}

static void return_batch(struct queue *batch)
{
    struct port *port = batch->first->port;
    bool was_empty;

    pthread_mutex_lock(&port->lock);
    was_empty = port->finished.first == NULL;
    while (batch->first != NULL)
        queue_push(&port->finished, queue_pop(batch));
    if (was_empty) {
        /* The loop may run at once, and would then sleep again on the lock. */
        port->wakers++;
        pthread_mutex_unlock(&port->lock);
        (void)eventfd_write(port->fd, 1);
        pthread_mutex_lock(&port->lock);
        port->wakers--;
    }
    pthread_cond_signal(&port->returned);
    pthread_mutex_unlock(&port->lock);
}

static uint64_t now_ns(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * NS_PER_S + (uint64_t)now.tv_nsec;
}

/* Threads can read large values faster than a loop takes them.  It then submits the job again. */
static int work(struct job *job)
{
    int status;

    if (atomic_load(&job->is_abandoned))
        return DKV_ECANCELED;
    if (atomic_load(&job->port->untaken_bytes) >= UNTAKEN_BYTES_MAX)
        return DKV_PENDING;
    status = job->kind->work(job);
    atomic_fetch_add(&job->port->untaken_bytes, job->bytes);
    return status;
}

static void *run_thread(void *arg)
{
    struct pool *pool = arg;

    for (struct queue batch = take_batch(pool); batch.first != NULL; batch = take_batch(pool)) {
        uint64_t began_ns = now_ns(), job_ns;

        for (struct job *job = batch.first; job != NULL; job = job->next)
            job->status = work(job);
        job_ns = (now_ns() - began_ns) / batch.count;
        atomic_store(&pool->job_ns, (3 * atomic_load(&pool->job_ns) + job_ns) / 4);
        return_batch(&batch);
    }
    return NULL;
}

int pool_open(const char *name, size_t threads, size_t batch_max, struct pool **pool_out,
              struct dkv_error *err)
{
    struct pool *pool = calloc(1, sizeof(*pool) + threads * sizeof(pthread_t));

    if (pool == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    pthread_mutex_init(&pool->lock, NULL);
    pthread_cond_init(&pool->wake, NULL);
    pool->batch_max = batch_max;
    for (; pool->started < threads; pool->started++) {
        int code = pthread_create(&pool->threads[pool->started], NULL, run_thread, pool);

        if (code != 0) {
            pool_close(pool);
            errno = code;
            return status_of_errno("start the thread", name, err);
        }
        (void)pthread_setname_np(pool->threads[pool->started], name);
    }
    *pool_out = pool;
    return DKV_OK;
}

void pool_close(struct pool *pool)
{
    if (pool == NULL)
        return;
    pthread_mutex_lock(&pool->lock);
    pool->is_closing = true;
    pthread_cond_broadcast(&pool->wake);
    pthread_mutex_unlock(&pool->lock);
    for (size_t i = 0; i < pool->started; i++)
        pthread_join(pool->threads[i], NULL);
    pthread_cond_destroy(&pool->wake);
    pthread_mutex_destroy(&pool->lock);
    free(pool);
}

/* --- ports --- */

static int deliver(struct job *job, int status)
{
    return status == DKV_OK && job->kind->deliver != NULL ? job->kind->deliver(job) : status;
}

static int release(struct job *job, int status)
{
    job->kind->release(job);
    return status;
}

static void stage(struct port *port, struct job *job)
{
    if (port->staged.first == NULL)
        event_active(port->on_staged, 0, 0);
    queue_push(&port->staged, job);
}

static void complete(struct port *port, struct job *job, int status)
{
    struct dkv_op *op = job->op;

    if (job->older != NULL)
        job->older->newer = job->newer;
    if (port->newest == job)
        port->newest = job->older;
    else
        job->newer->older = job->older;
    atomic_fetch_sub(&port->untaken_bytes, job->bytes);
    job->kind->release(job);
    if (op != NULL)
        op->done(op, status);
    else
        port->abandoned--;
}

static void complete_expired(struct port *port)
{
    while (port->expired != NULL) {
        struct dkv_op *op = port->expired;

        port->expired = op->plugin[0];
        op->done(op, DKV_EUNAVAIL);
    }
}

static void leave_callback(struct port *port)
{
    port->is_in_callback = false;
    if (port->is_closed)
        free(port);
}

static void watch_deadlines(struct port *port)
{
    if (!evtimer_pending(port->on_deadlines, NULL))
        (void)evtimer_add(port->on_deadlines, &(struct timeval){.tv_usec = DEADLINE_CHECK_US});
}

static void on_staged(evutil_socket_t fd, short what, void *arg)
{
    struct port *port = arg;

    (void)fd;
    (void)what;
    port->submitted += port->staged.count;
    while (port->staged.first != NULL) {
        struct pool *pool = port->staged.first->pool;

        pthread_mutex_lock(&pool->lock);
        while (port->staged.first != NULL && port->staged.first->pool == pool)
            queue_push(&pool->waiting, queue_pop(&port->staged));
        pthread_mutex_unlock(&pool->lock);
        pthread_cond_signal(&pool->wake);
    }
    watch_deadlines(port);
}

static void on_finished(evutil_socket_t fd, short what, void *arg)
{
    struct port *port = arg;
    struct queue finished;
    eventfd_t count;

    (void)what;
    (void)eventfd_read(fd, &count);
    pthread_mutex_lock(&port->lock);
    finished = port->finished;
    port->finished = (struct queue){0};
    pthread_mutex_unlock(&port->lock);
    port->submitted -= finished.count;

    port->is_in_callback = true;
    while (finished.first != NULL && !port->is_closed) {
        struct job *job = queue_pop(&finished);
        int status = job->op != NULL ? deliver(job, job->status) : DKV_ECANCELED;

        if (status == DKV_PENDING)
            stage(port, job);
        else
            complete(port, job, status);
    }
    leave_callback(port);
}

static void on_deadlines(evutil_socket_t fd, short what, void *arg)
{
    struct port *port = arg;
    uint64_t now_ms = port->host->now_ms(port->host->ctx);

    (void)fd;
    (void)what;
    for (struct job *job = port->newest; job != NULL; job = job->older) {
        if (job->op == NULL || job->op->deadline_ms == 0 || job->op->deadline_ms > now_ms)
            continue;
        job->op->plugin[0] = port->expired;
        port->expired = job->op;
        job->op = NULL;
        atomic_store(&job->is_abandoned, true);
        port->abandoned++;
    }
    if (port->newest != NULL)
        watch_deadlines(port);
    port->is_in_callback = true;
    complete_expired(port);
    leave_callback(port);
}

int port_open(struct event_base *base, const struct dkv_host *host, struct port **port_out,
              struct dkv_error *err)
{
    struct port *port;

    *port_out = NULL;
    if (base == NULL)
        return DKV_OK;
    port = calloc(1, sizeof(*port));
    if (port == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    port->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (port->fd < 0) {
        free(port);
        return status_of_errno("create", "an eventfd", err);
    }
    pthread_mutex_init(&port->lock, NULL);
    pthread_cond_init(&port->returned, NULL);
    port->host = host;
    port->on_staged = event_new(base, -1, 0, on_staged, port);
    port->on_finished = event_new(base, port->fd, EV_READ | EV_PERSIST, on_finished, port);
    port->on_deadlines = evtimer_new(base, on_deadlines, port);
    if (port->on_staged == NULL || port->on_finished == NULL || port->on_deadlines == NULL ||
        event_add(port->on_finished, NULL) != 0) {
        port_close(port);
        return error_set(err, DKV_ENOMEM, "out of memory");
    }
    *port_out = port;
    return DKV_OK;
}

static void free_event(struct event *event)
{
    if (event != NULL)
        event_free(event);
}

void port_close(struct port *port)
{
    if (port == NULL)
        return;
    port->is_closed = true;
    for (struct job *job = port->newest; job != NULL; job = job->older)
        atomic_store(&job->is_abandoned, true);
    pthread_mutex_lock(&port->lock);
    while (port->finished.count < port->submitted || port->wakers != 0)
        pthread_cond_wait(&port->returned, &port->lock);
    pthread_mutex_unlock(&port->lock);
    complete_expired(port);
    while (port->newest != NULL)
        complete(port, port->newest, DKV_ECANCELED);

    free_event(port->on_staged);
    free_event(port->on_finished);
    free_event(port->on_deadlines);
    (void)close(port->fd);
    pthread_cond_destroy(&port->returned);
    pthread_mutex_destroy(&port->lock);
    if (!port->is_in_callback)
        free(port);
}

bool port_has_staged(const struct port *port)
{
    return port != NULL && port->staged.first != NULL;
}

static int run_here(struct job *job)
{
    int status;

    do
        status = deliver(job, job->kind->work(job));
    while (status == DKV_PENDING);
    return release(job, status);
}

int port_run(struct port *port, struct job *job)
{
    if (port == NULL || job->op->done == NULL)
        return run_here(job);
    if (port->is_closed)
        return release(job, DKV_ECANCELED);
    if (port->abandoned >= ABANDONED_MAX)
        return release(job, DKV_EUNAVAIL);
    job->port = port;
    job->older = port->newest;
    if (port->newest != NULL)
        port->newest->newer = job;
    port->newest = job;
    stage(port, job);
    return DKV_PENDING;
}
