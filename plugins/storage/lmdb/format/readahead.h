/* Decides what is read from the disk beside a page that is not in the page cache.
 *
 * The kernel reads up to megabytes around each fault. That soon has a small file in memory, but in a
 * large one it saturates the disk and evicts what is in use. There it is turned off, and cursors
 * announce the pages that they are about to read. These are only hints, so nothing is verified. */
#ifndef LMDB_READAHEAD_H
#define LMDB_READAHEAD_H

#include "storage/lmdb/env.h"

/* A cursor announces so much of each value, since a scan of keys does not need the rest. */
enum { READAHEAD_HEAD_BYTES = 16 << 10 };

/* Follows the size of the file. Only the writer calls it. */
void readahead_update(struct env *env);
/* The same for a smaller file, because a low overlay_max means that the page cache is small too. */
void readahead_fit(struct env *env, uint64_t overlay_max);

static inline bool readahead_is_manual(const struct env *env)
{
    return atomic_load_explicit(&env->is_large, memory_order_relaxed);
}

/* Whether the calling thread has read from the disk lately. Otherwise its next pages are probably
 * cached too, and announcing them would only cost a system call each. */
bool readahead_is_cold(void);

void readahead_extent(const struct env *env, struct extent extent);

/* Puts zeros into the page cache where a commit with so many bytes of leaves will append to the file,
 * which grows within the space that is reserved for it. Large values do not count, because they are
 * written faster to large folios. Only the writer calls it. */
void readahead_new_pages(const struct env *env, uint64_t leaf_bytes);

/* Announces the children of a branch, or the values of a leaf, for the nodes in [from, to). */
void readahead_nodes(const struct env *env, const struct page *page, uint32_t from, uint32_t to);

#endif
