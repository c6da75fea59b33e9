#include "page.h"

#include <errno.h>
#include <lmdb.h>
#include <unistd.h>

_Static_assert(HAS_KNOWN_FORMAT(MDB_VERSION_MAJOR, MDB_VERSION_MINOR, MDB_VERSION_PATCH),
               "page.h has the format of LMDB 0.9");
_Static_assert(sizeof(size_t) == 8 && sizeof(struct tree) == 48 && sizeof(struct meta) == 136,
               "page.h has the format of 64-bit systems");

#define META_MAGIC 0xbeefc0deu
#define NO_ROOT    UINT64_MAX

enum { AT_FLAGS = 10, AT_LOWER = 12, AT_UPPER = 14, AT_OVERFLOW_COUNT = 12 };
enum { KIND_BRANCH = 1, KIND_LEAF = 2, KIND_OVERFLOW = 4, KIND_META = 8 };
enum { META_VERSION = 1, SIZE_MIN = 4096, SIZE_LIMIT = 32768 };

/* The other bits of the free list's flags are those of the environment. */
enum { TREE_FLAGS = 0x7e };

static const uint8_t *page_bytes(const struct map *map, uint64_t number, uint16_t kind)
{
    const uint8_t *bytes;

    if (number < META_PAGES || number >= map->pages)
        return NULL;
    bytes = map->base + number * map->page_size;
    return load_u64(bytes) == number && load_u16(bytes + AT_FLAGS) == kind ? bytes : NULL;
}

bool page_open(const struct map *map, uint64_t number, bool is_leaf, struct page *page_out)
{
    const uint8_t *bytes = page_bytes(map, number, is_leaf ? KIND_LEAF : KIND_BRANCH);
    uint32_t lower, upper;

    page_out->number = number;
    if (bytes == NULL)
        return false;
    lower = load_u16(bytes + AT_LOWER);
    upper = load_u16(bytes + AT_UPPER);
    *page_out = (struct page){.bytes = bytes,
                              .number = number,
                              .size = map->page_size,
                              .upper = upper,
                              .count = (lower - PAGE_HEADER) / 2,
                              .is_leaf = is_leaf};
    return lower > PAGE_HEADER && lower % 2 == 0 && lower <= upper && upper < map->page_size;
}

/* Each node starts where another ends, so starts and ends are the same set of offsets.  Comparing
 * their sums and the sums of their squares needs no sorting. */
bool page_is_sound(const struct page *page)
{
    uint64_t sum = page->size - page->upper;
    uint64_t squares = (uint64_t)page->size * page->size - (uint64_t)page->upper * page->upper;

    for (uint32_t i = 0; i < page->count; i++) {
        struct node node;

        if (!page_node(page, i, &node) || (page->is_leaf && node.flags > NODE_TREE))
            return false;
        sum -= node.end - node.offset;
        squares -= (uint64_t)node.end * node.end - (uint64_t)node.offset * node.offset;
    }
    return sum == 0 && squares == 0;
}

bool node_value(const struct map *map, const struct node *node, struct dkv_slice *value_out,
                struct extent *extent_out)
{
    const uint8_t *bytes;
    struct extent extent;

    if (node->flags != NODE_OVERFLOW) {
        *value_out = (struct dkv_slice){node->data, node->data_size};
        *extent_out = (struct extent){0, 0};
        return node->flags == 0;
    }
    extent.first = load_u64(node->data);
    bytes = page_bytes(map, extent.first, KIND_OVERFLOW);
    if (bytes == NULL)
        return false;
    extent.count = load_u32(bytes + AT_OVERFLOW_COUNT);
    *value_out = (struct dkv_slice){bytes + PAGE_HEADER, node->data_size};
    *extent_out = extent;
    return extent.count <= map->pages - extent.first &&
           (uint64_t)node->data_size + PAGE_HEADER <= (uint64_t)extent.count * map->page_size;
}

static bool tree_is_sound(const struct tree *tree)
{
    return tree->depth <= TREE_DEPTH_MAX && (tree->depth == 0) == (tree->root == NO_ROOT);
}

