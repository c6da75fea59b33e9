/* The limits of LMDB's file, and the types of which views and cursors are made.  The layout of pages
 * is in page.h, which only the C files of this folder include. */
#ifndef LMDB_FORMAT_H
#define LMDB_FORMAT_H

#include <stdbool.h>
#include <stdint.h>

enum {
    PAGE_BYTES = 4096, /* in new files; releases up to 0.5 took the kernel's page size */
    NODE_KEY_MAX = 511,
    TREE_DEPTH_MAX = 32,
};

struct map {
    const uint8_t *base;
    uint64_t pages; /* page numbers are below this */
    uint32_t page_size;
};

/* The record of one B+tree, as it is stored. */
struct tree {
    uint32_t page_size; /* in the free list's record only */
    uint16_t flags;
    uint16_t depth; /* 0: the tree is empty */
    uint64_t branch_pages, leaf_pages, overflow_pages, entries;
    uint64_t root;
};

/* A branch or a leaf. */
struct page {
    const uint8_t *bytes;
    uint64_t number;
    uint32_t size;
    uint32_t upper; /* the nodes lie between this offset and the end */
    uint32_t count; /* of nodes; at least 1 */
    bool is_leaf;
};

/* A run of overflow pages; both are 0 for a value that is in its leaf. */
struct extent {
    uint64_t first;
    uint32_t count;
};

/* Writes the meta pages of a new file, and syncs them.  Returns an errno. */
int format_write_empty(int fd);

#endif
