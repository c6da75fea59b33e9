/* Finds the groups that a revision touches, by a merge join of its sorted keys with the interval tree.
 *
 * Each step passes at least one key or one group.  The join can pause after any step, because it
 * holds a reference to its group, and the watches of newer groups do not need this revision. */
#include <stdlib.h>

#include "service/watch/watch_private.h"

struct changed_key {
    struct dkv_slice key;
    size_t begin, end, bytes; /* as in struct service_changes */
};

static int compare_keys(const void *a, const void *b)
{
    return kv_key_compare(((const struct changed_key *)a)->key,
                          ((const struct changed_key *)b)->key);
}

uint64_t watch__match_begin(struct watchers *w, const struct blob *blob, size_t *offset)
{
    struct watch_match *match = &w->match;
    struct kv_change change;
    uint64_t revision = 0;

    dkv_assert(match->group == NULL);
    match->keys.len = match->next_key = 0;
    for (size_t end = *offset; kv_changes_next(blob, &end, &change); *offset = end) {
        const struct changed_key key = {change.key, *offset, end, watch__change_bytes(&change)};

        if (change.revision <= w->position)
            continue;
        if (revision != 0 && change.revision != revision)
            break;
        revision = change.revision;
        w->spent += WATCH_LOOK_COST;
        if (!kv_key_is_own(change.key))
            buf_add(&match->keys, &key, sizeof(key));
    }
    match->key_count = match->keys.len / sizeof(struct changed_key);
    /* Leases that expire together list their keys one lease after the other. */
    if (match->key_count > 1)
        qsort(match->keys.data, match->key_count, sizeof(struct changed_key), compare_keys);
    return revision;
}

void watch__match_move(struct watchers *w, struct watch_group *group)
{
    dkv_assert(list_is_empty(&w->pending));
    if (group != NULL)
        group->references++;
    if (w->match.group != NULL)
        watch__group_leave(&w->index, w->match.group);
    w->match.group = group;
    w->spent += WATCH_SEARCH_COST;
}

/* False: the range has none of the keys. */
static bool measure(struct watchers *w, const struct kv_range *range)
{
    struct watch_match *match = &w->match;
    const struct changed_key *keys = (const void *)match->keys.data;

    match->begin = SIZE_MAX;
    match->end = match->bytes = 0;
    for (size_t i = match->next_key; i < match->key_count && kv_range_contains(range, keys[i].key);
         i++) {
        match->begin = min_u64(match->begin, keys[i].begin);
        match->end = max_u64(match->end, keys[i].end);
        match->bytes += keys[i].bytes;
        w->spent += WATCH_LOOK_COST;
    }
    return match->end > 0;
}

bool watch__match_step(struct watchers *w)
{
    struct watch_match *match = &w->match;
    const struct changed_key *keys = (const void *)match->keys.data;
    struct watch_group *group = NULL;
    struct kv_range range;

    if (match->next_key < match->key_count)
        group = watch__index_next(&w->index, match->group, keys[match->next_key].key);
    watch__match_move(w, group);
    if (group == NULL)
        return false;
    range = watch__keys(group);
    /* No later group begins below this one. */
    while (match->next_key < match->key_count &&
           kv_key_compare(keys[match->next_key].key, range.key) < 0)
        match->next_key++;
    if (!list_is_empty(&group->synced) && measure(w, &range))
        list_splice(&w->pending, &group->synced);
    return true;
}
