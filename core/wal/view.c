#include "wal/view.h"

#include <stdlib.h>
#include <string.h>

#include "base/file.h"
#include "base/mem.h"

enum { STEP_MIN = 16 * WAL__BLOCK, STEP_MAX = 256 * WAL__BLOCK };
enum { UNREADABLE_BYTE = 0xa5 };

bool wal__read_blocks(struct fs_file *file, uint8_t *bytes, uint64_t from, uint64_t to)
{
    bool is_whole = true;

    for (uint64_t at = from; at < to; at = wal__pad_block(at + 1)) {
        uint64_t end = wal__pad_block(at + 1);
        size_t want = (size_t)((end < to ? end : to) - at);

        if (file_read_exactly(file, bytes + (at - from), want, at) == DKV_OK)
            continue;
        memset(bytes + (at - from), UNREADABLE_BYTE, want);
        is_whole = false;
    }
    return is_whole;
}

static void read_part(struct wal__view *v, uint64_t from, uint64_t to)
{
    if (file_read_exactly(v->file, v->bytes + from, (size_t)(to - from), from) != DKV_OK)
        v->is_unreadable |= !wal__read_blocks(v->file, v->bytes + from, from, to);
}

/* Up to `to` at least, in steps that grow with what was needed so far. */
static void read_to(struct wal__view *v, uint64_t begin, uint64_t *end, uint64_t to, uint64_t limit)
{
    uint64_t step = *end - begin;

    if (to <= *end)
        return;
    step = step < STEP_MIN ? STEP_MIN : step > STEP_MAX ? STEP_MAX : step;
    to = wal__pad_block(to > *end + step ? to : *end + step);
    if (to > limit)
        to = limit;
    read_part(v, *end, to);
    *end = to;
}

const uint8_t *wal__view_at(struct wal__view *view, uint64_t offset, uint64_t len)
{
    uint64_t data = wal__data_offset(view->size);

    if (offset > view->size || len > view->size - offset)
        return NULL;
    if (offset < data)
        read_to(view, 0, &view->zone_end, offset + len, data < view->size ? data : view->size);
    else
        read_to(view, data, &view->data_end, offset + len, view->size);
    return view->bytes + offset;
}

bool wal__view_is_untouched(struct wal__view *view, uint64_t offset, uint32_t residue)
{
    const uint8_t *place = wal__view_at(view, offset, WAL__RECORD_HEADER);

    if (place == NULL)
        return true;
    /* An old value may consist of the very bytes that stand in for an unreadable block. */
    if (view->is_unreadable && place[0] == UNREADABLE_BYTE &&
        memcmp(place, place + 1, WAL__RECORD_HEADER - 1) == 0)
        return false;
    return wal__fingerprint(place) == residue;
}

int wal__view_open(struct fs *fs, const char *path, struct wal__view *view_out)
{
    struct wal__view v = {.file = NULL};
    int status = fs->ops->open(fs, path, FS_READ | FS_DIRECT, &v.file);

    if (status != DKV_OK)
        return status;
    status = fs->ops->size(v.file, &v.size);
    if (status == DKV_OK)
        v.bytes = mem_try((size_t)v.size);
    if (status == DKV_OK && v.bytes == NULL)
        status = DKV_ENOMEM;
    if (status != DKV_OK) {
        wal__view_close(&v);
        return status;
    }
    v.data_end = wal__data_offset(v.size);
    v.zone_end = v.size < 2 * WAL__BLOCK ? v.size : 2 * WAL__BLOCK;
    read_part(&v, 0, v.zone_end);
    *view_out = v;
    return DKV_OK;
}

void wal__view_close(struct wal__view *view)
{
    file_close(view->file);
    free(view->bytes);
    *view = (struct wal__view){.file = NULL};
}
