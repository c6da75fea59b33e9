/* The entries of a content in the order of their keys: a B-tree that keeps no keys.
 *
 * A node knows how many bits all of its keys have in common, and for each child or entry the bits
 * that follow (the hint).  Hints nearly always decide where a key belongs, and where they are equal the
 * entries do.  So a search looks at one or two entries, however long the keys are.  Nodes also know the
 * number of keys and the highest revision below each child, which is what a summary needs.
 *
 * The order does not lock, and does not own the entries: each key must be taken out or be replaced here
 * before its entry is freed. */
#ifndef MEMORY_ORDER_H
#define MEMORY_ORDER_H

#include "arena.h"
#include "entry.h"

enum { ORDER_LEVELS = 16 }; /* a node that is split has 64 children, so this is never reached */

struct order {
    struct arena arena; /* its nodes */
    void *root;         /* NULL: no entries */
    unsigned levels;    /* above the leaves */
};

/* A place between two entries; valid until the order changes. */
struct order_at {
    void *nodes[ORDER_LEVELS]; /* [0] is the leaf */
    unsigned slots[ORDER_LEVELS];
};

void order_clear(struct order *order);

/* Room for `count` calls of order_set(); false: no memory. */
bool order_reserve(struct order *order, size_t count);
/* Puts the entry in the place of the one with its key, which is returned, or adds it (NULL). */
struct entry *order_set(struct order *order, struct entry *entry);
/* Does nothing if the key is not there. */
void order_remove(struct order *order, struct dkv_slice key);

/* NULL if the key is not there.  May give a tombstone. */
struct entry *order_find(const struct order *order, struct dkv_slice key);

/* Before the first entry that is greater than `after` (len 0: no such bound) and not below `prefix`. */
void order_seek(const struct order *order, struct dkv_slice prefix, struct dkv_slice after,
                struct order_at *at_out);
/* The entry behind the place, which moves on; NULL at the end. */
struct entry *order_next(const struct order *order, struct order_at *at);
/* Behind the last entry that is less than `after` (len 0: no such bound) and not beyond `prefix`. */
void order_seek_reverse(const struct order *order, struct dkv_slice prefix, struct dkv_slice after,
                        struct order_at *at_out);
/* The entry before the place, which moves back; NULL at the beginning. */
struct entry *order_previous(const struct order *order, struct order_at *at);

/* Keys that begin with prefix, without tombstones, and the highest revision of them. */
void order_summary(const struct order *order, struct dkv_slice prefix, uint64_t *count_out,
                   uint64_t *revision_out);

#endif
