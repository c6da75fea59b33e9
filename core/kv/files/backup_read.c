/* The reader collects one part of the file at a time, and looks at it when it is complete. */
#include <stdlib.h>
#include <string.h>

#include <openssl/evp.h>

#include "base/assert.h"
#include "base/codec.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/minmax.h"
#include "base/slice.h"
#include "kv/append.h"
#include "kv/files/backup_format.h"
#include "kv/downtime.h"
#include "kv/lease.h"
#include "kv/receipt.h"
#include "kv/revoked.h"
#include "kv/value.h"

enum part { PART_MAGIC, PART_BLOCK_HEADER, PART_BLOCK, PART_PADDING };
enum { PADDING_UNIT = 512, PADDING_HASH = 32 };

/* These leave room for the sums that are made of them. */
#define NUMBER_MAX (UINT64_C(1) << 62)
#define TIME_MAX_S UINT64_C(253402300799)

struct kv_backup_reader {
    kv_backup_record_fn *each;
    void *ctx;
    enum part part;
    struct buf bytes; /* of that part, so far */
    size_t needed;    /* its whole length */
    uint64_t offset;  /* its place in the file */
    uint32_t type;    /* of the block */
    bool has_head, has_failed;
    uint64_t records;
    struct kv_backup_info info;
    EVP_MD_CTX *sha256; /* of the parts before this one; NULL if it is skipped */
    enum kv_backup_frames frames;
    struct kv_decompressor decompressor;
    struct buf plain_record;
};

static int damaged(const struct kv_backup_reader *r, const char *what, struct dkv_error *err)
{
    return dkv_error_set(err, KV_BACKUP_EDAMAGED, "the backup is corrupted: %s at offset %llu",
                         what, (unsigned long long)r->offset);
}

static void add_to_sha256(const struct kv_backup_reader *r, size_t len)
{
    bool is_added = r->sha256 == NULL || EVP_DigestUpdate(r->sha256, r->bytes.data, len) == 1;

    dkv_assert(is_added);
}

static void expect(struct kv_backup_reader *r, enum part part, size_t len)
{
    add_to_sha256(r, r->bytes.len);
    r->offset += r->bytes.len;
    buf_reset(&r->bytes);
    r->part = part;
    r->needed = len;
}

/* --- the magic --- */

static int foreign(const struct buf *start, struct dkv_error *err)
{
    /* The header of page 0 of a bbolt file, which is a meta page. */
    static const uint8_t bbolt_head[16] = {[8] = 4};
    const struct dkv_slice bytes = {start->data, start->len};
    const char *hint = "";

    if (slice_begins_with(bytes, "DKVSNAP\n"))
        hint = ", but a snapshot from a node's data directory";
    else if (slice_begins_with(bytes, "\x1f\x8b") || slice_begins_with(bytes, "\x28\xb5\x2f\xfd") ||
             slice_begins_with(bytes, "\3757zXZ"))
        hint = ", but a compressed file; unpack it first";
    else if (bytes.len >= sizeof(bbolt_head) &&
             memcmp(bytes.data, bbolt_head, sizeof(bbolt_head)) == 0)
        hint = "; it looks like a snapshot of etcd, which \"dkvctl snapshot from-etcd\" converts";
    else if (slice_begins_with(bytes, "{") || slice_begins_with(bytes, "["))
        hint = "; it looks like JSON, such as an export or an error message";
    return dkv_error_set(err, KV_BACKUP_EFOREIGN, "the file is not a dkv backup%s", hint);
}

static size_t count_wrong_magic(const struct buf *bytes)
{
    size_t wrong = 0;

    for (size_t i = 0; i < bytes->len && i < strlen(BACKUP__MAGIC); i++)
        wrong += bytes->data[i] != (uint8_t)BACKUP__MAGIC[i];
    return wrong;
}

static int take_magic(struct kv_backup_reader *r, struct dkv_error *err)
{
    const uint8_t *at = r->bytes.data;
    uint32_t version = get_u32(at + 8);
    size_t wrong = count_wrong_magic(&r->bytes);

    if (wrong > 1)
        return foreign(&r->bytes, err);
    if (wrong > 0 || get_u32(at + 12) != backup__check(at, 12) || version == 0)
        return damaged(r, "wrong magic or version", err);
    if (version > KV_BACKUP_VERSION)
        return dkv_error_set(err, KV_BACKUP_ENEWER,
                             "the backup is of a newer format (%u), and this version of dkv reads "
                             "up to %u; use the version that wrote it",
                             version, KV_BACKUP_VERSION);
    r->info.is_compressed = version > KV_BACKUP_VERSION_PLAIN;
    r->info.needs_version_9 = version > KV_BACKUP_VERSION_COMPRESSED;
    expect(r, PART_BLOCK_HEADER, BACKUP__BLOCK_HEADER);
    return DKV_OK;
}

