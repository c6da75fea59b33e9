/* When the current generation is committed. Call with store->lock held. */
#ifndef LMDB_SCHEDULE_H
#define LMDB_SCHEDULE_H

#include "store.h"

/* On the committer's clock; 0: at once. The generation must have a mutation. */
uint64_t schedule_due_ms(const struct lmdb_store *store);
/* When the commit under way may take its next step, after one that did this part of its work. */
uint64_t schedule_step_ms(const struct lmdb_store *store, uint64_t began_ms, uint64_t part,
                          uint64_t whole);

#endif
