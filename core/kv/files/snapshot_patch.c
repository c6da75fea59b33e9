/* The sums are over keys only.  Revisions say which values have changed, so a key that was overwritten costs
 * its own record and not its whole bucket.  Hashes may collide, which the digest of the result shows. */
#include "kv/files/snapshot_patch.h"

#include <xxhash.h>

#include <stdlib.h>
#include <string.h>

#include "base/codec.h"
#include "base/error.h"
#include "base/mem.h"
#include "kv/files/snapshot_format.h"
#include "kv/state.h"

enum {
    INDEX_BYTES = 8,
    SUM_BYTES = 4,
    BUCKETS_MIN = 8,
    BUCKETS_MAX = 1 << 18,
    OVERWRITTEN_MAX = 4 << 20 /* the node that applies a patch keeps 8 bytes for each */
};
static const struct dkv_slice head_key = {"mpatch", 6};

struct item {
    struct dkv_slice key, value;
    uint64_t hash;
    bool is_replicated;      /* else it is the machine's state, which a patch always has */
    struct kv_record record; /* if it is replicated */
};

/* What each of the three steps works with. */
struct patching {
    struct fs *fs;
    const atomic_bool *is_cancelled;
    int (*each)(struct patching *p, const struct item *item); /* of the file that is being read */
    struct snapshot__writer *writer;                          /* NULL: nothing is written */

    struct fs_file *file; /* the whole file, or the patch */
    struct kv_snapshot_info info;
    uint64_t header_len;
    const char *damaged;

    raft_index index; /* of the damaged file */
    uint64_t base;    /* of the revisions in the whole file */
    size_t buckets;
    uint32_t *sums;
    struct buf head; /* the value of a patch's first record */
    uint64_t keys, bytes;
    uint64_t *overwritten; /* hashes of keys that both have, with a newer value in the patch */
    size_t overwritten_count, overwritten_cap;
};

static struct patching *patching_new(struct fs *fs, const atomic_bool *is_cancelled)
{
    struct patching *p = xcalloc(1, sizeof(*p));

    p->fs = fs;
    p->is_cancelled = is_cancelled;
    return p;
}

static void patching_free(struct patching *p)
{
    if (p->file != NULL)
        (void)p->fs->ops->close(p->file);
    buf_fini(&p->head);
    free(p->sums);
    free(p->overwritten);
    free(p);
}

/* --- reading --- */

static int read_items(void *ctx, const uint8_t *payload, size_t len)
{
    struct patching *p = ctx;
    const uint8_t *at = payload;
    struct item item;
    bool bad = false;
    int status = snapshot__is_cancelled(p->is_cancelled) ? DKV_ECANCELED : DKV_OK;

    while (status == DKV_OK &&
           snapshot__next_record(&at, payload + len, &item.key, &item.value, &bad)) {
        item.hash = XXH3_64bits(item.key.data, item.key.len);
        item.is_replicated = kv_space_is_replicated(*(const uint8_t *)item.key.data) &&
                             kv_record_decode(item.value, &item.record) == DKV_OK;
        status = p->each(p, &item);
    }
    if (status == DKV_OK && p->writer != NULL)
        status = snapshot__sync_if_much(p->writer);
    return bad ? DKV_ECORRUPT : status;
}

static int open_file(struct patching *p, const char *path, struct dkv_error *err)
{
    struct fs_file *file;
    int status = snapshot__open(p->fs, path, &file, &p->info, &p->header_len, err);

    if (status != DKV_OK)
        return dkv_error_wrap(err, "snapshot %s", path);
    p->file = file;
    return DKV_OK;
}

static int read_file(struct patching *p, int (*each)(struct patching *p, const struct item *item))
{
    struct dkv_error ignored = {0};
    uint64_t records;

    p->each = each;
    return snapshot__walk(p->file, &p->info, p->header_len, read_items, p, &records, &ignored);
}

static int take_base(struct patching *p, const struct item *item)
{
    struct kv_home home = {.directory = 0};
    struct kv_state state;

    if (!kv_state_is_at(item->key))
        return DKV_OK;
    memcpy(home.cluster_id, p->info.cluster_id, sizeof(home.cluster_id));
    if (kv_state_decode(item->value, &home, &state) == DKV_OK)
        p->base = state.base;
    return KV_EFOUND;
}

/* The state may be anywhere in the file, so this takes a pass of its own.  If a restore lies between
 * the two files, the damaged one has another base, and the digest of the result shows that. */
static int read_base(struct patching *p)
{
    int status = read_file(p, take_base);

    return status == KV_EFOUND ? DKV_OK : status;
}

