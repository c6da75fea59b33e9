/* Finds an entry by its key, with one look into the table and one at the entry.
 *
 * Extendible hashing: the top bits of a key's hash choose a segment in the directory, the lowest bits a
 * slot in the segment, from where on the next free one is taken.  A full segment is split alone, about 800
 * entries at a time, so growth never stops the writer for long.  A segment holds one contiguous range of
 * hashes, also after later splits, and a walk needs no other position than a hash.
 *
 * The table does not lock, and does not own the entries. */
#ifndef MEMORY_HASH_H
#define MEMORY_HASH_H

#include "arena.h"
#include "entry.h"

struct segment;

struct hash {
    struct arena *arena;        /* for the segments; borrowed */
    struct segment **directory; /* 2^depth */
    unsigned depth;
    struct segment **other; /* a larger one that waits for its use, or the one before */
    unsigned other_depth;
    uint64_t secret[2];
    size_t count;
};

bool hash_init(struct hash *hash, struct arena *arena); /* false: no memory */
/* The segments go with their arena. */
void hash_end(struct hash *hash);

uint64_t hash_of(const struct hash *hash, struct dkv_slice key);
/* Has the memory brought that a call with this hash will look at. */
void hash_prefetch(const struct hash *hash, uint64_t of_key);

/* NULL: absent.  May give a tombstone. */
struct entry *hash_find(const struct hash *hash, uint64_t of_key, struct dkv_slice key);
/* Before up to `count` calls of hash_set(), while others may read; false: no memory.  Nobody reads any
 * more when hash_use_reserved() is called, which comes before the first hash_set().  The arena must have
 * hash_slabs() free slabs then. */
bool hash_reserve(struct hash *hash, size_t count);
void hash_use_reserved(struct hash *hash);
size_t hash_slabs(size_t count);
/* Returns the entry that had the place; NULL: the key is new. */
struct entry *hash_set(struct hash *hash, uint64_t of_key, struct entry *entry);
/* The key must be there. */
void hash_remove(struct hash *hash, uint64_t of_key, const struct entry *entry);

/* Calls visit for the entries of one segment, up to HASH_SEGMENT_MAX, those from *position on, which begins
 * at 0 and moves on.  False: that was the end.  An entry that is there all the time is visited once,
 * whatever changes between the calls. */
enum { HASH_SEGMENT_MAX = 818 };
bool hash_walk(const struct hash *hash, uint64_t *position,
               void (*visit)(void *ctx, struct entry *entry), void *ctx);

#endif
