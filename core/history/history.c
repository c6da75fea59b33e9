#include "history/private.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/blob.h"
#include "base/mem.h"
#include "common/bisect.h"
#include "kv/machine/machine.h"
#include "history/segment.h"

enum {
    /* A read walks two segments at most, and searches the others.  These sizes balance both. */
    SEGMENTS_WANTED = 128,
    SEGMENT_BYTES_MIN = 4 << 10,
    SEGMENT_BYTES_MAX = 1 << 20,
    BYTES_PER_BLOB = 256,
    INDEX_STEP_CHANGES = 4096,
    /* Such a blob gets a segment and an index of its own.  The answer to a long transaction looks up
     * each of its keys there. */
    WIDE_BLOB_CHANGES = 1024
};

void history__lock(const struct history *h)
{
    if (h->config.lock != NULL)
        h->config.lock(h->config.ctx);
}

/* Freeing a segment takes too long to do it under the lock. */
void history__unlock(struct history *h)
{
    struct list dropped, *node;

    list_init(&dropped);
    list_splice(&dropped, &h->dropped);
    if (h->config.unlock != NULL)
        h->config.unlock(h->config.ctx);
    while ((node = list_pop(&dropped)) != NULL)
        segment_unref(container_of(node, struct segment, link));
}

/* The first segment that has a change after the revision; h->count if none has. */
static size_t find_segment(const struct history *h, uint64_t revision)
{
    size_t low = 0, high = h->count;

    BISECT(low, high, middle, h->segments[middle]->last <= revision);
    return low;
}

/* --- the limit --- */

static void drop_oldest(struct history *h, size_t count)
{
    dkv_assert(count <= h->count);
    if (count == 0)
        return;
    for (size_t i = 0; i < count; i++) {
        h->bytes -= h->segments[i]->bytes;
        h->changes -= h->segments[i]->changes;
        list_push(&h->dropped, &h->segments[i]->link);
    }
    h->floor = max_u64(h->floor, h->segments[count - 1]->last);
    history__trim_times(h);
    history__advance_sealed(h);
    h->count -= count;
    memmove(h->segments, h->segments + count, h->count * sizeof(struct segment *));
    dkv_assert(h->count > 0 || (h->bytes == 0 && h->changes == 0));
}

/* A pin below the floor has lost what it needs, and holds nothing. */
static bool is_pinned(const struct history *h, const struct segment *oldest)
{
    FOR_EACH (history_pin, pin, &h->pins, link) {
        if (pin->revision >= h->floor && pin->revision < oldest->last)
            return true;
    }
    return false;
}

/* The newest segment stays, because the storage may be ahead of `visible` by its last blob, and
 * because no watcher could follow a write that is larger than the limit otherwise. */
static void trim(struct history *h)
{
    bool awaits_files = false;

    while (h->count > 1 && h->bytes > h->config.max_bytes) {
        bool may_grow = h->bytes - h->config.max_bytes <= h->config.max_bytes;

        if (h->file_bytes != 0 && h->segments[0]->last > h->sealed) {
            awaits_files = h->bytes > HISTORY_FILES_PER_WINDOW * h->file_bytes;
            break;
        }
        if (may_grow && is_pinned(h, h->segments[0]))
            break;
        drop_oldest(h, 1);
    }
    atomic_store_explicit(&h->awaits_files, awaits_files, memory_order_relaxed);
}

bool history_awaits_files(const struct history *history)
{
    return atomic_load_explicit(&history->awaits_files, memory_order_relaxed);
}

void history__files_changed(struct history *h)
{
    history__advance_sealed(h);
    trim(h);
    atomic_fetch_add(&h->version, 1);
}

void history__raise_window_floor(struct history *h, uint64_t revision)
{
    h->floor = max_u64(h->floor, revision);
    drop_oldest(h, find_segment(h, revision));
    history__files_changed(h);
}

void history__raise_floor(struct history *h, uint64_t revision)
{
    h->unwanted = max_u64(h->unwanted, revision);
    history__raise_window_floor(h, revision);
}

