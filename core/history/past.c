/* Merges the indexes of the spans after a revision. */
#include "history/past.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "history/query.h"
#include "history/timeline.h"

enum { MERGE_WORK = 4 * BUDGET_VISIT, UNDO_WORK_MAX = 16 * BUDGET_STEP };

struct history_past {
    struct history_keys keys;
    uint64_t revision;
    struct timeline timeline;
    /* Spans at the same key form a group, led by the one with the earliest change.  The next group is
     * the last.  Spans mostly have the same keys, so this compares far less than a heap. */
    struct span **groups;
    size_t count;
};

static struct span *first_group(const struct history_past *past)
{
    return past->groups[past->count - 1];
}

/* Compares keys in the order of the visit. */
static int compare(const struct history_past *past, struct dkv_slice a, struct dkv_slice b)
{
    return past->keys.is_reverse ? kv_key_compare(b, a) : kv_key_compare(a, b);
}

static bool is_beyond_keys(const struct history_past *past, const struct span *span)
{
    const struct history_keys *keys = &past->keys;

    return compare(past, span->entry.key, keys->is_reverse ? keys->first : keys->last) > 0;
}

static void join_group(struct span **group, struct span *span)
{
    struct span **at = span->entry.revision < (*group)->entry.revision ? group : &(*group)->next;

    span->next = *at;
    *at = span;
}

