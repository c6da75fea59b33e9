#include "preflight.h"

#include <sys/resource.h>

#include "cursor.h"
#include "page.h"
#include "readahead.h"
#include "storage/lmdb/value.h"

enum { WINDOW_CHANGES = 16 };

/* What the changes so far may take from one page of the path. */
struct loss {
    uint64_t page;
    uint32_t amount; /* bytes of a leaf, children of a branch */
    uint32_t reach;  /* siblings verified on each side */
};

struct preflight {
    struct cursor cursor;
    struct loss losses[TREE_DEPTH_MAX];
    const uint8_t *gap_page; /* with gap_index: the gap that was verified last */
    uint32_t gap_index;
    bool is_past_end; /* That gap has no row after it. */
    long read_blocks; /* by this thread, before the last window */
    uint64_t counted_leaf;
};

static struct loss *loss_at(struct preflight *preflight, unsigned depth)
{
    uint64_t page = preflight->cursor.levels[depth].page.number;

    if (preflight->losses[depth].page != page)
        preflight->losses[depth] = (struct loss){.page = page};
    return &preflight->losses[depth];
}

/* LMDB rebalances a leaf that is less than a quarter full, and a branch with one child.  Both
 * limits have a margin here. */
static bool may_underflow(const struct page *page, const struct loss *loss)
{
    if (page->is_leaf)
        return page->size - page->upper < loss->amount + page->size / 3;
    return page->count < loss->amount + 3;
}

static bool sibling_verify(const struct cursor *cursor, unsigned parent, uint32_t index)
{
    struct cursor sibling;

    cursor_copy(&sibling, cursor);
    return cursor_enter(&sibling, parent, index);
}

/* A delete merges a page with at most one sibling on each level, so each one reaches a page further. */
static bool siblings_verify(struct preflight *preflight)
{
    const struct cursor *cursor = &preflight->cursor;

    for (unsigned depth = cursor->tree->depth - 1u; depth > 0; depth--) {
        const struct level *parent = &cursor->levels[depth - 1];
        struct loss *loss = loss_at(preflight, depth);

        if (!may_underflow(&cursor->levels[depth].page, loss))
            break;
        /* Moving a branch's first node reads the lowest key below it. */
        if (loss->reach == 0 && !cursor->levels[depth].page.is_leaf &&
            !sibling_verify(cursor, depth - 1, parent->index))
            return false;
        loss->reach++;
        if (loss->reach <= parent->index &&
            !sibling_verify(cursor, depth - 1, parent->index - loss->reach))
            return false;
        if (parent->index + loss->reach < parent->page.count &&
            !sibling_verify(cursor, depth - 1, parent->index + loss->reach))
            return false;
        loss_at(preflight, depth - 1)->amount++;
    }
    return true;
}

static bool hit_verify(struct preflight *preflight, const struct entry *entry)
{
    struct cursor *cursor = &preflight->cursor;
    struct row row;
    size_t size;

    if (!cursor_row(cursor, &row) || !row_verify_key(cursor->view, &row))
        return false;
    size = NODE_HEADER + row.key.len + (row.extent.count != 0 ? sizeof(uint64_t) : row.stored.len);
    loss_at(preflight, cursor->tree->depth - 1u)->amount += (uint32_t)size + 1;
    return entry->kind != DKV_DELETE || siblings_verify(preflight);
}

static bool miss_verify(struct preflight *preflight, struct dkv_slice key)
{
    const struct level *leaf = cursor_leaf(&preflight->cursor);
    struct row before, after;

    /* Ascending keys often fall into one gap. */
    if (preflight->gap_page == leaf->page.bytes && preflight->gap_index == leaf->index)
        return true;
    preflight->gap_page = leaf->page.bytes;
    preflight->gap_index = leaf->index;
    if (!cursor_verify_gap(&preflight->cursor, key, &before, &after))
        return false;
    preflight->is_past_end = after.key.len == 0;
    return true;
}

