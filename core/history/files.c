#include "history/private.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/mem.h"
#include "common/bisect.h"

struct history_file *history__file_ref(struct history_file *file)
{
    atomic_fetch_add_explicit(&file->refs, 1, memory_order_relaxed);
    return file;
}

void history__file_unref(struct history_file *file)
{
    if (file == NULL || atomic_fetch_sub_explicit(&file->refs, 1, memory_order_acq_rel) != 1)
        return;
    free(atomic_load(&file->directory));
    free(atomic_load(&file->page_growths));
    free(file);
}

static bool is_usable(const struct history *h, const struct history_file *file)
{
    return file->base == h->base && !atomic_load(&file->is_damaged);
}

/* The first file that ends after the revision; h->files_count if none does. */
static size_t find_file(const struct history *h, uint64_t revision)
{
    size_t low = 0, high = h->files_count;

    BISECT(low, high, middle, h->files[middle]->through <= revision);
    return low;
}

struct history_file *history__next_file(const struct history *h, uint64_t revision)
{
    for (size_t i = find_file(h, revision); i < h->files_count; i++) {
        if (is_usable(h, h->files[i]))
            return h->files[i];
    }
    return NULL;
}

uint64_t history__files_begin(const struct history *h, uint64_t revision)
{
    if (revision <= h->unwanted)
        return revision;
    for (size_t i = h->files_count; i > 0; i--) {
        const struct history_file *file = h->files[i - 1];

        if (file->through < revision)
            break;
        if (file->after < revision && is_usable(h, file))
            revision = file->after;
    }
    return max_u64(revision, h->unwanted);
}

/* After a start the log is applied again, and the files have many of its changes already. */
void history__advance_sealed(struct history *h)
{
    const struct history_file *file;

    h->sealed = max_u64(h->sealed, max_u64(h->floor, h->unwanted));
    while ((file = history__next_file(h, h->sealed)) != NULL && file->after <= h->sealed)
        h->sealed = file->through;
    atomic_store(&h->begin, history__files_begin(h, h->floor));
}

static int check(const struct history *h, uint64_t after)
{
    if (after >= h->floor || after >= history__files_begin(h, h->floor))
        return DKV_OK;
    return h->fills_gaps && after >= h->unwanted ? HISTORY_EFETCHING : HISTORY_ECOMPACTED;
}

int history_files_check(struct history *history, uint64_t after)
{
    int status;

    history__lock(history);
    status = check(history, after);
    history__unlock(history);
    return status;
}

int history_files_get(struct history *history, uint64_t after, struct history_files *files_out)
{
    int status;

    history__lock(history);
    *files_out = (struct history_files){.window_floor = history->floor, .epoch = history->epoch};
    status = check(history, after);
    if (status == DKV_OK && after < history->floor) {
        size_t first = find_file(history, after), last = find_file(history, history->floor - 1);

        dkv_assert(first <= last && last < history->files_count);
        files_out->files = xreallocarray(NULL, last - first + 1, sizeof(struct history_file *));
        for (size_t i = first; i <= last; i++)
            files_out->files[files_out->count++] = history__file_ref(history->files[i]);
    }
    history__unlock(history);
    return status;
}

void history_files_release(struct history_files *files)
{
    for (size_t i = 0; i < files->count; i++)
        history__file_unref(files->files[i]);
    free(files->files);
    files->files = NULL;
    files->count = 0;
}

struct fs *history_fs(const struct history *history)
{
    return history->fs;
}

void history__get_reach(const struct history *h, struct history_reach *reach_out)
{
    uint64_t hidden = history__last_hidden(h);
    uint64_t oldest = max_u64(history__files_begin(h, h->floor), hidden);

    *reach_out = (struct history_reach){
        .oldest = oldest,
        .oldest_ms = history__earliest_ms(h, oldest),
        .floor = h->fills_gaps ? min_u64(oldest, max_u64(h->unwanted, hidden)) : oldest,
        .disk_bytes = h->disk_bytes,
        .disk_bytes_max = h->disk_bytes_max,
        .files = h->files_count,
        .fetched_bytes = h->fetched_bytes,
        .damaged_files = h->damaged_files,
        .shortage = h->loss.shortage};
}

/* A file has each key twice, and each value as it is stored.  The first file of the delete may be
 * almost full of older changes, and space is kept for the next one. */
bool history_can_hold(struct history *history, const struct history_delete_size *size)
{
    enum { CHANGE_OVERHEAD_BYTES = 72, BLOCK_OVERHEAD_SHARE = 32 };
    uint64_t bytes = size->value_bytes + 2 * size->key_bytes + size->keys * CHANGE_OVERHEAD_BYTES;
    bool fits;

    bytes += bytes / BLOCK_OVERHEAD_SHARE;
    history__lock(history);
    if (history->file_bytes != 0)
        fits = bytes + 2 * history->file_bytes <= history->disk_bytes_max;
    else
        fits = bytes <= history->config.max_bytes / 4 * 3;
    history__unlock(history);
    return fits;
}

struct history_reach history_get_reach(struct history *history)
{
    struct history_reach reach;

    history__lock(history);
    history__get_reach(history, &reach);
    history__unlock(history);
    return reach;
}
