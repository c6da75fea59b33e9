#include "history/segment.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/blob.h"
#include "base/mem.h"
#include "common/bisect.h"
#include "kv/txn.h"

/* The allocators of glibc and musl put a header before a block, and round its size up. */
static size_t allocated(size_t bytes)
{
    return (bytes + 16 + 15) & ~(size_t)15;
}

struct segment *segment_new(uint32_t capacity)
{
    size_t bytes = sizeof(struct segment) + capacity * sizeof(struct blob *);
    struct segment *segment = xmalloc(bytes);

    dkv_assert(capacity > 0);
    atomic_init(&segment->refs, 1);
    atomic_init(&segment->index, NULL);
    segment->count = 0;
    segment->capacity = capacity;
    segment->first = segment->last = 0;
    segment->changes = 0;
    /* The window's array of segments may be half empty. */
    segment->bytes =
        allocated(bytes) + allocated(sizeof(struct segment_index)) + 2 * sizeof(void *);
    list_init(&segment->link);
    return segment;
}

struct segment *segment_ref(struct segment *segment)
{
    atomic_fetch_add_explicit(&segment->refs, 1, memory_order_relaxed);
    return segment;
}

void segment_unref(struct segment *segment)
{
    if (atomic_fetch_sub_explicit(&segment->refs, 1, memory_order_acq_rel) != 1)
        return;
    for (uint32_t i = 0; i < segment->count; i++)
        blob_unref(segment->blobs[i]);
    free(atomic_load(&segment->index));
    free(segment);
}

size_t segment_cost(const struct blob *changes)
{
    return allocated(sizeof(*changes) + changes->len) +
           kv_changes_count(changes) * sizeof(struct segment_place);
}

void segment_add(struct segment *segment, struct blob *changes)
{
    dkv_assert(segment->count < segment->capacity);
    dkv_assert(kv_changes_first(changes) > segment->last);
    if (segment->count == 0)
        segment->first = kv_changes_first(changes);
    segment->last = kv_changes_last(changes);
    segment->blobs[segment->count++] = blob_ref(changes);
    segment->changes += kv_changes_count(changes);
    segment->bytes += segment_cost(changes);
}

uint32_t segment_find(const struct segment *segment, uint32_t count, uint64_t revision)
{
    uint32_t low = 0, high = count;

    BISECT(low, high, middle, kv_changes_last(segment->blobs[middle]) <= revision);
    return low;
}

/* --- indexes --- */

struct sort_item {
    struct dkv_slice key;
    struct segment_place place;
};

static uint64_t age_rank(struct segment_place place)
{
    return (uint64_t)place.blob << 32 | place.offset;
}

static int by_key_then_age(const void *left, const void *right)
{
    const struct sort_item *a = left, *b = right;
    int order = kv_key_compare(a->key, b->key);

    if (order != 0)
        return order;
    return (age_rank(a->place) > age_rank(b->place)) - (age_rank(a->place) < age_rank(b->place));
}

static bool is_among(const struct history_keys *keys, struct dkv_slice key)
{
    return keys == NULL ||
           (kv_key_compare(key, keys->first) >= 0 && kv_key_compare(key, keys->last) <= 0);
}

struct segment_index *segment_build_index(const struct segment_view *view, uint64_t revision,
                                          const struct history_keys *keys)
{
    ARRAY(struct sort_item) items = {0};
    struct segment_index *index;

    for (uint32_t i = segment_find(view->segment, view->count, revision); i < view->count; i++) {
        struct kv_change change;

        for (size_t offset = 0, next = 0; kv_changes_next(view->segment->blobs[i], &next, &change);
             offset = next) {
            int32_t growth = kv_key_is_own(change.key) ? 0 : change.has_new - change.has_old;

            if (change.revision > revision && is_among(keys, change.key))
                ARRAY_PUSH(&items, (struct sort_item){change.key, {i, (uint32_t)offset, growth}});
        }
    }
    if (items.count > 1)
        qsort(items.at, items.count, sizeof(*items.at), by_key_then_age);
    index = xmalloc(sizeof(*index) + items.count * sizeof(index->places[0]));
    index->count = items.count;
    for (size_t i = 0; i < items.count; i++)
        index->places[i] = items.at[i].place;
    for (size_t i = 1; i < items.count; i++)
        index->places[i].growth += index->places[i - 1].growth;
    free(items.at);
    return index;
}

const struct segment_index *segment_shared_index(struct segment *segment)
{
    struct segment_index *index = atomic_load(&segment->index), *built;

    if (index != NULL)
        return index;
    built = segment_build_index(&(struct segment_view){segment, segment->count, true}, 0, NULL);
    if (atomic_compare_exchange_strong(&segment->index, &index, built))
        return built;
    free(built);
    return index;
}
