/* Lookups and ordered walks in the trie of long keys. */
#include "long_key.h"

#include "value.h"

struct dkv_slice edge_make(uint8_t to[NODE_KEY_MAX], uint64_t node, struct dkv_slice key,
                           unsigned depth)
{
    size_t offset = (size_t)depth * SEGMENT_BYTES, rest = key.len - offset;
    size_t len = rest < SEGMENT_BYTES ? rest : SEGMENT_BYTES;

    node = htobe64(node);
    memcpy(to, &node, sizeof(node));
    if (len > 0)
        memcpy(to + sizeof(node), (const uint8_t *)key.data + offset, len);
    to[NODE_KEY_MAX - 1] = 0;
    return (struct dkv_slice){to, rest > SEGMENT_BYTES ? NODE_KEY_MAX : sizeof(node) + len};
}

bool edge_find(struct cursor *cursor, struct dkv_slice edge, struct row *row_out)
{
    struct row before, after;
    bool is_found;

    row_out->key = (struct dkv_slice){"", 0};
    if (!cursor_seek(cursor, edge, &is_found))
        return false;
    return is_found ? cursor_row(cursor, row_out)
                    : cursor_verify_gap(cursor, edge, &before, &after);
}

bool link_read(const struct view *view, struct row *row, struct link *link_out)
{
    *link_out = (struct link){0};
    if (!row_verify_value(view, row))
        return false;
    if (value_of(row->stored).len == sizeof(*link_out))
        memcpy(link_out, value_of(row->stored).data, sizeof(*link_out));
    return (link_out->child != 0 && link_out->rows != 0) ||
           view_damaged(view, row->page, "a link of a long key is invalid");
}

bool long_key_find(const struct view *view, unsigned content, struct dkv_slice key,
                   struct row *row_out)
{
    uint8_t edge[NODE_KEY_MAX];
    struct link link = {0};
    struct cursor cursor;

    cursor_init(&cursor, view, ENV_LONG + content);
    for (unsigned depth = 0;; depth++) {
        if (!edge_find(&cursor, edge_make(edge, link.child, key, depth), row_out))
            return false;
        if (!edge_is_link(row_out->key))
            return true;
        if (!link_read(view, row_out, &link))
            return false;
    }
}

/* --- walks --- */

/* Goes to the first edge of the node that is not below the key's. */
static bool level_seek(struct long_walk *walk, uint64_t node, struct dkv_slice key)
{
    struct long_level *level = &walk->levels[walk->depth];
    uint8_t edge[NODE_KEY_MAX];

    level->node = node;
    level->previous = (struct dkv_slice){"", 0};
    return edge_find(&level->cursor, edge_make(edge, node, key, walk->depth), &walk->row) &&
           cursor_verify(&level->cursor);
}

/* Goes behind the last edge of the node. */
static bool level_seek_end(struct long_walk *walk, uint64_t node)
{
    struct long_level *level = &walk->levels[walk->depth];
    uint64_t next = htobe64(node + 1);

    level->node = node;
    level->previous = (struct dkv_slice){"", 0};
    return edge_find(&level->cursor, (struct dkv_slice){&next, sizeof(next)}, &walk->row) &&
           cursor_verify(&level->cursor);
}

static bool is_in_order(const struct long_walk *walk, struct dkv_slice previous,
                        struct dkv_slice edge)
{
    if (walk->is_reverse)
        return previous.len == 0 || key_compare(edge, previous) < 0;
    return key_compare(previous, edge) < 0;
}

/* Loads the row that `read` gives, and the key up to its segment.  That is empty outside the node. */
static bool level_load(struct long_walk *walk, bool (*read)(struct cursor *, struct row *))
{
    struct long_level *level = &walk->levels[walk->depth];
    size_t offset = (size_t)walk->depth * SEGMENT_BYTES, len;
    const struct view *view = level->cursor.view;
    struct row *row = &walk->row;

    walk->key = (struct dkv_slice){walk->bytes, 0};
    if (!read(&level->cursor, row))
        return false;
    if (row->key.len == 0)
        return true;
    if (!row_verify_key(view, row))
        return false;
    if (row->key.len <= sizeof(level->node) || !is_in_order(walk, level->previous, row->key))
        return view_damaged(view, row->page, "its keys are out of order");
    level->previous = row->key;
    if (key_head(row->key) != level->node)
        return true;
    len = edge_is_link(row->key) ? SEGMENT_BYTES : row->key.len - sizeof(level->node);
    memcpy(walk->bytes + offset, (const uint8_t *)row->key.data + sizeof(level->node), len);
    walk->key.len = offset + len;
    return true;
}