/* --- buckets --- */

static size_t bucket_of(const struct patching *p, const struct item *item)
{
    return (size_t)item->hash & (p->buckets - 1);
}

static uint32_t summand_of(const struct item *item)
{
    return (uint32_t)(item->hash >> 32);
}

/* `from` is a u64 index, and then `bits` bits for each bucket. */
static bool read_shape(struct patching *p, struct dkv_slice from, size_t bits)
{
    if (from.len < INDEX_BYTES)
        return false;
    p->index = get_u64(from.data);
    p->buckets = (from.len - INDEX_BYTES) * 8 / bits;
    return p->buckets >= BUCKETS_MIN && p->buckets <= BUCKETS_MAX &&
           (p->buckets & (p->buckets - 1)) == 0 && p->index <= p->info.index;
}

static bool is_bucket_sent(const struct patching *p, const struct item *item)
{
    size_t bucket = bucket_of(p, item);

    return (p->head.data[INDEX_BYTES + bucket / 8] >> bucket % 8 & 1) != 0;
}

/* The damaged file had this key, before the damage. */
static bool is_old_key(const struct patching *p, const struct item *item)
{
    return item->is_replicated && item->record.create_revision <= p->base + p->index;
}

/* --- 1: the summary --- */

static int add_key(struct patching *p, const struct item *item)
{
    if (item->is_replicated) {
        p->sums[bucket_of(p, item)] += summand_of(item);
        p->keys++;
    }
    return DKV_OK;
}

/* More buckets make the summary larger and the patch smaller.  For one lost chunk the two are equal, and
 * their total is smallest, when buckets * SUM_BYTES = chunk * keys / buckets. */
static void merge_buckets(struct patching *p)
{
    while (p->buckets > BUCKETS_MIN &&
           (p->buckets > 4 * p->keys ||
            (uint64_t)p->buckets * p->buckets * SUM_BYTES > 2 * SNAPSHOT__CHUNK_TARGET * p->keys)) {
        p->buckets /= 2;
        for (size_t i = 0; i < p->buckets; i++)
            p->sums[i] += p->sums[p->buckets + i];
    }
}

int kv_snapshot_summarize(struct fs *fs, const char *damaged, raft_index index,
                          const atomic_bool *is_cancelled, struct buf *summary_out)
{
    struct patching *p = patching_new(fs, is_cancelled);
    int status;

    p->buckets = BUCKETS_MAX;
    p->sums = xcalloc(p->buckets, sizeof(*p->sums));
    p->each = add_key;
    status = snapshot__salvage(fs, damaged, is_cancelled, read_items, p);
    if (status == DKV_OK && p->keys == 0)
        status = DKV_ENOENT;
    if (status == DKV_OK) {
        merge_buckets(p);
        buf_add_u64(summary_out, index);
        for (size_t i = 0; i < p->buckets; i++)
            buf_add_u32(summary_out, p->sums[i]);
    }
    patching_free(p);
    return status;
}

/* --- 2: the patch --- */

raft_index kv_snapshot_summary_index(struct dkv_slice summary)
{
    return summary.len < INDEX_BYTES ? 0 : get_u64(summary.data);
}

static int add_old_key(struct patching *p, const struct item *item)
{
    return is_old_key(p, item) ? add_key(p, item) : DKV_OK;
}

static int compare_sums(struct patching *p, const uint8_t *their_sums)
{
    int status;

    p->sums = xcalloc(p->buckets, sizeof(*p->sums));
    status = read_base(p);
    if (status == DKV_OK)
        status = read_file(p, add_old_key);
    buf_add_u64(&p->head, p->index);
    for (size_t i = 0; i < p->buckets; i++) {
        if (i % 8 == 0)
            buf_add_u8(&p->head, 0);
        if (p->sums[i] != get_u32(their_sums + i * SUM_BYTES))
            p->head.data[p->head.len - 1] |= (uint8_t)(1u << i % 8);
    }
    return status;
}

static int add_if_missing(struct patching *p, const struct item *item)
{
    if (is_old_key(p, item) && !is_bucket_sent(p, item)) {
        if (item->record.revision <= p->base + p->index)
            return DKV_OK;
        p->overwritten_count++;
    }
    p->bytes += SNAPSHOT__RECORD_HEADER + item->key.len + item->value.len;
    if (p->bytes > p->info.bytes / 4 * 3 || p->overwritten_count > OVERWRITTEN_MAX)
        return DKV_ETOOBIG;
    return snapshot__add(p->writer, item->key, item->value);
}

