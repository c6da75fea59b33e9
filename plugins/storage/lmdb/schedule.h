/* When the current generation is committed. Call with store->lock held. */
#ifndef LMDB_SCHEDULE_H
#define LMDB_SCHEDULE_H

#include "store.h"

/* On the committer's clock; 0: at once. The generation must have a mutation. */
uint64_t schedule_due_ms(const struct lmdb_store *store);
/* Whether the next commit can take so many more mutations.  It always takes one batch. */
bool schedule_admits(const struct lmdb_store *store, size_t count);
/* Whether so many keys may copy all the pages that one commit should.  A restore needs no lock. */
bool schedule_fills_commit(const struct lmdb_store *store, size_t keys);

#endif
