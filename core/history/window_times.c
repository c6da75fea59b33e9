/* The times of the window's changes, and what is known of the files' times without reading them. */
#include "history/private.h"

#include <string.h>

uint64_t history_now_ms(const struct history *history)
{
    return atomic_load(&history->now_ms);
}

/* history.retain must also hold while a member keeps times out of the log.  Changes then stay for up
 * to twice as long. */
static void age_without_times(struct history *h, uint64_t now_ms)
{
    uint64_t retain_ms = atomic_load(&h->retain_ms), visible = history_visible(h);

    if (retain_ms == 0 || (now_ms >= h->seen.time_ms && now_ms - h->seen.time_ms < retain_ms))
        return;
    history__lock(h);
    if (h->seen.time_ms != 0 && h->seen.time_ms < now_ms)
        h->expired = h->seen;
    h->seen = (struct kv_period){visible, visible, now_ms};
    history__unlock(h);
}

void history_set_time(struct history *history, uint64_t now_ms, uint64_t founded_ms)
{
    atomic_store(&history->now_ms, now_ms);
    atomic_store(&history->founded_ms, kv_time_is_plausible(founded_ms) ? founded_ms : 0);
    if (now_ms != 0 && !atomic_load(&history->log_has_times))
        age_without_times(history, now_ms);
}

void history__reset_times(struct history *h)
{
    h->periods.after = h->floor;
    h->periods.list.count = 0;
    kv_periods_add(&h->periods, (struct kv_period){h->floor, h->floor, h->next_time_ms}, h->floor);
}

/* The position of the period that has led to the state of a revision, if there is one. */
static size_t find_cause(const struct kv_periods *periods, uint64_t revision)
{
    size_t next = kv_periods_find(periods, revision);
    bool is_within = next < periods->list.count && periods->list.at[next].after < revision;

    return is_within || next == 0 ? next : next - 1;
}

void history__trim_times(struct history *h)
{
    struct kv_periods *periods = &h->periods;
    size_t gone = find_cause(periods, h->floor);

    if (gone <= periods->list.count / 4)
        return;
    periods->list.count -= (uint32_t)gone;
    memmove(periods->list.at, periods->list.at + gone,
            periods->list.count * sizeof(struct kv_period));
}

void history__copy_times(const struct history *h, struct kv_periods *to, uint64_t through)
{
    const struct kv_periods *from = &h->periods;

    for (size_t i = find_cause(from, to->after);
         i < from->list.count && from->list.at[i].after <= through; i++)
        kv_periods_add(to, from->list.at[i], through);
}

uint64_t history__earliest_ms(const struct history *h, uint64_t oldest)
{
    uint64_t time_ms = kv_periods_first_ms(&h->periods, find_cause(&h->periods, oldest));

    for (size_t i = 0; oldest < h->floor && i < h->files_count; i++) {
        const struct history_file *file = h->files[i];
        bool has_lost_part = h->expired.through > file->after && h->expired.through <= oldest;

        if (file->through > oldest)
            time_ms = history__earlier(time_ms, has_lost_part ? h->expired.time_ms : file->from_ms);
    }
    return oldest == 0 ? history__earlier(time_ms, atomic_load(&h->founded_ms)) : time_ms;
}

uint64_t history__revision_before(const struct history *h, uint64_t time_ms)
{
    const struct kv_period *period = kv_periods_at(&h->periods, time_ms);
    uint64_t revision = period != NULL ? period->through : 0;

    if (h->expired.time_ms <= time_ms)
        revision = max_u64(revision, h->expired.through);
    for (size_t i = 0; i < h->files_count; i++) {
        if (h->files[i]->until_ms != 0 && h->files[i]->until_ms <= time_ms)
            revision = max_u64(revision, h->files[i]->through);
    }
    return revision;
}
