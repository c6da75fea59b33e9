/* Searches and walks in a content tree that verify what their answer rests on.
 *
 * A hit rests on the row's checksum, and on no page of the path being free.  A miss rests on the
 * keys of both neighbours and on the layout of their leaf.  At the edge of a leaf it also rests on
 * the branches above: their layout, and that each page lies between its separator keys.
 *
 * Every function returns false for damage, which it has logged.  The caller holds a guard. */
#ifndef LMDB_CURSOR_H
#define LMDB_CURSOR_H

#include "view.h"

struct level {
    struct page page;
    uint32_t index;     /* in a leaf, page.count means behind its last row */
    uint32_t announced; /* The nodes before this one need no more read-ahead. */
    uint32_t window;    /* So many are announced next. */
    bool is_verified;
    struct dkv_slice low, high; /* once verified: low <= key < high; empty is unbounded */
};

struct cursor {
    const struct view *view;
    const struct tree *tree;
    uint64_t announced_leaf;             /* Its values are being read already. */
    struct level levels[TREE_DEPTH_MAX]; /* the root first */
};

struct row {
    struct dkv_slice key; /* empty: there is no row */
    struct dkv_slice stored;
    struct extent extent;
    uint64_t page;
    bool is_value_verified;
};

void cursor_init(struct cursor *cursor, const struct view *view, unsigned content);
void cursor_copy(struct cursor *to, const struct cursor *from);

static inline struct level *cursor_leaf(struct cursor *cursor)
{
    return &cursor->levels[cursor->tree->depth - 1];
}

/* Goes to the first row at or after `key` in the leaf where the key belongs. */
bool cursor_seek(struct cursor *cursor, struct dkv_slice key, bool *is_found_out);
/* The same from a verified position at or before `key`; keeps the pages that both paths share. */
bool cursor_seek_forward(struct cursor *cursor, struct dkv_slice key, bool *is_found_out);

/* Goes behind the last row, and verifies the path. */
bool cursor_seek_end(struct cursor *cursor);

/* Starts to read what the key's node in the page at `depth` points to.  It leaves no position. */
bool cursor_announce(struct cursor *cursor, struct dkv_slice key, unsigned depth);

/* Verifies every page of the path. */
bool cursor_verify(struct cursor *cursor);

/* Goes to child `index` of the page at `depth`, then down to its first row, and verifies that. */
bool cursor_enter(struct cursor *cursor, unsigned depth, uint32_t index);

/* After a seek that did not find `key`: proves that it is absent, and gives its neighbours. */
bool cursor_verify_gap(struct cursor *cursor, struct dkv_slice key, struct row *before_out,
                       struct row *after_out);

/* The row at the position, or the first one after it; nothing of it is verified but its place. */
bool cursor_row(struct cursor *cursor, struct row *row_out);

/* Goes back to the row before the position, and gives it in the same way. */
bool cursor_previous(struct cursor *cursor, struct row *row_out);

/* Verifies the key, and the first DKV_VALUE_HEAD_BYTES of the value. */
bool row_verify_key(const struct view *view, struct row *row);
bool row_verify_value(const struct view *view, struct row *row);

#endif