/* --- blocks --- */

static int take_block_header(struct kv_backup_reader *r, struct dkv_error *err)
{
    const uint8_t *at = r->bytes.data;
    uint32_t len = get_u32(at + 4);

    r->type = get_u32(at);
    if (get_u32(at + 8) != backup__check(at, 8) || len > BACKUP__BLOCK_MAX)
        return damaged(r, "a bad block header", err);
    if (r->has_head ? r->type != BACKUP__CHUNK && r->type != BACKUP__END : r->type != BACKUP__HEAD)
        return damaged(r, "an unexpected block", err);
    expect(r, PART_BLOCK, (size_t)len + BACKUP__CHECKSUM_BYTES);
    return DKV_OK;
}

/* Names are shown on terminals and in logs. */
static void take_name(struct decoder *d, char to[KV_BACKUP_NAME_MAX])
{
    if (!decoder_string(d, to, KV_BACKUP_NAME_MAX))
        return;
    for (; *to != '\0'; to++) {
        if ((uint8_t)*to < ' ' || (uint8_t)*to > '~')
            *to = '?';
    }
}

static int take_head(struct kv_backup_reader *r, struct decoder *d, struct dkv_error *err)
{
    struct kv_backup_info *info = &r->info;
    const uint8_t *cluster_id = decoder_bytes(d, sizeof(info->cluster_id));

    info->time_s = decoder_u64(d);
    info->revision = decoder_u64(d);
    info->clock_ms = decoder_u64(d);
    take_name(d, info->cluster);
    take_name(d, info->node);
    if (decoder_left(d) > 0)
        cluster_identity_decode(d, &info->identity);
    if (decoder_left(d) > 0) {
        info->downtime_ms = decoder_u64(d);
        info->ttl_time_ms = decoder_u64(d);
    }
    if (d->failed || info->time_s > TIME_MAX_S || info->revision > NUMBER_MAX ||
        info->clock_ms > NUMBER_MAX || info->ttl_time_ms > KV_TIME_MS_MAX ||
        info->downtime_ms > (info->needs_version_9 ? KV_DOWNTIME_MS_MAX : 0))
        return damaged(r, "an impossible header", err);
    memcpy(info->cluster_id, cluster_id, sizeof(info->cluster_id));
    r->has_head = true;
    return DKV_OK;
}

/* A record that the machine cannot read would stop every node after the restore. */
static bool take_own_record(struct kv_backup_reader *r, struct dkv_slice key,
                            const struct kv_record *record)
{
    struct dkv_slice value = record->value;
    struct kv_queued queued;
    struct kv_attachment attachment;
    struct kv_receipt receipt;
    struct kv_lease lease;
    uint64_t mark;

    if (kv_mark_decode(key, value, &mark) == DKV_OK)
        return true;
    if (kv_key_is_tokens(key)) {
        bool is_first = !r->info.has_tokens;

        r->info.has_tokens = true;
        return is_first;
    }
    if (kv_lease_decode(key, value, &lease) == DKV_OK)
        return record->lease == 0 && (r->info.needs_version_9 || !lease.ends_when_empty ||
                                      lease.clock == KV_CLOCK_UNDECIDED);
    if (kv_queue_decode(key, value, &queued) == DKV_OK)
        return r->info.needs_version_9 && record->lease == 0 &&
               record->changes == KV_QUEUE_RECORD.changes &&
               record->create_revision == KV_QUEUE_RECORD.create_revision &&
               record->revision == KV_QUEUE_RECORD.revision;
    return kv_key_is_revoked(key) || kv_attachment_decode(key, value, &attachment) == DKV_OK ||
           kv_receipt_decode(key, value, &receipt) == DKV_OK;
}

static bool take_record(struct kv_backup_reader *r, struct dkv_slice stored_key,
                        const struct kv_record *record)
{
    const uint8_t *space = stored_key.data;
    struct dkv_slice key;

    if (stored_key.len < 2 || record->revision == 0 || record->revision > r->info.revision)
        return false;
    if (record->plain_len != 0 && (!r->info.is_compressed || *space != KV_SPACE_USER))
        return false;
    key = (struct dkv_slice){space + 1, stored_key.len - 1};
    r->records++;
    if (*space == KV_SPACE_OWN)
        return take_own_record(r, key, record);
    r->info.keys++;
    return *space == KV_SPACE_USER && !kv_key_is_own(key);
}

