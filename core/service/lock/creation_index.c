#include "service/lock/creation_index.h"

#include <stdlib.h>

#include "common/bisect.h"
#include "kv/txn.h"

/* A short queue would otherwise need a new index at every second handover. */
enum { SPARE_DELETIONS = 64 };

/* A deleted key keeps its entry, because queries may still come for earlier revisions. */
struct creation_entry {
    uint64_t created, deleted; /* `deleted` is UINT64_MAX while the key exists. */
    uint32_t key_offset, key_len;
};

void creation_answer_add(struct creation_answer *answer, const struct creation_query *query,
                         struct dkv_slice key, uint64_t create_revision)
{
    answer->count++;
    if (create_revision < query->min || create_revision > query->max)
        return;
    answer->has_more = answer->key.len > 0;
    if (answer->has_more && (query->wants_newest ? create_revision <= answer->create_revision
                                                 : create_revision >= answer->create_revision))
        return;
    buf_set(&answer->key, key);
    answer->create_revision = create_revision;
}

/* --- the order --- */

static struct dkv_slice key_of(const struct creation_index *index, const struct creation_entry *e)
{
    return (struct dkv_slice){index->keys.data + e->key_offset, e->key_len};
}

static int compare(const struct creation_index *index, size_t position, uint64_t created,
                   struct dkv_slice key)
{
    const struct creation_entry *e = &index->entries.at[position];

    if (e->created != created)
        return e->created < created ? -1 : 1;
    return kv_key_compare(key_of(index, e), key);
}

/* The keys were added in their order, so their offsets have it too. */
static int by_creation(const void *a, const void *b)
{
    const struct creation_entry *one = a, *other = b;

    if (one->created != other->created)
        return one->created < other->created ? -1 : 1;
    return (one->key_offset > other->key_offset) - (one->key_offset < other->key_offset);
}

static size_t count_created(const struct creation_index *index, uint64_t through)
{
    size_t low = 0, high = index->entries.count;

    BISECT(low, high, middle, index->entries.at[middle].created <= through);
    return low;
}

static size_t count_deleted(const struct creation_index *index, uint64_t through)
{
    size_t low = 0, high = index->deletions.count;

    BISECT(low, high, middle, index->deletions.at[middle] <= through);
    return low;
}

/* --- changes --- */

static void append(struct creation_index *index, struct dkv_slice key, uint64_t created)
{
    ARRAY_PUSH(&index->entries, (struct creation_entry){.created = created,
                                                        .deleted = UINT64_MAX,
                                                        .key_offset = (uint32_t)index->keys.len,
                                                        .key_len = (uint32_t)key.len});
    buf_add(&index->keys, key.data, key.len);
}

bool creation_index_add(struct creation_index *index, struct dkv_slice key,
                        uint64_t create_revision)
{
    append(index, key, create_revision);
    return create_revision <= index->base;
}

void creation_index_sort(struct creation_index *index)
{
    if (index->entries.count > 1)
        qsort(index->entries.at, index->entries.count, sizeof(index->entries.at[0]), by_creation);
}

static bool apply_deletion(struct creation_index *index, const struct kv_change *change)
{
    uint64_t created = change->old_record.create_revision;
    size_t low = 0, high = index->entries.count;

    BISECT(low, high, middle, compare(index, middle, created, change->key) < 0);
    if (low == index->entries.count || compare(index, low, created, change->key) != 0)
        return false;
    index->entries.at[low].deleted = change->revision;
    ARRAY_PUSH(&index->deletions, change->revision);
    return true;
}

/* A transaction may create its keys in any order, but no queue is written in that way. */
static bool apply_creation(struct creation_index *index, const struct kv_change *change)
{
    size_t count = index->entries.count;

    if (change->new_record.create_revision != change->revision ||
        (count > 0 && compare(index, count - 1, change->revision, change->key) >= 0))
        return false;
    append(index, change->key, change->revision);
    return true;
}

/* One transaction may delete a key and create it again. */
bool creation_index_apply(struct creation_index *index, const struct kv_change *change)
{
    if (change->has_old && change->has_new &&
        change->old_record.create_revision == change->new_record.create_revision)
        return true;
    return (!change->has_old || apply_deletion(index, change)) &&
           (!change->has_new || apply_creation(index, change));
}

/* --- queries --- */

static size_t count_created_before(const struct creation_index *index, uint64_t revision)
{
    return revision == 0 ? 0 : count_created(index, revision - 1);
}

static size_t skip_deleted(const struct creation_index *index, size_t from, size_t end,
                           uint64_t revision)
{
    while (from < end && index->entries.at[from].deleted <= revision)
        from++;
    return from;
}

void creation_index_find(const struct creation_index *index, const struct creation_query *query,
                         struct creation_answer *answer_out)
{
    const struct creation_entry *entries = index->entries.at;
    uint64_t revision = query->revision;
    size_t end = count_created(index, query->max < revision ? query->max : revision);
    size_t first = skip_deleted(index, count_created_before(index, query->min), end, revision);

    dkv_assert(index->base <= revision && revision <= index->through);
    buf_reset(&answer_out->key);
    *answer_out = (struct creation_answer){.key = answer_out->key};
    answer_out->count = count_created(index, revision) - count_deleted(index, revision);
    if (first >= end)
        return;
    while (entries[end - 1].deleted <= revision)
        end--;
    answer_out->has_more = first < end - 1;
    if (query->wants_newest)
        first = skip_deleted(index, count_created_before(index, entries[end - 1].created), end,
                             revision);
    buf_set(&answer_out->key, key_of(index, &entries[first]));
    answer_out->create_revision = entries[first].created;
}

bool creation_index_is_outdated(const struct creation_index *index, uint64_t revision)
{
    return 2 * count_deleted(index, revision) > count_created(index, revision) + SPARE_DELETIONS;
}

size_t creation_index_bytes(const struct creation_index *index)
{
    return index->entries.cap * sizeof(index->entries.at[0]) +
           index->deletions.cap * sizeof(index->deletions.at[0]) + index->keys.cap;
}

void creation_index_fini(struct creation_index *index)
{
    free(index->entries.at);
    free(index->deletions.at);
    buf_fini(&index->keys);
    *index = (struct creation_index){0};
}
