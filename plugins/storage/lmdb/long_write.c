/* Finds the rows that a commit changes in the trie of long keys.  It only reads, so that their pages
 * can be verified before LMDB touches them (preflight.h). */
#include "long_key.h"

#include <errno.h>
#include <stdlib.h>

struct translation {
    struct long_rows *rows;
    struct cursor cursor;
    uint64_t last_node;
};

/* Changes whose keys share their first `depth` segments. */
struct group {
    const struct change *begin, *end;
    unsigned depth;
};

static int row_add(struct long_rows *rows, uint32_t kind, struct dkv_slice edge,
                   struct dkv_slice value)
{
    const struct dkv_mutation mutation = {.kind = kind, .key = edge, .value = value};
    const struct entry *entry = entry_new(&rows->chunks, NULL, &mutation);

    if (entry == NULL)
        return ENOMEM;
    rows->changes[rows->count++].entry = entry;
    return 0;
}

/* The first changes of the group, which all follow one link. */
static struct group subgroup(struct group group)
{
    size_t offset = (size_t)group.depth * SEGMENT_BYTES;
    const struct change *end = group.begin + 1;

    while (end < group.end && end->entry->key_len > offset + SEGMENT_BYTES &&
           memcmp(end->entry->bytes + offset, group.begin->entry->bytes + offset, SEGMENT_BYTES) ==
               0)
        end++;
    return (struct group){group.begin, end, group.depth + 1};
}

static int node_change(struct translation *t, struct link *node, bool is_new, struct group group);

/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most SEGMENTS_MAX. */
static int link_change(struct translation *t, struct dkv_slice edge, struct row *row,
                       struct group group, bool *exists_out)
{
    struct link old = {0}, link;
    int code;

    if (row->key.len == 0)
        old.child = ++t->last_node;
    else if (!link_read(t->cursor.view, row, &old))
        return MDB_CORRUPTED;
    link = old;
    code = node_change(t, &link, old.rows == 0, group);
    *exists_out = link.rows > 0;
    if (code != 0 || link.rows == old.rows)
        return code;
    return row_add(t->rows, link.rows > 0 ? DKV_PUT : DKV_DELETE, edge,
                   (struct dkv_slice){&link, sizeof(link)});
}

/* NOLINTNEXTLINE(misc-no-recursion): the depth is at most SEGMENTS_MAX. */
static int node_change(struct translation *t, struct link *node, bool is_new, struct group group)
{
    int code = 0;

    while (group.begin < group.end && code == 0) {
        const struct entry *entry = group.begin->entry;
        uint8_t bytes[NODE_KEY_MAX];
        struct dkv_slice edge = edge_make(bytes, node->child, entry_key(entry), group.depth);
        bool exists = entry->kind == DKV_PUT;
        struct row row = {0};

        if (!is_new && !edge_find(&t->cursor, edge, &row))
            return MDB_CORRUPTED;
        if (edge_is_link(edge)) {
            const struct group below = subgroup(group);

            code = link_change(t, edge, &row, below, &exists);
            group.begin = below.end;
        } else {
            code = row_add(t->rows, entry->kind, edge, entry_value(entry));
            group.begin++;
        }
        node->rows += exists;
        node->rows -= row.key.len != 0;
    }
    return code;
}

/* No node is empty, so the last row has the highest number that is in use. */
static bool last_node_find(struct translation *t)
{
    static const uint64_t beyond = UINT64_MAX;
    const struct dkv_slice key = {&beyond, sizeof(beyond)};
    struct row before, after;
    bool is_found;

    if (!cursor_seek(&t->cursor, key, &is_found) ||
        !cursor_verify_gap(&t->cursor, key, &before, &after))
        return false;
    t->last_node = key_head(before.key);
    return true;
}

int long_rows_make(struct long_rows *rows, const struct view *view, unsigned content,
                   const struct change *changes, size_t count)
{
    struct translation t = {.rows = rows};
    /* The rows of the root are not counted on the disk. */
    struct link root = {.rows = count};

    rows->changes = malloc(count * SEGMENTS_MAX * sizeof(*rows->changes));
    if (rows->changes == NULL)
        return ENOMEM;
    cursor_init(&t.cursor, view, ENV_LONG + content);
    if (!last_node_find(&t))
        return MDB_CORRUPTED;
    return node_change(&t, &root, false, (struct group){changes, changes + count, 0});
}
