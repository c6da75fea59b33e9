#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/assert.h"
#include "base/codec.h"
#include "base/error.h"
#include "base/file.h"
#include "base/mem.h"
#include "base/site.h"
#include "base/xxh3.h"
#include "kv/files/footprint.h"
#include "kv/files/snapshot_format.h"
#include "kv/state.h"

/* One pass through a file, which verifies it and may restore it. */
struct load {
    struct dkv_store *store; /* NULL: only verify */
    uint64_t directory;      /* that the content is for */
    const atomic_bool *is_cancelled;
    struct kv_progress *progress; /* only with a store */
    struct kv_snapshot_info *info;

    struct fs_file *file;
    uint64_t offset, chunks, records;
    uint8_t *payload;
    size_t payload_cap;
    XXH3_state_t *sums;

    struct dkv_restore *restore;
    ARRAY(struct dkv_mutation) puts;
    struct kv_state sum; /* of the records so far */
    struct kv_pages pages;
    uint8_t state[KV_STATE_BYTES_MAX];
    size_t state_len; /* as it was there; 0: there is none */
};

/* --- the header --- */

static int read_exactly(struct fs_file *file, void *to, size_t len, uint64_t offset,
                        const char *what, struct dkv_error *err)
{
    size_t got = 0;
    int status = file->fs->ops->read(file, to, len, offset, &got);

    if (status != DKV_OK)
        return dkv_error_set(err, status, "read %s at offset %llu: %s", what,
                             (unsigned long long)offset, status_text(status));
    if (got != len)
        return dkv_error_set(err, DKV_ECORRUPT, "file ends inside the %s at offset %llu", what,
                             (unsigned long long)offset);
    return DKV_OK;
}

static int read_header(struct load *l, struct dkv_error *err)
{
    struct kv_snapshot_info *info = l->info;
    uint8_t header[SNAPSHOT__HEADER_FIXED + KV_SNAPSHOT_MEMBERS_MAX + 8];
    uint32_t len;
    int status = read_exactly(l->file, header, SNAPSHOT__HEADER_FIXED, 0, "header", err);

    if (status != DKV_OK)
        return status;
    if (memcmp(header, SNAPSHOT__MAGIC, 8) != 0)
        return dkv_error_set(err, DKV_ECORRUPT, "not a dkv snapshot (wrong magic)");
    /* Length and checksum are the same in every version: a damaged header is not that of a newer one. */
    len = get_u32(header + 12);
    if (len < SNAPSHOT__HEADER_FIXED + 8 || len > sizeof(header))
        return dkv_error_set(err, DKV_ECORRUPT, "the header has an impossible length");
    status = read_exactly(l->file, header, len, 0, "header", err);
    if (status != DKV_OK)
        return status;
    if (get_u64(header + len - 8) != XXH3_64bits(header, len - 8))
        return dkv_error_set(err, DKV_ECORRUPT, "header checksum does not match");
    if (get_u16(header + 8) != KV_SNAPSHOT_MAJOR)
        return dkv_error_set(err, DKV_ENOTSUP, "snapshot format %u, this daemon reads %u",
                             get_u16(header + 8), KV_SNAPSHOT_MAJOR);
    if (get_u32(header + 76) != len - SNAPSHOT__HEADER_FIXED - 8)
        return dkv_error_set(err, DKV_ECORRUPT, "header lengths do not fit");
    memcpy(info->cluster_id, header + 16, sizeof(info->cluster_id));
    info->index = get_u64(header + 32);
    info->term = get_u64(header + 40);
    info->digest = (struct kv_digest){get_u64(header + 48), get_u64(header + 56)};
    info->keys = get_u64(header + 64);
    info->chunk_bytes = 0;
    info->members_len = get_u32(header + 76);
    memcpy(info->members, header + SNAPSHOT__HEADER_FIXED, info->members_len);
    l->offset = len;
    status = l->file->fs->ops->size(l->file, &info->bytes);
    return status == DKV_OK ? DKV_OK : dkv_error_set(err, status, "size: %s", status_text(status));
}

/* --- the records --- */

/* Damage in the store must not be taken for damage in the file. */
static int of_storage(int status)
{
    if (status == DKV_PENDING)
        return DKV_ENOTSUP;
    return status == DKV_ECORRUPT ? KV_EDAMAGED : status;
}

/* The state is that of the node which made the snapshot. */
static struct dkv_slice own_state(struct load *l, struct dkv_slice value)
{
    l->state_len = value.len;
    memcpy(l->state, value.data, value.len < sizeof(l->state) ? value.len : sizeof(l->state));
    if (value.len < KV_STATE_BYTES || value.len > sizeof(l->state))
        return value; /* check_state says what is wrong with it */
    kv_state_move(l->state, l->directory);
    return (struct dkv_slice){l->state, value.len};
}

