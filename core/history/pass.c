/* The changes of ranges of keys, found through the indexes, one span after the other. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/blob.h"
#include "base/minmax.h"
#include "history/query.h"
#include "history/timeline.h"
#include "history/value.h"

enum {
    /* Each of the three steps takes about so many plain bytes, or one revision if that is larger. */
    STEP_BYTES = 1 << 20,
    /* Other queries wait while a step runs. */
    STEP_WORK = 16 * BUDGET_STEP
};

struct history_event {
    struct kv_change change;
    bool lacks_new;
};

/* A change that an index has shown. */
struct match {
    uint64_t order[2];
    uint64_t revision;
    uint64_t place, next_place;
    bool has_next; /* The span also has the next change of its key. */
};

/* The first matches of one range in one span. */
struct selection {
    const struct history_pass *pass;
    size_t limit;
    ARRAY(struct match) matches;
    uint64_t order_max; /* UINT64_MAX until matches were dropped */
};

struct collector {
    struct history *history;
    struct history_pass *pass;
    struct timeline timeline;
    struct kv_decompressor decompressor;
    size_t bytes;
    bool has_moved;
};

static struct kv_record copy_record(struct history_pass *pass, struct kv_record record)
{
    if (pass->keys_only)
        kv_record_drop_value(&record);
    record.value = record.value.len == 0 ? (struct dkv_slice){"", 0}
                                         : kv_arena_copy(&pass->arena, record.value);
    return record;
}

/* Reads the change that has replaced an event's new record.  That record is decompressed here, because
 * the results do not say which revision must be repaired if it is corrupted. */
static bool read_successor(struct collector *c, struct span *span, uint64_t place,
                           struct kv_change *next_out)
{
    if (!span_read(span, place, next_out))
        return false;
    if (c->timeline.status == DKV_OK && !c->pass->keys_only)
        c->timeline.status = history_value_decompress(c->history, &c->decompressor,
                                                      next_out->revision, &next_out->old_record);
    return c->timeline.status == DKV_OK;
}

static int close_collector(struct collector *c)
{
    kv_decompressor_fini(&c->decompressor);
    return timeline_close(&c->timeline);
}

/* Whether the results may end between the first `count` events and one of this revision. */
static bool may_end_before(const struct history_pass *pass, const struct history_pass_range *range,
                           size_t count, uint64_t revision)
{
    return count > 0 &&
           (pass->is_backward || range->events.at[count - 1].change.revision != revision);
}

static void keep_first_events(const struct history_pass *pass, struct history_pass_range *range,
                              size_t count)
{
    dkv_assert(count <= range->events.count && range->events.count > 0);
    if (count == 0) {
        dkv_assert(!pass->is_backward);
        range->after = range->events.at[0].change.revision - 1;
    } else if (pass->is_backward) {
        range->until = range->events.at[count - 1].change.revision;
        range->after_key = range->events.at[count - 1].change.key;
    } else {
        range->after = range->events.at[count - 1].change.revision;
    }
    range->events.count = (uint32_t)count;
    range->is_full = true;
    range->is_done = false;
}

/* --- selecting from an index, which has another order than the results --- */

static int by_order(const void *left, const void *right)
{
    const struct match *a = left, *b = right;
    size_t i = a->order[0] == b->order[0];

    return (a->order[i] > b->order[i]) - (a->order[i] < b->order[i]);
}

/* Sorts the matches, and drops the revisions after the one that reaches the limit. */
static void narrow(struct selection *s)
{
    struct match *matches = s->matches.at;
    size_t count = s->matches.count, kept = s->limit;

    if (count > 1)
        qsort(matches, count, sizeof(*matches), by_order);
    while (kept < count && matches[kept].revision == matches[kept - 1].revision)
        kept++;
    if (kept >= count)
        return;
    s->matches.count = (uint32_t)kept;
    s->order_max = matches[kept - 1].order[0];
}

