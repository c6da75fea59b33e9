#include <xxhash.h>

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/site.h"
#include "kv/machine/machine.h"
#include "kv/files/snapshot_format.h"
#include "kv/state.h"

/* --- the file --- */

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

static void decode_header(const uint8_t *at, struct kv_snapshot_info *info_out)
{
    memcpy(info_out->cluster_id, at + 16, sizeof(info_out->cluster_id));
    info_out->index = get_u64(at + 32);
    info_out->term = get_u64(at + 40);
    info_out->digest.low = get_u64(at + 48);
    info_out->digest.high = get_u64(at + 56);
    info_out->keys = get_u64(at + 64);
    info_out->chunk_bytes = 0;
    info_out->members_len = get_u32(at + 76);
}

static int read_header(struct fs_file *file, struct kv_snapshot_info *info_out,
                       uint64_t *header_len_out, struct dkv_error *err)
{
    uint8_t header[SNAPSHOT__HEADER_FIXED + KV_SNAPSHOT_MEMBERS_MAX + 8];
    uint32_t len;
    int status = read_exactly(file, header, SNAPSHOT__HEADER_FIXED, 0, "header", err);

    if (status != DKV_OK)
        return status;
    if (memcmp(header, SNAPSHOT__MAGIC, 8) != 0)
        return dkv_error_set(err, DKV_ECORRUPT, "not a dkv snapshot (wrong magic)");
    /* Length and checksum are the same in every version: a damaged header is not that of a newer one. */
    len = get_u32(header + 12);
    if (len < SNAPSHOT__HEADER_FIXED + 8 || len > sizeof(header))
        return dkv_error_set(err, DKV_ECORRUPT, "the header has an impossible length");
    status = read_exactly(file, header, len, 0, "header", err);
    if (status != DKV_OK)
        return status;
    if (get_u64(header + len - 8) != XXH3_64bits(header, len - 8))
        return dkv_error_set(err, DKV_ECORRUPT, "header checksum does not match");
    if (get_u16(header + 8) != KV_SNAPSHOT_MAJOR)
        return dkv_error_set(err, DKV_ENOTSUP, "snapshot format %u, this daemon reads %u",
                             get_u16(header + 8), KV_SNAPSHOT_MAJOR);
    if (get_u32(header + 76) != len - SNAPSHOT__HEADER_FIXED - 8)
        return dkv_error_set(err, DKV_ECORRUPT, "header lengths do not fit");
    decode_header(header, info_out);
    memcpy(info_out->members, header + SNAPSHOT__HEADER_FIXED, info_out->members_len);
    *header_len_out = len;
    return file->fs->ops->size(file, &info_out->bytes);
}

/* False at the end of the payload; sets *bad_out when a record does not fit. */
static bool next_record(const uint8_t **at, const uint8_t *end, struct dkv_slice *key_out,
                        struct dkv_slice *value_out, bool *bad_out)
{
    struct decoder d;

    if (*at == end)
        return false;
    decoder_init(&d, *at, (size_t)(end - *at));
    key_out->len = decoder_u16(&d);
    (void)decoder_u16(&d);
    value_out->len = decoder_u32(&d);
    key_out->data = decoder_bytes(&d, key_out->len);
    value_out->data = decoder_bytes(&d, value_out->len);
    *bad_out = d.failed || key_out->len == 0;
    *at = d.at;
    return !*bad_out;
}

/* Gets every chunk's payload in turn; borrows.  Non-zero stops and is returned. */
typedef int chunk_fn(void *ctx, const uint8_t *payload, size_t len);

struct walk {
    struct fs_file *file;
    uint64_t offset, chunks;
    uint8_t *payload;
    size_t payload_cap;
    XXH3_state_t *sums;
};

static int walk_chunk(struct walk *w, const uint8_t *header, chunk_fn *each, void *ctx,
                      struct dkv_error *err)
{
    uint32_t len = get_u32(header + 4);
    int status;

    if (len == 0 || len > SNAPSHOT__CHUNK_MAX)
        return dkv_error_set(err, DKV_ECORRUPT, "chunk %llu has an impossible length",
                             (unsigned long long)w->chunks);
    if (len > w->payload_cap) {
        free(w->payload);
        w->payload = mem_try(len);
        w->payload_cap = len;
        if (w->payload == NULL)
            return dkv_error_set(err, DKV_ENOMEM, "no memory for a chunk of %u bytes", len);
    }
    status =
        read_exactly(w->file, w->payload, len, w->offset + SNAPSHOT__CHUNK_HEADER, "chunk", err);
    if (status != DKV_OK)
        return status;
    if (get_u64(header + 8) != XXH3_64bits_withSeed(w->payload, len, w->chunks))
        return dkv_error_set(err, DKV_ECORRUPT,
                             "chunk %llu at offset %llu: checksum does not match",
                             (unsigned long long)w->chunks, (unsigned long long)w->offset);
    (void)XXH3_64bits_update(w->sums, header + 8, 8);
    w->chunks++;
    w->offset += SNAPSHOT__CHUNK_HEADER + len;
    status = each(ctx, w->payload, len);
    if (status == DKV_ETOOBIG)
        return dkv_error_set(
            err, status,
            "it has a key or value from before cluster.key_max or "
            "cluster.value_max was lowered; give this node a storage that holds it");
    if (status != DKV_OK)
        return dkv_error_set(err, status, "chunk %llu: %s", (unsigned long long)(w->chunks - 1),
                             status_text(status));
    return DKV_OK;
}