static int decode_state(const struct load *l, struct kv_state *state_out)
{
    struct kv_home home = {.directory = 0};

    memcpy(home.cluster_id, l->info->cluster_id, sizeof(home.cluster_id));
    return kv_state_decode((struct dkv_slice){l->state, l->state_len}, &home, state_out);
}

/* Without it no machine could go on from these records. */
static int check_state(const struct load *l, struct dkv_error *err)
{
    struct kv_state state;
    int status = decode_state(l, &state);

    if (status == DKV_ENOTSUP)
        return dkv_error_set(err, status, "the state in it is of a newer format");
    if (status != DKV_OK || state.keys != l->info->keys ||
        !kv_digest_equal(state.digest, l->info->digest) || !kv_state_has_counts(&state, &l->sum))
        return dkv_error_set(err, DKV_ECORRUPT, "the state in it is not that of its records");
    return DKV_OK;
}

/* The machine's own state is written with each batch. */
static uint64_t revision_of(const struct load *l, struct dkv_slice key, struct dkv_slice value)
{
    struct kv_record record;
    struct kv_state state = {.index = l->info->index};

    if (kv_state_is_at(key))
        (void)decode_state(l, &state); /* check_state reports a failure */
    if (!kv_space_is_replicated(*(const uint8_t *)key.data) ||
        kv_record_decode(value, &record) != DKV_OK)
        return kv_state_revision(&state);
    return record.revision;
}

static int load_records(struct load *l, size_t len)
{
    struct dkv_restore_write write;
    struct decoder d;

    if (snapshot__is_cancelled(l->is_cancelled))
        return DKV_ECANCELED;
    d = decoder_of(l->payload, len);
    l->puts.count = 0;
    while (decoder_left(&d) > 0) {
        struct dkv_mutation put = {.kind = DKV_PUT};

        put.key.len = decoder_u16(&d);
        (void)decoder_u16(&d);
        put.value.len = decoder_u32(&d);
        put.key.data = decoder_bytes(&d, put.key.len);
        put.value.data = decoder_bytes(&d, put.value.len);
        if (d.failed || put.key.len == 0 || kv_state_add(&l->sum, put.key, put.value) != DKV_OK)
            return DKV_ECORRUPT;
        if (kv_state_is_at(put.key))
            put.value = own_state(l, put.value);
        put.revision = revision_of(l, put.key, put.value);
        kv_pages_add(&l->pages, put.key.len, put.value.len);
        ARRAY_PUSH(&l->puts, put);
    }
    l->info->page_bytes = l->pages.bytes;
    l->records += l->puts.count;
    if (l->restore == NULL)
        return DKV_OK;
    if (l->progress->report != NULL)
        l->progress->report(l->progress, l->sum.keys, l->info->keys);
    write = (struct dkv_restore_write){.puts = l->puts.at, .count = l->puts.count};
    return of_storage(l->restore->store->ops->restore_write(l->restore, &write));
}

/* --- the chunks --- */

static int load_chunk(struct load *l, const uint8_t *header, struct dkv_error *err)
{
    uint32_t len = get_u32(header + 4);
    int status;

    if (get_u32(header) != SNAPSHOT__CHUNK_MAGIC)
        return dkv_error_set(err, DKV_ECORRUPT, "no chunk at offset %llu",
                             (unsigned long long)l->offset);
    if (len == 0 || len > SNAPSHOT__CHUNK_MAX)
        return dkv_error_set(err, DKV_ECORRUPT, "chunk %llu has an impossible length",
                             (unsigned long long)l->chunks);
    if (len > l->payload_cap) {
        free(l->payload);
        l->payload = mem_try(len);
        l->payload_cap = len;
        if (l->payload == NULL)
            return dkv_error_set(err, DKV_ENOMEM, "no memory for a chunk of %u bytes", len);
    }
    status =
        read_exactly(l->file, l->payload, len, l->offset + SNAPSHOT__CHUNK_HEADER, "chunk", err);
    if (status != DKV_OK)
        return status;
    if (get_u64(header + 8) != XXH3_64bits_withSeed(l->payload, len, l->chunks))
        return dkv_error_set(err, DKV_ECORRUPT,
                             "chunk %llu at offset %llu: checksum does not match",
                             (unsigned long long)l->chunks, (unsigned long long)l->offset);
    status = load_records(l, len);
    if (status == DKV_ETOOBIG)
        return dkv_error_set(
            err, status,
            "it has a key or value from before cluster.key_max or cluster.value_max was lowered; "
            "give this node a storage backend that holds it");
    if (status != DKV_OK)
        return dkv_error_set(err, status, "chunk %llu: %s", (unsigned long long)l->chunks,
                             status_text(status));
    (void)XXH3_64bits_update(l->sums, header + 8, 8);
    l->chunks++;
    l->offset += SNAPSHOT__CHUNK_HEADER + len;
    return DKV_OK;
}