static bool is_wanted(const struct history_pass *pass, const struct history_pass_range *range,
                      const struct history_entry *entry)
{
    if (entry->revision <= range->after || entry->revision > range->until ||
        (pass->deletes_only && entry->has_new))
        return false;
    return entry->revision < range->until || range->after_key.len == 0 ||
           kv_key_compare(entry->key, range->after_key) > 0;
}

/* Own keys come first in an index, and belong to no range. */
static struct dkv_slice first_key(const struct kv_range *keys)
{
    return keys->key.len == 0 || kv_key_is_own(keys->key) ? (struct dkv_slice){"\1", 1} : keys->key;
}

static void select_matches(struct selection *s, struct span *span,
                           const struct history_pass_range *range)
{
    const struct history_entry *entry = &span->entry;
    bool has_entry = span_seek(span, first_key(&range->keys), range->after);
    struct buf key = {0};
    size_t narrow_at = 2 * s->limit;

    for (uint64_t rank = 0; has_entry && kv_range_contains(&range->keys, entry->key); rank++) {
        struct match match = {.order = {entry->revision, entry->place},
                              .revision = entry->revision,
                              .place = entry->place};

        if (s->pass->is_backward) {
            match.order[0] = UINT64_MAX - entry->revision;
            match.order[1] = rank;
        }
        if (match.order[0] > s->order_max || entry->revision > span->through ||
            !is_wanted(s->pass, range, entry)) {
            has_entry = span_next(span);
            continue;
        }
        buf_set(&key, entry->key);
        has_entry = span_next(span);
        match.has_next =
            has_entry && kv_key_compare(entry->key, (struct dkv_slice){key.data, key.len}) == 0;
        match.next_place = entry->place;
        ARRAY_PUSH(&s->matches, match);
        if (s->matches.count == narrow_at) {
            narrow(s);
            narrow_at = 2 * (size_t)s->matches.count;
        }
    }
    narrow(s);
    buf_fini(&key);
}

/* --- collecting --- */

static bool add_event(struct collector *c, struct span *span, struct history_pass_range *range,
                      const struct match *match)
{
    struct history_pass *pass = c->pass;
    struct kv_change next;
    struct history_event event;

    if (!span_read(span, match->place, &event.change))
        return false;
    event.change.key = kv_arena_copy(&pass->arena, event.change.key);
    if (event.change.writer.name.len > 0)
        event.change.writer.name = kv_arena_copy(&pass->arena, event.change.writer.name);
    event.change.old_record = copy_record(pass, event.change.old_record);
    event.lacks_new = event.change.has_new && !span_has_new_records(span);
    if (event.lacks_new && match->has_next) {
        if (!read_successor(c, span, match->next_place, &next))
            return false;
        event.change.new_record = next.old_record;
        event.lacks_new = next.old_record.revision != match->revision;
    }
    event.change.new_record = copy_record(pass, event.change.new_record);
    ARRAY_PUSH(&range->events, event);
    c->bytes += sizeof(event) + event.change.key.len + event.change.writer.name.len +
                kv_record_value_len(&event.change.old_record) +
                kv_record_value_len(&event.change.new_record);
    return true;
}

/* False: some of the span's changes were left out. */
static bool add_events(struct collector *c, struct span *span, struct history_pass_range *range,
                       const struct selection *s)
{
    const struct match *matches = s->matches.at;
    size_t first = 0, bytes_before = c->bytes; /* of the current revision */

    for (size_t i = 0; i < s->matches.count; i++) {
        if (matches[i].revision != matches[first].revision) {
            first = i;
            bytes_before = c->bytes;
        }
        if ((i >= s->limit || c->bytes >= STEP_BYTES) &&
            may_end_before(c->pass, range, range->events.count, matches[i].revision))
            return false;
        if (!add_event(c, span, range, &matches[i]))
            return false;
        if (c->pass->revision_bytes != 0 && c->bytes - bytes_before > c->pass->revision_bytes) {
            range->dropped = i + 1 - first;
            return false;
        }
    }
    return s->order_max == UINT64_MAX;
}

