/* Sums the creations and deletions of each span.  Unlike a read, that needs no merge by key. */
#include "history/counts/counts.h"

#include "base/assert.h"
#include "kv/txn.h"
#include "history/private.h"
#include "history/timeline.h"

/* Other queries wait while a step runs. */
enum { STEP_WORK = 16 * BUDGET_STEP };

static int64_t growth_in_file(struct span *span, const struct key_interval *keys, uint64_t after)
{
    struct timeline *t = span->timeline;
    struct budget budget = {0};
    int64_t sum = 0;

    if (t->status != DKV_OK || after >= span->file->through)
        return 0;
    if (span->cursor == NULL)
        span->cursor = history_cursor_new(t->reader, span->file);
    t->status = history_cursor_growth(span->cursor, keys->first, keys->end, after, &budget, &sum);
    t->work += budget.spent;
    return sum;
}

static int64_t growth_before_cursor(const struct span *span)
{
    return span->position == 0 ? 0 : span->index->places[span->position - 1].growth;
}

static int64_t growth_by_index(struct span *span, const struct key_interval *keys)
{
    int64_t before;

    (void)span_seek(span, keys->first, 0);
    before = growth_before_cursor(span);
    if (keys->end.len == 0)
        return span->index->places[span->index->count - 1].growth - before;
    (void)span_seek(span, keys->end, 0);
    return growth_before_cursor(span) - before;
}

static int64_t growth_by_walk(struct span *span, const struct key_interval *keys, uint64_t through)
{
    const struct kv_range range = {KV_RANGE_BETWEEN, keys->first, keys->end};
    const struct segment *segment = span->view.segment;
    struct kv_change change;
    int64_t sum = 0;

    for (uint32_t i = segment_find(segment, span->view.count, span->after); i < span->view.count;
         i++) {
        for (size_t offset = 0; kv_changes_next(segment->blobs[i], &offset, &change);) {
            span->timeline->work += BUDGET_VISIT;
            if (change.revision > through)
                return sum;
            if (change.revision > span->after && change.has_old != change.has_new &&
                kv_range_contains(&range, change.key))
                sum += change.has_new ? 1 : -1;
        }
    }
    return sum;
}

static int64_t growth_in_span(struct span *span, const struct key_interval *keys, uint64_t through)
{
    if (span->file != NULL) {
        int64_t beyond = growth_in_file(span, keys, through);

        return growth_in_file(span, keys, span->after) - beyond;
    }
    if (span->view.is_whole && span->view.segment->first > span->after && span->through == through)
        return growth_by_index(span, keys);
    return growth_by_walk(span, keys, through);
}

int history_growth_step(struct history *history, struct history_reader *reader,
                        struct history_growth *growth)
{
    /* With keys, a timeline takes the files in place of the segments that they repeat. */
    const struct history_keys unused = {0};
    uint64_t reached = growth->through;
    struct timeline t;
    int64_t sum = 0;

    dkv_assert(growth->after < growth->through);
    timeline_open(&t, history, reader, growth->after, growth->epoch, &unused);
    for (size_t i = 0; i < t.count && t.spans[i].after < reached; i++) {
        uint64_t through = min_u64(t.spans[i].through, reached);

        sum += growth_in_span(&t.spans[i], &growth->keys, through);
        if (t.work >= STEP_WORK)
            reached = through;
    }
    growth->work = t.work;
    if (t.status == DKV_OK) {
        growth->sum += sum;
        growth->after = reached;
    }
    return timeline_close(&t);
}
