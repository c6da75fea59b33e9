/* Which of the files go. */
#include "history/disk/private.h"

#include <stdlib.h>

#include "base/error.h"
#include <string.h>

#include "base/file.h"
#include "base/log.h"
#include "history/reader.h"

enum { FILES_MAX = 8192 };

/* The window still has the changes of the open file, so the next attempt writes them again. */
void disk__fail(struct history_disk *d, int status)
{
    /* Under a quota the disk is not tight, and its free space does not say when to try again. */
    bool has_filled_disk = status == DKV_ENOSPC && d->open != NULL && history_disk_is_tight(d);

    d->overflow_revision = has_filled_disk ? d->open->through : 0;
    if (!d->has_reported_failure)
        log_error("storage", "history.write_failed",
                  "the history cannot be written; it is tried again",
                  LOG_STR("err", status_text(status)), LOG_END);
    d->has_reported_failure = true;
    d->failure = status;
    history_builder_discard(&d->open);
    disk__set_budget(d, status == DKV_ENOSPC);
    disk__drop_excess(d);
    d->overflow_free_bytes = disk__free_bytes(d);
}

void disk__give_up_through(struct history_disk *d, uint64_t revision)
{
    struct history *h = d->config.history;

    history__lock(h);
    h->unwanted = max_u64(h->unwanted, revision);
    history__files_changed(h);
    history__unlock(h);
}

static bool is_wanted(struct history *h, const struct history_file *file)
{
    bool wanted;

    history__lock(h);
    wanted = file->through > h->unwanted && file->base >= h->base;
    history__unlock(h);
    return wanted;
}

/* Room is kept for the open file to fill. */
static bool is_over_budget(const struct history_disk *d)
{
    const struct history *h = d->config.history;

    return max_u64(disk__used_bytes(d), d->files_bytes + h->file_bytes) > d->budget ||
           h->files_count > FILES_MAX;
}

void disk__drop_excess(struct history_disk *d)
{
    struct history *h = d->config.history;

    while (h->files_count > 0 && (is_over_budget(d) || !is_wanted(h, h->files[0]))) {
        if (is_wanted(h, h->files[0]))
            disk__note_loss(d, h->files[0]->through, h->files[0]->until_ms);
        disk__give_up_through(d, h->files[0]->through);
        disk__remove(d, 0);
    }
    history__lock(h);
    h->disk_bytes = disk__used_bytes(d);
    history__unlock(h);
}

/* Window and file have the same bytes, so both lose the revision, which becomes a part of a gap. */
static void drop_revision(struct history_disk *d, uint64_t revision)
{
    struct history *h = d->config.history;
    struct history_file *file;
    bool is_in_file, is_in_window;

    disk__follow(d);
    if (d->open != NULL && d->open->head.after < revision)
        disk__seal(d);
    history__lock(h);
    file = history__next_file(h, revision - 1);
    is_in_file = file != NULL && file->after < revision;
    is_in_window = revision > h->floor && revision <= history_visible(h);
    if (is_in_file)
        atomic_store(&file->is_damaged, true);
    if (is_in_window)
        history__raise_window_floor(h, revision);
    history__unlock(h);
    if (is_in_window && !is_in_file)
        disk__report_damage(d, "(in memory)", DKV_ECORRUPT);
}

void disk__drop_damaged(struct history_disk *d)
{
    struct history *h = d->config.history;
    uint64_t corrupted = atomic_exchange(&h->corrupted, 0);

    if (corrupted != 0)
        drop_revision(d, corrupted);
    for (size_t i = h->files_count; i > 0; i--) {
        const struct history_file *file = h->files[i - 1];

        if (!atomic_load(&file->is_damaged))
            continue;
        disk__report_damage(d, file->path, DKV_ECORRUPT);
        disk__remove(d, i - 1);
    }
}

/* An open file goes only once it is sealed, which few writes would put off for months. */
static void seal_if_unwanted(struct history_disk *d)
{
    struct history *h = d->config.history;
    uint64_t unwanted;

    history__lock(h);
    unwanted = h->unwanted;
    history__unlock(h);
    if (d->open != NULL && (d->open->head.after < unwanted || d->open->written > d->budget))
        disk__seal(d);
}

/* A compaction is meant to delete, so the oldest file loses its compacted part too. */
static void purge_compacted(struct history_disk *d)
{
    const struct history *h = d->config.history;
    uint64_t last = atomic_load(&h->retention.erased);
    struct history_file *file = h->files_count == 0 ? NULL : h->files[0];
    int status;

    if (file == NULL || file->after >= last || file->through <= last)
        return;
    status = disk__add_copy(d, file->path, &(struct history_span){file->base, last, file->through});
    if (status == DKV_ECORRUPT || status == DKV_ENOENT || status == DKV_EIO)
        atomic_store(&file->is_damaged, true);
}

static struct history_file *last_file_begun_by(const struct history *h, uint64_t time_ms)
{
    for (size_t i = h->files_count; i-- > 0;) {
        if (h->files[i]->from_ms != 0 && h->files[i]->from_ms <= time_ms)
            return h->files[i];
    }
    return NULL;
}

