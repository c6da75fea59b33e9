/* How much of the disk the files may take.
 *
 * That is a share of the free space.  But a copy of the storage, a snapshot or a backup takes space
 * only for a while, and dropped changes may be lost.  So the share is that of the most space which
 * was free within history.undo, unless the disk is about to fill. */
#include "history/disk/private.h"

#include "base/log.h"

enum {
    /* These are shares of what would be free without the history. */
    FREE_SHARE = 4,
    GROWTH_SHARE = 2,
    GAIN_SHARE = 4, /* Free space that has grown by less is not worth another attempt. */
    PERIOD_MIN_S = 600,
    /* Files are dropped whole, so the budget holds several; a read may ask each, so not too many. */
    FILES_MIN = 8,
    FILES_WANTED_MAX = 2048,
    FILE_BYTES_MAX = 32 << 20, /* A start copies one file, and sealing sorts one in memory. */
    BUDGET_MIN = 16 << 10,
    TIGHT_BYTES = 4 << 20 /* A storage that lacks space may still leave a little. */
};

uint64_t disk__used_bytes(const struct history_disk *d)
{
    return d->files_bytes + (d->open == NULL ? 0 : d->open->written);
}

uint64_t disk__free_bytes(const struct history_disk *d)
{
    return d->config.free_bytes == NULL ? UINT64_MAX : d->config.free_bytes(d->config.ctx);
}

static void publish_budget(struct history_disk *d)
{
    struct history *h = d->config.history;
    uint64_t bytes;

    history__lock(h);
    bytes = min_u64(h->config.max_bytes / HISTORY_FILES_PER_WINDOW, FILE_BYTES_MAX);
    bytes = max_u64(min_u64(bytes, d->budget / FILES_MIN), d->budget / FILES_WANTED_MAX);
    if (d->failure != DKV_OK)
        bytes = 0;
    h->disk_bytes_max = d->budget;
    if (h->file_bytes != bytes || h->fills_gaps != (d->budget != 0)) {
        h->file_bytes = bytes;
        h->fills_gaps = d->budget != 0;
        history__files_changed(h);
    }
    history__unlock(h);
}

/* Beyond GROWTH_SHARE the files stay, and have space for few more. */
static uint64_t share_of_disk(struct history_disk *d)
{
    uint64_t available = disk__free_bytes(d), used = disk__used_bytes(d), space, share;
    uint64_t kept = min_u64(d->budget, used + used / 2);

    if (available == UINT64_MAX)
        return UINT64_MAX;
    space = available + used;
    d->peak_bytes = max_u64(d->peak_bytes, space / FREE_SHARE);
    share = max_u64(d->peak_bytes, d->earlier_peak_bytes);
    share = min_u64(share, max_u64(kept, space / GROWTH_SHARE));
    share = min_u64(share, space - min_u64(space, TIGHT_BYTES));
    return max_u64(share, space / FREE_SHARE);
}

void disk__set_budget(struct history_disk *d, bool is_disk_full)
{
    uint64_t share = share_of_disk(d);

    d->budget = min_u64(atomic_load(&d->max_bytes), share);
    if ((is_disk_full || share < BUDGET_MIN) && disk__used_bytes(d) > 0)
        log_warn("storage", "history.disk_full",
                 "the disk is full, so the files of the history are removed",
                 LOG_U64("bytes", disk__used_bytes(d)), LOG_END);
    if (is_disk_full || d->is_distrusted || d->budget < BUDGET_MIN) {
        d->budget = d->peak_bytes = d->earlier_peak_bytes = 0;
        if (d->open != NULL)
            disk__note_loss(d, d->open->through, 0);
        history_builder_discard(&d->open);
    }
    publish_budget(d);
}

/* One revision, such as a large delete, can exceed any budget. It stays in the window until later
 * writes displace it. */
bool disk__would_overflow(struct history_disk *d)
{
    struct history *h = d->config.history;
    bool is_in_window;

    history__lock(h);
    is_in_window = d->overflow_revision > h->sealed;
    history__unlock(h);
    if (!is_in_window ||
        disk__free_bytes(d) > d->overflow_free_bytes + d->overflow_free_bytes / GAIN_SHARE)
        d->overflow_revision = 0;
    return d->overflow_revision != 0;
}

/* The last process had a budget for its files and for the next one, even if it stored no peak. */
void disk__begin_budget(struct history_disk *d)
{
    d->budget = d->earlier_peak_bytes =
        max_u64(d->earlier_peak_bytes, d->files_bytes + d->files_bytes / (FILES_MIN - 2));
    disk__set_budget(d, false);
}

void disk__age_budget(struct history_disk *d)
{
    uint64_t undo_s = atomic_load(&d->config.history->retention.undo_ms) / 1000;

    if (++d->period_s < max_u64(undo_s, PERIOD_MIN_S))
        return;
    d->earlier_peak_bytes = d->peak_bytes;
    d->peak_bytes = d->period_s = 0;
}

void disk__note_loss(struct history_disk *d, uint64_t through, uint64_t time_ms)
{
    struct history *h = d->config.history;
    bool is_by_disk = d->budget < atomic_load(&d->max_bytes), is_first = false;
    const struct history_loss loss = {is_by_disk ? HISTORY_SHORT_OF_DISK : HISTORY_SHORT_OF_LIMIT,
                                      through, time_ms};

    d->loss_budget = max_u64(d->budget, 1);
    history__lock(h);
    if (!d->is_distrusted && through > h->loss.through && history__covers(h, &loss)) {
        is_first = h->loss.shortage != loss.shortage;
        h->loss = loss;
    }
    history__unlock(h);
    if (is_first)
        log_warn("storage", "history.too_short",
                 "the history lacks space, and drops changes that history.undo covers",
                 LOG_STR("limit", is_by_disk ? "the free disk space" : "history.disk_size"),
                 LOG_U64("revision", through), LOG_END);
}

void history_disk_forget_peak(struct history_disk *disk)
{
    disk__lock(disk);
    disk->peak_bytes = disk->earlier_peak_bytes = 0;
    disk__unlock(disk);
}

bool history_disk_is_tight(const struct history_disk *disk)
{
    return disk__free_bytes(disk) < TIGHT_BYTES;
}

void history_disk_set_max_bytes(struct history_disk *disk, uint64_t max_bytes)
{
    atomic_store(&disk->max_bytes, max_bytes);
}