static void collect_range(struct collector *c, struct span *span, struct history_pass_range *range)
{
    struct selection s = {
        .pass = c->pass, .limit = range->limit - range->events.count, .order_max = UINT64_MAX};
    bool has_all;

    dkv_assert(range->events.count < range->limit);
    select_matches(&s, span, range);
    has_all = add_events(c, span, range, &s);
    free(s.matches.at);
    c->has_moved = true;
    if (c->timeline.status != DKV_OK)
        return;
    range->is_full = range->events.count >= range->limit;
    if (!has_all) {
        keep_first_events(c->pass, range, range->events.count - range->dropped);
    } else if (c->pass->is_backward) {
        range->until = span->after > range->after ? span->after : range->after;
        range->after_key.len = 0;
    } else {
        range->after = span->through < range->until ? span->through : range->until;
    }
}

/* False: the step has ended before the last span. */
static bool collect_spans(struct collector *c)
{
    const struct history_pass *pass = c->pass;
    size_t count = c->timeline.count;

    for (size_t i = 0; i < count; i++) {
        struct span *span = &c->timeline.spans[pass->is_backward ? count - 1 - i : i];

        for (struct history_pass_range *r = pass->ranges; r < pass->ranges + pass->count; r++) {
            if (r->is_full || r->after >= r->until || r->after >= span->through ||
                r->until <= span->after)
                continue;
            if (c->timeline.status != DKV_OK ||
                (c->has_moved && (c->bytes >= STEP_BYTES || c->timeline.work >= STEP_WORK)))
                return false;
            collect_range(c, span, r);
        }
    }
    return true;
}

int history_pass_collect(struct history *history, struct history_reader *reader,
                         struct history_pass *pass)
{
    struct collector c = {.history = history, .pass = pass};
    struct history_status window;
    uint64_t after = UINT64_MAX;
    bool has_seen_all;

    dkv_assert(pass->count == 1 || (pass->count > 1 && !pass->is_backward));
    window = history_get_status(history);
    pass->epoch = window.epoch;
    for (struct history_pass_range *r = pass->ranges; r < pass->ranges + pass->count; r++) {
        after = r->after < after ? r->after : after;
        r->until = r->until < window.visible ? r->until : window.visible;
    }
    timeline_open(&c.timeline, history, reader, after, pass->epoch, NULL);
    has_seen_all = collect_spans(&c);
    for (struct history_pass_range *r = pass->ranges; r < pass->ranges + pass->count; r++) {
        r->is_done = r->after >= r->until || (has_seen_all && !r->is_full);
        if (r->is_done && !pass->is_backward && r->after < r->until)
            r->after = r->until;
    }
    return close_collector(&c);
}

/* --- the new records --- */

/* Gives the next event without its new record, or NULL.  The sizes of those records were unknown,
 * so the results are shortened here once the step is spent. */
static struct history_event *next_incomplete(struct history_pass *pass, bool is_step_spent)
{
    for (; pass->range_at < pass->count; pass->range_at++, pass->event_at = 0) {
        struct history_pass_range *range = &pass->ranges[pass->range_at];

        for (; pass->event_at < range->events.count; pass->event_at++) {
            struct history_event *event = &range->events.at[pass->event_at];

            if (is_step_spent && (pass->event_at == 0 || may_end_before(pass, range, pass->event_at,
                                                                        event->change.revision)))
                keep_first_events(pass, range, pass->event_at);
            else if (event->lacks_new)
                return event;
        }
    }
    return NULL;
}

bool history_pass_wants(struct history_pass *pass, struct dkv_slice *key_out)
{
    const struct history_event *event = next_incomplete(pass, pass->supplied_bytes >= STEP_BYTES);

    if (event != NULL)
        *key_out = event->change.key;
    return event != NULL;
}

