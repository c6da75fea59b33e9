#include "base/thread.h"

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "base/assert.h"
#include "base/error.h"

static void *thread_main(void *arg)
{
    struct thread *t = arg;
    int status = DKV_OK;

    t->id = pthread_self(); /* before anything here asks thread_is_current */
    (void)pthread_setname_np(t->id, t->name);
    if (t->begin != NULL)
        status = t->begin(t->ctx, t->begin_err);
    t->begin_status = status;
    (void)sem_post(&t->begun);
    if (status == DKV_OK)
        t->run(t->ctx);
    return NULL;
}

/* A blocked fault signal would kill without the handlers of sanitizers and crash reporters. */
static void signals_for_threads(sigset_t *set)
{
    sigfillset(set);
    sigdelset(set, SIGSEGV);
    sigdelset(set, SIGBUS);
    sigdelset(set, SIGFPE);
    sigdelset(set, SIGILL);
    sigdelset(set, SIGTRAP);
    sigdelset(set, SIGABRT);
    sigdelset(set, SIGSYS);
}

static int create_blocked(struct thread *t)
{
    sigset_t blocked, before;
    pthread_t id;
    int error;

    signals_for_threads(&blocked);
    pthread_sigmask(SIG_SETMASK, &blocked, &before);
    error = pthread_create(&id, NULL, thread_main, t);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    return error;
}

void thread_raise_default_stack(void)
{
    pthread_attr_t attr;
    size_t bytes = 0;

    if (pthread_attr_init(&attr) != 0)
        return;
    if (pthread_attr_getstacksize(&attr, &bytes) == 0 && bytes < THREAD_STACK_BYTES &&
        pthread_attr_setstacksize(&attr, THREAD_STACK_BYTES) == 0)
        (void)pthread_setattr_default_np(&attr);
    (void)pthread_attr_destroy(&attr);
}

int thread_start(struct thread *t, const char *name, int (*begin)(void *ctx, struct dkv_error *err),
                 void (*run)(void *ctx), void *ctx, struct dkv_error *err)
{
    int error;

    *t = (struct thread){.begin = begin, .run = run, .ctx = ctx, .begin_err = err};
    snprintf(t->name, sizeof(t->name), "%s", name);
    atomic_init(&t->stop_requested, false);
    (void)sem_init(&t->begun, 0, 0);
    error = create_blocked(t);
    if (error != 0) {
        (void)sem_destroy(&t->begun);
        return dkv_error_set(err, status_from_errno(error), "start thread %s: %s", name,
                             strerror(error));
    }
    while (sem_wait(&t->begun) != 0)
        dkv_assert(errno == EINTR);
    if (t->begin_status != DKV_OK)
        thread_join(t);
    return t->begin_status;
}

void thread_request_stop(struct thread *t)
{
    atomic_store_explicit(&t->stop_requested, true, memory_order_release);
}

bool thread_should_stop(const struct thread *t)
{
    return atomic_load_explicit(&t->stop_requested, memory_order_acquire);
}

void thread_join(struct thread *t)
{
    int error;

    dkv_assert(!thread_is_current(t));
    error = pthread_join(t->id, NULL);
    dkv_assert(error == 0);
    (void)sem_destroy(&t->begun);
}

bool thread_is_current(const struct thread *t)
{
    return pthread_equal(pthread_self(), t->id) != 0;
}

void thread_cond_init(pthread_cond_t *cond)
{
    pthread_condattr_t attr;

    pthread_condattr_init(&attr);
    pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
    pthread_cond_init(cond, &attr);
    pthread_condattr_destroy(&attr);
}

struct timespec thread_deadline(clockid_t which, unsigned timeout_ms)
{
    struct timespec ts;

    clock_gettime(which, &ts);
    ts.tv_sec += (time_t)(timeout_ms / 1000);
    ts.tv_nsec += (long)(timeout_ms % 1000) * 1000000;
    if (ts.tv_nsec >= 1000000000) {
        ts.tv_sec++;
        ts.tv_nsec -= 1000000000;
    }
    return ts;
}