static int walk_end(const struct walk *w, const struct kv_snapshot_info *info,
                    uint64_t *records_out, struct dkv_error *err)
{
    uint8_t end[SNAPSHOT__END];
    int status = read_exactly(w->file, end, sizeof(end), w->offset, "end", err);

    if (status != DKV_OK)
        return status;
    if (get_u32(end + 4) != 0 || get_u64(end + 8) != w->chunks ||
        get_u64(end + 24) != XXH3_64bits_digest(w->sums) ||
        w->offset + SNAPSHOT__END != info->bytes)
        return dkv_error_set(err, DKV_ECORRUPT, "the end does not fit the %llu chunks before it",
                             (unsigned long long)w->chunks);
    *records_out = get_u64(end + 16);
    return DKV_OK;
}

static int walk_chunks(struct fs_file *file, const struct kv_snapshot_info *info,
                       uint64_t header_len, chunk_fn *each, void *ctx, uint64_t *records_out,
                       struct dkv_error *err)
{
    struct walk w = {.file = file, .offset = header_len, .sums = XXH3_createState()};
    uint8_t header[SNAPSHOT__CHUNK_HEADER];
    int status;

    dkv_assert(w.sums != NULL);
    (void)XXH3_64bits_reset(w.sums);
    for (;;) {
        status = read_exactly(file, header, sizeof(header), w.offset, "chunk header", err);
        if (status != DKV_OK)
            break;
        if (get_u32(header) == SNAPSHOT__END_MAGIC) {
            status = walk_end(&w, info, records_out, err);
            break;
        }
        if (get_u32(header) != SNAPSHOT__CHUNK_MAGIC) {
            status = dkv_error_set(err, DKV_ECORRUPT, "no chunk at offset %llu",
                                   (unsigned long long)w.offset);
            break;
        }
        status = walk_chunk(&w, header, each, ctx, err);
        if (status != DKV_OK)
            break;
    }
    free(w.payload);
    (void)XXH3_freeState(w.sums);
    return status;
}

static int open_file(struct fs *fs, const char *path, struct fs_file **file_out,
                     struct kv_snapshot_info *info_out, uint64_t *header_len_out,
                     struct dkv_error *err)
{
    int status = fs->ops->open(fs, path, FS_READ | FS_BULK, file_out);

    if (status != DKV_OK)
        return dkv_error_set(err, status, "open: %s", status_text(status));
    status = read_header(*file_out, info_out, header_len_out, err);
    if (status != DKV_OK)
        (void)fs->ops->close(*file_out);
    return status;
}

/* --- verify and restore --- */

/* Damage in the store must not be taken for damage in the file. */
static int of_storage(int status)
{
    if (status == DKV_PENDING)
        return DKV_ENOTSUP;
    return status == DKV_ECORRUPT ? KV_EDAMAGED : status;
}

struct load {
    struct dkv_restore *restore; /* NULL: only verify */
    const atomic_bool *is_cancelled;
    struct dkv_mutation *puts;
    size_t puts_cap;
    uint64_t index; /* of the snapshot */
    const uint8_t *cluster_id;
    uint64_t records, keys;
    struct kv_digest digest;
    uint64_t directory;     /* that the content is for */
    struct kv_state counts; /* of own records */
    uint8_t state[KV_STATE_BYTES_MAX];
    size_t state_len; /* as it was there; 0: there is none */
};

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

/* Without it no machine could go on from these records. */
static int check_state(const struct load *l, const struct kv_snapshot_info *info,
                       struct dkv_error *err)
{
    struct kv_home home = {.directory = 0};
    struct kv_state state;
    int status;

    memcpy(home.cluster_id, info->cluster_id, sizeof(home.cluster_id));
    status = kv_state_decode((struct dkv_slice){l->state, l->state_len}, &home, &state);
    if (status == DKV_ENOTSUP)
        return dkv_error_set(err, status, "the state in it is of a newer format");
    if (status != DKV_OK || state.keys != info->keys || state.digest.low != info->digest.low ||
        state.digest.high != info->digest.high || !kv_state_has_counts(&state, &l->counts))
        return dkv_error_set(err, DKV_ECORRUPT, "the state in it is not that of its records");
    return DKV_OK;
}

/* The machine's own state is written with each batch. */
static uint64_t revision_of(const struct load *l, struct dkv_slice key, struct dkv_slice value)
{
    struct kv_record record;
    struct kv_state state = {.index = l->index};
    struct kv_home home = {.directory = 0};

    if (kv_state_is_at(key)) {
        memcpy(home.cluster_id, l->cluster_id, sizeof(home.cluster_id));
        (void)kv_state_decode(value, &home, &state); /* check_state reports a failure */
    }
    if (!kv_space_is_replicated(*(const uint8_t *)key.data) ||
        kv_record_decode(value, &record) != DKV_OK)
        return kv_state_revision(&state);
    return record.revision;
}

