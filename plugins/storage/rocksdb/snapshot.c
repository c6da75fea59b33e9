/* Pinned views. One keeps at most one old version of each key, so it needs no time limit. */
#include <stdlib.h>

#include "cursor.h"

struct snapshot {
    struct dkv_snapshot base;
    struct cursor cursor;
};

struct part {
    struct dkv_snapshot_read *read;
    size_t bytes;
};

int snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out)
{
    struct snapshot *snapshot;

    if (atomic_load(&store_of(base)->is_lost))
        return DKV_ELOST;
    snapshot = calloc(1, sizeof(*snapshot));
    if (snapshot == NULL)
        return DKV_ENOMEM;
    cursor_open(&snapshot->cursor, store_of(base), (struct dkv_slice){0}, (struct dkv_slice){0},
                false);
    cursor_spare_cache(&snapshot->cursor);
    snapshot->base.store = base;
    snapshot->base.index = atomic_load(&snapshot->cursor.database->applied);
    *snapshot_out = &snapshot->base;
    return DKV_OK;
}

static bool emit_record(void *ctx, struct dkv_slice key, struct dkv_slice value)
{
    struct part *part = ctx;
    struct dkv_read *read = &part->read->read;

    part->bytes += key.len + value.len;
    return read->emit(read, key, value) == 0 && part->bytes < part->read->bytes_max;
}

int snapshot_read(struct dkv_snapshot *base, struct dkv_snapshot_read *read)
{
    struct cursor *cursor = &((struct snapshot *)base)->cursor;
    struct part part = {.read = read};
    int status;

    /* The view would keep the whole old database on the disk, and its files open. */
    if (atomic_load(&cursor->database->is_retired))
        return DKV_ECANCELED;
    status = cursor_walk(cursor, TIER_ALL, emit_record, &part);
    read->end = cursor->is_at_end;
    return status;
}

void snapshot_close(struct dkv_snapshot *base)
{
    cursor_close(&((struct snapshot *)base)->cursor);
    free(base);
}
