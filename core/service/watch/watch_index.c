/* An AVL tree in which each node knows the greatest end in its subtree. */
#include "service/watch/watch_index.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"

enum {
    LEFT,
    RIGHT,
    HEIGHT_MAX = 48 /* An AVL tree of this height has more than 2^32 nodes. */
};

/* The links from the root down to a node. */
struct path {
    struct watch_group **links[HEIGHT_MAX];
    size_t len;
};

/* --- ranges --- */

static struct dkv_slice start_of(const struct watch_group *group)
{
    return (struct dkv_slice){group->text, group->key_len};
}

/* Only a single key includes its end. */
static bool is_key(const struct watch_group *group)
{
    return group->kind == KV_RANGE_KEY;
}

static bool is_unbounded(const struct watch_group *group)
{
    return !is_key(group) && group->end_len == 0;
}

static struct dkv_slice end_of(const struct watch_group *group)
{
    return is_key(group) ? start_of(group)
                         : (struct dkv_slice){group->text + group->key_len, group->end_len};
}

static bool reaches(const struct watch_group *group, struct dkv_slice key)
{
    int order = is_unbounded(group) ? 1 : kv_key_compare(end_of(group), key);

    return order > 0 || (order == 0 && is_key(group));
}

static int compare_ends(const struct watch_group *a, const struct watch_group *b)
{
    int order;

    if (is_unbounded(a) || is_unbounded(b))
        return is_unbounded(a) - is_unbounded(b);
    order = kv_key_compare(end_of(a), end_of(b));
    return order != 0 ? order : is_key(a) - is_key(b);
}

static int compare(const struct watch_group *a, const struct watch_group *b)
{
    int order = kv_key_compare(start_of(a), start_of(b));

    if (order == 0)
        order = compare_ends(a, b);
    return order != 0 ? order : a->kind - b->kind;
}

static struct watch_group *group_new(const struct kv_range *keys)
{
    struct dkv_slice end = keys->kind == KV_RANGE_BETWEEN ? keys->end : (struct dkv_slice){"", 0};
    struct watch_group *group;

    dkv_assert(keys->key.len <= KV_KEY_BYTES_MAX && end.len <= KV_KEY_BYTES_MAX);
    if (keys->kind == KV_RANGE_PREFIX) {
        end = keys->key;
        while (end.len > 0 && ((const uint8_t *)end.data)[end.len - 1] == UINT8_MAX)
            end.len--;
    }
    group = xcalloc(1, sizeof(*group) + keys->key.len + end.len);
    if (keys->key.len > 0)
        memcpy(group->text, keys->key.data, keys->key.len);
    if (end.len > 0)
        memcpy(group->text + keys->key.len, end.data, end.len);
    if (end.len > 0 && keys->kind == KV_RANGE_PREFIX)
        group->text[keys->key.len + end.len - 1]++;
    group->kind = (uint8_t)keys->kind;
    group->key_len = (uint16_t)keys->key.len;
    group->end_len = (uint16_t)end.len;
    group->references = 1;
    group->height = 1;
    group->max_end = group;
    list_init(&group->synced);
    return group;
}

/* --- balance --- */

static int height_of(const struct watch_group *node)
{
    return node == NULL ? 0 : node->height;
}

static void update(struct watch_group *node)
{
    node->height = 1;
    node->max_end = node;
    for (int side = LEFT; side <= RIGHT; side++) {
        const struct watch_group *child = node->child[side];

        if (child == NULL)
            continue;
        if (child->height >= node->height)
            node->height = (uint8_t)(child->height + 1);
        if (compare_ends(child->max_end, node->max_end) > 0)
            node->max_end = child->max_end;
    }
}

/* The child on that side takes the place of the node. */
static void rotate(struct watch_group **link, int side)
{
    struct watch_group *node = *link, *child = node->child[side];

    dkv_assert(child != NULL);
    node->child[side] = child->child[!side];
    child->child[!side] = node;
    update(node);
    update(child);
    *link = child;
}

static void rebalance(struct path *path)
{
    while (path->len > 0) {
        struct watch_group **link = path->links[--path->len], *node = *link;
        int side = height_of(node->child[RIGHT]) > height_of(node->child[LEFT]) ? RIGHT : LEFT;
        const struct watch_group *taller = node->child[side];

        if (taller == NULL || taller->height - height_of(node->child[!side]) <= 1) {
            update(node);
            continue;
        }
        if (height_of(taller->child[!side]) > height_of(taller->child[side]))
            rotate(&node->child[side], !side);
        rotate(link, side);
    }
}

/* --- the tree --- */

static struct watch_group **descend(struct path *path, struct watch_group **link, int side)
{
    dkv_assert(path->len < HEIGHT_MAX);
    path->links[path->len++] = link;
    return &(*link)->child[side];
}

/* The link at which the group's range is or belongs.  The path gets those above it. */
static struct watch_group **find(struct watch_index *index, const struct watch_group *group,
                                 struct path *path_out)
{
    struct watch_group **link = &index->root;

    path_out->len = 0;
    while (*link != NULL) {
        int order = compare(group, *link);

        if (order == 0)
            break;
        link = descend(path_out, link, order < 0 ? LEFT : RIGHT);
    }
    return link;
}

struct watch_group *watch__group_join(struct watch_index *index, const struct kv_range *keys)
{
    struct watch_group *group = group_new(keys);
    struct path path;
    struct watch_group **link = find(index, group, &path);

    if (*link != NULL) {
        free(group);
        (*link)->references++;
        return *link;
    }
    *link = group;
    rebalance(&path);
    return group;
}

static struct watch_group *remove_first(struct watch_group **link)
{
    struct path path = {.len = 0};
    struct watch_group *first;

    while ((*link)->child[LEFT] != NULL)
        link = descend(&path, link, LEFT);
    first = *link;
    *link = first->child[RIGHT];
    rebalance(&path);
    return first;
}

void watch__group_leave(struct watch_index *index, struct watch_group *group)
{
    struct watch_group **link;
    struct path path;

    dkv_assert(group->references > 0);
    if (--group->references > 0)
        return;
    link = find(index, group, &path);
    dkv_assert(*link == group && list_is_empty(&group->synced));
    if (group->child[RIGHT] == NULL) {
        *link = group->child[LEFT];
    } else {
        *link = remove_first(&group->child[RIGHT]);
        (*link)->child[LEFT] = group->child[LEFT];
        (*link)->child[RIGHT] = group->child[RIGHT];
        (void)descend(&path, link, RIGHT);
    }
    rebalance(&path);
    free(group);
}

struct watch_group *watch__index_next(const struct watch_index *index,
                                      const struct watch_group *after, struct dkv_slice key)
{
    struct watch_group *stack[HEIGHT_MAX], *node = index->root;
    size_t depth = 0;

    for (;;) {
        while (node != NULL && reaches(node->max_end, key)) {
            if (after != NULL && compare(node, after) <= 0) {
                node = node->child[RIGHT];
                continue;
            }
            dkv_assert(depth < HEIGHT_MAX);
            stack[depth++] = node;
            node = node->child[LEFT];
        }
        if (depth == 0)
            return NULL;
        node = stack[--depth];
        if (reaches(node, key))
            return node;
        node = node->child[RIGHT];
    }
}
