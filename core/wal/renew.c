/* The last segment of earlier starts, written anew.
 *
 * A start never appends to a file that an earlier one has synced, so it needs a file of its own.  Were
 * that one more each time, a node that is started often would have hundreds of them with an entry or two
 * in each.  So where the last segment has little in it, the new one begins with a copy of that, and takes
 * its place: the rename is the one atomic step, and what it replaces becomes a spare. */
#include <stdlib.h>

#include "base/assert.h"
#include "base/blob.h"
#include "base/error.h"
#include "base/file.h"
#include "base/site.h"
#include "wal/internal.h"

/* Single writes have a block each, which they do not need in a copy. */
enum { BLOCK_SHARE = 16 };

/* What may be written to a spare before it has a name. */
static uint64_t copy_max(const struct wal *w)
{
    uint64_t bytes = w->ready[0].bytes;

    return wal__data_end(bytes, wal__reach_first(bytes)) - wal__data_offset(bytes);
}

/* Is it worth reading? */
static bool may_be_short(const struct wal *w, const struct wal__segment *s)
{
    return s->count <= WAL__JOB_RECORDS_MAX &&
           s->count * (uint64_t)WAL__RECORD_HEADER <= wal__reach_first(w->ready[0].bytes) &&
           s->data_end - wal__data_offset(s->super.file_bytes) <= copy_max(w) * BLOCK_SHARE;
}

static bool is_short(const struct wal *w, const struct wal_read *read)
{
    uint64_t bytes = 0;

    for (uint32_t i = 0; i < read->count; i++)
        bytes += WAL__RECORD_HEADER + wal__pad8(read->entries[i].len);
    return bytes <= copy_max(w);
}

/* The file gets a second name, under which it is there when the first one is another's.  Should the power
 * go in between, the next start sees that it is still a segment. */
static struct wal__recycled keep_file(struct wal *w, const struct wal__super *old)
{
    struct fs *fs = w->config.env->fs;
    char from[WAL__PATH_MAX], to[WAL__PATH_MAX];
    struct wal__recycled kept = {.bytes = old->file_bytes};

    /* A start adds no more files than it needs itself. */
    if (w->recycled.count > 0 || !wal__is_valid_size(w, old->file_bytes))
        return kept;
    wal__segment_path(from, old);
    wal__spare_path(to, w->next_spare_id, "old");
    if (fs->ops->link(fs, from, to) == DKV_OK)
        kept.id = w->next_spare_id++;
    return kept;
}

/* The copy is optional, so a start on a full disk does without it, and frees its file. */
static void drop_copy(struct wal *w, const struct wal__job *job)
{
    struct fs *fs = w->config.env->fs;
    char path[WAL__PATH_MAX];

    file_close(w->current);
    w->current = NULL;
    wal__spare_path(path, job->spare_id, "spare");
    (void)fs->ops->remove(fs, path);
    free(wal__last_segment(w)->offsets);
}

/* DKV_PENDING: there was no space for its name, and the caller restores the segments in memory. */
static int write_copy(struct wal *w, const struct wal_read *old)
{
    struct wal__job *job = wal__new_job(w);
    int status;

    job->opens_segment = true;
    job->super = wal__last_segment(w)->super;
    for (uint32_t i = 0; i < old->count; i++)
        wal__gather(w, job, (uint8_t)old->entries[i].type, &old->entries[i]);
    w->current = wal__take_spare(w, job);
    (void)wal__prepare_job(w, job);
    status = wal__run_job(job);
    if (job->lacks_name) {
        drop_copy(w, job);
        status = DKV_PENDING;
    }
    list_remove(&job->link);
    wal__free_job(job);
    return status;
}

static void drop_second_name(struct wal *w, struct wal__recycled kept)
{
    struct fs *fs = w->config.env->fs;
    char path[WAL__PATH_MAX];

    wal__spare_path(path, kept.id, "old");
    if (kept.id != 0)
        (void)fs->ops->remove(fs, path);
}

static int replace(struct wal *w, const struct wal_read *read)
{
    struct wal__segment *s = wal__last_segment(w), old = *s;
    struct wal__recycled kept;
    int status;

    *s = (struct wal__segment){
        .super = wal__new_super(w, old.super.seq, old.super.first_index, w->ready[0].bytes),
        .data_end = wal__data_offset(w->ready[0].bytes),
    };
    kept = keep_file(w, &old.super);
    site_pass("start.segment_linked");
    status = write_copy(w, read);
    site_pass("start.segment_replaced");
    if (status == DKV_PENDING) {
        drop_second_name(w, kept);
        *s = old;
        return DKV_OK;
    }
    if (kept.id != 0)
        wal__pool_add(&w->recycled, kept);
    w->has_segment = true;
    w->marked_index = w->durable_index;
    free(old.offsets);
    return status;
}

int wal__renew_last(struct wal *w)
{
    const struct wal__segment *s = wal__last_segment(w);
    struct wal_read read = {.bytes_max = UINT32_MAX};
    int status = DKV_OK;

    if (s == NULL || w->ready_count == 0 || w->holes_count > 0 || !may_be_short(w, s))
        return DKV_OK;
    if (s->count > 0) {
        read.first = s->first;
        read.last = s->first + s->count - 1;
        status = wal__read_now(w, &read);
    }
    if (status == DKV_ECORRUPT || status == DKV_EIO)
        return DKV_OK; /* a segment with damage stays as it is */
    if (status == DKV_OK && read.count == s->count && is_short(w, &read))
        status = replace(w, &read);
    free(read.entries);
    blob_unref(read.payload);
    return status;
}

/* As after a truncation, what earlier segments have from its first entry on is void. */
static int repeat(struct wal *w, const struct wal_read *read)
{
    struct wal__super super = wal__new_super(w, w->next_seq++, read->first, w->ready[0].bytes);
    int status;

    (void)wal__add_segment(w, &super);
    status = write_copy(w, read);
    if (status == DKV_PENDING) {
        w->segments_count--;
        w->next_seq--;
        return DKV_OK;
    }
    for (uint32_t i = 0; i + 1 < w->segments_count; i++)
        wal__segment_cut(&w->segments[i], read->first);
    w->has_segment = true;
    w->marked_index = w->durable_index;
    return status;
}

int wal_repeat_from(struct wal *wal, const struct wal_recovery *found, raft_index index,
                    struct dkv_error *err)
{
    struct wal_read read = {.first = index, .last = wal->last_index};
    uint64_t count = wal->last_index - index + 1;
    int status = DKV_OK;

    dkv_assert(index > wal->base_index && index <= wal->last_index);
    if (wal->has_segment || wal->ready_count == 0 || wal->holes_count > 0 || found->tail_unknown ||
        found->hard.cut_index != 0 || count > WAL__JOB_RECORDS_MAX ||
        count * WAL__RECORD_HEADER > wal__reach_first(wal->ready[0].bytes))
        return DKV_OK;
    read.bytes_max = (uint32_t)copy_max(wal);
    if (wal__read_now(wal, &read) == DKV_OK && read.count == count && is_short(wal, &read))
        status = repeat(wal, &read);
    free(read.entries);
    blob_unref(read.payload);
    if (status != DKV_OK)
        return dkv_error_set(err, status, WAL__DIR ": open a segment: %s", status_text(status));
    return DKV_OK;
}
