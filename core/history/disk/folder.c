/* The folder of the history, and the array of its sealed files. */
#include "history/disk/private.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/log.h"
#include "base/mem.h"

/* A start joins the open file to a predecessor this small, or each restart would add a file. */
enum { SMALL_FILE_BYTES = 256 << 10, SMALL_FILES_PER_LIMIT = 64 };

/* Replaces the files from `first` up to `end` by one or none, so that readers see no gap. */
static void splice(struct history_disk *d, size_t first, size_t end, struct history_file *file)
{
    struct history *h = d->config.history;
    struct history_file **old = h->files;
    struct history_file **files = xcalloc(h->files_count + 1, sizeof(struct history_file *));
    size_t count = 0;

    dkv_assert(first <= end && end <= h->files_count);
    for (size_t i = 0; i < first; i++)
        files[count++] = old[i];
    if (file != NULL)
        files[count++] = file;
    for (size_t i = end; i < h->files_count; i++)
        files[count++] = old[i];
    history__lock(h);
    h->files = files;
    h->files_count = count;
    history__files_changed(h);
    history__unlock(h);
    for (size_t i = first; i < end; i++) {
        atomic_store(&old[i]->is_removed, true);
        /* A file with the same revisions has taken over the name. */
        if (file == NULL || strcmp(file->path, old[i]->path) != 0)
            (void)d->config.fs->ops->remove(d->config.fs, old[i]->path);
        d->files_bytes -= old[i]->bytes;
        history__file_unref(old[i]);
    }
    free(old);
}

void disk__add(struct history_disk *d, struct history_file *file)
{
    const struct history *h = d->config.history;
    size_t end = h->files_count, first;

    while (end > 0 && h->files[end - 1]->after >= file->through)
        end--;
    first = end;
    while (first > 0 && h->files[first - 1]->through > file->after)
        first--;
    d->files_bytes += file->bytes;
    splice(d, first, end, file);
}

void disk__remove(struct history_disk *d, size_t i)
{
    splice(d, i, i + 1, NULL);
}

static int seal_and_add(struct history_disk *d, struct history_builder *builder)
{
    struct history_file *file;
    int status = history_builder_seal(&builder, &file);

    if (status != DKV_OK)
        return status;
    /* A peer's file may have expired changes, which no reader may see. */
    disk__note_expired(d, file);
    disk__add(d, file);
    return DKV_OK;
}

int disk__add_copy(struct history_disk *d, const char *path, const struct history_span *span)
{
    const struct history_head head = {d->config.owner, span->base, span->after};
    struct history_builder *b = history_builder_new(d->config.fs, HISTORY_COPY, FS_BULK, &head);

    history_builder_copy(b, path, span->through);
    return seal_and_add(d, b);
}

void disk__report_damage(struct history_disk *d, const char *path, int status)
{
    log_error("storage", "history.damaged",
              "a file of the history cannot be used and is removed; the other nodes are asked for "
              "its changes",
              LOG_STR("file", path),
              LOG_STR("err", status == STATUS_EFOREIGN ? "it is of another data directory"
                                                       : status_text(status)),
              LOG_END);
    history__lock(d->config.history);
    d->config.history->damaged_files++;
    history__unlock(d->config.history);
}

/* --- the start --- */

static int collect_path(void *ctx, const char *name)
{
    char path[HISTORY_PATH_MAX] = "", *end;
    uint64_t after = strtoull(name, &end, 10);

    history_path(path, after, *end == '-' ? strtoull(end + 1, NULL, 10) : 0);
    if (strcmp(path + sizeof(HISTORY_DIR), name) == 0)
        buf_add(ctx, path, sizeof(path));
    return 0;
}

static int compare_paths(const void *a, const void *b)
{
    return strcmp(a, b);
}

static const struct history_file *newest_file(const struct history_disk *d)
{
    const struct history *h = d->config.history;

    return h->files_count == 0 ? NULL : h->files[h->files_count - 1];
}

