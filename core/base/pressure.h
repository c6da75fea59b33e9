/* Each thread has its own limits, which always admit one request of the largest size.  While memory
 * is short, the threads take turns with large work instead.  For any thread. */
#ifndef BASE_PRESSURE_H
#define BASE_PRESSURE_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stdint.h>

extern atomic_bool mem_is_short;
extern _Thread_local bool mem_is_awaited;       /* Set it, and this thread soon tries again. */
extern _Atomic uint64_t mem_contested_until_us; /* Many clients queue for short memory. */
extern _Atomic uint64_t mem_spare_bytes;        /* Else UINT64_MAX, as no wait would help. */
extern _Atomic uint64_t pool_totals[]; /* Bytes of each pool_kind in flight in all threads. */

struct mem_turn {
    atomic_size_t in_progress; /* in all threads */
    const void *_Atomic next;  /* The waiter clears its claim before each new attempt. */
};

/* False: the waiter may begin.  Otherwise it claims the next turn, and its thread tries again. */
bool mem_await_turn(struct mem_turn *turn, const void *waiter);

#endif
