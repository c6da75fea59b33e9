
#include "base/assert.h"
#include "kv/files/backup_format.h"

static void end_block(struct kv_backup_writer *writer, uint32_t type, struct buf *out)
{
    struct buf *payload = &writer->chunk;

    dkv_assert(payload->len > 0 && payload->len <= BACKUP__BLOCK_MAX);
    buf_add_u32(out, type);
    buf_add_u32(out, (uint32_t)payload->len);
    buf_add_u32(out, backup__check(out->data + out->len - 8, 8));
    buf_add(out, payload->data, payload->len);
    writer->checksum = XXH3_64bits_withSeed(payload->data, payload->len, writer->checksum);
    buf_add_u64(out, writer->checksum);
    buf_reset(payload);
}

static uint32_t version_of(const struct kv_backup_info *info)
{
    if (info->needs_version_9)
        return KV_BACKUP_VERSION;
    return info->is_compressed ? KV_BACKUP_VERSION_COMPRESSED : KV_BACKUP_VERSION_PLAIN;
}

void kv_backup_begin(struct kv_backup_writer *writer, const struct kv_backup_info *info,
                     struct buf *out)
{
    bool has_ttl_clock = info->downtime_ms != 0 || info->ttl_time_ms != 0;

    *writer = (struct kv_backup_writer){.chunk_bytes = BACKUP__CHUNK_TARGET};
    buf_add_text(out, BACKUP__MAGIC);
    buf_add_u32(out, version_of(info));
    buf_add_u32(out, backup__check(out->data + out->len - 12, 12));
    buf_add(&writer->chunk, info->cluster_id, sizeof(info->cluster_id));
    buf_add_u64(&writer->chunk, info->time_s);
    buf_add_u64(&writer->chunk, info->revision);
    buf_add_u64(&writer->chunk, info->clock_ms);
    buf_add_string(&writer->chunk, info->cluster);
    buf_add_string(&writer->chunk, info->node);
    if (cluster_identity_is_set(&info->identity) || has_ttl_clock)
        cluster_identity_encode(&writer->chunk, &info->identity);
    if (has_ttl_clock) {
        buf_add_u64(&writer->chunk, info->downtime_ms);
        buf_add_u64(&writer->chunk, info->ttl_time_ms);
    }
    end_block(writer, BACKUP__HEAD, out);
}

void kv_backup_add(struct kv_backup_writer *writer, struct dkv_slice key, struct dkv_slice stored,
                   struct buf *out)
{
    dkv_assert(key.len > 0 && key.len <= UINT16_MAX);
    buf_add_u16(&writer->chunk, (uint16_t)key.len);
    buf_add_u32(&writer->chunk, (uint32_t)stored.len);
    buf_add(&writer->chunk, key.data, key.len);
    buf_add(&writer->chunk, stored.data, stored.len);
    writer->records++;
    writer->keys += *(const uint8_t *)key.data == KV_SPACE_USER;
    if (writer->chunk.len >= writer->chunk_bytes)
        end_block(writer, BACKUP__CHUNK, out);
}

void kv_backup_end(struct kv_backup_writer *writer, struct buf *out)
{
    if (writer->chunk.len > 0)
        end_block(writer, BACKUP__CHUNK, out);
    buf_add_u64(&writer->chunk, writer->records);
    buf_add_u64(&writer->chunk, writer->keys);
    end_block(writer, BACKUP__END, out);
}

void kv_backup_writer_fini(struct kv_backup_writer *writer)
{
    buf_fini(&writer->chunk);
}