void history_set_max_bytes(struct history *history, size_t max_bytes)
{
    history__lock(history);
    history->config.max_bytes = max_bytes;
    trim(history);
    history__unlock(history);
}

void history_pin(struct history *history, struct history_pin *pin, uint64_t revision)
{
    history__lock(history);
    pin->revision = min_u64(revision, history_visible(history));
    list_push(&history->pins, &pin->link);
    history__unlock(history);
}

void history_unpin(struct history *history, struct history_pin *pin)
{
    history__lock(history);
    list_remove(&pin->link);
    trim(history);
    history__unlock(history);
}

/* --- the machine's hooks --- */

static size_t segment_bytes(const struct history *h)
{
    size_t bytes = h->config.max_bytes / SEGMENTS_WANTED;

    return min_u64(max_u64(bytes, SEGMENT_BYTES_MIN), SEGMENT_BYTES_MAX);
}

static struct segment *segment_with_room(struct history *h, size_t cost)
{
    struct segment *newest = h->count > 0 ? h->segments[h->count - 1] : NULL;
    size_t bytes = segment_bytes(h);

    if (newest != NULL && newest->count < newest->capacity && newest->bytes + cost <= bytes)
        return newest;
    h->segments = array_reserve(h->segments, h->count, &h->capacity, sizeof(struct segment *));
    newest = segment_new(cost >= bytes ? 1 : (uint32_t)(bytes / BYTES_PER_BLOB));
    h->segments[h->count++] = newest;
    h->bytes += newest->bytes;
    return newest;
}

static void on_append(void *ctx, struct blob *changes)
{
    struct history *h = ctx;
    size_t cost = segment_cost(changes);
    bool is_wide = kv_changes_count(changes) >= WIDE_BLOB_CHANGES;

    history__lock(h);
    dkv_assert(h->is_open && kv_changes_first(changes) > history_visible(h));
    dkv_assert(h->count == 0 || h->segments[h->count - 1]->last <= history_visible(h));
    segment_add(segment_with_room(h, is_wide ? segment_bytes(h) : cost), changes);
    h->bytes += cost;
    h->changes += kv_changes_count(changes);
    atomic_fetch_add_explicit(&h->appended_bytes, cost, memory_order_relaxed);
    trim(h);
    history__unlock(h);
}

static void on_times(void *ctx, const struct kv_period *periods, size_t count)
{
    struct history *h = ctx;

    history__lock(h);
    for (size_t i = 0; i < count; i++)
        kv_periods_add(&h->periods, periods[i], UINT64_MAX);
    history__unlock(h);
}

bool history__update_blocks(const struct history *h, struct blocks *blocks, uint64_t after,
                            size_t changes_max)
{
    size_t changes = 0;

    if (after < h->floor)
        return false;
    for (size_t i = find_segment(h, after); i < h->count; i++) {
        const struct segment *segment = h->segments[i];

        for (uint32_t j = segment_find(segment, segment->count, after); j < segment->count; j++) {
            if (kv_changes_last(segment->blobs[j]) > history_visible(h))
                return true;
            changes += kv_changes_count(segment->blobs[j]);
            if (changes > changes_max)
                return false;
            blocks_apply(blocks, segment->blobs[j], after);
        }
    }
    return true;
}

static void set_visible(struct history *h, uint64_t visible)
{
    uint64_t key_revision = h->next_key_revision != 0 ? h->next_key_revision : visible;

    atomic_store(&h->key_revision, max_u64(history_key_revision(h), key_revision));
    atomic_store(&h->visible, visible);
    history__follow_compactions(h);
}

static void on_publish(void *ctx, uint64_t visible)
{
    struct history *h = ctx;
    uint64_t before = history_visible(h);

    dkv_assert(visible >= before);
    history__lock(h);
    set_visible(h, visible);
    if (blocks_len(&h->blocks) > 0 && !history__update_blocks(h, &h->blocks, before, SIZE_MAX))
        blocks_fini(&h->blocks);
    history__unlock(h);
    atomic_fetch_add(&h->version, 1);
}