/* A crash may leave a copy beside its source.  The one with more revisions stays. */
static void load_file(struct history_disk *d, const char *path)
{
    const struct history_file *newest = newest_file(d);
    struct history_file *file = NULL;
    int status = history_file_load(d->config.fs, path, d->config.owner, &file);

    if (status == DKV_OK && strcmp(path, file->path) != 0)
        status = DKV_ECORRUPT;
    if (status == DKV_OK && (newest == NULL || file->through > newest->through)) {
        disk__add(d, file);
        return;
    }
    if (status != DKV_OK)
        disk__report_damage(d, path, status);
    (void)d->config.fs->ops->remove(d->config.fs, path);
    history__file_unref(file);
}

static bool join_open_file(struct history_disk *d, const char *path,
                           const struct history_span *open)
{
    const struct history_file *newest = newest_file(d);
    struct history_builder *b;

    if (newest == NULL || newest->through != open->after ||
        newest->bytes > min_u64(SMALL_FILE_BYTES, d->config.max_bytes / SMALL_FILES_PER_LIMIT))
        return false;
    b = history_builder_new(d->config.fs, HISTORY_COPY, 0,
                            &(struct history_head){d->config.owner, open->base, newest->after});
    history_builder_copy(b, newest->path, newest->through);
    history_builder_copy(b, path, open->through);
    return seal_and_add(d, b) == DKV_OK;
}

static bool overlaps_file(const struct history *h, const struct history_span *span)
{
    for (size_t i = 0; i < h->files_count; i++) {
        if (h->files[i]->after < span->through && h->files[i]->through > span->after)
            return true;
    }
    return false;
}

static int recover_open_file(struct history_disk *d, const char *path)
{
    struct history_head head;
    struct history_span span;

    if (history_survey(d->config.fs, path, &head, &span.through) != DKV_OK ||
        head.owner != d->config.owner || span.through == head.after)
        return DKV_OK;
    span.base = head.base;
    span.after = head.after;
    /* The last start may have sealed it already. */
    if (overlaps_file(d->config.history, &span) || join_open_file(d, path, &span))
        return DKV_OK;
    return disk__add_copy(d, path, &span);
}

/* After a killed process, names may be in the page cache only. */
int disk__make_folder(struct history_disk *d)
{
    struct fs *fs = d->config.fs;
    int status = fs->ops->mkdir(fs, HISTORY_DIR);

    if (status == DKV_OK)
        status = fs->ops->sync_dir(fs, ".");
    return status == DKV_OK ? fs->ops->sync_dir(fs, HISTORY_DIR) : status;
}

void disk__load(struct history_disk *d)
{
    struct fs *fs = d->config.fs;
    struct buf paths = {0};
    int status;

    (void)fs->ops->remove(fs, HISTORY_COPY);
    (void)fs->ops->remove(fs, HISTORY_RECEIVED);
    (void)fs->ops->list(fs, HISTORY_DIR, collect_path, &paths);
    if (paths.len > 0)
        qsort(paths.data, paths.len / HISTORY_PATH_MAX, HISTORY_PATH_MAX, compare_paths);
    for (size_t at = 0; at < paths.len; at += HISTORY_PATH_MAX)
        load_file(d, (const char *)paths.data + at);
    buf_fini(&paths);
    status = recover_open_file(d, HISTORY_OPEN_6);
    if (status == DKV_OK)
        status = recover_open_file(d, HISTORY_OPEN);
    (void)fs->ops->remove(fs, HISTORY_OPEN_6);
    (void)fs->ops->remove(fs, HISTORY_OPEN);
    if (status == DKV_OK)
        status = disk__make_folder(d);
    if (status != DKV_OK)
        disk__fail(d, status);
}

void history_disk_truncate(struct history_disk *disk, uint64_t index)
{
    struct history *h = disk->config.history;
    const struct history_file *file;

    disk__lock(disk);
    dkv_assert(disk->open == NULL);
    while ((file = newest_file(disk)) != NULL && file->through - file->base > index) {
        const struct history_span kept = {file->base, file->after, file->base + index};

        if (kept.through <= kept.after || disk__add_copy(disk, file->path, &kept) != DKV_OK)
            disk__remove(disk, h->files_count - 1);
        (void)disk->config.fs->ops->sync_dir(disk->config.fs, HISTORY_DIR);
    }
    history__lock(h);
    h->unwanted = min_u64(h->unwanted, h->base + index);
    h->sealed = h->floor;
    history__files_changed(h);
    history__unlock(h);
    disk__unlock(disk);
}
