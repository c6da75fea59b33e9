#include "preflight.h"

#include "cursor.h"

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
    return cursor_verify_gap(&preflight->cursor, key, &before, &after);
}

bool preflight_changes(const struct view *view, unsigned content, const struct change *changes,
                       size_t count)
{
    struct preflight preflight = {0};
    struct cursor *cursor = &preflight.cursor;

    cursor_init(cursor, view, content);
    for (size_t i = 0; i < count && cursor->tree->depth != 0; i++) {
        struct dkv_slice key = entry_key(changes[i].entry);
        bool is_found;

        if (!(i == 0 ? cursor_seek(cursor, key, &is_found)
                     : cursor_seek_forward(cursor, key, &is_found)) ||
            !cursor_verify(cursor) ||
            !(is_found ? hit_verify(&preflight, changes[i].entry) : miss_verify(&preflight, key)))
            return false;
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
