#include "history/disk/format.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/xxh3.h"
#include "kv/txn.h"

enum { MAGIC = 0x48564b44 /* "DKVH" */, FORMAT_VERSION = 1, CHANGE_HEADER = 15, ROW_BYTES = 22 };

void history_path(char path_out[HISTORY_PATH_MAX], uint64_t after, uint64_t through)
{
    (void)snprintf(path_out, HISTORY_PATH_MAX, HISTORY_DIR "/%020" PRIu64 "-%020" PRIu64, after,
                   through);
}

/* --- blocks --- */

/* The seed exposes an intact block that was written to the wrong place. */
static uint64_t checksum(const uint8_t *block, size_t len, uint64_t offset)
{
    return XXH3_64bits_withSeed(block + 8, len - 8, offset);
}

void history_block_finish(uint8_t *block, size_t len, enum history_block_type type, uint64_t offset)
{
    dkv_assert(len >= HISTORY_BLOCK_HEADER && len <= UINT32_MAX);
    put_u32(block + 8, (uint32_t)(len - HISTORY_BLOCK_HEADER));
    put_u32(block + 12, type);
    put_u64(block, checksum(block, len, offset));
}

static int fill(struct history_buffer *buffer, struct fs_file *file, uint64_t offset, size_t len,
                uint64_t limit)
{
    size_t wanted = len > buffer->read_ahead ? len : buffer->read_ahead;
    int status;

    if (offset > limit || len > limit - offset)
        return DKV_ECORRUPT;
    if (offset >= buffer->offset && offset + len <= buffer->offset + buffer->bytes.len)
        return DKV_OK;
    if (wanted > limit - offset)
        wanted = limit - offset;
    buf_reset(&buffer->bytes);
    buffer->offset = offset;
    status = file_read(file, offset, wanted, &buffer->bytes);
    return status == DKV_OK && buffer->bytes.len < len ? DKV_ECORRUPT : status;
}

int history_block_read(struct history_buffer *buffer, struct fs_file *file, uint64_t offset,
                       uint64_t limit, struct history_block *block_out)
{
    int status = fill(buffer, file, offset, HISTORY_BLOCK_HEADER, limit);
    const uint8_t *block;
    size_t len;

    if (status != DKV_OK)
        return status;
    block = buffer->bytes.data + (offset - buffer->offset);
    len = HISTORY_BLOCK_HEADER + (size_t)get_u32(block + 8);
    status = fill(buffer, file, offset, len, limit);
    if (status != DKV_OK)
        return status;
    block = buffer->bytes.data + (offset - buffer->offset);
    if (get_u64(block) != checksum(block, len, offset))
        return DKV_ECORRUPT;
    block_out->type = get_u32(block + 12);
    block_out->end = offset + len;
    block_out->payload = decoder_of(block + HISTORY_BLOCK_HEADER, len - HISTORY_BLOCK_HEADER);
    return DKV_OK;
}

/* --- head and foot --- */

void history_head_encode(struct buf *to, const struct history_head *head)
{
    buf_add_u32(to, MAGIC);
    buf_add_u32(to, FORMAT_VERSION);
    buf_add_u64(to, head->owner);
    buf_add_u64(to, head->base);
    buf_add_u64(to, head->after);
}

static int decode_head(struct history_block *block, struct history_head *head_out)
{
    struct decoder *d = &block->payload;

    if (block->type != HISTORY_HEAD || decoder_u32(d) != MAGIC)
        return DKV_ECORRUPT;
    if (decoder_u32(d) != FORMAT_VERSION)
        return DKV_ENOTSUP;
    head_out->owner = decoder_u64(d);
    head_out->base = decoder_u64(d);
    head_out->after = decoder_u64(d);
    return d->failed || head_out->after < head_out->base ? DKV_ECORRUPT : DKV_OK;
}

