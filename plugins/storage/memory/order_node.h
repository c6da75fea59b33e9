/* The nodes of the order and the search in them; for order*.c and run.c. */
#ifndef MEMORY_ORDER_NODE_H
#define MEMORY_ORDER_NODE_H

#include "common/storage.h"
#include "order.h"

enum { LEAF_MAX = 64, LEAF_STEP = 4, INNER_MAX = 64 };

/* A reference is a hint in the upper 16 bits and a pointer in the others, which is all that user space
 * has on the 64-bit machines that Linux runs on, unless a program asks for more. */
struct leaf {
    uint32_t skip; /* bits that all keys have in common, or fewer */
    uint16_t count, cap;
    uint64_t refs[];
};

struct inner {
    uint32_t skip;
    uint16_t count;
    uint64_t hints[INNER_MAX]; /* of the first key of each child; [0] is not used */
    void *children[INNER_MAX];
    uint64_t keys[INNER_MAX]; /* below each child, without tombstones */
    uint64_t revisions[INNER_MAX];
};

/* A place in the order of all possible keys. */
enum bound { BEFORE_KEY, AFTER_KEY, AFTER_PREFIX /* behind all keys that begin with it */ };

struct probe {
    struct dkv_slice key;
    enum bound bound;
};

struct sum {
    uint64_t keys, revision;
};

void sum_entries(struct sum *sum, const struct leaf *leaf, unsigned from, unsigned to);
void sum_children(struct sum *sum, const struct inner *inner, unsigned from, unsigned to);

/* Without the hint. */
#define REF_POINTER (((uint64_t)1 << 48) - 1)

static inline struct entry *ref_entry(uint64_t ref)
{
    return (struct entry *)(uintptr_t)(ref & REF_POINTER);
}

static inline uint64_t ref_make(const struct entry *entry, uint64_t hint)
{
    return (hint >> 48 << 48) | (uint64_t)(uintptr_t)entry;
}

/* Leading bits that both keys have. */
uint32_t common_bits(struct dkv_slice a, struct dkv_slice b);
/* 64 bits of the key from bit `skip` on; behind the end of the key there is `fill`. */
uint64_t hint_of(struct dkv_slice key, uint32_t skip, unsigned char fill);

/* Edges of what is below a node; level 0 is a leaf. */
struct entry *node_first(const void *node, unsigned level);
struct entry *node_last(const void *node, unsigned level);

/* How many entries of the leaf are before the probe; the child that has its place.  Right if all keys of
 * the node begin with the bits that it skips, and so does the probe. */
unsigned leaf_search(const struct leaf *leaf, const struct probe *probe);
unsigned inner_search(const struct inner *inner, unsigned level, const struct probe *probe);
/* For any probe.  The order has a root.  Returns how many bits the probe has in common with those nodes of
 * the way that skip more. */
uint32_t order_locate(const struct order *order, const struct probe *probe,
                      struct order_at *at_out);

#endif
