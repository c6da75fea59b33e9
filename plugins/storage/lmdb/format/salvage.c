/* Reads what is left of a corrupted file, without LMDB and without changing it.
 *
 * Old pages have valid checksums too, so the live leaves must be known.  There are three ways to
 * them, and one fault rarely hits all: from either meta page, or as the pages that are not free. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "audit.h"
#include "guard.h"
#include "page.h"
#include "storage/lmdb/long_key.h"
#include "storage/lmdb/store.h"
#include "storage/lmdb/value.h"

enum { OLDER_META = 1, WAYS = META_PAGES + 1, FILES = 3, CORRECTIONS_MAX = 64 };

struct salvage {
    struct map map;
    struct dkv_read *read; /* While it is NULL, only links are collected. */
    bool is_ordered, is_at_state, is_at_long_keys;
    bool has_enough;                /* The reader wants no more. */
    uint64_t *free_bits, last_page; /* The bitmap is NULL if it is not known for this commit. */
    uint64_t branches; /* If a walk enters more than the file has pages, it is in a cycle. */
    unsigned faults;
    struct env_state state;
    const uint8_t **links; /* A hash table of the rows that link long keys, by their child. */
    size_t slots;          /* The file cannot hold as many links. */
    struct page page;
    struct node node;
    struct extent extent;
    struct dkv_slice stored, previous, separator;
};

static bool is_readable(const volatile uint8_t *bytes, size_t len)
{
    struct guard guard;

    if (!GUARD_ENTERED(&guard))
        return false;
    for (size_t at = 0; at < len; at += PAGE_BYTES)
        (void)bytes[at];
    guard_leave(&guard);
    return true;
}