/* A quiet cluster's file can span months, and history_expire cannot read its times. */
static struct kv_period read_period_at(struct history_disk *d, struct history_file *file,
                                       uint64_t time_ms)
{
    struct kv_periods periods = {0};
    struct kv_period found = {0};
    struct history_reader *reader;

    if (file == NULL || time_ms == 0 || file->from_ms > time_ms)
        return found;
    reader = history_reader_new(d->config.history, d->config.fs);
    periods.after = file->after;
    if (history_reader_periods(reader, file, &periods) == DKV_OK &&
        kv_periods_at(&periods, time_ms) != NULL)
        found = *kv_periods_at(&periods, time_ms);
    history_reader_free(&reader);
    free(periods.list.at);
    return found;
}

void disk__note_expired(struct history_disk *d, struct history_file *file)
{
    struct history *h = d->config.history;
    struct kv_period period =
        read_period_at(d, file, history__ago_ms(history_now_ms(h), h->retain_ms));

    history__lock(h);
    if (period.through > h->expired.through)
        h->expired = period;
    history__unlock(h);
}

static void find_expired(struct history_disk *d)
{
    struct history *h = d->config.history;
    uint64_t now_ms = history_now_ms(h), undo_ms = history__ago_ms(now_ms, h->retention.undo_ms);
    struct history_file *file = last_file_begun_by(h, undo_ms);
    struct kv_period period = {0};

    if (now_ms == 0)
        return;
    disk__note_expired(d, last_file_begun_by(h, history__ago_ms(now_ms, h->retain_ms)));
    if (file != NULL && file->after + 1 < history_compacted(h))
        period = read_period_at(d, file, undo_ms);
    history__lock(h);
    h->retention.presumed = 0;
    history__end_undo(h, period.through);
    history__unlock(h);
}

void history_disk_presume_time(struct history_disk *disk, uint64_t now_ms)
{
    struct history *h = disk->config.history;
    uint64_t time_ms = history__ago_ms(now_ms, h->retain_ms);
    struct kv_period period;

    disk__lock(disk);
    period = read_period_at(disk, last_file_begun_by(h, time_ms), time_ms);
    history__lock(h);
    h->retention.presumed = period.through;
    history__unlock(h);
    disk__unlock(disk);
}

void history_disk_maintain(struct history_disk *disk, bool is_disk_full)
{
    disk__lock(disk);
    if (disk->failure != DKV_OK)
        disk->failure = disk__make_folder(disk);
    disk__age_budget(disk);
    disk__set_budget(disk, is_disk_full || disk__would_overflow(disk));
    /* Free space varies all the time, so only a clear gain brings dropped changes back. */
    if (disk->loss_budget != 0 && disk->budget / 2 >= disk->loss_budget)
        disk__reopen_gap(disk);
    disk__drop_damaged(disk);
    disk__sync(disk);
    seal_if_unwanted(disk);
    disk__drop_excess(disk);
    purge_compacted(disk);
    find_expired(disk);
    disk__unlock(disk);
}

static enum file_fate fate_of(const void *ctx, const char *name)
{
    const struct history_disk *d = ctx;
    const struct history *h = d->config.history;

    if (strcmp(name, &d->state_path[sizeof(HISTORY_DIR)]) == 0)
        return FILE_KEEP;
    for (size_t i = 0; i < h->files_count; i++) {
        if (strcmp(name, &h->files[i]->path[sizeof(HISTORY_DIR)]) == 0)
            return FILE_KEEP;
    }
    return d->open != NULL && strcmp(name, &d->open->path[sizeof(HISTORY_DIR)]) == 0 ? FILE_KEEP
                                                                                     : FILE_REMOVE;
}

int history_disk_purge(struct history_disk *disk, uint64_t revision, struct dkv_error *err)
{
    const struct history *h = disk->config.history;
    int status;

    disk__lock(disk);
    disk__give_up_through(disk, revision - 1);
    seal_if_unwanted(disk);
    disk__drop_excess(disk);
    purge_compacted(disk);
    /* Without space for a shorter copy, the later changes of that file go too. */
    while (h->files_count > 0 && h->files[0]->after < revision - 1) {
        disk__note_loss(disk, h->files[0]->through, h->files[0]->until_ms);
        disk__remove(disk, 0);
    }
    /* A peer's file may have old values too, so it is fetched again. */
    disk__end_receiving(disk);
    status = file_sweep(disk->config.fs, HISTORY_DIR, fate_of, disk, err);
    disk__unlock(disk);
    return status;
}

void history_disk_distrust(struct history_disk *disk)
{
    if (disk == NULL)
        return;
    disk__lock(disk);
    if (!disk->is_distrusted) {
        disk->is_distrusted = true;
        disk__set_budget(disk, false);
        disk__drop_excess(disk);
        (void)disk->config.fs->ops->sync_dir(disk->config.fs, HISTORY_DIR);
    }
    disk__unlock(disk);
}
