/* Cutting the front off the log: a new base, then the segments that have nothing above it go, the
 * oldest first, in the background. */
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/mem.h"
#include "base/site.h"
#include "wal/internal.h"

struct compaction {
    struct env_job job;
    struct wal *wal;
    struct wal__base base;
    struct wal__super *gone; /* segments to remove, oldest first */
    uint32_t gone_count;
    struct wal__recycled *kept; /* what each of them becomes; its id is 0 if it is removed */
    bool removes_cut_files;
    int status;
};

static void free_compaction(struct compaction *c)
{
    free(c->base.data);
    free(c->gone);
    free(c->kept);
    free(c);
}

static void recycle_segments(struct fs *fs, struct compaction *c)
{
    char from[WAL__PATH_MAX], to[WAL__PATH_MAX];

    for (uint32_t i = 0; i < c->gone_count; i++) {
        if (c->kept[i].id == 0)
            continue;
        wal__segment_path(from, &c->gone[i]);
        wal__spare_path(to, c->kept[i].id, "old");
        if (fs->ops->rename(fs, from, to) == DKV_OK)
            site_pass("compact.segment_recycled");
        else
            c->kept[i].id = 0;
    }
}

static void remove_segments(struct fs *fs, const struct wal__super *gone, uint32_t count)
{
    char path[WAL__PATH_MAX];

    /* One that stays because the power goes now is not read any more: the base says where to begin.
     * The next start removes it. */
    for (uint32_t i = 0; i < count; i++) {
        wal__segment_path(path, &gone[i]);
        (void)fs->ops->remove(fs, path);
        site_pass("compact.segment_removed");
    }
    if (count > 0)
        (void)fs->ops->sync_dir(fs, WAL__DIR);
}

static void compact_work(struct env_job *job)
{
    struct compaction *c = container_of(job, struct compaction, job);
    struct fs *fs = c->wal->config.env->fs;

    c->status = wal__base_write(fs, &c->wal->config.identity, &c->base);
    if (c->status != DKV_OK)
        return;
    site_pass("compact.base_synced");
    recycle_segments(fs, c);
    wal__remove_remains(fs, c->base.index, c->removes_cut_files);
    remove_segments(fs, c->gone, c->gone_count);
}

static void compact_done(struct env_job *job)
{
    struct compaction *c = container_of(job, struct compaction, job);
    struct wal *w = c->wal;

    w->compaction = NULL;
    if (c->status != DKV_OK)
        wal__fail(w, "record where the log begins", c->status);
    for (uint32_t i = 0; i < c->gone_count && c->status == DKV_OK; i++) {
        if (c->kept[i].id != 0)
            wal__pool_add(&w->recycled, c->kept[i]);
    }
    free_compaction(c);
    wal__make_spares(w);
    wal__start_jobs(w);
}

static void forget_first(struct wal *w, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        free(w->segments[i].offsets);
    w->segments_count -= count;
    memmove(w->segments, w->segments + count, w->segments_count * sizeof(w->segments[0]));
}

/* How many segments at the front have nothing above index.  The last one stays. */
static uint32_t count_gone(const struct wal *w, raft_index index)
{
    uint32_t count = 0;

    while (count + 1 < w->segments_count &&
           w->segments[count].first + w->segments[count].count <= index + 1)
        count++;
    return count;
}

raft_index wal_cut_for(const struct wal *wal, uint64_t file_bytes)
{
    uint64_t bytes = 0;

    for (uint32_t i = wal->segments_count; i > 1; i--) {
        const struct wal__segment *s = &wal->segments[i - 2];

        bytes += s->super.file_bytes;
        if (bytes > file_bytes && s->count > 0)
            return s->first + s->count - 1;
    }
    return 0;
}

/* On a full disk a file that the log has outgrown is better than none. */
static bool is_worth_recycling(const struct wal *w, uint64_t bytes)
{
    return !w->is_purging && wal__is_valid_size(w, bytes) &&
           (bytes >= w->spare_bytes || w->is_full);
}

/* Where the slots of a segment end; 0: only its reach tells. */
static uint64_t slots_end(const struct wal__segment *s)
{
    if (!s->is_own)
        return 0;
    return wal__pad_block(WAL__ZONE_OFFSET + (uint64_t)s->slots_used * WAL__RECORD_HEADER);
}

