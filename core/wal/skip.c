/* Segments that are missing or corrupted, but whose entries are all applied.
 *
 * A node that has nobody to fetch them from does not need them either. Its log begins after them, as
 * after a compaction, and so keeps the intact segments that follow. wal_open writes that base. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "wal/scan.h"

/* The base takes over the members of the last configuration that it passes. */
static void pass_configs(struct wal_recovery *out, raft_index index)
{
    uint32_t count = 0;

    for (; count < out->configs_count && out->configs[count].index <= index; count++) {
        free(out->base_data);
        out->base_data = (void *)(uintptr_t)out->configs[count].data;
        out->base_data_len = out->configs[count].len;
    }
    out->configs_count -= count;
    if (count > 0)
        memmove(out->configs, out->configs + count, out->configs_count * sizeof(out->configs[0]));
}

static void move_base(struct scan *s, raft_index index, raft_term term)
{
    struct wal_recovery *out = s->out;

    dkv_assert(index > out->base_index);
    out->base_index = index;
    out->base_term = term;
    pass_configs(out, index);
    wal__keep_holes(s->w, index + 1, UINT64_MAX);
}

bool wal__skip_to(struct scan *s, const struct wal__super *next)
{
    struct wal *w = s->w;
    raft_index needed = next->first_index - 1;
    struct wal_applied applied = {0};

    if (w->config.find_applied == NULL || next->first_index == 0 ||
        !w->config.find_applied(w->config.ctx, needed, &applied))
        return false;
    dkv_assert(applied.index >= needed);
    if (needed > s->out->base_index) {
        move_base(s, needed, max_u64(applied.term, 1));
        s->is_base_term_open = applied.index > needed;
    }
    /* No entry that was read so far is above the base, or else the next segment replaces it. */
    while (s->out->configs_count > 0)
        free((void *)(uintptr_t)s->out->configs[--s->out->configs_count].data);
    s->out->runs_count = 0;
    s->out->last_index = s->out->base_index;
    while (w->segments_count > 0)
        free(w->segments[--w->segments_count].offsets);
    s->segment = NULL;
    s->fault = NULL;
    w->base_first_seq = next->seq;
    w->base_is_whole = false;
    return true;
}

/* The term of the last skipped entry is lost with it. The next entry is applied too, and has its own. */
void wal__skip_finish(struct scan *s)
{
    struct wal_recovery *out = s->out;

    if (!s->is_base_term_open || out->runs_count == 0)
        return;
    move_base(s, out->base_index + 1, out->runs[0].term);
    out->runs[0].first++;
    if (out->runs[0].first > out->last_index ||
        (out->runs_count > 1 && out->runs[1].first == out->runs[0].first))
        memmove(out->runs, out->runs + 1, --out->runs_count * sizeof(out->runs[0]));
}
