/* Each node notes, to a second, since when entries wait for the archive. So the lag grows also when
 * the writer hangs or there is none. */
#include "replica/archive/state.h"

#include "archive/plan.h"
#include "base/assert.h"
#include "base/mem.h"

#define PERIOD_US SECONDS(1)

/* A long outage costs precision, not memory. */
static void merge_pairs(struct archive_backlog *s)
{
    dkv_assert(s->count % 2 == 0);
    for (size_t i = 0; i < s->count; i += 2) {
        struct archive_period merged = s->periods[i];
        const struct archive_period *later = &s->periods[i + 1];

        merged.stamp = later->stamp;
        if (merged.last_write == 0)
            merged.first_write_us = later->first_write_us;
        if (later->last_write != 0)
            merged.last_write = later->last_write;
        s->periods[i / 2] = merged;
    }
    s->count /= 2;
}

static void begin_period(struct archive_backlog *s, uint64_t now_us)
{
    if (s->count == PERIODS_MAX)
        merge_pairs(s);
    if (s->count == s->cap) {
        s->cap = s->cap == 0 ? 16 : 2 * s->cap;
        s->periods = xreallocarray(s->periods, s->cap, sizeof(*s->periods));
    }
    s->periods[s->count++] = (struct archive_period){.began_us = now_us};
    s->open_until_us = now_us + PERIOD_US;
}

static void note(struct replica *r, raft_index last_write)
{
    struct archive_backlog *s = &r->archive->backlog;
    uint64_t now_us = replica__now(r);
    struct archive_period *period;

    if (r->state.index <= s->last || r->state.index <= r->archive->progress.index)
        return;
    s->last = r->state.index;
    if (s->count == 0 || now_us >= s->open_until_us)
        begin_period(s, now_us);
    period = &s->periods[s->count - 1];
    period->stamp = (struct archive_stamp){.index = s->last, .mark = kv_state_mark(&r->state)};
    if (period->last_write == 0)
        period->first_write_us = now_us;
    if (last_write != 0)
        period->last_write = last_write;
}

void archive__batch_applied(struct replica *r, const struct kv_batch *batch)
{
    raft_index last_write = 0;

    if (r->config.archive.store == NULL)
        return;
    for (size_t i = 0; i < batch->count; i++) {
        r->archive->backlog.bytes += batch->entries[i].len;
        if (archive_is_write(&batch->entries[i]))
            last_write = batch->entries[i].index;
    }
    note(r, last_write);
}

/* Any of the entries that this content stands for may be a write. */
void archive__content_replaced(struct replica *r)
{
    if (r->config.archive.store == NULL)
        return;
    backlog__close(r);
    note(r, r->state.index);
    backlog__close(r);
    archive__wake(r);
}

void backlog__close(struct replica *r)
{
    r->archive->backlog.open_until_us = 0;
    r->archive->backlog.bytes = 0;
}

void backlog__follow_progress(struct replica *r, raft_index before)
{
    struct archive_backlog *s = &r->archive->backlog;
    raft_index archived = r->archive->progress.index;
    size_t over = 0;

    if (archived < before && before >= s->lost_index) {
        s->lost_index = before;
        s->lost_us = r->now_us;
    }
    while (over < s->count && s->periods[over].stamp.index <= archived)
        over++;
    if (over == 0)
        return;
    s->count -= over;
    memmove(s->periods, s->periods + over, s->count * sizeof(*s->periods));
}

bool backlog__oldest_write(const struct replica *r, raft_index last, uint64_t *since_us_out)
{
    const struct archive_backlog *s = &r->archive->backlog;
    raft_index archived = r->archive->progress.index;
    uint64_t since_us = archived < s->lost_index ? s->lost_us : UINT64_MAX;
    size_t i = 0;

    while (i < s->count && s->periods[i].last_write <= archived)
        i++;
    if (i < s->count && s->periods[i].first_write_us < since_us)
        since_us = s->periods[i].first_write_us;
    *since_us_out = since_us;
    return since_us != UINT64_MAX && archived < last;
}