/* After a restore, every node would have a bad frame, and none could repair it. */
static int take_frame(struct kv_backup_reader *r, struct kv_record *record,
                      struct dkv_slice *stored, struct dkv_error *err)
{
    int status = kv_record_decompress(&r->decompressor, record);

    if (status == DKV_ENOMEM)
        return dkv_error_set(err, status, "no memory to decompress the values of the backup");
    if (status != DKV_OK)
        return damaged(r, "a value that cannot be decompressed in the block", err);
    if (r->frames == KV_BACKUP_DECOMPRESS_FRAMES)
        *stored = kv_record_encode(buf_reserve(&r->plain_record, kv_record_size(record)), record);
    return DKV_OK;
}

static int take_chunk(struct kv_backup_reader *r, struct decoder *d, struct dkv_error *err)
{
    int status = DKV_OK;

    while (status == DKV_OK && decoder_left(d) > 0) {
        struct dkv_slice key, stored;
        struct kv_record record;

        key.len = decoder_u16(d);
        stored.len = decoder_u32(d);
        key.data = decoder_bytes(d, key.len);
        stored.data = decoder_bytes(d, stored.len);
        if (d->failed || kv_record_decode(stored, &record) != DKV_OK ||
            !take_record(r, key, &record))
            return damaged(r, "an impossible record in the block", err);
        if (record.plain_len != 0 && r->frames != KV_BACKUP_TRUST_FRAMES)
            status = take_frame(r, &record, &stored, err);
        if (status == DKV_OK && r->each != NULL)
            status = r->each(r->ctx, key, stored, err);
    }
    return status;
}

static int take_end(const struct kv_backup_reader *r, struct decoder *d, struct dkv_error *err)
{
    uint64_t records = decoder_u64(d), keys = decoder_u64(d);

    if (d->failed || records != r->records || keys != r->info.keys)
        return damaged(r, "a wrong count of records", err);
    return DKV_OK;
}

static int take_block(struct kv_backup_reader *r, struct dkv_error *err)
{
    size_t len = r->bytes.len - BACKUP__CHECKSUM_BYTES;
    struct decoder d;
    int status;

    r->info.checksum = XXH3_64bits_withSeed(r->bytes.data, len, r->info.checksum);
    if (r->info.checksum != get_u64(r->bytes.data + len))
        return damaged(r, "a wrong checksum of the block", err);
    d = decoder_of(r->bytes.data, len);
    if (r->type == BACKUP__END) {
        status = take_end(r, &d, err);
        expect(r, PART_PADDING, PADDING_UNIT + PADDING_HASH + 1);
        return status;
    }
    status = r->type == BACKUP__HEAD ? take_head(r, &d, err) : take_chunk(r, &d, err);
    expect(r, PART_BLOCK_HEADER, BACKUP__BLOCK_HEADER);
    return status;
}

/* --- the stream --- */

bool kv_backup_may_have_padding(uint64_t file_bytes)
{
    return file_bytes % PADDING_UNIT == PADDING_HASH;
}

static bool is_padding(const struct kv_backup_reader *r)
{
    if (r->bytes.len < PADDING_HASH || !kv_backup_may_have_padding(r->offset + r->bytes.len))
        return false;
    for (size_t i = 0; i < r->bytes.len - PADDING_HASH; i++) {
        if (r->bytes.data[i] != 0)
            return false;
    }
    return true;
}

static int take_padding(const struct kv_backup_reader *r, struct dkv_error *err)
{
    uint8_t hash[EVP_MAX_MD_SIZE];
    size_t zeros;

    if (!is_padding(r))
        return damaged(r, "bytes behind its end", err);
    if (r->sha256 == NULL)
        return DKV_OK;
    zeros = r->bytes.len - PADDING_HASH;
    add_to_sha256(r, zeros);
    if (EVP_DigestFinal_ex(r->sha256, hash, NULL) != 1 ||
        memcmp(hash, r->bytes.data + zeros, PADDING_HASH) != 0)
        return damaged(r, "a wrong SHA-256 behind its end", err);
    return DKV_OK;
}

static int take_part(struct kv_backup_reader *r, struct dkv_error *err)
{
    dkv_assert(r->bytes.len == r->needed);
    switch (r->part) {
    case PART_MAGIC:
        return take_magic(r, err);
    case PART_BLOCK_HEADER:
        return take_block_header(r, err);
    case PART_BLOCK:
        return take_block(r, err);
    case PART_PADDING:
        break;
    }
    return damaged(r, "bytes behind its end", err);
}

struct kv_backup_reader *kv_backup_reader_new(kv_backup_record_fn *each, void *ctx)
{
    struct kv_backup_reader *r = xcalloc(1, sizeof(*r));
    bool has_begun;