bool node_tree(const struct node *node, struct tree *tree_out)
{
    if (node->flags != NODE_TREE || node->data_size != sizeof(*tree_out))
        return false;
    memcpy(tree_out, node->data, sizeof(*tree_out));
    return tree_out->flags == 0 && tree_is_sound(tree_out);
}

void meta_format(uint32_t page_size, uint8_t *pages_out)
{
    const uint16_t kind = KIND_META;
    const struct meta meta = {
        .magic = META_MAGIC,
        .version = META_VERSION,
        .map_size = 1 << 20,
        .free_list = {.page_size = page_size, .flags = MDB_INTEGERKEY, .root = NO_ROOT},
        .catalog = {.root = NO_ROOT},
        .last_page = META_PAGES - 1};

    for (uint64_t number = 0; number < META_PAGES; number++) {
        uint8_t *page = pages_out + number * page_size;

        memcpy(page, &number, sizeof(number));
        memcpy(page + AT_FLAGS, &kind, sizeof(kind));
        memcpy(page + PAGE_HEADER, &meta, sizeof(meta));
    }
}

/* LMDB would take the kernel's page size.  Its older versions fail to split larger pages, and the
 * estimates of disk space count in PAGE_BYTES. */
int format_write_empty(int fd)
{
    uint8_t pages[META_PAGES * PAGE_BYTES] = {0};
    ssize_t written;

    meta_format(PAGE_BYTES, pages);
    written = pwrite(fd, pages, sizeof(pages), 0);
    if (written != (ssize_t)sizeof(pages))
        return written < 0 ? errno : ENOSPC;
    return fdatasync(fd) == 0 ? 0 : errno;
}

static bool meta_copy(const uint8_t *base, uint64_t size, uint64_t offset, struct meta *meta_out)
{
    if (offset + PAGE_HEADER + sizeof(*meta_out) > size)
        return false;
    memcpy(meta_out, base + offset + PAGE_HEADER, sizeof(*meta_out));
    return load_u16(base + offset + AT_FLAGS) == KIND_META && meta_out->magic == META_MAGIC &&
           meta_out->version == META_VERSION;
}

bool meta_read(const uint8_t *base, uint64_t size, struct meta *meta_out)
{
    struct meta metas[META_PAGES];
    uint32_t page_size;
    unsigned newer;

    if (!meta_copy(base, size, 0, &metas[0]))
        return false;
    page_size = metas[0].free_list.page_size;
    if (page_size < SIZE_MIN || page_size > SIZE_LIMIT || (page_size & (page_size - 1)) != 0 ||
        !meta_copy(base, size, page_size, &metas[1]) || metas[1].free_list.page_size != page_size)
        return false;
    newer = metas[0].txn_id < metas[1].txn_id;
    *meta_out = metas[newer];
    /* Commits alternate between the two pages; in a new file both have transaction 0. */
    if (meta_out->txn_id % 2 != newer ||
        meta_out->txn_id - metas[1 - newer].txn_id != (meta_out->txn_id != 0 ? 1 : 0))
        return false;
    return (meta_out->free_list.flags & TREE_FLAGS) == MDB_INTEGERKEY &&
           tree_is_sound(&meta_out->free_list) && meta_out->catalog.flags == 0 &&
           tree_is_sound(&meta_out->catalog) && meta_out->catalog.depth <= 1 &&
           meta_out->last_page >= META_PAGES - 1 && meta_out->last_page < UINT64_MAX / page_size;
}

/* The page header of LMDB 1.0 is 8 bytes longer, and its pages may be twice as large. */
bool meta_is_of_other_version(const uint8_t *base, uint64_t size)
{
    for (uint64_t page = SIZE_MIN; page / 2 <= SIZE_LIMIT && 2 * page <= size; page *= 2) {
        for (const uint8_t *at = base + PAGE_HEADER; at <= base + PAGE_HEADER + 8; at += 8) {
            if (load_u32(at) == META_MAGIC && load_u32(at + 4) != META_VERSION &&
                load_u64(at) == load_u64(at + page))
                return true;
        }
    }
    return false;
}