/* A binary search that begins with the likeliest group. */
static void insert(struct history_past *past, struct span *span)
{
    size_t low = 0, high = past->count;

    while (low < high) {
        size_t middle = high == past->count ? high - 1 : low + (high - low) / 2;
        int order = compare(past, span->entry.key, past->groups[middle]->entry.key);

        if (order == 0) {
            join_group(&past->groups[middle], span);
            return;
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    if (is_beyond_keys(past, span))
        return;
    for (size_t i = past->count++; i > low; i--)
        past->groups[i] = past->groups[i - 1];
    span->next = NULL;
    past->groups[low] = span;
}

/* Moves on to a change after the revision.  False: the span has none for the keys. */
static bool skip_older(const struct history_past *past, struct span *span)
{
    while (span->entry.revision <= past->revision) {
        if (is_beyond_keys(past, span) || !span_skip(span, past->revision))
            return false;
    }
    return true;
}

/* The same in reverse, from the newest change of a key. */
static bool skip_older_back(const struct history_past *past, struct span *span)
{
    while (span->entry.revision <= past->revision) {
        if (is_beyond_keys(past, span) || !span_skip_back(span))
            return false;
    }
    return span_rewind(span, past->revision);
}

/* Both move to a key's first change after the revision.  False: the span has no more for the keys. */
static bool find_first_key(const struct history_past *past, struct span *span)
{
    const struct history_keys *keys = &past->keys;

    if (keys->is_reverse)
        return span_seek_back(span, keys->last, keys->skips_start ? 0 : UINT64_MAX) &&
               skip_older_back(past, span);
    return span_seek(span, keys->first, keys->skips_start ? UINT64_MAX : past->revision) &&
           skip_older(past, span);
}

static bool find_next_key(const struct history_past *past, struct span *span)
{
    if (past->keys.is_reverse)
        return span_skip_back(span) && skip_older_back(past, span);
    return span_skip(span, UINT64_MAX) && skip_older(past, span);
}

static bool is_one_key(const struct history_keys *keys)
{
    return kv_key_compare(keys->first, keys->last) == 0;
}

static struct history_past *past_new(struct history *history, struct history_reader *reader,
                                     uint64_t revision, uint64_t epoch,
                                     const struct history_keys *keys)
{
    struct history_past *past = xmalloc(sizeof(*past));
    struct timeline *t = &past->timeline;

    *past = (struct history_past){.keys = *keys, .revision = revision};
    timeline_open(t, history, reader, revision, epoch, &past->keys);
    if (t->count > 0)
        past->groups = (struct span **)xreallocarray(NULL, t->count, sizeof(struct span *));
    for (size_t i = 0; i < t->count && !(past->count > 0 && is_one_key(keys)); i++) {
        struct span *span = &t->spans[i];

        if (find_first_key(past, span))
            insert(past, span);
    }
    return past;
}

/* Leaves the first key behind, in all spans. */
static void pass_key(struct history_past *past)
{
    struct span *span = first_group(past), *next;

    past->count--;
    if (is_one_key(&past->keys))
        return;
    for (; span != NULL; span = next) {
        next = span->next;
        past->timeline.work += MERGE_WORK;
        if (find_next_key(past, span))
            insert(past, span);
    }
}

/* --- within the window --- */

int history_past_open(struct history *history, uint64_t revision, uint64_t epoch,
                      const struct history_keys *keys, struct history_past **past_out)
{
    struct history_past *past = past_new(history, NULL, revision, epoch, keys);
    int status = past->timeline.status;

    if (status == DKV_OK)
        *past_out = past;
    else
        history_past_close(&past);
    return status;
}

bool history_past_next(struct history_past *past, struct kv_change *change_out)
{
    bool is_read;

    if (past->count == 0)
        return false;
    is_read = span_read(first_group(past), first_group(past)->entry.place, change_out);
    dkv_assert(is_read);
    pass_key(past);
    return true;
}

size_t history_past_work(const struct history_past *past)
{
    return past->timeline.work;
}

void history_past_close(struct history_past **past)
{
    struct history_past *p = *past;

    if (p == NULL)
        return;
    *past = NULL;
    (void)timeline_close(&p->timeline);
    free((void *)p->groups);
    free(p);
}

/* --- with the files --- */

/* Returns the plain bytes of the change, which its reader handles in one step with the others. */
static size_t add_change(struct history_undo *undo, struct span *span)
{
    const struct history_entry *entry = &span->entry;
    struct kv_change stored, change = {.revision = entry->revision,
                                       .key = kv_arena_copy(&undo->arena, entry->key),
                                       .has_old = entry->has_old};
    struct dkv_slice *value = &change.old_record.value;

    if (change.has_old && span_read(span, entry->place, &stored))
        change.old_record = stored.old_record;
    if (undo->detail != HISTORY_VALUES)
        kv_record_drop_value(&change.old_record);
    *value = value->len > 0 ? kv_arena_copy(&undo->arena, *value) : (struct dkv_slice){"", 0};
    buf_add(&undo->changes, &change, sizeof(change));
    return sizeof(change) + change.key.len + kv_record_value_len(&change.old_record);
}

static bool has_damaged_file(const struct history_files *files)
{
    for (size_t i = 0; i < files->count; i++) {
        if (atomic_load(&files->files[i]->is_damaged))
            return true;
    }
    return false;
}

/* DKV_PENDING: a file has turned out damaged, and the window may still have its changes. */
static int try_undo(struct history *history, struct history_reader *reader,
                    struct history_undo *undo)
{
    struct history_past *past = past_new(history, reader, undo->revision, undo->epoch, &undo->keys);
    size_t existing = 0, bytes = 0, work_max = past->timeline.work + UNDO_WORK_MAX;
    int status;

    dkv_assert(undo->limit > 0);
    history_undo_fini(undo);
    while (past->timeline.status == DKV_OK && past->count > 0 && existing < undo->limit &&
           bytes < BUDGET_STEP && past->timeline.work < work_max) {
        existing += first_group(past)->entry.has_old;
        bytes += add_change(undo, first_group(past));
        pass_key(past);
    }
    undo->is_cut = past->count > 0;
    status = past->timeline.status;
    if (status == HISTORY_EFETCHING && has_damaged_file(&past->timeline.files))
        status = DKV_PENDING;
    history_past_close(&past);
    return status;
}

/* No attempt uses a file that is known to be damaged, so they come to an end. */
int history_undo_run(struct history *history, struct history_reader *reader,
                     struct history_undo *undo)
{
    int status = DKV_PENDING;

    while (status == DKV_PENDING)
        status = try_undo(history, reader, undo);
    return status;
}

void history_undo_fini(struct history_undo *undo)
{
    buf_fini(&undo->changes);
    kv_arena_fini(&undo->arena);
}
