/* The users' keys as consecutive blocks, each with the number of its keys or with none.
 *
 * It is a cache: scans supply the counts, and changes keep them right.  Its memory has a limit, at
 * which the blocks get longer.  One thread at a time uses it. */
#ifndef HISTORY_COUNTS_BLOCKS_H
#define HISTORY_COUNTS_BLOCKS_H

#include "base/array.h"
#include "kv/changes.h"

enum { BLOCK_KEYS_MIN = 250, BLOCKS_MAX = 16384, BLOCKS_KEY_BYTES_MAX = 1 << 20 };

/* first <= key < end.  An empty end is no bound. */
struct key_interval {
    struct dkv_slice first, end;
};

struct key_count {
    uint64_t keys;
    /* The highest revision among them. */
    uint64_t newest;
    /* None of them has changed after this revision. */
    uint64_t since;
};

/* Zero-initialised, it has no counts. */
struct blocks {
    ARRAY(struct block) array;
    /* Of the blocks' first keys. */
    size_t key_bytes;
    /* The last merge left so many blocks, and had to double their length so often. */
    size_t merged_len;
    unsigned doublings;
};

void blocks_fini(struct blocks *blocks);
size_t blocks_len(const struct blocks *blocks);
/* How many keys a new block should have. */
uint64_t blocks_target_keys(const struct blocks *blocks);
/* Follows those of the changes (kv/changes.h) that come after a revision. */
void blocks_apply(struct blocks *blocks, const struct blob *changes, uint64_t after);

/* --- looking up --- */

struct blocks_query {
    struct key_interval keys;
    /* Without this, `newest` may be too high. */
    bool needs_newest;
    /* Blocks with a key of a later revision are of no use. */
    uint64_t revision_max;
    /* Nor are those that may have lost a key after it. */
    bool excludes_deletes;
};

/* The beginning of an interval. */
struct blocks_part {
    /* Borrowed from the query, or until the blocks change. */
    struct dkv_slice end;
    /* Otherwise it must be scanned, and count.keys is an upper bound. */
    bool is_counted;
    struct key_count count;
};

struct blocks_part blocks_first_part(const struct blocks *blocks, const struct blocks_query *query);

/* --- adding the result of a scan, which is collected in blocks of its own --- */

/* Appends an empty block.  Its count is borrowed until the next call. */
struct key_count *blocks_append(struct blocks *scanned, struct dkv_slice first, uint64_t revision);
/* Ends the last block. */
void blocks_seal(struct blocks *scanned, struct dkv_slice end);
/* Both must have followed the same changes.  It keeps only what is of use. */
void blocks_insert(struct blocks *blocks, const struct blocks *scanned);

#endif