    r->sha256 = EVP_MD_CTX_new();
    has_begun = r->sha256 != NULL && EVP_DigestInit_ex(r->sha256, EVP_sha256(), NULL) == 1;
    dkv_assert(has_begun); /* It fails only where xmalloc would. */
    r->each = each;
    r->ctx = ctx;
    expect(r, PART_MAGIC, BACKUP__MAGIC_BYTES);
    return r;
}

void kv_backup_reader_skip_sha256(struct kv_backup_reader *reader)
{
    EVP_MD_CTX_free(reader->sha256);
    reader->sha256 = NULL;
}

void kv_backup_reader_set_frames(struct kv_backup_reader *reader, enum kv_backup_frames frames)
{
    reader->frames = frames;
}

void kv_backup_reader_free(struct kv_backup_reader **reader)
{
    if (*reader == NULL)
        return;
    EVP_MD_CTX_free((*reader)->sha256);
    kv_decompressor_fini(&(*reader)->decompressor);
    buf_fini(&(*reader)->plain_record);
    buf_fini(&(*reader)->bytes);
    free(*reader);
    *reader = NULL;
}

int kv_backup_read(struct kv_backup_reader *reader, const void *data, size_t len,
                   struct dkv_error *err)
{
    struct kv_backup_reader *r = reader;
    int status = DKV_OK;

    dkv_assert(!r->has_failed);
    for (size_t at = 0; at < len && status == DKV_OK;) {
        size_t missing = r->needed - r->bytes.len;
        size_t taken = len - at < missing ? len - at : missing;

        buf_add(&r->bytes, (const uint8_t *)data + at, taken);
        at += taken;
        if (taken == missing)
            status = take_part(r, err);
    }
    r->has_failed = status != DKV_OK;
    return status;
}

const struct kv_backup_info *kv_backup_reader_head(const struct kv_backup_reader *reader)
{
    dkv_assert(reader->has_head);
    return &reader->info;
}

int kv_backup_finish(struct kv_backup_reader *reader, struct kv_backup_info *info_out,
                     struct dkv_error *err)
{
    const struct kv_backup_reader *r = reader;
    uint64_t bytes = r->offset + r->bytes.len;

    dkv_assert(!r->has_failed);
    if (r->part == PART_MAGIC && count_wrong_magic(&r->bytes) > 0)
        return foreign(&r->bytes, err);
    if (bytes == 0)
        return dkv_error_set(err, KV_BACKUP_ETRUNCATED, "the backup is truncated: it is empty");
    if (r->part != PART_PADDING)
        return dkv_error_set(err, KV_BACKUP_ETRUNCATED,
                             "the backup is truncated: it ends after %llu bytes, before its last "
                             "block is complete",
                             (unsigned long long)bytes);
    if (r->bytes.len > 0 && take_padding(r, err) != DKV_OK)
        return KV_BACKUP_EDAMAGED;
    *info_out = r->info;
    info_out->bytes = bytes;
    return DKV_OK;
}

int kv_backup_read_head(struct dkv_slice start, struct kv_backup_info *info_out,
                        struct dkv_error *err)
{
    struct kv_backup_reader *reader = kv_backup_reader_new(NULL, NULL);
    int status = kv_backup_read(reader, start.data, start.len, err);

    if (status == DKV_OK && !reader->has_head)
        status = damaged(reader, "no head", err);
    *info_out = reader->info;
    kv_backup_reader_free(&reader);
    return status;
}

/* --- replacing --- */

static bool have_identities(const struct kv_backup_info *a, const struct kv_backup_info *b)
{
    return cluster_identity_is_set(&a->identity) && cluster_identity_is_set(&b->identity);
}

bool kv_backup_same_cluster(const struct kv_backup_info *a, const struct kv_backup_info *b)
{
    if (have_identities(a, b))
        return cluster_identity_equal(&a->identity, &b->identity);
    return memcmp(a->cluster_id, b->cluster_id, sizeof(a->cluster_id)) == 0;
}

/* A cluster's own backups are neither ahead of it, nor from before it got its identity. */
static bool may_precede(const struct kv_backup_info *old, const struct kv_backup_info *info)
{
    uint64_t began_us = max_u64(info->identity.founded_us, info->identity.forked_us);

    return old->revision <= info->revision && old->time_s >= began_us / 1000000;
}

bool kv_backup_supersedes(const struct kv_backup_info *info, const struct kv_backup_info *old)
{
    return kv_backup_same_cluster(old, info) &&
           (have_identities(old, info) || may_precede(old, info));
}
