/* How much work a task may do before it yields to the event loop.  It belongs to one thread.
 *
 * Work is counted and not timed, so pure code can use it and tests are deterministic.  The unit is
 * one byte copied, which takes about a nanosecond. */
#ifndef BASE_BUDGET_H
#define BASE_BUDGET_H

#include <stdbool.h>
#include <stddef.h>

enum {
    BUDGET_STEP = 2 << 20,
    BUDGET_KEY = 512, /* to look up, allocate or encode a record, besides its bytes */
    BUDGET_VISIT = 64 /* to pass a record in memory and compare its key */
};

struct budget {
    size_t spent;
};

static inline void budget_spend(struct budget *budget, size_t work)
{
    budget->spent += work;
}

static inline bool budget_is_spent(const struct budget *budget)
{
    return budget->spent >= BUDGET_STEP;
}

#endif
