#include "history/timeline.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "common/bisect.h"
#include "kv/txn.h"
#include "history/private.h"

enum { SEEK_WORK = 16 * BUDGET_VISIT, PAGE_WORK = 2048, OPEN_ATTEMPTS = 8 };

/* --- segments --- */

static size_t changes_after(const struct segment_view *view, uint64_t revision)
{
    size_t count = 0;

    for (uint32_t i = segment_find(view->segment, view->count, revision); i < view->count; i++)
        count += kv_changes_count(view->segment->blobs[i]);
    return count;
}

/* The newest segment still grows.  Sorting all of the oldest is left to threads that may stall. */
static void load_index(struct span *span)
{
    struct timeline *t = span->timeline;
    bool is_newest = span == &t->spans[t->count - 1];

    if (span->view.is_whole || (!is_newest && t->reader != NULL)) {
        span->index = segment_shared_index(span->view.segment);
        return;
    }
    span->index = span->own_index = segment_build_index(&span->view, span->after, t->keys);
    t->work += changes_after(&span->view, span->after) * BUDGET_VISIT;
}

static bool move_in_segment(struct span *span, size_t position)
{
    struct segment_place place;
    struct kv_change change;

    span->position = position;
    if (position == span->index->count)
        return false;
    place = span->index->places[position];
    kv_changes_peek(span->view.segment->blobs[place.blob], place.offset, &change);
    span->entry = (struct history_entry){change.key, change.revision, change.has_old,
                                         change.has_new, (uint64_t)place.blob << 32 | place.offset};
    return true;
}

static bool is_before(const struct history_entry *entry, struct dkv_slice key, uint64_t after)
{
    int order = kv_key_compare(entry->key, key);

    return order < 0 || (order == 0 && entry->revision <= after);
}

static bool seek_in_segment(struct span *span, size_t low, size_t high, struct dkv_slice key,
                            uint64_t after)
{
    BISECT(low, high, middle, move_in_segment(span, middle) && is_before(&span->entry, key, after));
    return move_in_segment(span, low);
}

/* In key order a segment's changes lie far apart, so each one would miss the cache. */
static void prefetch(const struct span *span, size_t position)
{
    struct segment_place place;

    if (position >= span->index->count)
        return;
    place = span->index->places[position];
    kv_changes_prefetch(span->view.segment->blobs[place.blob], place.offset);
}

/* A galloping search, because most keys have few changes in a segment. */
static bool skip_in_segment(struct span *span, struct dkv_slice key, uint64_t after)
{
    size_t low = span->position + 1, high = low, count = span->index->count;

    prefetch(span, low + 1);
    prefetch(span, low + 2);
    for (size_t step = 1; move_in_segment(span, high) && is_before(&span->entry, key, after);
         step *= 2) {
        span->timeline->work += BUDGET_VISIT;
        low = high + 1;
        high = count - high > step ? high + step : count;
    }
    return low == high ? high < count : seek_in_segment(span, low, high, key, after);
}

/* The same backwards, to the first change of the entry's key after a revision. */
static bool rewind_in_segment(struct span *span, uint64_t after)
{
    struct dkv_slice key = span->entry.key;
    size_t high = span->position;

    if (high >= 2)
        prefetch(span, high - 2);
    for (size_t step = 1; high > 0; step *= 2) {
        size_t probe = high > step ? high - step : 0;

        if (move_in_segment(span, probe) && is_before(&span->entry, key, after))
            return seek_in_segment(span, probe + 1, high, key, after);
        span->timeline->work += BUDGET_VISIT;
        high = probe;
    }
    return move_in_segment(span, 0);
}

static bool step_back_in_segment(struct span *span)
{
    span->timeline->work += BUDGET_VISIT;
    return span->position > 0 && move_in_segment(span, span->position - 1);
}

/* --- spans --- */

static bool note_status(struct timeline *t, int status)
{
    if (t->status == DKV_OK && status != DKV_ENOENT)
        t->status = status;
    return status == DKV_OK;
}

bool span_seek(struct span *span, struct dkv_slice key, uint64_t after)
{
    struct timeline *t = span->timeline;

    if (span->file == NULL) {
        if (span->index == NULL)
            load_index(span);
        t->work += SEEK_WORK;
        return seek_in_segment(span, 0, span->index->count, key, after);
    }
    if (span->cursor == NULL)
        span->cursor = history_cursor_new(t->reader, span->file);
    t->work += PAGE_WORK;
    return note_status(t, history_cursor_seek(span->cursor, key, after, &span->entry));
}

bool span_skip(struct span *span, uint64_t after)
{
    struct dkv_slice key = span->entry.key;

    dkv_assert(span->entry.revision <= after);
    if (span->file != NULL && after == UINT64_MAX)
        return note_status(span->timeline, history_cursor_next_key(span->cursor, &span->entry));
    if (span->file != NULL)
        return note_status(span->timeline,
                           history_cursor_seek(span->cursor, key, after, &span->entry));
    return skip_in_segment(span, key, after);
}

bool span_next(struct span *span)
{
    span->timeline->work += BUDGET_VISIT;
    if (span->file == NULL)
        return move_in_segment(span, span->position + 1);
    return note_status(span->timeline, history_cursor_next(span->cursor, &span->entry));
}