/* Undoes one flipped bit in the private map.  The time for that grows with the square of `len`. */
static bool correct(struct salvage *s, const void *data, size_t len,
                    bool (*passes)(struct salvage *))
{
    uint8_t *bytes = (uint8_t *)(uintptr_t)data;

    if (passes(s))
        return true;
    if (++s->faults > CORRECTIONS_MAX || len > s->map.page_size)
        return false;
    for (size_t bit = 0; bit < 8 * len; bit++) {
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
        if (passes(s))
            return true;
        bytes[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    return false;
}

static bool is_free(const struct salvage *s, uint64_t number)
{
    return number > s->last_page || (s->free_bits[number / 64] >> number % 64 & 1) != 0;
}

static bool value_load(struct salvage *s)
{
    uint64_t first = s->node.flags == NODE_OVERFLOW ? load_u64(s->node.data) : 0;
    const uint8_t *overflow = s->map.base + first % s->map.pages * s->map.page_size;

    return is_readable(overflow, first != 0) &&
           node_value(&s->map, &s->node, &s->stored, &s->extent) &&
           is_readable(overflow, (size_t)s->extent.count * s->map.page_size);
}

static bool row_passes(struct salvage *s)
{
    return value_is_intact(NULL, s->node.key, s->stored) || env_state_read(s->stored, &s->state);
}

/* Several bits can make a page sound, and with the wrong one the state would be lost. */
static bool page_passes(struct salvage *s)
{
    const struct dkv_slice key = {ENV_STATE_KEY, sizeof(ENV_STATE_KEY) - 1};

    return page_open(&s->map, s->page.number, s->page.is_leaf, &s->page) &&
           page_is_sound(&s->page) &&
           (!s->is_at_state ||
            (page_node(&s->page, 0, &s->node) && key_compare(s->node.key, key) == 0 &&
             value_load(s) && row_passes(s)));
}

/* A value in free pages is an old copy, unless the free list is wrong. */
static bool pointer_passes(struct salvage *s)
{
    bool passes = value_load(s) &&
                  s->extent.count == (PAGE_HEADER + s->stored.len - 1) / s->map.page_size + 1;

    for (uint32_t i = 0; passes && i < s->extent.count; i++)
        passes = !is_free(s, s->extent.first + i);
    return passes && row_passes(s);
}

static void emit(struct salvage *s, struct dkv_slice key, struct dkv_slice value)
{
    if (!s->has_enough)
        s->has_enough = s->read->emit(s->read, key, value) != 0;
}

/* The lost records may have any key of more than so many bytes. */
static void report_unordered_gap(struct salvage *s, size_t key_len)
{
    static const uint8_t zeros[NODE_KEY_MAX];

    s->faults += s->is_ordered;
    if (s->is_ordered)
        emit(s, (struct dkv_slice){"", 0}, (struct dkv_slice){zeros, key_len});
}

static void report_gap(struct salvage *s, struct dkv_slice unverified_key)
{
    if (s->is_at_long_keys) {
        report_unordered_gap(s, NODE_KEY_MAX);
        return;
    }
    if (unverified_key.len > 0 && *(const uint8_t *)unverified_key.data == 0)
        unverified_key.len = 0;
    s->faults += s->is_ordered;
    if (s->is_ordered)
        emit(s, (struct dkv_slice){"", 0}, unverified_key);
}

static const uint8_t **link_to(const struct salvage *s, uint64_t child)
{
    size_t at = child % s->slots;

    while (s->links[at] != NULL && load_u64(s->links[at] + NODE_KEY_MAX + VALUE_HEADER) != child)
        at = (at + 1) % s->slots;
    return &s->links[at];
}

/* A long key is put together from its end, along the links to the root. */
static void emit_long(struct salvage *s)
{
    uint8_t bytes[ENV_KEY_MAX], *end = bytes + sizeof(bytes);
    uint64_t node = key_head(s->node.key);
    uint8_t *at = end - (s->node.key.len - sizeof(node));

    memcpy(at, (const uint8_t *)s->node.key.data + sizeof(node), (size_t)(end - at));
    while (node != 0) {
        const uint8_t *edge = *link_to(s, node);

        if (edge == NULL || at - bytes < SEGMENT_BYTES) {
            report_gap(s, (struct dkv_slice){"", 0});
            return;
        }
        at = memcpy(at - SEGMENT_BYTES, edge + sizeof(node), SEGMENT_BYTES);
        node = be64toh(load_u64(edge));
    }
    emit(s, (struct dkv_slice){at, (size_t)(end - at)}, value_of(s->stored));
}

static bool row_load(struct salvage *s, const struct node *node)
{
    s->node = *node;
    /* A wrong free list can lead to an old copy, so the other ways take the pointer as it is. */
    if (node->flags == NODE_OVERFLOW && s->is_ordered && s->free_bits != NULL)
        (void)correct(s, node->data, sizeof(uint64_t), pointer_passes);
    return value_load(s) && (correct(s, s->node.key.data, s->node.key.len, row_passes) ||
                             correct(s, s->stored.data, s->stored.len, row_passes));
}

/* The edges of long keys begin with a zero byte, and no key of the daemon does. */
static void row_emit(struct salvage *s)
{
    bool is_edge = s->node.key.len > sizeof(uint64_t) && *(const uint8_t *)s->node.key.data == 0;

    s->faults += s->separator.len > 0 && key_compare(s->node.key, s->separator) < 0;
    s->separator.len = 0;
    s->previous = s->node.key;
    if (is_edge && edge_is_link(s->node.key))
        *link_to(s, load_u64(value_of(s->stored).data)) = s->node.key.data;
    else if (s->read != NULL && is_edge)
        emit_long(s);
    else if (s->read != NULL && !env_state_read(s->stored, &s->state))
        emit(s, s->node.key, value_of(s->stored));
}

static bool page_load(struct salvage *s, uint64_t number, bool is_leaf, struct page *page_out)
{
    const uint8_t *bytes = s->map.base + number % s->map.pages * s->map.page_size;

    s->page = (struct page){.number = number, .is_leaf = is_leaf};
    if (!is_readable(bytes, s->map.page_size))
        return false;
    if (s->is_ordered)
        (void)correct(s, bytes, s->map.page_size, page_passes);
    return page_open(&s->map, number, is_leaf, page_out);
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most TREE_DEPTH_MAX. */
static void walk(struct salvage *s, uint64_t number, unsigned depth)
{
    struct page page;

    if ((depth > 1 && ++s->branches > s->map.pages) || !page_load(s, number, depth == 1, &page)) {
        report_gap(s, (struct dkv_slice){"", 0});
        return;
    }
    for (uint32_t i = 0; i < page.count && !s->has_enough; i++) {
        struct node node;

        if (!page_node(&page, i, &node)) {
            report_gap(s, (struct dkv_slice){"", 0});
            continue;
        }
        /* This walk needs no separators, but the searches of an open store do. */
        if (depth > 1 && i > 0) {
            s->faults += key_compare(s->previous, node.key) >= 0;
            s->separator = node.key;
        }
        if (depth > 1)
            walk(s, node_child(&node), depth - 1);
        else if (!row_load(s, &node))
            report_gap(s, node.key);
        else if (!s->is_ordered || key_compare(s->previous, s->node.key) < 0)
            row_emit(s);
        else /* An intact row is out of order, so some page is an old one. */
            report_unordered_gap(s, s->is_at_long_keys ? NODE_KEY_MAX : 1);
    }
}

/* The catalog's last tree has the state, which says whether the even or the odd ones have the data. */
static void read_trees(struct salvage *s, const uint8_t *meta_page)
{
    const struct meta *meta = (const void *)(meta_page + PAGE_HEADER);
    struct page catalog;
    struct node node;
    struct tree tree;

    s->is_ordered = true;
    if (!is_readable(meta_page, 1) || !page_load(s, meta->catalog.root, true, &catalog))
        return;
    for (uint32_t i = 0; i < catalog.count && i <= ENV_TREES; i++) {
        const char *name = i == 0 ? ENV_META_NAME : env_content_names[i - 1];

        if (!page_node(&catalog, (i == 0 ? catalog.count : i) - 1, &node)) {
            report_unordered_gap(s, 1);
            return;
        }
        s->faults += key_compare(node.key, (struct dkv_slice){name, strlen(name)}) != 0;
        s->previous = (struct dkv_slice){"", 0};
        s->is_at_state = i == 0;
        s->is_at_long_keys = i > ENV_LONG;
        if (i > 0 && (i - 1) % 2 != s->state.active)
            continue;
        if (!node_tree(&node, &tree))
            report_gap(s, (struct dkv_slice){"", 0});
        else if (tree.depth > 0)
            walk(s, tree.root, tree.depth);
    }
}

static void read_used_pages(struct salvage *s, struct dkv_read *read)
{
    s->read = read;
    for (uint64_t number = META_PAGES; number <= s->last_page; number++)
        if (!is_free(s, number))
            walk(s, number, 1);
}

static void read_file(struct salvage *s, uint64_t size, uint32_t way, struct dkv_read *read)
{
    struct meta meta = {.free_list.page_size = PAGE_BYTES};
    uint64_t *free_bits = NULL;

    guard_install();
    s->faults += !audit_remains(s->map.base, size, &meta, &free_bits);
    s->map.page_size = meta.free_list.page_size;
    s->map.pages = size / s->map.page_size;
    s->free_bits = way != OLDER_META ? free_bits : NULL;
    s->last_page = meta.last_page;
    if (way < META_PAGES) {
        s->read = read;
        read_trees(s, s->map.base + (meta.txn_id + way) % META_PAGES * s->map.page_size);
    } else if (free_bits != NULL) {
        read_used_pages(s, NULL);
        read_used_pages(s, read);
    }
    /* A reader that wants only the index must not wait for every branch page. */
    if (!s->has_enough)
        s->faults += !audit_branches(s->map.base, size);
    free(free_bits);
}

int lmdb_salvage(const char *folder, uint32_t attempt, struct dkv_read *read, uint64_t *index_out)
{
    static const char *const files[FILES] = {"data.mdb", "damaged.mdb", "data.mdb.damaged"};
    struct salvage s = {0};
    char name[PATH_MAX];
    off_t size;
    void *base;
    int fd;

    for (unsigned i = 0; read == NULL && i < FILES; i++) {
        (void)snprintf(name, sizeof(name), "%s/%s", folder, files[i]);
        (void)chmod(name, 0600 | S_ISVTX); /* See aside_make_room(). */
    }
    if (read == NULL || attempt / WAYS >= FILES)
        return DKV_ENOENT;
    (void)snprintf(name, sizeof(name), "%s/%s", folder, files[attempt / WAYS]);
    fd = open(name, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno == ENOENT ? DKV_ECORRUPT : lmdb_status(errno);
    size = lseek(fd, 0, SEEK_END);
    base = mmap(NULL, (size_t)size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_NORESERVE, fd, 0);
    (void)close(fd);
    if (base == MAP_FAILED)
        return size == 0 ? DKV_ECORRUPT : DKV_ENOMEM;
    s.map.base = base;
    s.slots = (size_t)size / NODE_KEY_MAX + 1;
    s.links = (const uint8_t **)calloc(s.slots, sizeof(s.links[0]));
    if (s.links != NULL && size / PAGE_BYTES > META_PAGES)
        read_file(&s, (uint64_t)size, attempt % WAYS, read);
    (void)munmap(base, (size_t)size);
    if (s.links == NULL)
        return DKV_ENOMEM;
    free((void *)s.links);
    *index_out = s.state.index;
    return attempt == 0 && s.faults == 0 && s.state.index != 0 ? DKV_OK : DKV_ECORRUPT;
}
