/* When the window's changes were made.  The log has no times, so a node notes when it applies a
 * change.  That is the change's time only if the node was current a moment before. */
#include "history/private.h"

#include <string.h>

uint64_t history__now_ms(const struct history *h)
{
    return h->config.wall_ms == NULL ? 0 : h->config.wall_ms(h->config.ctx);
}

void history_note_current(struct history *history, uint64_t age_ms, uint64_t grace_ms)
{
    uint64_t now_ms = history__now_ms(history), then_ms = now_ms - min_u64(age_ms, now_ms);

    atomic_store(&history->current_ms, then_ms);
    atomic_store(&history->late_ms, then_ms + grace_ms);
}

void history__stamp(struct history *h, const struct blob *changes)
{
    struct history_stamp stamp = {.after = kv_changes_first(changes) - 1,
                                  .through = kv_changes_last(changes)};
    uint64_t now_ms = history__now_ms(h);
    struct history_stamp *last;

    if (now_ms == 0)
        return;
    /* Stamps are searched by time, so they pause while a clock that was set back catches up. */
    stamp.from_ms = stamp.until_ms = h->quiet_ms = max_u64(now_ms, h->quiet_ms);
    if (now_ms > atomic_load(&h->late_ms))
        stamp.from_ms = min_u64(atomic_load(&h->current_ms), now_ms);
    last = h->stamps.count > h->stamps_first ? &h->stamps.at[h->stamps.count - 1] : NULL;
    if (last != NULL && stamp.from_ms >= last->from_ms &&
        (stamp.from_ms == last->from_ms || stamp.until_ms <= last->from_ms + HISTORY_STAMP_MS)) {
        last->through = stamp.through;
        last->until_ms = stamp.until_ms;
        return;
    }
    ARRAY_PUSH(&h->stamps, stamp);
}

static size_t search(const struct history *h, uint64_t revision, uint64_t time_ms)
{
    size_t low = h->stamps_first, high = h->stamps.count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;

        if (h->stamps.at[middle].through > revision && h->stamps.at[middle].until_ms > time_ms)
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}

void history__trim_stamps(struct history *h)
{
    h->stamps_first = search(h, h->floor, 0);
    if (h->stamps_first <= h->stamps.count / 2)
        return;
    h->stamps.count -= (uint32_t)h->stamps_first;
    memmove(h->stamps.at, h->stamps.at + h->stamps_first, h->stamps.count * sizeof(*h->stamps.at));
    h->stamps_first = 0;
}

const struct history_stamp *history__next_stamp(const struct history *h, uint64_t revision,
                                                uint64_t time_ms)
{
    size_t i = search(h, revision, time_ms);

    return i < h->stamps.count ? &h->stamps.at[i] : NULL;
}

/* A file knows better than the window, which stamps a change again when the log is replayed. */
struct history_file *history__find_stamp(const struct history *h, uint64_t revision,
                                         uint64_t time_ms, struct history_stamp *stamp_out)
{
    *stamp_out = (struct history_stamp){0};
    for (;;) {
        struct history_file *file = history__next_file(h, revision);
        const struct history_stamp *stamp = history__next_stamp(h, revision, time_ms);

        if (stamp != NULL && (file == NULL || max_u64(stamp->after, revision) < file->after)) {
            *stamp_out = *stamp;
            stamp_out->after = max_u64(stamp->after, revision);
            return NULL;
        }
        if (file == NULL || file->until_ms > time_ms)
            return file;
        revision = file->through;
    }
}

uint64_t history__reached_ms(const struct history *h, uint64_t revision)
{
    const struct history_file *file = revision == 0 ? NULL : history__next_file(h, revision - 1);
    size_t next = search(h, revision, 0);

    if (file != NULL && file->through == revision)
        return file->until_ms;
    if (next > h->stamps_first)
        return h->stamps.at[next - 1].until_ms;
    return h->since == h->floor ? h->since_ms : 0;
}

uint64_t history__revision_before(const struct history *h, uint64_t time_ms)
{
    size_t young = search(h, 0, time_ms);
    uint64_t revision = young > h->stamps_first ? h->stamps.at[young - 1].through : 0;

    if (h->expired.until_ms <= time_ms)
        revision = max_u64(revision, h->expired.through);
    for (size_t i = 0; i < h->files_count && h->files[i]->until_ms <= time_ms; i++) {
        if (h->files[i]->until_ms != 0)
            revision = max_u64(revision, h->files[i]->through);
    }
    return revision;
}
