/* Overload control: what the threads of a node share, and what each of them has.
 *
 * docs/internals/decisions/0080-overload.md has the rules.  decision.h decides, pool.h counts,
 * pressure.h knows the state of memory, and warning.h tells the operator.  Nothing here fails. */
#ifndef OVERLOAD_OVERLOAD_H
#define OVERLOAD_OVERLOAD_H

#include "overload/pressure.h"

struct overload;

/* It belongs to one thread that serves clients, and outlives that thread's holders. */
struct overload_thread {
    struct overload *node;
    struct pressure_thread pressure;
};

/* A limit of 0 is none. */
struct overload *overload_new(uint64_t memory_limit_bytes);
/* No holder may be left.  It accepts a pointer to NULL. */
void overload_free(struct overload **overload);
struct pressure *overload_pressure(struct overload *overload);

void overload_thread_init(struct overload_thread *thread, struct overload *overload);
void overload_thread_fini(struct overload_thread *thread);

#endif