static int fill_patch(void *ctx, struct snapshot__writer *writer)
{
    struct patching *p = ctx;
    int status = snapshot__add(writer, head_key, (struct dkv_slice){p->head.data, p->head.len});

    p->writer = writer;
    return status == DKV_OK ? read_file(p, add_if_missing) : status;
}

static int make_patch(struct patching *p, struct dkv_slice summary, const char *patch,
                      struct dkv_error *err)
{
    int status;

    if (!read_shape(p, summary, 8 * SUM_BYTES))
        return dkv_error_set(err, DKV_EINVAL, "the summary does not fit this snapshot");
    status = compare_sums(p, (const uint8_t *)summary.data + INDEX_BYTES);
    if (status != DKV_OK)
        return dkv_error_set(err, status, "read the snapshot: %s", status_text(status));
    return snapshot__write(p->fs, patch, &p->info, false, fill_patch, p, err);
}

int kv_snapshot_make_patch(struct fs *fs, const char *whole, struct dkv_slice summary,
                           const char *patch, const atomic_bool *is_cancelled,
                           struct dkv_error *err)
{
    struct patching *p = patching_new(fs, is_cancelled);
    int status = open_file(p, whole, err);

    if (status == DKV_OK)
        status = make_patch(p, summary, patch, err);
    patching_free(p);
    return status;
}

/* --- 3: the repaired file --- */

static int take_head(struct patching *p, const struct item *item)
{
    if (item->key.len != head_key.len || memcmp(item->key.data, head_key.data, head_key.len) != 0 ||
        !read_shape(p, item->value, 1))
        return DKV_ECORRUPT;
    buf_add(&p->head, item->value.data, item->value.len);
    return DKV_OK;
}

static int take_only_head(struct patching *p, const struct item *item)
{
    (void)take_head(p, item);
    return DKV_ECANCELED;
}

bool kv_snapshot_is_patch(struct fs *fs, const char *path)
{
    struct patching *p = patching_new(fs, NULL);
    struct dkv_error ignored = {0};
    bool is_patch;

    if (open_file(p, path, &ignored) == DKV_OK)
        (void)read_file(p, take_only_head);
    is_patch = p->head.len != 0;
    patching_free(p);
    return is_patch;
}

static int add_from_patch(struct patching *p, const struct item *item)
{
    if (p->head.len == 0)
        return take_head(p, item);
    if (is_old_key(p, item) && !is_bucket_sent(p, item)) {
        if (p->overwritten_count == p->overwritten_cap)
            return DKV_ECORRUPT;
        p->overwritten[p->overwritten_count++] = item->hash;
    }
    return snapshot__add(p->writer, item->key, item->value);
}

static int compare_hashes(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return (x > y) - (x < y);
}

static int add_if_unchanged(struct patching *p, const struct item *item)
{
    if (!item->is_replicated || is_bucket_sent(p, item) ||
        bsearch(&item->hash, p->overwritten, p->overwritten_count, sizeof(item->hash),
                compare_hashes) != NULL)
        return DKV_OK;
    return snapshot__add(p->writer, item->key, item->value);
}

static int fill_repaired(void *ctx, struct snapshot__writer *writer)
{
    struct patching *p = ctx;
    uint64_t records_max = p->info.bytes / (SNAPSHOT__RECORD_HEADER + KV_RECORD_HEADER_BYTES);
    int status;

    status = read_base(p);
    if (status != DKV_OK)
        return status;
    p->writer = writer;
    p->overwritten_cap = records_max < OVERWRITTEN_MAX ? (size_t)records_max : OVERWRITTEN_MAX;
    p->overwritten = mem_try(p->overwritten_cap * sizeof(*p->overwritten));
    status = p->overwritten == NULL ? DKV_ENOMEM : read_file(p, add_from_patch);
    if (status != DKV_OK)
        return status;
    if (p->head.len == 0)
        return DKV_ECORRUPT;
    qsort(p->overwritten, p->overwritten_count, sizeof(*p->overwritten), compare_hashes);
    p->each = add_if_unchanged;
    return snapshot__salvage(p->fs, p->damaged, p->is_cancelled, read_items, p);
}

int kv_snapshot_apply_patch(struct fs *fs, const char *damaged, const char *patch,
                            const char *repaired, const atomic_bool *is_cancelled,
                            struct dkv_error *err)
{
    struct patching *p = patching_new(fs, is_cancelled);
    int status = open_file(p, patch, err);

    p->damaged = damaged;
    if (status == DKV_OK)
        status = snapshot__write(fs, repaired, &p->info, true, fill_repaired, p, err);
    patching_free(p);
    return status;
}
