/* The key order of a generation, so that a scan need not look at every uncommitted write.
 *
 * Entries are sorted into runs as they arrive.  A run is immutable and lives in the generation's
 * arena, so the runs that were noted under the gate can be read without a lock.  Only the entries
 * after the newest run are unsorted.
 *
 * A generation may live for a minute, and its runs would pile up.  So the committer merges all
 * entries into a base run from time to time, and scans skip the runs which that covers. */
#ifndef LMDB_ORDER_H
#define LMDB_ORDER_H

#include "overlay.h"

struct change {
    union {
        uint64_t digit; /* scratch of changes_sort */
        /* preflight_changes sets these. */
        struct {
            uint32_t leaf_bytes; /* an estimate of the leaves that it adds to the commit */
            bool is_past_end;    /* Its key is greater than all in the tree. */
        };
    };
    const struct entry *entry;
};

/* Sorts by key, and is stable.  False: out of memory. */
bool changes_sort(struct change *changes, size_t count);

/* Of the entries after the older run, the newest of each key, in key order. */
struct run {
    const struct run *older;
    size_t through; /* how many entries it covers together with the older runs */
    size_t count;
    atomic_uint refs; /* of a base run, which is on the heap */
    const struct entry *entries[];
};

/* The runs that the generation has once its staged entries are published.  Without memory they are
 * those that it has now, which only makes scans slower. */
const struct run *runs_extend(struct generation *generation, struct chunk_pool *pool);

static inline size_t run_through(const struct run *run)
{
    return run != NULL ? run->through : 0;
}

/* Gives the base run of a generation's first `count` entries, which end with `newest`.  `old` covers
 * fewer of them, or is NULL.  It needs no lock.  NULL: out of memory. */
struct run *base_new(const struct run *old, const struct entry *newest, size_t count);
struct run *base_ref(struct run *base); /* Both allow NULL. */
void base_unref(struct run *base);

/* The position of the first entry whose key is not less. */
size_t run_seek(const struct run *run, struct dkv_slice key);

#endif