/* The changes stay, so that watchers can still read them. */
static void on_close(void *ctx)
{
    struct history *h = ctx;

    history__lock(h);
    h->is_open = false;
    h->epoch++;
    atomic_fetch_add(&h->version, 1);
    history__unlock(h);
}

static void on_reset(void *ctx, uint64_t floor, uint64_t visible)
{
    struct history *h = ctx;

    dkv_assert(floor <= visible);
    history__lock(h);
    blocks_fini(&h->blocks);
    drop_oldest(h, h->count);
    h->floor = h->sealed = h->complete = floor;
    h->base = h->next_base;
    h->unwanted = max_u64(h->unwanted, h->base);
    history__reset_times(h);
    atomic_store(&h->reset_floor, floor);
    h->is_open = true;
    h->epoch++;
    set_visible(h, visible);
    history__files_changed(h);
    history__unlock(h);
}

static void on_compacted(void *ctx, uint64_t revision)
{
    struct history *h = ctx;

    atomic_store(&h->compacted, revision);
}

/* The state of a new content takes effect with the reset that follows. */
static void on_next_state(void *ctx, const struct kv_state *state)
{
    struct history *h = ctx;

    history__lock(h);
    h->next_base = state->base;
    h->next_key_revision = state->key_revision;
    h->next_time_ms = kv_state_time_ms(state);
    atomic_store_explicit(&h->log_has_times, state->needs_version_5, memory_order_relaxed);
    h->retention.next_forgotten = state->forgotten;
    if (h->is_open)
        h->complete = kv_state_floor(state);
    history__unlock(h);
    if (h->sync_files != NULL && h->is_open && atomic_load(&h->retention.undo_ms) != 0)
        h->sync_files(h->sync_ctx);
}

void history_hooks(struct history *history, struct kv_history_hooks *hooks_out)
{
    *hooks_out = (struct kv_history_hooks){.append = on_append,
                                           .times = on_times,
                                           .publish = on_publish,
                                           .close = on_close,
                                           .reset = on_reset,
                                           .compacted = on_compacted,
                                           .next_state = on_next_state,
                                           .ctx = history};
}

/* --- the owner --- */

struct history *history_new(const struct history_config *config)
{
    struct history *h = xcalloc(1, sizeof(*h));

    dkv_assert((config->lock == NULL) == (config->unlock == NULL));
    h->config = *config;
    list_init(&h->pins);
    list_init(&h->dropped);
    return h;
}

void history_free(struct history **history)
{
    struct history *h = *history;

    if (h == NULL)
        return;
    *history = NULL;
    dkv_assert(list_is_empty(&h->pins));
    for (size_t i = 0; i < h->count; i++)
        segment_unref(h->segments[i]);
    free(h->segments);
    for (size_t i = 0; i < h->files_count; i++)
        history__file_unref(h->files[i]);
    free(h->files);
    free(h->periods.list.at);
    blocks_fini(&h->blocks);
    free(h);
}

void history_note_restore(struct history *history, uint64_t revision)
{
    if (history == NULL)
        return;
    history__lock(history);
    history->unwanted = max_u64(history->unwanted, revision);
    history__files_changed(history);
    history__unlock(history);
}

/* --- readers --- */

uint64_t history_visible(const struct history *history)
{
    return atomic_load(&history->visible);
}

uint64_t history_version(const struct history *history)
{
    return atomic_load(&history->version);
}

uint64_t history_compacted(const struct history *history)
{
    return atomic_load(&history->compacted);
}

uint64_t history_reset_floor(const struct history *history)
{
    return atomic_load(&history->reset_floor);
}

uint64_t history_key_revision(const struct history *history)
{
    return atomic_load(&history->key_revision);
}

struct history_status history_get_status(struct history *history)
{
    struct history_status status;

