/* Named threads that never see a signal.
 *
 * Signals are for the main thread, which reads them with libevent; a thread starts with all of them
 * blocked except those that a fault raises.  The owner starts, asks to stop, wakes (by the thread's
 * mailbox or eventfd, which this module knows nothing of) and joins. */
#ifndef BASE_THREAD_H
#define BASE_THREAD_H

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdbool.h>

#include "dkv/types.h"

struct thread {
    pthread_t id;
    char name[16]; /* cut at the 15 characters that the kernel keeps */
    int (*begin)(void *ctx, struct dkv_error *err);
    void (*run)(void *ctx);
    void *ctx;
    struct dkv_error *begin_err;
    int begin_status;
    sem_t begun; /* posted when begin_status is set */
    atomic_bool stop_requested;
};

enum { THREAD_STACK_BYTES = 2 << 20 };

/* Gives every later thread of the process, also those of plugins and libraries, a stack of at least
 * THREAD_STACK_BYTES.  musl's default is only 128 KiB. */
void thread_raise_default_stack(void);

/* Returns once begin (NULL: nothing to prepare) has run on the new thread.  When begin fails the
 * thread is gone and its error is returned; otherwise run goes on until it returns, and the owner
 * must call thread_join.  The struct must not move. */
int thread_start(struct thread *t, const char *name, int (*begin)(void *ctx, struct dkv_error *err),
                 void (*run)(void *ctx), void *ctx, struct dkv_error *err);

void thread_request_stop(struct thread *t); /* any thread; run() looks at it when it is woken */
bool thread_should_stop(const struct thread *t);
void thread_join(struct thread *t);             /* not from the thread itself */
bool thread_is_current(const struct thread *t); /* for asserts */

void thread_cond_init(pthread_cond_t *cond); /* Its deadlines are on CLOCK_MONOTONIC. */
struct timespec thread_deadline(clockid_t which, unsigned timeout_ms);

#endif
