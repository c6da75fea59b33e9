/* Changes are a function of the log, so any member's file can fill a gap.  Nodes end their files at
 * different revisions, and the receiver copies out the part that it lacks. */
#include "history/disk/private.h"

#include "base/file.h"
#include "base/log.h"

/* What is still in the window or in the open file is no gap, so that is written first. */
static bool find_gap(struct history_disk *d, struct history_span *gap_out)
{
    struct history *h = d->config.history;
    bool is_settled;

    disk__drop_damaged(d);
    disk__follow(d);
    disk__drop_excess(d);
    history__lock(h);
    is_settled = h->is_open && h->fills_gaps && (d->open == NULL || d->open_epoch == h->epoch);
    *gap_out = (struct history_span){h->base, h->unwanted, history__files_begin(h, h->sealed)};
    for (size_t i = 0; i < h->files_count && h->files[i]->through < gap_out->through; i++)
        gap_out->after = max_u64(gap_out->after, h->files[i]->through);
    history__unlock(h);
    return is_settled && gap_out->after < gap_out->through;
}

bool history_disk_is_behind(struct history_disk *disk)
{
    struct history *h = disk->config.history;
    bool is_behind;

    history__lock(h);
    is_behind = h->fills_gaps && h->floor > h->unwanted &&
                (h->files_count == 0 || h->files[h->files_count - 1]->through < h->floor);
    history__unlock(h);
    return is_behind;
}

void disk__end_receiving(struct history_disk *d)
{
    if (d->is_receiving)
        (void)d->config.fs->ops->remove(d->config.fs, HISTORY_RECEIVED);
    d->is_receiving = false;
}

bool history_disk_follow(struct history_disk *disk, struct history_span *gap_out)
{
    bool is_found;

    disk__lock(disk);
    is_found = find_gap(disk, gap_out);
    if (!is_found)
        disk__end_receiving(disk);
    disk__unlock(disk);
    return is_found;
}

/* Each start asks for what is older than the oldest file, and that nobody has it is no loss. */
static void report_gap(const struct history *h, const struct history_span *gap)
{
    if (h->files_count > 0 && h->files[0]->through < gap->through)
        log_warn("storage", "history.gap",
                 "no member has supplied the changes that this node's history lacks, so it now "
                 "begins after them",
                 LOG_U64("first_missing", gap->after + 1), LOG_U64("revision", gap->through),
                 LOG_END);
    else
        log_info("storage", "history.begins",
                 "history starts at this revision; no member supplied older changes",
                 LOG_U64("revision", gap->through), LOG_END);
}

/* The files before a gap go with it. */
static void note_lost_files(struct history *h, const struct history_span *gap)
{
    history__lock(h);
    for (size_t i = 0; i < h->files_count && h->files[i]->through < gap->through; i++) {
        const struct history_loss loss = {HISTORY_SHORT_BY_GAP, h->files[i]->through,
                                          h->files[i]->until_ms};

        if (loss.through > h->loss.through && history__covers(h, &loss))
            h->loss = loss;
    }
    history__unlock(h);
}

void history_disk_give_up(struct history_disk *disk, const struct history_span *gap)
{
    struct history_span now;

    disk__lock(disk);
    if (find_gap(disk, &now) && now.base == gap->base && now.through == gap->through) {
        report_gap(disk->config.history, &now);
        note_lost_files(disk->config.history, &now);
        disk__give_up_through(disk, now.through);
        disk__drop_excess(disk);
    }
    disk__unlock(disk);
}

void disk__reopen_gap(struct history_disk *d)
{
    struct history *h = d->config.history;

    d->loss_budget = 0;
    history__lock(h);
    h->unwanted =
        min_u64(h->unwanted,
                max_u64(h->base, max_u64(h->retention.hidden, atomic_load(&h->retention.erased))));
    history__files_changed(h);
    history__unlock(h);
}

void history_disk_reopen_gap(struct history_disk *disk)
{
    disk__lock(disk);
    disk__reopen_gap(disk);
    disk__unlock(disk);
}

/* --- for a peer --- */

static int find_file(struct history_disk *d, const struct history_span *gap,
                     struct history_file **file_out)
{
    struct history *h = d->config.history;
    struct history_file *file;
    int status = DKV_ENOENT;