int history_head_read(struct fs_file *file, struct history_head *head_out)
{
    struct history_buffer buffer = {.read_ahead = HISTORY_HEAD_BYTES};
    struct history_block block;
    int status = history_block_read(&buffer, file, 0, HISTORY_HEAD_BYTES, &block);

    if (status == DKV_OK)
        status = decode_head(&block, head_out);
    buf_fini(&buffer.bytes);
    return status;
}

void history_foot_encode(struct buf *to, const struct history_file *file)
{
    buf_add_u64(to, file->through);
    buf_add_u64(to, file->changes);
    buf_add_u64(to, file->from_ms);
    buf_add_u64(to, file->until_ms);
    buf_add_u64(to, file->index_offset);
    buf_add_u64(to, file->stamps_offset);
    buf_add_u64(to, file->directory_offset);
}

static int decode_foot(struct history_block *block, struct history_file *file)
{
    struct decoder *d = &block->payload;

    file->through = decoder_u64(d);
    file->changes = decoder_u64(d);
    file->from_ms = decoder_u64(d);
    file->until_ms = decoder_u64(d);
    file->index_offset = decoder_u64(d);
    file->stamps_offset = decoder_u64(d);
    file->directory_offset = decoder_u64(d);
    history_path(file->path, file->after, file->through);
    if (block->type != HISTORY_FOOT || d->failed || file->through <= file->after ||
        file->index_offset > file->stamps_offset || file->stamps_offset > file->directory_offset ||
        file->directory_offset > file->bytes)
        return DKV_ECORRUPT;
    return DKV_OK;
}

static int read_ends(struct fs_file *handle, uint64_t owner, struct history_file *file)
{
    struct history_buffer buffer = {.read_ahead = HISTORY_FOOT_BYTES};
    struct history_block block;
    struct history_head head;
    int status = history_head_read(handle, &head);

    if (status == DKV_OK)
        status = handle->fs->ops->size(handle, &file->bytes);
    if (status != DKV_OK)
        return status;
    if (head.owner != owner)
        return STATUS_EFOREIGN;
    if (file->bytes < HISTORY_HEAD_BYTES + HISTORY_FOOT_BYTES)
        return DKV_ECORRUPT;
    file->base = head.base;
    file->after = head.after;
    status =
        history_block_read(&buffer, handle, file->bytes - HISTORY_FOOT_BYTES, file->bytes, &block);
    if (status == DKV_OK)
        status = decode_foot(&block, file);
    buf_fini(&buffer.bytes);
    return status;
}

int history_file_load(struct fs *fs, const char *path, uint64_t owner,
                      struct history_file **file_out)
{
    struct history_file *file;
    struct fs_file *handle;
    int status = fs->ops->open(fs, path, FS_READ, &handle);

    if (status != DKV_OK)
        return status;
    file = xcalloc(1, sizeof(*file));
    atomic_init(&file->refs, 1);
    status = read_ends(handle, owner, file);
    file_close(handle);
    if (status == DKV_OK)
        *file_out = file;
    else
        free(file);
    return status;
}

/* --- changes and stamps --- */

void history_change_encode(struct buf *to, const struct kv_change *change)
{
    size_t old_len = change->has_old ? kv_record_size(&change->old_record) : 0;
    size_t len = CHANGE_HEADER + change->key.len + old_len;
    uint8_t *at = buf_reserve(to, len);

    dkv_assert(change->key.len > 0 && change->key.len <= UINT16_MAX);
    put_u64(at, change->revision);
    put_u32(at + 8, (uint32_t)old_len);
    put_u16(at + 12, (uint16_t)change->key.len);
    at[14] = change->has_new;
    memcpy(at + CHANGE_HEADER, change->key.data, change->key.len);
    if (change->has_old)
        (void)kv_record_encode(at + CHANGE_HEADER + change->key.len, &change->old_record);
    to->len += len;
}

