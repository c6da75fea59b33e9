/* How near a node is to its memory limit, and which of its threads waits for memory.
 *
 * Each thread has limits of its own, and each of those admits one request of the largest size.  So
 * the threads also count their long work here, and wait for each other when memory runs out.
 *
 * A struct pressure is for any thread, and a struct pressure_thread for one.  Nothing here blocks,
 * fails or reads a clock. */
#ifndef OVERLOAD_PRESSURE_H
#define OVERLOAD_PRESSURE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

/* Work waits only for work of its own kind, so that a stalled reader stops no writer. */
enum pressure_work {
    WORK_HTTP_BODIES,
    WORK_REST_RESPONSES,
    WORK_GRPC_REQUESTS,
    WORK_ETCD_RESPONSES,
    WORK_READS,
    WORK_REPLAYS,
    WORK_OVERFLOWS, /* chunked bodies that are read beyond their pool */
    WORK_KINDS
};

/* The kinds before this one are counted in bytes, and the others in operations. */
#define WORK_KINDS_IN_BYTES WORK_READS

/* It starts zeroed, which means that memory is not limited. */
struct pressure {
    uint64_t limit_bytes; /* set before the threads start */

    /* Only pressure_sample writes these. */
    _Atomic uint64_t used_bytes, contested_until_us;
    atomic_bool is_contested;

    /* Any thread writes these. */
    _Atomic uint64_t sample_due_us;
    atomic_bool was_lacking; /* since the last sample */
    _Atomic uint64_t in_flight[WORK_KINDS];
    const struct pressure_thread *_Atomic claims[WORK_KINDS]; /* the thread that goes next */
};

/* It starts zeroed, apart from `node`. */
struct pressure_thread {
    struct pressure *node;
    uint64_t in_flight[WORK_KINDS];
    bool is_waiting[WORK_KINDS]; /* since the last retry */
};

/* True for one caller every 10 ms, which must then call pressure_sample. */
bool pressure_take_sample_due(struct pressure *pressure, uint64_t now_us);
/* `used_bytes` is the anonymous memory of the process. */
void pressure_sample(struct pressure *pressure, uint64_t used_bytes, uint64_t now_us);

/* Whether caches should give their memory back. */
bool pressure_is_short(const struct pressure *pressure);
/* Whether a request has lately waited for memory that other requests hold.  Otherwise data may fill
 * the memory, and work that waited for spare bytes would wait for ever. */
bool pressure_is_contested(const struct pressure *pressure);
/* What is free beyond the reserve.  UINT64_MAX without a limit. */
uint64_t pressure_spare_bytes(const struct pressure *pressure);

/* Counts work that begins, or with a negative amount work that ends. */
void pressure_add(struct pressure_thread *thread, enum pressure_work work, int64_t amount);
/* Notes that a request lacks memory which other requests hold. */
void pressure_contest(struct pressure *pressure);
/* Whether another thread goes first with this kind of work. */
bool pressure_is_claimed(const struct pressure_thread *thread, enum pressure_work work);
/* The thread waits with this kind of work.  Unless it has most of what is in flight, it claims to
 * go next. */
void pressure_wait(struct pressure_thread *thread, enum pressure_work work);
/* The thread goes on with this kind of work. */
void pressure_release_claim(struct pressure_thread *thread, enum pressure_work work);
/* For work that runs one at a time on the whole node.  False: the thread waits. */
bool pressure_may_run_alone(struct pressure_thread *thread, enum pressure_work work);

/* Other threads free memory without a notice.  So while this is true at the end of an iteration,
 * the thread must soon call pressure_begin_retry, and then try all its waiting work again. */
bool pressure_must_retry(const struct pressure_thread *thread);
void pressure_begin_retry(struct pressure_thread *thread);
/* Gives up the claims of a thread that ends. */
void pressure_leave(struct pressure_thread *thread);

#endif
