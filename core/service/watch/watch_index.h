/* Private to core/service: the watched ranges of one thread, in an interval tree.
 *
 * The tree owns its groups, and orders them by their first key.  Each operation takes O(log n)
 * comparisons, however the ranges overlap, and none fails. */
#ifndef SERVICE_WATCH_WATCH_INDEX_H
#define SERVICE_WATCH_WATCH_INDEX_H

#include "base/list.h"
#include "kv/txn.h"

/* The watches of one range. */
struct watch_group {
    struct list synced;
    struct watch_group *child[2];
    const struct watch_group *max_end; /* the group of this subtree whose range ends last */
    uint64_t last_pass;                /* the last replay pass that took a member */
    uint32_t references;
    uint16_t key_len, end_len;
    uint8_t height;
    uint8_t kind;   /* enum kv_range_kind */
    uint8_t text[]; /* key and end; a prefix has its end too */
};

/* It starts zeroed. */
struct watch_index {
    struct watch_group *root;
};

static inline struct kv_range watch__keys(const struct watch_group *group)
{
    size_t end_len = group->kind == KV_RANGE_BETWEEN ? group->end_len : 0;

    return (struct kv_range){
        group->kind, {group->text, group->key_len}, {group->text + group->key_len, end_len}};
}

/* Finds or adds the group of a range, and takes a reference. */
struct watch_group *watch__group_join(struct watch_index *index, const struct kv_range *keys);
/* Frees the group with its last reference. */
void watch__group_leave(struct watch_index *index, struct watch_group *group);
/* The first group after `after`, or the first of all if that is NULL, whose range contains the key
 * or lies above it.  NULL if there is none. */
struct watch_group *watch__index_next(const struct watch_index *index,
                                      const struct watch_group *after, struct dkv_slice key);

#endif