    disk__follow(d);
    if (d->open != NULL && d->open->head.after < gap->through && gap->through <= d->open->through)
        disk__seal(d);
    history__lock(h);
    file = history__next_file(h, gap->through - 1);
    if (file != NULL && file->after < gap->through && file->base == gap->base)
        status = DKV_OK;
    else if (h->fills_gaps && gap->through > h->sealed)
        status = DKV_EUNAVAIL;
    history__unlock(h);
    *file_out = file;
    return status;
}

static int read_chunk(struct fs *fs, const struct history_file *file, size_t max,
                      struct history_chunk *chunk)
{
    size_t len;
    int status;

    chunk->file = (struct history_span){file->base, file->after, file->through};
    chunk->total = file->index_offset;
    if (chunk->offset >= chunk->total)
        return DKV_EUNAVAIL;
    len = min_u64(max, chunk->total - chunk->offset);
    buf_reset(&chunk->bytes);
    status = file_read_path(fs, file->path, chunk->offset, len, &chunk->bytes, NULL);
    if (status == DKV_EUNAVAIL)
        return status;
    return status == DKV_OK && chunk->bytes.len == len ? DKV_OK : DKV_ENOENT;
}

int history_disk_export(struct history_disk *disk, const struct history_span *gap, size_t max,
                        struct history_chunk *chunk)
{
    struct history_file *file;
    int status;

    disk__lock(disk);
    status = find_file(disk, gap, &file);
    if (status == DKV_OK)
        status = read_chunk(disk->config.fs, file, max, chunk);
    disk__unlock(disk);
    return status;
}

/* --- from a peer --- */

static int store_chunk(struct fs *fs, const struct history_chunk *chunk)
{
    unsigned flags = FS_WRITE | FS_BULK;
    struct fs_file *handle;
    int status;

    if (chunk->offset == 0) {
        (void)fs->ops->remove(fs, HISTORY_RECEIVED);
        flags |= FS_CREATE;
    }
    status = fs->ops->open(fs, HISTORY_RECEIVED, flags, &handle);
    if (status != DKV_OK)
        return status;
    status = file_write(handle, chunk->bytes.data, chunk->bytes.len, chunk->offset);
    file_close(handle);
    return status;
}

/* The gap may be there because the folder was removed. */
static int begin_receiving(struct history_disk *d, const struct history_chunk *first)
{
    if (first->total > d->budget) {
        disk__note_loss(d, first->file.through, 0);
        return DKV_ETOOBIG;
    }
    if (disk__make_folder(d) != DKV_OK || store_chunk(d->config.fs, first) != DKV_OK)
        return DKV_EUNAVAIL;
    return DKV_OK;
}

static int adopt_received(struct history_disk *d, const struct history_chunk *last)
{
    struct history *h = d->config.history;
    struct history_span gap;
    int status;

    if (!find_gap(d, &gap) || gap.base != last->file.base || gap.through <= last->file.after ||
        gap.through > last->file.through)
        return DKV_ECANCELED;
    gap.after = max_u64(gap.after, last->file.after);
    status = disk__add_copy(d, HISTORY_RECEIVED, &gap);
    if (status != DKV_OK)
        return status;
    history__lock(h);
    h->fetched_bytes += last->total;
    if (gap.after <= h->unwanted && h->unwanted < h->loss.through)
        h->loss = (struct history_loss){0};
    history__unlock(h);
    disk__drop_excess(d);
    return DKV_OK;
}

int history_disk_import(struct history_disk *disk, const struct history_chunk *chunk)
{
    bool is_last = chunk->offset + chunk->bytes.len == chunk->total;
    int status;

    disk__lock(disk);
    if (chunk->offset == 0)
        status = begin_receiving(disk, chunk);
    else
        status = disk->is_receiving ? store_chunk(disk->config.fs, chunk) : DKV_ECANCELED;
    if (status == DKV_OK)
        status = is_last ? adopt_received(disk, chunk) : DKV_PENDING;
    disk->is_receiving = true;
    if (status != DKV_PENDING)
        disk__end_receiving(disk);
    disk__unlock(disk);
    return status;
}
