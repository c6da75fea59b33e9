/* Merges the indexes of the segments after a revision. */
#include "replica/history/past.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "kv/txn.h"
#include "replica/history/segment.h"

enum { SEEK_WORK = 16 * BUDGET_VISIT, MERGE_WORK = 4 * BUDGET_VISIT };

struct cursor {
    const struct segment *segment;
    const struct segment_index *index;
    size_t position;
    struct kv_change change; /* at the position */
};

struct history_past {
    struct history_keys keys;
    struct segment_view *views;
    size_t view_count;
    /* Only the oldest and the newest segment can lack a shared index. */
    struct segment_index *own_indexes[2];
    size_t own_count;
    size_t work;
    size_t heap_count;
    struct cursor heap[]; /* by key, and then by revision */
};

static bool precedes(const struct cursor *a, const struct cursor *b)
{
    int order = kv_key_compare(a->change.key, b->change.key);

    return order < 0 || (order == 0 && a->change.revision < b->change.revision);
}

static void sift_down(struct history_past *past, size_t at)
{
    for (size_t child = 2 * at + 1; child < past->heap_count; at = child, child = 2 * at + 1) {
        struct cursor parent = past->heap[at];

        if (child + 1 < past->heap_count && precedes(&past->heap[child + 1], &past->heap[child]))
            child++;
        if (!precedes(&past->heap[child], &parent))
            return;
        past->heap[at] = past->heap[child];
        past->heap[child] = parent;
    }
}

/* False: the cursor has passed the last of the keys. */
static bool load(struct cursor *cursor, const struct history_keys *keys)
{
    if (cursor->position == cursor->index->count)
        return false;
    segment_change_at(cursor->segment, cursor->index->places[cursor->position], &cursor->change);
    return kv_key_compare(cursor->change.key, keys->last) <= 0;
}

static void seek(struct cursor *cursor, const struct history_keys *keys)
{
    size_t high = cursor->index->count;

    while (cursor->position < high) {
        size_t middle = cursor->position + (high - cursor->position) / 2;

        segment_change_at(cursor->segment, cursor->index->places[middle], &cursor->change);
        if (history_keys_begin_after(keys, cursor->change.key))
            cursor->position = middle + 1;
        else
            high = middle;
    }
}

static size_t changes_after(const struct segment_view *view, uint64_t revision)
{
    size_t count = 0;

    for (uint32_t i = segment_find(view->segment, view->count, revision); i < view->count; i++)
        count += kv_changes_count(view->segment->blobs[i]);
    return count;
}

static void add_cursor(struct history_past *past, const struct segment_view *view,
                       uint64_t revision)
{
    struct cursor cursor = {.segment = view->segment};

    if (view->is_whole) {
        cursor.index = segment_shared_index(view->segment);
    } else {
        dkv_assert(past->own_count < 2);
        past->own_indexes[past->own_count] = segment_build_index(view, revision, &past->keys);
        cursor.index = past->own_indexes[past->own_count++];
        past->work += changes_after(view, revision) * BUDGET_VISIT;
    }
    past->work += SEEK_WORK;
    seek(&cursor, &past->keys);
    if (load(&cursor, &past->keys))
        past->heap[past->heap_count++] = cursor;
}

int history_past_open(struct history *history, uint64_t revision, uint64_t epoch,
                      const struct history_keys *keys, struct history_past **past_out)
{
    bool is_one_key = kv_key_compare(keys->first, keys->last) == 0;
    struct history_past *past;
    struct segment_view *views;
    size_t count;
    int status = history__view(history, revision, epoch, &views, &count);

    if (status != DKV_OK)
        return status;
    past = xmalloc(sizeof(*past) + count * sizeof(past->heap[0]));
    *past = (struct history_past){.keys = *keys, .views = views, .view_count = count};
    for (size_t i = 0; i < count && !(is_one_key && past->heap_count > 0); i++)
        add_cursor(past, &views[i], revision);
    for (size_t i = past->heap_count / 2; i-- > 0;)
        sift_down(past, i);
    *past_out = past;
    return DKV_OK;
}

bool history_past_next(struct history_past *past, struct kv_change *change_out)
{
    struct cursor *top = &past->heap[0];

    if (past->heap_count == 0)
        return false;
    *change_out = top->change;
    do {
        dkv_assert(top->change.revision >= change_out->revision);
        past->work += MERGE_WORK;
        top->position++;
        if (!load(top, &past->keys))
            *top = past->heap[--past->heap_count];
        sift_down(past, 0);
    } while (past->heap_count > 0 && kv_key_compare(top->change.key, change_out->key) == 0);
    return true;
}

size_t history_past_work(const struct history_past *past)
{
    return past->work;
}

void history_past_close(struct history_past **past)
{
    struct history_past *p = *past;

    if (p == NULL)
        return;
    *past = NULL;
    for (size_t i = 0; i < p->own_count; i++)
        free(p->own_indexes[i]);
    for (size_t i = 0; i < p->view_count; i++)
        segment_unref(p->views[i].segment);
    free(p->views);
    free(p);
}