size_t history_pass_peek(struct history_pass *pass, struct dkv_slice *keys_out, size_t max)
{
    size_t count = 0;

    dkv_assert(max > 0);
    if (!history_pass_wants(pass, keys_out))
        return 0;
    for (size_t r = pass->range_at, i = pass->event_at; r < pass->count && count < max;
         r++, i = 0) {
        const struct history_pass_range *range = &pass->ranges[r];

        for (; i < range->events.count && count < max; i++) {
            if (range->events.at[i].lacks_new)
                keys_out[count++] = range->events.at[i].change.key;
        }
    }
    return count;
}

void history_pass_supply(struct history_pass *pass, const struct kv_record *record)
{
    struct history_event *event = &pass->ranges[pass->range_at].events.at[pass->event_at++];

    dkv_assert(event->lacks_new);
    /* A record of another revision was as costly to read. */
    pass->supplied_bytes += record != NULL && !pass->keys_only ? kv_record_value_len(record) : 0;
    if (record == NULL || record->revision != event->change.revision)
        return;
    event->change.new_record = copy_record(pass, *record);
    event->lacks_new = false;
}

static bool encode(struct history_pass_range *range)
{
    struct kv_changes_encoder encoder;
    struct buf changes = {0};

    for (size_t i = 0; i < range->events.count; i++)
        buf_add(&changes, &range->events.at[i].change, sizeof(struct kv_change));
    if (kv_changes_begin(&encoder, (const void *)changes.data, range->events.count)) {
        while (!kv_changes_encode(&encoder, (const void *)changes.data, &(struct budget){0}))
            continue;
        range->changes = encoder.blob;
    }
    buf_fini(&changes);
    return range->changes != NULL;
}

static uint64_t oldest_event(const struct history_pass *pass)
{
    uint64_t oldest = UINT64_MAX;

    for (const struct history_pass_range *r = pass->ranges; r < pass->ranges + pass->count; r++) {
        for (size_t i = 0; i < r->events.count; i++)
            oldest = min_u64(oldest, r->events.at[i].change.revision);
    }
    return oldest;
}

/* The storage was asked before the timeline opens, so that has whatever replaced a record. */
int history_pass_complete(struct history *history, struct history_reader *reader,
                          struct history_pass *pass)
{
    uint64_t oldest = oldest_event(pass);
    const struct history_event *event;
    struct collector c = {.history = history, .pass = pass};
    struct timeline *t = &c.timeline;
    int status;

    if (oldest == UINT64_MAX)
        return DKV_OK;
    timeline_open(t, history, reader, oldest, pass->epoch, NULL);
    pass->range_at = pass->event_at = pass->supplied_bytes = 0;
    while (t->status == DKV_OK &&
           (event = next_incomplete(pass, pass->supplied_bytes >= STEP_BYTES ||
                                              t->work >= STEP_WORK)) != NULL) {
        struct span *span = timeline_find(t, event->change.key, event->change.revision);
        struct kv_change next;

        if (span != NULL && read_successor(&c, span, span->entry.place, &next))
            history_pass_supply(pass, &next.old_record);
        if (event->lacks_new && t->status == DKV_OK)
            t->status = DKV_EIO;
    }
    status = close_collector(&c);
    for (size_t i = 0; i < pass->count && status == DKV_OK; i++) {
        if (pass->ranges[i].events.count > 0 && !encode(&pass->ranges[i]))
            status = DKV_ENOMEM;
    }
    return status;
}

void history_pass_fini(struct history_pass *pass)
{
    for (size_t i = 0; i < pass->count; i++) {
        blob_unref(pass->ranges[i].changes);
        free(pass->ranges[i].events.at);
        memset(&pass->ranges[i].events, 0, sizeof(pass->ranges[i].events));
    }
    kv_arena_fini(&pass->arena);
    *pass = (struct history_pass){0};
}
