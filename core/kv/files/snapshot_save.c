#include "base/assert.h"
#include "base/codec.h"
#include "base/error.h"
#include "base/file.h"
#include "base/list.h"
#include "base/site.h"
#include "base/xxh3.h"
#include "kv/files/snapshot_format.h"
#include "kv/state.h"

struct snapshot__writer {
    struct fs_file *file;
    int status;                  /* the first error */
    uint64_t offset, paced_size; /* now, and at the last snapshot__sync_if_much */
    struct buf chunk;            /* chunk header and payload */
    uint64_t chunks, records;
    struct kv_state sum;
    XXH3_state_t *sums;
    size_t chunk_bytes;
};

static void write_all(struct snapshot__writer *s, const void *data, size_t len)
{
    if (s->status == DKV_OK)
        s->status = file_write(s->file, data, len, s->offset);
    s->offset += len;
}

static void begin_chunk(struct snapshot__writer *s)
{
    buf_reset(&s->chunk);
    (void)buf_reserve(&s->chunk, SNAPSHOT__CHUNK_HEADER);
    s->chunk.len = SNAPSHOT__CHUNK_HEADER;
}

static void end_chunk(struct snapshot__writer *s)
{
    size_t len = s->chunk.len - SNAPSHOT__CHUNK_HEADER;
    uint64_t sum;

    if (len == 0)
        return;
    sum = XXH3_64bits_withSeed(s->chunk.data + SNAPSHOT__CHUNK_HEADER, len, s->chunks);
    put_u32(s->chunk.data, SNAPSHOT__CHUNK_MAGIC);
    put_u32(s->chunk.data + 4, (uint32_t)len);
    put_u64(s->chunk.data + 8, sum);
    (void)XXH3_64bits_update(s->sums, s->chunk.data + 8, 8);
    s->chunks++;
    write_all(s, s->chunk.data, s->chunk.len);
    begin_chunk(s);
}

void snapshot__add(struct snapshot__writer *s, struct dkv_slice key, struct dkv_slice value)
{
    (void)kv_state_add(&s->sum, key, value); /* A malformed record is found by each reader. */
    buf_add_u16(&s->chunk, (uint16_t)key.len);
    buf_add_u16(&s->chunk, 0);
    buf_add_u32(&s->chunk, (uint32_t)value.len);
    buf_add(&s->chunk, key.data, key.len);
    buf_add(&s->chunk, value.data, value.len);
    s->records++;
    if (s->chunk.len >= s->chunk_bytes)
        end_chunk(s);
}

static void save_header(struct snapshot__writer *s, const struct kv_snapshot_info *info)
{
    struct buf h = {0};

    buf_add(&h, SNAPSHOT__MAGIC, 8);
    buf_add_u16(&h, KV_SNAPSHOT_MAJOR);
    buf_add_u16(&h, 0);
    buf_add_u32(&h, SNAPSHOT__HEADER_FIXED + info->members_len + 8);
    buf_add(&h, info->cluster_id, sizeof(info->cluster_id));
    buf_add_u64(&h, info->index);
    buf_add_u64(&h, info->term);
    buf_add_u64(&h, info->digest.low);
    buf_add_u64(&h, info->digest.high);
    buf_add_u64(&h, info->keys);
    buf_add_u32(&h, 0);
    buf_add_u32(&h, info->members_len);
    dkv_assert(h.len == SNAPSHOT__HEADER_FIXED);
    buf_add(&h, info->members, info->members_len);
    buf_add_u64(&h, XXH3_64bits(h.data, h.len));
    write_all(s, h.data, h.len);
    buf_fini(&h);
}

int snapshot__sync_if_much(struct snapshot__writer *s)
{
    uint64_t old_size = s->paced_size;

    s->paced_size = s->offset;
    return s->status == DKV_OK ? file_sync_paced(s->file, old_size, s->offset) : s->status;
}

static void save_end(struct snapshot__writer *s)
{
    uint8_t end[SNAPSHOT__END];

    put_u32(end, SNAPSHOT__END_MAGIC);
    put_u32(end + 4, 0);
    put_u64(end + 8, s->chunks);
    put_u64(end + 16, s->records);
    put_u64(end + 24, XXH3_64bits_digest(s->sums));
    write_all(s, end, sizeof(end));
}

int snapshot__write(struct fs *fs, const char *path, const struct kv_snapshot_info *info,
                    snapshot__fill_fn *fill, void *ctx, struct dkv_error *err)
{
    struct snapshot__writer s = {.chunk_bytes = info->chunk_bytes != 0 ? info->chunk_bytes
                                                                       : SNAPSHOT__CHUNK_TARGET};
    int status;

    dkv_assert(info->members_len <= KV_SNAPSHOT_MEMBERS_MAX);
    status = fs->ops->open(fs, path, FS_WRITE | FS_CREATE | FS_BULK, &s.file);
    if (status != DKV_OK)
        return dkv_error_set(err, status, "create snapshot %s: %s", path, status_text(status));
    s.sums = XXH3_createState();
    dkv_assert(s.sums != NULL);
    (void)XXH3_64bits_reset(s.sums);
    begin_chunk(&s);
    save_header(&s, info);
    site_pass("snapshot.header_written");
    if (s.status == DKV_OK)
        s.status = fill(ctx, &s);
    end_chunk(&s);
    if (s.status == DKV_OK &&
        (s.sum.keys != info->keys || !kv_digest_equal(s.sum.digest, info->digest)))
        s.status = DKV_ECORRUPT; /* nobody could use it */
    save_end(&s);
    site_pass("snapshot.written");
    status = file_finish(s.file, s.status == DKV_OK ? fs->ops->sync(s.file) : s.status);
    (void)XXH3_freeState(s.sums);
    buf_fini(&s.chunk);
    if (status != DKV_OK)
        return dkv_error_set(err, status, "write snapshot %s: %s", path, status_text(status));
    return DKV_OK;
}

/* --- the records of a storage --- */

struct view_reader {
    struct dkv_snapshot_read read;
    struct dkv_snapshot *view;
    const atomic_bool *is_cancelled;
    struct snapshot__writer *writer;
};

static int add_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct view_reader *v = container_of(read, struct view_reader, read.read);

    snapshot__add(v->writer, key, value);
    return v->writer->status != DKV_OK;
}

static int add_view(void *ctx, struct snapshot__writer *writer)
{
    struct view_reader *v = ctx;
    int status;

    v->writer = writer;
    v->read.read.emit = add_record;
    v->read.bytes_max = SNAPSHOT__CHUNK_TARGET;
    do {
        status = v->view->store->ops->snapshot_read(v->view, &v->read);
        if (status == DKV_OK)
            status = writer->status;
        /* Stores that answer later need an event loop on this thread; they have none yet. */
        if (status == DKV_PENDING)
            status = DKV_ENOTSUP;
        if (status == DKV_OK && snapshot__is_cancelled(v->is_cancelled))
            status = DKV_ECANCELED;
        if (status == DKV_OK)
            status = snapshot__sync_if_much(writer);
    } while (status == DKV_OK && !v->read.end);
    return status;
}

int kv_snapshot_save(struct fs *fs, const char *path, const struct kv_snapshot_info *info,
                     struct dkv_snapshot *view, const atomic_bool *is_cancelled,
                     struct dkv_error *err)
{
    struct view_reader v = {.view = view, .is_cancelled = is_cancelled};

    return snapshot__write(fs, path, info, add_view, &v, err);
}
