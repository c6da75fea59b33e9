/* From a key to the watches that want it.  A range is filed under the prefix of all its keys. */
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "base/mem.h"
#include "service/watch_private.h"

static struct watch_group *group_of(const struct kv_table_link *link)
{
    return container_of(link, struct watch_group, link);
}

static struct watch_group *next_sibling(const struct watch_group *group)
{
    return container_of(group->siblings.next, struct watch_group, siblings);
}

static struct dkv_slice prefix_of(const struct kv_table_link *link)
{
    return (struct dkv_slice){group_of(link)->text, group_of(link)->prefix_len};
}

void watch__table_init(struct kv_table *table,
                       struct dkv_slice (*key_of)(const struct kv_table_link *link))
{
    uint64_t hash_key[2];
    ssize_t got = getrandom(hash_key, sizeof(hash_key), 0);

    dkv_assert(got == sizeof(hash_key));
    kv_table_init(table, hash_key, key_of);
}

void watch__index_init(struct watch_index *index)
{
    watch__table_init(&index->table, prefix_of);
}

void watch__index_fini(struct watch_index *index)
{
    dkv_assert(index->table.count == 0 && index->length_count == 0);
    kv_table_fini(&index->table);
}

static void list_lengths(struct watch_index *index)
{
    index->length_count = 0;
    for (size_t len = 0; len <= KV_KEY_BYTES_MAX; len++) {
        if (index->groups_of_length[len] > 0)
            index->lengths[index->length_count++] = (uint16_t)len;
    }
}

static bool is_same_range(struct kv_range a, const struct kv_range *b)
{
    return a.kind == b->kind && kv_key_compare(a.key, b->key) == 0 &&
           (a.kind != KV_RANGE_BETWEEN || kv_key_compare(a.end, b->end) == 0);
}

static struct watch_group *group_new(const struct kv_range *keys, size_t prefix_len)
{
    size_t key_len = keys->key.len, end_len = keys->kind == KV_RANGE_BETWEEN ? keys->end.len : 0;
    struct watch_group *group = xcalloc(1, offsetof(struct watch_group, text) + key_len + end_len);

    if (key_len > 0)
        memcpy(group->text, keys->key.data, key_len);
    if (end_len > 0)
        memcpy(group->text + key_len, keys->end.data, end_len);
    group->kind = (uint8_t)keys->kind;
    group->key_len = (uint16_t)key_len;
    group->end_len = (uint16_t)end_len;
    group->prefix_len = (uint16_t)prefix_len;
    group->members = 1;
    list_init(&group->siblings);
    list_init(&group->synced);
    list_init(&group->in_due);
    list_init(&group->pending);
    return group;
}

struct watch_group *watch__group_join(struct watch_index *index, const struct kv_range *keys)
{
    struct dkv_slice prefix = keys->kind == KV_RANGE_BETWEEN ? kv_range_prefix(keys) : keys->key;
    uint64_t hash = kv_table_hash(&index->table, prefix);
    const struct kv_table_link *filed = kv_table_find(&index->table, hash, prefix);
    struct watch_group *group = filed == NULL ? NULL : group_of(filed);

    dkv_assert(keys->key.len <= KV_KEY_BYTES_MAX && keys->end.len <= KV_KEY_BYTES_MAX);
    while (group != NULL) {
        if (is_same_range(watch__keys(group), keys)) {
            group->members++;
            return group;
        }
        group = next_sibling(group) == group_of(filed) ? NULL : next_sibling(group);
    }
    group = group_new(keys, prefix.len);
    if (filed == NULL)
        kv_table_add(&index->table, hash, &group->link);
    else
        list_push(&group_of(filed)->siblings, &group->siblings);
    if (keys->kind != KV_RANGE_KEY && index->groups_of_length[prefix.len]++ == 0)
        list_lengths(index);
    return group;
}

void watch__group_leave(struct watch_index *index, struct watch_group *group)
{
    struct dkv_slice prefix = prefix_of(&group->link);
    uint64_t hash;

    dkv_assert(group->members > 0);
    if (--group->members > 0)
        return;
    dkv_assert(list_is_empty(&group->synced) && list_is_empty(&group->pending));
    hash = kv_table_hash(&index->table, prefix);
    if (kv_table_find(&index->table, hash, prefix) == &group->link) {
        kv_table_remove(&index->table, &group->link);
        if (!list_is_empty(&group->siblings))
            kv_table_add(&index->table, hash, &next_sibling(group)->link);
    }
    if (group->kind != KV_RANGE_KEY && --index->groups_of_length[prefix.len] == 0)
        list_lengths(index);
    list_remove(&group->siblings);
    list_remove(&group->in_due);
    free(group);
}

static size_t match_prefix(const struct watch_index *index, struct dkv_slice key, size_t prefix_len,
                           void (*each)(struct watch_group *group, void *ctx), void *ctx)
{
    struct dkv_slice prefix = {key.data, prefix_len};
    const struct kv_table_link *filed =
        kv_table_find(&index->table, kv_table_hash(&index->table, prefix), prefix);
    struct watch_group *group;
    size_t steps = 1;

    if (filed == NULL)
        return steps;
    group = group_of(filed);
    do {
        const struct kv_range keys = watch__keys(group);

        if (kv_range_contains(&keys, key))
            each(group, ctx);
        group = next_sibling(group);
        steps++;
    } while (group != group_of(filed));
    return steps;
}

size_t watch__index_match(const struct watch_index *index, struct dkv_slice key,
                          void (*each)(struct watch_group *group, void *ctx), void *ctx)
{
    size_t steps = match_prefix(index, key, key.len, each, ctx);

    for (size_t i = 0; i < index->length_count && index->lengths[i] < key.len; i++)
        steps += match_prefix(index, key, index->lengths[i], each, ctx);
    return steps;
}