static int check_end(const struct load *l, struct dkv_error *err)
{
    uint8_t end[SNAPSHOT__END];
    int status = read_exactly(l->file, end, sizeof(end), l->offset, "end", err);

    if (status != DKV_OK)
        return status;
    if (get_u32(end + 4) != 0 || get_u64(end + 8) != l->chunks ||
        get_u64(end + 24) != XXH3_64bits_digest(l->sums) ||
        l->offset + SNAPSHOT__END != l->info->bytes)
        return dkv_error_set(err, DKV_ECORRUPT, "the end does not fit the %llu chunks before it",
                             (unsigned long long)l->chunks);
    if (get_u64(end + 16) != l->records || l->info->keys != l->sum.keys)
        return dkv_error_set(
            err, DKV_ECORRUPT, "holds %llu records and %llu keys, says %llu and %llu",
            (unsigned long long)l->records, (unsigned long long)l->sum.keys,
            (unsigned long long)get_u64(end + 16), (unsigned long long)l->info->keys);
    if (!kv_digest_equal(l->sum.digest, l->info->digest))
        return dkv_error_set(err, DKV_ECORRUPT, "the digest of its records is not the one it says");
    return check_state(l, err);
}

static int load_chunks(struct load *l, struct dkv_error *err)
{
    uint8_t header[SNAPSHOT__CHUNK_HEADER];
    int status = DKV_OK;

    while (status == DKV_OK) {
        status = read_exactly(l->file, header, sizeof(header), l->offset, "chunk header", err);
        if (status == DKV_OK && get_u32(header) == SNAPSHOT__END_MAGIC)
            return check_end(l, err);
        if (status == DKV_OK)
            status = load_chunk(l, header, err);
    }
    return status;
}

/* --- verify and restore --- */

static int commit_restore(struct dkv_restore *restore, struct dkv_error *err)
{
    struct dkv_op op = {0};
    int status = restore->store->ops->restore_commit(restore, &op);

    if (status != DKV_OK)
        return dkv_error_set(err, of_storage(status), "commit: %s", status_text(status));
    return DKV_OK;
}

static int restore_chunks(struct load *l, struct dkv_error *err)
{
    int status = l->store->ops->restore_open(l->store, l->info->index, &l->restore);

    if (status != DKV_OK)
        return dkv_error_set(err, of_storage(status), "begin: %s", status_text(status));
    status = load_chunks(l, err);
    site_pass("install.records_loaded");
    if (status == DKV_OK)
        status = commit_restore(l->restore, err);
    else
        l->store->ops->restore_abort(l->restore);
    return status;
}

static int load_file(struct load *l, struct fs *fs, const char *path, struct dkv_error *err)
{
    int status =
        fs->ops->open(fs, path, FS_READ | FS_BULK | (l->store != NULL ? FS_ONCE : 0), &l->file);

    if (status != DKV_OK)
        return dkv_error_set(err, status, "open: %s", status_text(status));
    l->sums = XXH3_createState();
    dkv_assert(l->sums != NULL);
    (void)XXH3_64bits_reset(l->sums);
    status = read_header(l, err);
    if (status == DKV_OK)
        status = l->store == NULL ? load_chunks(l, err) : restore_chunks(l, err);
    file_close(l->file);
    (void)XXH3_freeState(l->sums);
    free(l->payload);
    free(l->puts.at);
    return status;
}

int kv_snapshot_verify(struct fs *fs, const char *path, struct kv_snapshot_info *info_out,
                       const atomic_bool *is_cancelled, struct dkv_error *err)
{
    struct load l = {.is_cancelled = is_cancelled, .info = info_out};

    return load_file(&l, fs, path, err) == DKV_OK ? DKV_OK
                                                  : dkv_error_wrap(err, "snapshot %s", path);
}

int kv_snapshot_restore(struct fs *fs, const char *path, struct dkv_store *store,
                        uint64_t directory, const atomic_bool *is_cancelled, struct dkv_error *err)
{
    struct kv_progress progress = {.is_cancelled = is_cancelled};

    return kv_snapshot_import(fs, path, store, directory, &progress, err);
}

int kv_snapshot_import(struct fs *fs, const char *path, struct dkv_store *store, uint64_t directory,
                       struct kv_progress *progress, struct dkv_error *err)
{
    struct kv_snapshot_info info;
    struct load l = {.store = store,
                     .directory = directory,
                     .is_cancelled = progress->is_cancelled,
                     .progress = progress,
                     .info = &info};

    if (load_file(&l, fs, path, err) != DKV_OK)
        return dkv_error_wrap(err, "restore snapshot %s", path);
    return DKV_OK;
}
