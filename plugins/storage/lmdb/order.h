/* The key order of a generation, so that a scan need not look at every uncommitted write.
 *
 * Entries are sorted into runs as they arrive.  A run is immutable and lives in the generation's
 * arena, so the runs that were noted under the gate can be read without a lock.  Only the entries
 * after the newest run are unsorted. */
#ifndef LMDB_ORDER_H
#define LMDB_ORDER_H

#include "overlay.h"

struct change {
    uint64_t digit; /* scratch of changes_sort */
    const struct entry *entry;
};

/* Sorts by key, and is stable.  False: out of memory. */
bool changes_sort(struct change *changes, size_t count);

/* Of the entries after the older run, the newest of each key, in key order. */
struct run {
    const struct run *older;
    const struct entry *newest; /* that it covers */
    size_t through;             /* how many entries it covers together with the older runs */
    size_t count;
    const struct entry *entries[];
};

/* The runs that the generation has once its staged entries are published.  Without memory they are
 * those that it has now, which only makes scans slower. */
const struct run *runs_extend(struct generation *generation, struct chunk_pool *pool);

/* The position of the first entry whose key is not less. */
size_t run_seek(const struct run *run, struct dkv_slice key);

#endif
