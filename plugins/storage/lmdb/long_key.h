/* Keys beyond LMDB's limit of 511 bytes.  They form a trie in a database of their own, which the
 * first of them creates.  A key is cut into segments, and each edge of the trie is one row:
 *
 *   be64 node | the key's last segment       the key's value
 *   be64 node | a whole segment | u8 0       a link: u64 child | u64 number of the child's rows
 *
 * The root is node 0.  The rows of a node are adjacent and in the order of their keys, so a
 * depth-first walk gives byte order.  A lookup takes one search for each segment, however many keys
 * share it.  No node is empty.
 *
 * Functions that return bool give false for damage.  The caller holds a guard and a loaded view. */
#ifndef LMDB_LONG_KEY_H
#define LMDB_LONG_KEY_H

#include "format/cursor.h"
#include "write.h"

enum {
    SEGMENT_BYTES = NODE_KEY_MAX - sizeof(uint64_t) - 1,
    SEGMENTS_MAX = (ENV_KEY_MAX + SEGMENT_BYTES - 1) / SEGMENT_BYTES
};

struct link {
    uint64_t child, rows;
};

static inline bool key_is_long(struct dkv_slice key)
{
    return key.len > NODE_KEY_MAX;
}

static inline bool edge_is_link(struct dkv_slice edge)
{
    return edge.len == NODE_KEY_MAX;
}

/* long_read.c */

/* The key of the row that leads from a node at this depth towards `key`. */
struct dkv_slice edge_make(uint8_t to[NODE_KEY_MAX], uint64_t node, struct dkv_slice key,
                           unsigned depth);
/* Both give a row with an empty key if there is none, and leave its value unverified. */
bool edge_find(struct cursor *cursor, struct dkv_slice edge, struct row *row_out);
bool long_key_find(const struct view *view, unsigned content, struct dkv_slice key,
                   struct row *row_out);
bool link_read(const struct view *view, struct row *row, struct link *link_out);

struct long_walk {
    struct dkv_slice key; /* in `bytes`; empty at the end */
    struct row row;       /* of that key */

    struct dkv_slice prefix;
    bool is_reverse;
    unsigned depth;
    struct long_level {
        struct cursor cursor;
        uint64_t node;
        struct dkv_slice previous; /* edge */
    } levels[SEGMENTS_MAX];
    uint8_t bytes[SEGMENTS_MAX * SEGMENT_BYTES];
};

/* Goes to the first key with the prefix, which it borrows, that is not below `from`.  That is not
 * below the prefix. */
bool long_walk_start(struct long_walk *walk, const struct view *view, unsigned content,
                     struct dkv_slice prefix, struct dkv_slice from);
/* Goes to the last key below `above`, if that has the prefix.  An empty `above` is no bound, and none
 * lies beyond the end of the prefix. */
bool long_walk_start_reverse(struct long_walk *walk, const struct view *view, unsigned content,
                             struct dkv_slice prefix, struct dkv_slice above);
bool long_walk_next(struct long_walk *walk);

/* long_write.c */

/* Zero-initialised is empty.  The owner frees both pointers, also after a failure. */
struct long_rows {
    struct change *changes;
    size_t count;
    struct chunk *chunks;
};

/* Translates sorted changes of long keys into unsorted changes of rows.  Returns an LMDB code. */
int long_rows_make(struct long_rows *rows, const struct view *view, unsigned content,
                   const struct change *changes, size_t count);

#endif