/* The pool only shrinks while the compaction runs, so what fits now fits at its end. */
static void choose_recycled(struct wal *w, struct compaction *c)
{
    struct wal__pool pool = w->recycled;

    for (uint32_t i = 0; i < c->gone_count; i++) {
        uint64_t bytes = c->kept[i].bytes;

        if (!is_worth_recycling(w, bytes) || !wal__pool_has_room(w, &pool, bytes))
            continue;
        c->kept[i].id = w->next_spare_id++;
        wal__pool_add(&pool, c->kept[i]);
    }
}

static void start_compaction(struct wal *w, struct compaction *c)
{
    uint32_t count = count_gone(w, c->base.index);

    c->wal = w;
    c->gone = xreallocarray(NULL, count + 1, sizeof(c->gone[0]));
    c->kept = xcalloc(count + 1, sizeof(c->kept[0]));
    for (uint32_t i = 0; i < count; i++) {
        c->gone[i] = w->segments[i].super;
        c->kept[i].bytes = c->gone[i].file_bytes;
        c->kept[i].slots_end = slots_end(&w->segments[i]);
    }
    c->gone_count = count;
    forget_first(w, count);
    choose_recycled(w, c);
    c->base.first_seq = w->segments[0].super.seq;
    w->compaction = c;
    c->job = (struct env_job){.work = compact_work, .done = compact_done};
    w->config.env->ops->submit(w->config.env, ENV_QUEUE_BACKGROUND, &c->job);
}

bool wal_is_resetting(const struct wal *wal)
{
    return wal->resets > 0;
}

/* A reset writes a base of its own, and a newer one. */
bool wal_is_cutting(const struct wal *wal)
{
    return wal->compaction != NULL || wal_is_resetting(wal) || wal__awaits_clean_segment(wal);
}

void wal_compact(struct wal *wal, raft_index index, raft_term term, const void *base_data,
                 uint32_t base_data_len)
{
    struct compaction *c;

    dkv_assert(base_data_len <= WAL_BASE_DATA_MAX);
    dkv_assert(index >= wal->base_index && index <= wal->last_index);
    dkv_assert(!wal_is_cutting(wal));
    if (wal->config.is_volatile || wal->segments_count == 0)
        return;
    c = xcalloc(1, sizeof(*c));
    c->base = (struct wal__base){.index = index, .term = term, .data_len = base_data_len};
    c->base.data = xmalloc(base_data_len);
    memcpy(c->base.data, base_data, base_data_len);
    c->removes_cut_files = !wal->keeps_cut_files;
    wal->base_index = index;
    wal__keep_holes(wal, index + 1, UINT64_MAX);
    start_compaction(wal, c);
}

/* --- after a reset: the base names the newest segment as the first --- */

struct removal {
    struct env_job job;
    struct fs *fs;
    struct wal__super *gone;
    uint32_t count;
};

static void removal_work(struct env_job *job)
{
    struct removal *r = container_of(job, struct removal, job);

    remove_segments(r->fs, r->gone, r->count);
}

static void removal_done(struct env_job *job)
{
    struct removal *r = container_of(job, struct removal, job);

    free(r->gone);
    free(r);
}

void wal__remove_before(struct wal *w, uint64_t seq)
{
    struct removal *r = xcalloc(1, sizeof(*r));

    while (r->count < w->segments_count && w->segments[r->count].super.seq < seq)
        r->count++;
    r->gone = xreallocarray(NULL, r->count + 1, sizeof(r->gone[0]));
    for (uint32_t i = 0; i < r->count; i++)
        r->gone[i] = w->segments[i].super;
    forget_first(w, r->count);
    r->fs = w->config.env->fs;
    r->job = (struct env_job){.work = removal_work, .done = removal_done, .drop = removal_done};
    w->config.env->ops->submit(w->config.env, ENV_QUEUE_BACKGROUND, &r->job);
}

void wal__free_compaction(struct wal *w)
{
    if (w->compaction != NULL)
        free_compaction(w->compaction);
    w->compaction = NULL;
}