bool span_seek_back(struct span *span, struct dkv_slice key, uint64_t through)
{
    struct timeline *t = span->timeline;

    if (span->file == NULL) {
        (void)span_seek(span, key, through);
        return step_back_in_segment(span);
    }
    if (span->cursor == NULL)
        span->cursor = history_cursor_new(t->reader, span->file);
    t->work += PAGE_WORK;
    return note_status(t, history_cursor_seek_back(span->cursor, key, through, &span->entry));
}

bool span_skip_back(struct span *span)
{
    if (span->file == NULL)
        return rewind_in_segment(span, 0) && step_back_in_segment(span);
    return note_status(span->timeline,
                       history_cursor_seek_back(span->cursor, span->entry.key, 0, &span->entry));
}

bool span_rewind(struct span *span, uint64_t after)
{
    dkv_assert(span->entry.revision > after);
    if (span->file == NULL)
        return rewind_in_segment(span, after);
    return note_status(span->timeline,
                       history_cursor_seek(span->cursor, span->entry.key, after, &span->entry));
}

bool span_read(struct span *span, uint64_t place, struct kv_change *change_out)
{
    struct timeline *t = span->timeline;
    int status;

    if (span->file == NULL) {
        size_t offset = (uint32_t)place;
        bool is_there =
            kv_changes_next(span->view.segment->blobs[place >> 32], &offset, change_out);

        dkv_assert(is_there);
        return true;
    }
    status = history_reader_change(t->reader, span->file, place, change_out);
    dkv_assert(status != DKV_ENOENT);
    t->work += PAGE_WORK + (status == DKV_OK ? change_out->old_record.value.len : 0);
    return note_status(t, status);
}

/* --- the timeline --- */

static void add_spans(struct timeline *t, uint64_t after, const struct segment_view *views,
                      size_t view_count)
{
    t->count = t->files.count + view_count;
    if (t->count > 0)
        t->spans = xreallocarray(NULL, t->count, sizeof(*t->spans));
    for (size_t i = 0; i < t->count; i++) {
        struct span *span = &t->spans[i];

        *span = (struct span){.timeline = t, .after = after};
        if (i < t->files.count) {
            span->file = t->files.files[i];
            after = i + 1 < t->files.count ? span->file->through : t->files.window_floor;
        } else {
            span->view = views[i - t->files.count];
            after = kv_changes_last(span->view.segment->blobs[span->view.count - 1]);
        }
        span->through = after;
    }
}

/* Most of the window is in files too.  One of their indexes stands for dozens of segments, and has
 * its keys side by side.  So they take over as much of it as they can. */
static void prefer_files(struct history *history, struct history_files *files)
{
    struct history_file *file = files->files[files->count - 1];
    uint64_t visible = history_visible(history);

    history__lock(history);
    while (file->through <= visible) {
        files->window_floor = file->through;
        file = history__next_file(history, file->through);
        if (file == NULL || file->after > files->window_floor || file->through > visible)
            break;
        files->files = xreallocarray(files->files, files->count + 1, sizeof(struct history_file *));
        files->files[files->count++] = history__file_ref(file);
    }
    history__unlock(history);
}

/* DKV_PENDING: the window has moved on from the files. */
static int try_open(struct timeline *t, struct history *history, uint64_t after, uint64_t epoch)
{
    struct history_files files = {0};
    struct segment_view *views;
    size_t count;
    int status = t->reader != NULL ? history_files_get(history, after, &files) : DKV_OK;

    if (status != DKV_OK)
        return status;
    if (t->keys != NULL && files.count > 0)
        prefer_files(history, &files);
    status = history__view(history, files.window_floor > after ? files.window_floor : after, epoch,
                           &views, &count);
    if (status != DKV_OK) {
        history_files_release(&files);
        return status == HISTORY_ECOMPACTED && t->reader != NULL ? DKV_PENDING : status;
    }
    t->files = files;
    add_spans(t, after, views, count);
    free(views);
    return DKV_OK;
}

void timeline_open(struct timeline *t, struct history *history, struct history_reader *reader,
                   uint64_t after, uint64_t epoch, const struct history_keys *keys)
{
    *t = (struct timeline){.status = DKV_PENDING, .reader = reader, .keys = keys};
    for (int i = 0; i < OPEN_ATTEMPTS && t->status == DKV_PENDING; i++)
        t->status = try_open(t, history, after, epoch);
    if (t->status == DKV_PENDING)
        t->status = HISTORY_EFETCHING;
}

int timeline_close(struct timeline *t)
{
    for (size_t i = 0; i < t->count; i++) {
        struct span *span = &t->spans[i];

        history_cursor_free(&span->cursor);
        if (span->file == NULL)
            segment_unref(span->view.segment);
        free(span->own_index);
    }
    free(t->spans);
    history_files_release(&t->files);
    return t->status;
}

struct span *timeline_find(struct timeline *t, struct dkv_slice key, uint64_t after)
{
    for (size_t i = 0; i < t->count && t->status == DKV_OK; i++) {
        struct span *span = &t->spans[i];

        if (span->through > after && span_seek(span, key, after) &&
            kv_key_compare(span->entry.key, key) == 0)
            return span;
    }
    return NULL;
}