int history_change_decode(struct decoder *from, struct kv_change *change_out)
{
    struct dkv_slice old;

    *change_out = (struct kv_change){.revision = decoder_u64(from)};
    old.len = decoder_u32(from);
    change_out->key.len = decoder_u16(from);
    change_out->has_new = decoder_u8(from) != 0;
    change_out->has_old = old.len != 0;
    change_out->key.data = decoder_bytes(from, change_out->key.len);
    old.data = decoder_bytes(from, old.len);
    if (from->failed || change_out->key.len == 0 || !(change_out->has_old || change_out->has_new))
        return DKV_ECORRUPT;
    return change_out->has_old ? kv_record_decode(old, &change_out->old_record) : DKV_OK;
}

void history_stamp_encode(struct buf *to, const struct history_stamp *stamp)
{
    buf_add_u64(to, stamp->after);
    buf_add_u64(to, stamp->through);
    buf_add_u64(to, stamp->from_ms);
    buf_add_u64(to, stamp->until_ms);
}

bool history_stamp_decode(struct decoder *from, struct history_stamp *stamp_out)
{
    stamp_out->after = decoder_u64(from);
    stamp_out->through = decoder_u64(from);
    stamp_out->from_ms = decoder_u64(from);
    stamp_out->until_ms = decoder_u64(from);
    return !from->failed;
}

/* --- tables --- */

void history_table_add(struct history_table_encoder *encoder, const struct history_row *row,
                       bool repeats_key)
{
    uint8_t *at = buf_reserve(&encoder->rows, ROW_BYTES);

    if (!repeats_key || encoder->rows.len == 0)
        buf_add(&encoder->keys, row->key.data, row->key.len);
    put_u64(at, row->revision);
    put_u64(at + 8, row->value);
    put_u32(at + 16, (uint32_t)(encoder->keys.len - row->key.len));
    put_u16(at + 20, (uint16_t)row->key.len);
    encoder->rows.len += ROW_BYTES;
}

void history_table_encode(struct history_table_encoder *encoder, struct buf *to)
{
    buf_add_u32(to, (uint32_t)(encoder->rows.len / ROW_BYTES));
    buf_add(to, encoder->rows.data, encoder->rows.len);
    buf_add(to, encoder->keys.data, encoder->keys.len);
    buf_reset(&encoder->rows);
    buf_reset(&encoder->keys);
}

void history_table_encoder_fini(struct history_table_encoder *encoder)
{
    buf_fini(&encoder->rows);
    buf_fini(&encoder->keys);
}

int history_table_decode(struct decoder payload, struct history_table *table_out)
{
    size_t count = decoder_u32(&payload);
    const uint8_t *rows = decoder_bytes(&payload, count * ROW_BYTES);

    if (payload.failed)
        return DKV_ECORRUPT;
    for (const uint8_t *at = rows; at < payload.at; at += ROW_BYTES) {
        if ((uint64_t)get_u32(at + 16) + get_u16(at + 20) > decoder_left(&payload))
            return DKV_ECORRUPT;
    }
    *table_out = (struct history_table){rows, payload.at, count};
    return DKV_OK;
}

struct history_row history_table_row(const struct history_table *table, size_t i)
{
    const uint8_t *at = table->rows + i * ROW_BYTES;

    dkv_assert(i < table->count);
    return (struct history_row){.key = {table->keys + get_u32(at + 16), get_u16(at + 20)},
                                .revision = get_u64(at),
                                .value = get_u64(at + 8)};
}

size_t history_table_end_of_run(const struct history_table *table, size_t i)
{
    uint32_t key_offset;

    dkv_assert(i < table->count);
    key_offset = get_u32(table->rows + i * ROW_BYTES + 16);
    while (i < table->count && get_u32(table->rows + i * ROW_BYTES + 16) == key_offset)
        i++;
    return i;
}

size_t history_table_search(const struct history_table *table, struct dkv_slice key,
                            uint64_t revision)
{
    size_t low = 0, high = table->count;

    while (low < high) {
        size_t middle = low + (high - low) / 2;
        struct history_row row = history_table_row(table, middle);
        int order = kv_key_compare(row.key, key);

        if (order > 0 || (order == 0 && row.revision > revision))
            high = middle;
        else
            low = middle + 1;
    }
    return low;
}
