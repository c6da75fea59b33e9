/* A recycled file keeps most of its old records, as a spare and as a segment.  So a purge wipes the
 * spares, continues the log in one of them, and removes all older files. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/file.h"
#include "wal/internal.h"

void wal_purge_begin(struct wal *wal)
{
    dkv_assert(!wal->config.is_volatile);
    wal->is_purging = true;
    wal->clean_seq = 0;
}

void wal_purge_end(struct wal *wal)
{
    wal->is_purging = false;
}

/* A compaction must not name an empty segment as the first before it is on disk. */
bool wal__awaits_clean_segment(const struct wal *w)
{
    FOR_EACH (wal__job, job, &w->jobs, link) {
        if (w->is_purging && job->opens_segment)
            return true;
    }
    return false;
}

/* It is wiped in place, which needs no free space. */
static void wipe_spare(struct wal *w, uint32_t i)
{
    const struct wal__spare old = w->ready[i];

    dkv_assert(w->making.id == 0 && !w->spare_is_busy);
    w->ready[i] = w->ready[--w->ready_count];
    w->making = (struct wal__spare){.id = old.id,
                                    .bytes = old.bytes,
                                    .file = old.file,
                                    .is_named = true,
                                    .slots_end = wal__data_offset(old.bytes),
                                    .is_blank = true};
    w->spare_offset = 0;
    wal__make_spares(w);
}

static int open_clean_segment(struct wal *w)
{
    if (w->is_full)
        return DKV_ENOSPC;
    /* A compaction that has begun earlier may still add to the pool. */
    if (wal_is_cutting(w))
        return DKV_PENDING;
    w->recycled.count = 0;
    if (w->spare_is_busy || w->ready_count == 0)
        return DKV_PENDING;
    for (uint32_t i = 0; i < w->ready_count; i++) {
        if (!w->ready[i].is_blank) {
            wipe_spare(w, i);
            return DKV_PENDING;
        }
    }
    w->clean_seq = w->next_seq;
    wal__open_segment(w);
    return DKV_PENDING;
}

int wal_purge_step(struct wal *wal, raft_index *cut_out)
{
    dkv_assert(wal->is_purging);
    /* Segments that were set aside may be the last copy of something. */
    if (wal->keeps_cut_files)
        return DKV_PENDING;
    if (wal->clean_seq == 0)
        return open_clean_segment(wal);
    *cut_out = wal->base_index;
    for (uint32_t i = 0; i < wal->segments_count; i++) {
        const struct wal__segment *s = &wal->segments[i];

        if (s->super.seq < wal->clean_seq && s->count > 0 && s->first + s->count - 1 > *cut_out)
            *cut_out = s->first + s->count - 1;
    }
    return wal_is_cutting(wal) || wal_is_filling(wal) ? DKV_PENDING : DKV_OK;
}

uint64_t wal_purge_first_segment(const struct wal *wal)
{
    dkv_assert(wal->clean_seq != 0 && wal->segments_count > 0);
    return wal->segments[0].super.seq >= wal->clean_seq ? wal->clean_seq : 0;
}

struct bounds {
    uint64_t first_segment;
    raft_index cut;
};

static enum file_fate fate_of(const void *ctx, const char *name)
{
    const struct bounds *bounds = ctx;
    uint64_t number = strtoull(name, NULL, 16);

    if (file_has_ending(name, ".seg"))
        return number < bounds->first_segment ? FILE_REMOVE : FILE_KEEP;
    if (file_has_ending(name, ".entry"))
        return number <= bounds->cut ? FILE_REMOVE : FILE_KEEP;
    if (file_has_ending(name, ".old") || file_has_ending(name, ".cut"))
        return FILE_REMOVE;
    if (file_has_ending(name, ".spare") || file_has_ending(name, ".making") ||
        strncmp(name, "vote", strlen("vote")) == 0 || strncmp(name, "base", strlen("base")) == 0)
        return FILE_KEEP;
    return FILE_REPORT;
}

int wal_purge_files(struct fs *fs, uint64_t first_segment, raft_index cut, struct dkv_error *err)
{
    return file_sweep(fs, WAL__DIR, fate_of, &(struct bounds){first_segment, cut}, err);
}