/* Pages may have left the cache since their keys were applied.  If the last window of changes had to
 * read the disk, this one requests its leaves together, and then its values. */
static bool read_window_ahead(struct preflight *preflight, const struct change *changes,
                              size_t from, size_t count)
{
    struct cursor ahead = {.view = preflight->cursor.view, .tree = preflight->cursor.tree};
    unsigned levels = ahead.tree->depth;
    struct rusage usage;
    bool is_cold;

    if (levels < 2 || !readahead_is_manual(ahead.view->env) ||
        getrusage(RUSAGE_THREAD, &usage) != 0)
        return true;
    is_cold = from > 0 && usage.ru_inblock != preflight->read_blocks;
    preflight->read_blocks = usage.ru_inblock;
    for (unsigned depth = levels - 2; is_cold && depth < levels; depth++) {
        for (size_t i = from; i < count && i < from + WINDOW_CHANGES; i++) {
            if (!cursor_announce(&ahead, entry_key(changes[i].entry), depth))
                return false;
        }
    }
    return true;
}

static bool change_verify(struct preflight *preflight, const struct entry *entry, bool is_first,
                          bool *is_found_out)
{
    struct cursor *cursor = &preflight->cursor;
    struct dkv_slice key = entry_key(entry);

    return (is_first ? cursor_seek(cursor, key, is_found_out)
                     : cursor_seek_forward(cursor, key, is_found_out)) &&
           cursor_verify(cursor) &&
           (*is_found_out ? hit_verify(preflight, entry) : miss_verify(preflight, key));
}

/* The first put in a leaf copies it. */
static uint32_t copied_leaf_bytes(struct preflight *preflight)
{
    const struct page *leaf = &cursor_leaf(&preflight->cursor)->page;

    if (leaf->number == preflight->counted_leaf)
        return 0;
    preflight->counted_leaf = leaf->number;
    return leaf->size;
}

/* Splits leave a third of each leaf empty.  A large value goes to overflow pages instead. */
static uint32_t new_row_bytes(const struct entry *put, bool is_found, uint32_t page_size)
{
    uint32_t row_bytes = (uint32_t)(NODE_HEADER + put->key_len + VALUE_HEADER + put->value_len);

    return is_found || row_bytes > (page_size - PAGE_HEADER) / 2 ? 0 : row_bytes / 2 * 3;
}

bool preflight_changes(const struct view *view, unsigned content, struct change *changes,
                       size_t count)
{
    bool is_empty = view->content[content].depth == 0;
    struct preflight preflight = {.is_past_end = is_empty};

    cursor_init(&preflight.cursor, view, content);
    for (size_t i = 0; i < count; i++) {
        const struct entry *entry = changes[i].entry;
        bool is_found = false;

        if (i % WINDOW_CHANGES == 0 && !read_window_ahead(&preflight, changes, i, count))
            return false;
        if (!is_empty && !change_verify(&preflight, entry, i == 0, &is_found))
            return false;
        changes[i].is_past_end = preflight.is_past_end;
        /* A delete may free its leaf, and too low an estimate does no harm. */
        changes[i].leaf_bytes = entry->kind == DKV_DELETE
                                    ? 0
                                    : new_row_bytes(entry, is_found, view->map.page_size) +
                                          (is_empty ? 0 : copied_leaf_bytes(&preflight));
    }
    return true;
}

bool preflight_clear(const struct view *view, unsigned content)
{
    struct cursor cursor;
    struct row row;
    bool is_found;

    cursor_init(&cursor, view, content);
    if (!cursor_seek(&cursor, (struct dkv_slice){"", 0}, &is_found) || !cursor_verify(&cursor))
        return false;
    while (cursor_row(&cursor, &row)) {
        if (row.key.len == 0)
            return true;
        cursor_leaf(&cursor)->index++;
    }
    return false;
}
