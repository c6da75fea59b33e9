#include "history/disk/format.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/xxh3.h"
#include "base/varint.h"
#include "kv/txn.h"

enum { MAGIC = 0x48564b44 /* "DKVH" */, ROW_BYTES = 22 };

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

void history_buffer_fini(struct history_buffer *buffer)
{
    buf_fini(&buffer->bytes);
    decompressor_fini(&buffer->decompressor);
}

static int decompress(struct decompressor *d, struct history_block *block)
{
    enum { PAYLOAD_BYTES_MAX = KV_VALUE_BYTES_MAX + (64 << 10) };
    const struct dkv_slice frame = {block->payload.at, decoder_left(&block->payload)};
    int status = decompressor_run(d, frame, PAYLOAD_BYTES_MAX);

    if (status != DKV_OK)
        return status;
    block->type = HISTORY_CHANGES;
    block->payload = decoder_of(d->content.data, d->content.len);
    return DKV_OK;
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
    if (block_out->type == HISTORY_COMPRESSED)
        return decompress(&buffer->decompressor, block_out);
    return DKV_OK;
}

/* --- head and foot --- */

void history_head_encode(struct buf *to, const struct history_head *head)
{
    buf_add_u32(to, MAGIC);
    buf_add_u32(to, HISTORY_FILE_VERSION);
    buf_add_u64(to, head->owner);
    buf_add_u64(to, head->base);
    buf_add_u64(to, head->after);
}

static int decode_head(struct history_block *block, struct history_head *head_out,
                       uint32_t *version_out)
{
    struct decoder *d = &block->payload;

    if (block->type != HISTORY_HEAD || decoder_u32(d) != MAGIC)
        return DKV_ECORRUPT;
    *version_out = decoder_u32(d);
    if (*version_out < 1 || *version_out > HISTORY_FILE_VERSION)
        return DKV_ENOTSUP;
    head_out->owner = decoder_u64(d);
    head_out->base = decoder_u64(d);
    head_out->after = decoder_u64(d);
    return d->failed || head_out->after < head_out->base ? DKV_ECORRUPT : DKV_OK;
}

int history_head_read(struct fs_file *file, struct history_head *head_out, uint32_t *version_out)
{
    struct history_buffer buffer = {.read_ahead = HISTORY_HEAD_BYTES};
    struct history_block block;
    int status = history_block_read(&buffer, file, 0, HISTORY_HEAD_BYTES, &block);

    if (status == DKV_OK)
        status = decode_head(&block, head_out, version_out);
    history_buffer_fini(&buffer);
    return status;
}

void history_foot_encode(struct buf *to, const struct history_file *file)
{
    buf_add_u64(to, file->through);
    buf_add_u64(to, file->changes);
    buf_add_u64(to, file->from_ms);
    buf_add_u64(to, file->until_ms);
    buf_add_u64(to, file->index_offset);
    buf_add_u64(to, file->times_offset);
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
    file->times_offset = decoder_u64(d);
    file->directory_offset = decoder_u64(d);
    if (!kv_time_is_plausible(file->until_ms))
        file->until_ms = 0;
    if (!kv_time_is_plausible(file->from_ms))
        file->from_ms = file->until_ms;
    history_path(file->path, file->after, file->through);
    if (block->type != HISTORY_FOOT || d->failed || file->through <= file->after ||
        file->index_offset > file->times_offset || file->times_offset > file->directory_offset ||
        file->directory_offset > file->bytes)
        return DKV_ECORRUPT;
    return DKV_OK;
}

