/* A read-write lock whose writer cannot be starved by overlapping readers.  POSIX does not promise
 * that, and musl has no attribute for it.  A reader must not take the lock twice. */
#ifndef MEMORY_RWLOCK_H
#define MEMORY_RWLOCK_H

#include <pthread.h>
#include <stdatomic.h>
#include <stdbool.h>

struct rwlock {
    pthread_rwlock_t inner;
    pthread_mutex_t turnstile; /* A waiting writer holds it, and new readers queue on it. */
    atomic_bool writer_waits;  /* Readers skip the turnstile while this is false. */
};

static inline void rwlock_init(struct rwlock *lock)
{
    (void)pthread_rwlock_init(&lock->inner, NULL);
    (void)pthread_mutex_init(&lock->turnstile, NULL);
    atomic_init(&lock->writer_waits, false);
}

static inline void rwlock_destroy(struct rwlock *lock)
{
    (void)pthread_mutex_destroy(&lock->turnstile);
    (void)pthread_rwlock_destroy(&lock->inner);
}

static inline void rwlock_read(struct rwlock *lock)
{
    if (atomic_load_explicit(&lock->writer_waits, memory_order_relaxed)) {
        (void)pthread_mutex_lock(&lock->turnstile);
        (void)pthread_mutex_unlock(&lock->turnstile);
    }
    (void)pthread_rwlock_rdlock(&lock->inner);
}

static inline void rwlock_write(struct rwlock *lock)
{
    if (pthread_rwlock_trywrlock(&lock->inner) == 0)
        return;
    (void)pthread_mutex_lock(&lock->turnstile);
    atomic_store(&lock->writer_waits, true);
    (void)pthread_rwlock_wrlock(&lock->inner);
    atomic_store(&lock->writer_waits, false);
    (void)pthread_mutex_unlock(&lock->turnstile);
}

static inline void rwlock_unlock(struct rwlock *lock)
{
    (void)pthread_rwlock_unlock(&lock->inner);
}

#endif