/* Follows the link that was loaded. */
static bool follow_link(struct long_walk *walk, struct link *link_out)
{
    const struct view *view = walk->levels[0].cursor.view;

    *link_out = (struct link){0};
    if (walk->depth + 1 == SEGMENTS_MAX)
        return view_damaged(view, walk->row.page, "a key is too long");
    walk->depth++;
    return link_read(view, &walk->row, link_out);
}

static bool descend(struct long_walk *walk, struct dkv_slice key)
{
    struct link link;

    return follow_link(walk, &link) && level_seek(walk, link.child, key);
}

static bool is_behind_prefix(const struct long_walk *walk)
{
    size_t len = walk->key.len < walk->prefix.len ? walk->key.len : walk->prefix.len;

    return len > 0 && memcmp(walk->bytes, walk->prefix.data, len) != 0;
}

/* Goes on from the position until it is at a key or at the end. */
static bool settle(struct long_walk *walk)
{
    while (level_load(walk, cursor_row)) {
        if (walk->key.len == 0 && walk->depth > 0) {
            walk->depth--;
            cursor_leaf(&walk->levels[walk->depth].cursor)->index++;
            continue;
        }
        if (is_behind_prefix(walk))
            walk->key.len = 0;
        if (walk->key.len == 0 || !edge_is_link(walk->row.key))
            return true;
        if (!descend(walk, walk->key))
            return false;
    }
    return false;
}

/* The same backwards, from before the position. */
static bool settle_reverse(struct long_walk *walk)
{
    while (level_load(walk, cursor_previous)) {
        bool is_link = edge_is_link(walk->row.key);
        struct link link;

        if (walk->key.len == 0 && walk->depth > 0) {
            walk->depth--;
            continue;
        }
        if (is_link ? is_behind_prefix(walk) : !key_has_prefix(walk->key, walk->prefix))
            walk->key.len = 0;
        if (walk->key.len == 0 || !is_link)
            return true;
        if (!follow_link(walk, &link) || !level_seek_end(walk, link.child))
            return false;
    }
    return false;
}

static void walk_init(struct long_walk *walk, const struct view *view, unsigned content,
                      struct dkv_slice prefix, bool is_reverse)
{
    walk->prefix = prefix;
    walk->is_reverse = is_reverse;
    walk->depth = 0;
    for (unsigned i = 0; i < SEGMENTS_MAX; i++)
        cursor_init(&walk->levels[i].cursor, view, ENV_LONG + content);
}

/* Follows the key's links, and goes to the first edge that is not below its rest. */
static bool seek(struct long_walk *walk, struct dkv_slice key)
{
    if (!level_seek(walk, 0, key))
        return false;
    while (edge_is_link(walk->row.key)) {
        if (!level_load(walk, cursor_row) || !descend(walk, key))
            return false;
    }
    return true;
}

bool long_walk_start(struct long_walk *walk, const struct view *view, unsigned content,
                     struct dkv_slice prefix, struct dkv_slice from)
{
    walk_init(walk, view, content, prefix, false);
    return seek(walk, from) && settle(walk);
}

/* A damaged key that looks like the bound would be left out unseen, so that one is verified too. */
bool long_walk_start_reverse(struct long_walk *walk, const struct view *view, unsigned content,
                             struct dkv_slice prefix, struct dkv_slice above)
{
    walk_init(walk, view, content, prefix, true);
    return (above.len > 0 ? seek(walk, above) : level_seek_end(walk, 0)) &&
           (walk->row.key.len == 0 || level_load(walk, cursor_row)) && settle_reverse(walk);
}

bool long_walk_next(struct long_walk *walk)
{
    if (walk->is_reverse)
        return settle_reverse(walk);
    cursor_leaf(&walk->levels[walk->depth].cursor)->index++;
    return settle(walk);
}