static int read_ends(struct fs_file *handle, uint64_t owner, struct history_file *file)
{
    struct history_buffer buffer = {.read_ahead = HISTORY_FOOT_BYTES};
    struct history_block block;
    struct history_head head;
    int status = history_head_read(handle, &head, &file->version);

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
    history_buffer_fini(&buffer);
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

/* --- changes --- */

void history_change_encode(struct buf *to, uint64_t after, const struct kv_change *change)
{
    size_t old_len = change->has_old ? kv_record_size(&change->old_record) : 0;
    const struct kv_writer *writer = &change->writer;

    dkv_assert(change->key.len > 0 && change->key.len <= UINT16_MAX && change->revision > after);
    dkv_assert((writer->kind == KV_WRITER_NAMED) == (writer->name.len > 0));
    buf_add_varint(to, change->revision - after);
    buf_add_varint(to, old_len);
    buf_add_varint(to, change->key.len);
    buf_add_varint(to, writer->name.len << 3 | (unsigned)writer->kind << 1 | change->has_new);
    buf_add(to, writer->name.data, writer->name.len);
    buf_add(to, change->key.data, change->key.len);
    if (change->has_old)
        (void)kv_record_encode(buf_reserve(to, old_len), &change->old_record);
    to->len += old_len;
}

int history_change_decode(struct decoder *from, uint32_t version, uint64_t after,
                          struct kv_change *change_out)
{
    uint64_t revision = version == 1 ? decoder_u64(from) : after + decoder_varint(from);
    uint64_t old_len = version == 1 ? decoder_u32(from) : decoder_varint(from);
    uint64_t key_len = version == 1 ? decoder_u16(from) : decoder_varint(from);
    uint64_t flags = version == 1 ? decoder_u8(from) != 0 : decoder_varint(from);
    uint64_t name_len = flags >> 3;
    struct dkv_slice old = {.len = (size_t)old_len};

    *change_out = (struct kv_change){.revision = revision,
                                     .key.len = (size_t)key_len,
                                     .has_old = old_len != 0,
                                     .has_new = (flags & 1) != 0,
                                     .writer.kind = (enum kv_writer_kind)(flags >> 1 & 3),
                                     .writer.name.len = (size_t)name_len};
    if (old_len > UINT32_MAX || key_len > UINT16_MAX || name_len > KV_WRITER_BYTES_MAX ||
        (change_out->writer.kind == KV_WRITER_NAMED) != (name_len > 0))
        return DKV_ECORRUPT;
    change_out->writer.name.data = decoder_bytes(from, change_out->writer.name.len);
    change_out->key.data = decoder_bytes(from, change_out->key.len);
    old.data = decoder_bytes(from, old.len);
    if (from->failed || key_len == 0 || !(change_out->has_old || change_out->has_new))
        return DKV_ECORRUPT;
    return change_out->has_old ? kv_record_decode(old, &change_out->old_record) : DKV_OK;
}

/* --- periods --- */

void history_periods_encode(struct buf *to, const struct kv_periods *periods, size_t first)
{
    struct kv_period last = {0};

    for (size_t i = first; i < periods->list.count; i++) {
        struct kv_period period = periods->list.at[i];

        buf_add_varint(to, period.after - last.through);
        buf_add_varint(to, period.through - period.after);
        buf_add_varint(to, period.time_ms - last.time_ms);
        last = period;
    }
}

/* Version 1 has the span in which a node applied the changes.  A wide one means that the node was
 * catching up, and tells only by when they had been made. */
static uint64_t take_old_period(struct decoder *from, struct kv_period *period_out)
{
    enum { EXACT_MS = 100 };
    uint64_t from_ms, until_ms;

    period_out->after = decoder_u64(from);
    period_out->through = decoder_u64(from);
    from_ms = decoder_u64(from);
    until_ms = decoder_u64(from);
    if (!kv_time_is_plausible(until_ms))
        until_ms = 0;
    period_out->time_ms = until_ms - from_ms <= EXACT_MS ? until_ms : 0;
    return until_ms;
}

int history_periods_decode(struct decoder from, uint32_t version, uint64_t through,
                           struct kv_periods *to)
{
    struct kv_period period = {0};

    while (decoder_left(&from) > 0) {
        uint64_t reached_ms = 0;

        if (version == 1) {
            reached_ms = take_old_period(&from, &period);
        } else {
            period.after = period.through + decoder_varint(&from);
            period.through = period.after + decoder_varint(&from);
            period.time_ms += decoder_varint(&from);
        }
        if (from.failed || period.through < period.after ||
            (period.time_ms != 0 && !kv_time_is_plausible(period.time_ms)))
            return DKV_ECORRUPT;
        if (to != NULL)
            kv_periods_add(to, period, through);
        if (to != NULL && reached_ms > period.time_ms)
            kv_periods_add(to, (struct kv_period){period.through, period.through, reached_ms},
                           through);
    }
    return DKV_OK;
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