    history__lock(history);
    status = (struct history_status){.floor = history->floor,
                                     .visible = history_visible(history),
                                     .epoch = history->epoch,
                                     .is_open = history->is_open,
                                     .bytes = history->bytes,
                                     .max_bytes = history->config.max_bytes,
                                     .changes = history->changes};
    history__unlock(history);
    return status;
}

void history__fill_run(const struct history *h, uint64_t after, uint64_t until,
                       struct history_run *run)
{
    run->through = max_u64(after, until);
    for (size_t i = find_segment(h, after); i < h->count; i++) {
        const struct segment *segment = h->segments[i];

        for (uint32_t j = segment_find(segment, segment->count, after); j < segment->count; j++) {
            if (kv_changes_last(segment->blobs[j]) > until)
                return;
            if (run->count == HISTORY_RUN_MAX) {
                run->through = kv_changes_last(run->blobs[run->count - 1]);
                run->has_more = true;
                return;
            }
            run->blobs[run->count++] = blob_ref(segment->blobs[j]);
        }
    }
}

int history_read(struct history *history, uint64_t after, struct history_run *run_out)
{
    int status = HISTORY_ECOMPACTED;

    run_out->count = 0;
    run_out->through = after;
    run_out->has_more = false;
    history__lock(history);
    if (after >= history->floor) {
        history__fill_run(history, after, history_visible(history), run_out);
        status = DKV_OK;
    }
    history__unlock(history);
    return status;
}

void history_run_release(struct history_run *run)
{
    for (size_t i = 0; i < run->count; i++)
        blob_unref(run->blobs[i]);
    run->count = 0;
}

/* --- for reads at a revision --- */

/* `visible` falls only if the content is replaced by an older one. */
static int check_revision(const struct history *h, uint64_t revision)
{
    if (revision < h->floor)
        return HISTORY_ECOMPACTED;
    return h->is_open && revision <= history_visible(h) ? DKV_OK : HISTORY_EREPLACED;
}

static bool is_whole(const struct history *h, size_t i, uint64_t revision)
{
    if (h->segments[i]->capacity == 1 && h->segments[i]->changes >= WIDE_BLOB_CHANGES)
        return true;
    return i + 1 < h->count && h->segments[i]->first > revision;
}

static struct segment *first_without_index(const struct history *h, uint64_t revision,
                                           uint64_t until)
{
    for (size_t i = find_segment(h, revision); i < h->count && h->segments[i]->last <= until; i++) {
        if (is_whole(h, i, revision) && atomic_load(&h->segments[i]->index) == NULL)
            return segment_ref(h->segments[i]);
    }
    return NULL;
}

bool history_build_indexes(struct history *history, uint64_t revision, uint64_t until)
{
    for (size_t changes = 0; changes < INDEX_STEP_CHANGES;) {
        struct segment *segment;

        history__lock(history);
        segment = first_without_index(history, revision, until);
        history__unlock(history);
        if (segment == NULL)
            return false;
        (void)segment_shared_index(segment);
        changes += segment->changes;
        segment_unref(segment);
    }
    return true;
}

int history_prepare(struct history *history, uint64_t revision, uint64_t *epoch_out)
{
    int status;

    history__lock(history);
    *epoch_out = history->epoch;
    status = check_revision(history, revision);
    history__unlock(history);
    return status;
}

int history__view(struct history *history, uint64_t revision, uint64_t epoch,
                  struct segment_view **views_out, size_t *count_out)
{
    size_t first;
    int status;

    history__lock(history);
    status = check_revision(history, revision);
    if (status == DKV_OK && epoch != history->epoch)
        status = HISTORY_EREPLACED;
    first = status == DKV_OK ? find_segment(history, revision) : history->count;
    *count_out = history->count - first;
    *views_out = *count_out == 0 ? NULL : xreallocarray(NULL, *count_out, sizeof(**views_out));
    for (size_t i = 0; i < *count_out; i++) {
        struct segment *segment = segment_ref(history->segments[first + i]);

        (*views_out)[i] =
            (struct segment_view){segment, segment->count, is_whole(history, first + i, revision)};
    }
    history__unlock(history);
    return status;
}