static int load_chunk(void *ctx, const uint8_t *payload, size_t len)
{
    struct load *l = ctx;
    const uint8_t *at = payload, *end = payload + len;
    struct dkv_slice key, value;
    bool bad = false;
    size_t count = 0;
    struct dkv_restore_write write;

    if (snapshot__is_cancelled(l->is_cancelled))
        return DKV_ECANCELED;
    while (next_record(&at, end, &key, &value, &bad)) {
        const uint8_t *name = key.data;

        if (kv_space_is_replicated(name[0]))
            kv_digest_add(&l->digest,
                          kv_digest_of((struct dkv_slice){name + 1, key.len - 1}, value));
        l->keys += name[0] == KV_SPACE_USER;
        if (name[0] == KV_SPACE_OWN &&
            kv_state_count(&l->counts, (struct dkv_slice){name + 1, key.len - 1}, value) != DKV_OK)
            return DKV_ECORRUPT;
        if (kv_state_is_at(key))
            value = own_state(l, value);
        if (count == l->puts_cap) {
            l->puts_cap = l->puts_cap == 0 ? 1024 : l->puts_cap * 2;
            l->puts = xreallocarray(l->puts, l->puts_cap, sizeof(*l->puts));
        }
        l->puts[count++] = (struct dkv_mutation){
            .kind = DKV_PUT, .revision = revision_of(l, key, value), .key = key, .value = value};
    }
    if (bad)
        return DKV_ECORRUPT;
    l->records += count;
    if (l->restore == NULL)
        return DKV_OK;
    write = (struct dkv_restore_write){.puts = l->puts, .count = count};
    return of_storage(l->restore->store->ops->restore_write(l->restore, &write));
}

static int load_all(struct fs_file *file, struct load *l, const struct kv_snapshot_info *info,
                    uint64_t header_len, struct dkv_error *err)
{
    uint64_t records;
    int status;

    l->index = info->index;
    l->cluster_id = info->cluster_id;
    status = walk_chunks(file, info, header_len, load_chunk, l, &records, err);
    if (status != DKV_OK)
        return status;
    if (records != l->records || info->keys != l->keys)
        return dkv_error_set(err, DKV_ECORRUPT,
                             "holds %llu records and %llu keys, says %llu and %llu",
                             (unsigned long long)l->records, (unsigned long long)l->keys,
                             (unsigned long long)records, (unsigned long long)info->keys);
    if (l->digest.low != info->digest.low || l->digest.high != info->digest.high)
        return dkv_error_set(err, DKV_ECORRUPT, "the digest of its records is not the one it says");
    return check_state(l, info, err);
}

int kv_snapshot_verify(struct fs *fs, const char *path, struct kv_snapshot_info *info_out,
                       const atomic_bool *is_cancelled, struct dkv_error *err)
{
    struct load l = {.is_cancelled = is_cancelled};
    struct fs_file *file;
    uint64_t header_len;
    int status = open_file(fs, path, &file, info_out, &header_len, err);

    if (status == DKV_OK) {
        status = load_all(file, &l, info_out, header_len, err);
        (void)fs->ops->close(file);
    }
    free(l.puts);
    if (status != DKV_OK)
        return dkv_error_wrap(err, "snapshot %s", path);
    return DKV_OK;
}

static int commit_restore(struct dkv_restore *restore, struct dkv_error *err)
{
    struct dkv_op op = {0};
    int status = restore->store->ops->restore_commit(restore, &op);

    if (status != DKV_OK)
        return dkv_error_set(err, of_storage(status), "commit: %s", status_text(status));
    return DKV_OK;
}

int kv_snapshot_restore(struct fs *fs, const char *path, struct dkv_store *store,
                        uint64_t directory, const atomic_bool *is_cancelled, struct dkv_error *err)
{
    struct kv_snapshot_info *info = xmalloc(sizeof(*info));
    struct load l = {.is_cancelled = is_cancelled, .directory = directory};
    struct fs_file *file = NULL;
    uint64_t header_len;
    int status = open_file(fs, path, &file, info, &header_len, err);

    if (status != DKV_OK)
        goto done;
    status = store->ops->restore_open(store, info->index, &l.restore);
    if (status != DKV_OK) {
        status = dkv_error_set(err, of_storage(status), "begin: %s", status_text(status));
        goto done_file;
    }
    status = load_all(file, &l, info, header_len, err);
    site_pass("install.records_loaded");
    if (status == DKV_OK)
        status = commit_restore(l.restore, err);
    else
        store->ops->restore_abort(l.restore);
done_file:
    (void)fs->ops->close(file);
done:
    free(l.puts);
    free(info);
    if (status != DKV_OK)
        return dkv_error_wrap(err, "restore snapshot %s", path);
    return DKV_OK;
}
