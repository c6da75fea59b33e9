/* LMDB's file format (data version 1, 64 bits, native byte order), read with bounds checks.
 *
 * LMDB trusts every size and page number in its file, and its API does not show them.  These
 * functions return false where the bytes are not what LMDB writes, and never read outside the map.
 * They keep no state; the caller holds a guard (guard.h), because the disk can still fail. */
#ifndef LMDB_PAGE_H
#define LMDB_PAGE_H

#include <string.h>

#include "dkv/storage.h"
#include "format.h"

/* Versions from 0.9.90 on are previews of 1.0. */
#define HAS_KNOWN_FORMAT(major, minor, patch)                                                      \
    ((major) == 0 && (minor) == 9 && (patch) >= 17 && (patch) < 90)

enum { PAGE_HEADER = 16, NODE_HEADER = 8, META_PAGES = 2 };
enum { NODE_OVERFLOW = 1, NODE_TREE = 2 };

/* A meta page after its header, as it is stored. */
struct meta {
    uint32_t magic, version;
    uint64_t address, map_size;
    struct tree free_list;
    struct tree catalog; /* LMDB's main database: the record of each named one */
    uint64_t last_page;
    uint64_t txn_id;
};

struct node {
    struct dkv_slice key;
    const uint8_t *data; /* the value, or the number of its first overflow page */
    uint32_t data_size;  /* of the value; in a branch, the low bits of the child's number */
    uint16_t flags;      /* in a branch, the high bits of the child's number */
    uint32_t offset, end;
};

static inline uint16_t load_u16(const uint8_t *bytes)
{
    uint16_t value;

    memcpy(&value, bytes, sizeof(value));
    return value;
}

static inline uint32_t load_u32(const uint8_t *bytes)
{
    uint32_t value;

    memcpy(&value, bytes, sizeof(value));
    return value;
}

static inline uint64_t load_u64(const uint8_t *bytes)
{
    uint64_t value;

    memcpy(&value, bytes, sizeof(value));
    return value;
}

static inline bool page_node(const struct page *page, uint32_t index, struct node *node_out)
{
    uint32_t offset = load_u16(page->bytes + PAGE_HEADER + 2 * (size_t)index);
    const uint8_t *node = page->bytes + offset;
    uint64_t end;

    if (offset < page->upper || offset + NODE_HEADER > page->size)
        return false;
    node_out->data_size = load_u32(node);
    node_out->flags = load_u16(node + 4);
    node_out->key = (struct dkv_slice){node + NODE_HEADER, load_u16(node + 6)};
    node_out->data = node + NODE_HEADER + node_out->key.len;
    end = offset + NODE_HEADER + node_out->key.len;
    if (page->is_leaf)
        end += node_out->flags == NODE_OVERFLOW ? sizeof(uint64_t) : node_out->data_size;
    node_out->offset = offset;
    node_out->end = (uint32_t)(end + (end & 1));
    return end <= page->size && node_out->key.len <= NODE_KEY_MAX;
}

static inline uint64_t node_child(const struct node *node)
{
    return (uint64_t)node->flags << 32 | node->data_size;
}

/* Checks the header only. */
bool page_open(const struct map *map, uint64_t number, bool is_leaf, struct page *page_out);

/* Whether the nodes fill the page from `upper` to its end, each byte once.  A wrong count, offset
 * or size breaks that. */
bool page_is_sound(const struct page *page);

/* The value of a leaf's node, which may be in overflow pages. */
bool node_value(const struct map *map, const struct node *node, struct dkv_slice *value_out,
                struct extent *extent_out);

/* The record of a named database, from a node of the catalog. */
bool node_tree(const struct node *node, struct tree *tree_out);

/* Writes the meta pages of an empty file over zeros.  LMDB 0.9 has no call that sets the page size. */
void meta_format(uint32_t page_size, uint8_t *pages_out);

/* The newer of the two meta pages.  `size` bytes at `base` are readable. */
bool meta_read(const uint8_t *base, uint64_t size, struct meta *meta_out);
/* Whether both meta pages name another version of the format, which no flipped bit can cause. */
bool meta_is_of_other_version(const uint8_t *base, uint64_t size);

#endif
