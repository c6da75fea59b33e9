#include "service/txn/txn_source.h"

#include "service/read/reads.h"

enum { PIECE_ITEMS = 1000, PIECE_BYTES = 1 << 20 };

static struct txn_source *source_of(struct kv_source *base)
{
    return container_of(base, struct txn_source, base);
}

static int miss(struct txn_source *s, const struct kv_source_read *read)
{
    s->wanted = *read;
    /* Nothing was written yet, and to the reads revision 0 would mean the present. */
    return s->revision == 0 ? DKV_ENOENT : DKV_PENDING;
}

/* An expired lease is never renewed, so a record of it that is newer than the revision will do. */
static int judge_expiry(struct txn_source *s, struct dkv_slice key, struct kv_record *record)
{
    if (s->base.expired_before_ms == 0 || record->lease == 0)
        return DKV_OK;
    if (record->lease != s->lease) {
        s->lease = record->lease;
        s->wants_lease = true;
        return DKV_PENDING;
    }
    record->is_expired =
        kv_key_is_expired(key, record, &s->lease_record, s->base.expired_before_ms);
    return DKV_OK;
}

static int get(struct kv_source *base, const struct kv_source_read *read,
               struct kv_record *record_out)
{
    struct txn_source *s = source_of(base);

    if (kv_key_compare(s->key, read->range->key) != 0)
        return miss(s, read);
    if (s->record == NULL)
        return DKV_ENOENT;
    *record_out = *s->record;
    if (judge_expiry(s, s->key, record_out) != DKV_OK)
        return DKV_PENDING;
    if (s->value.len > 0)
        record_out->value = reads_slice(&s->value);
    if (!read->needs_values)
        record_out->value.len = 0;
    if (read->op != NULL && (read->op->flags & KV_PUT_IGNORE_VALUE))
        record_out->value = kv_arena_copy(&s->kept, record_out->value);
    return DKV_OK;
}

static void clear_piece(struct txn_source *s)
{
    buf_fini(&s->piece);
    s->offset = s->count = 0;
}

static void seek(struct kv_source *base, const struct kv_range *range)
{
    struct txn_source *s = source_of(base);

    clear_piece(s);
    buf_reset(&s->range.after);
    s->range.keys = *range;
    s->has_more = true;
}

static int next(struct kv_source *base, const struct kv_source_read *read,
                struct dkv_slice *key_out, struct kv_record *record_out)
{
    struct txn_source *s = source_of(base);
    size_t offset = s->offset;
    struct piece_item item;

    if (!reads_piece_next(&s->piece, &offset, &item))
        return s->has_more ? miss(s, read) : DKV_ENOENT;
    if (judge_expiry(s, item.key, &item.record) != DKV_OK)
        return DKV_PENDING;
    s->offset = offset;
    dkv_assert(!read->needs_values || !s->range.keys_only);
    *key_out = item.key;
    *record_out = item.record;
    if (read->op != NULL && read->op->kind == KV_TXN_DELETE)
        *key_out = kv_arena_copy(&s->kept, *key_out);
    return DKV_OK;
}

/* The run repeats the call after the fetch. */
int txn_source_count(struct kv_source *base, const struct kv_source_read *read, uint64_t *count_out)
{
    struct txn_source *s = source_of(base);

    if (!s->wants_total && s->revision != 0) {
        s->wants_total = true;
        return miss(s, read);
    }
    s->wants_total = false;
    *count_out = s->total.count;
    return DKV_OK;
}

/* Declining the last expected item ends the read within its first scan. */
static bool on_item(struct service_range *range, struct dkv_slice key,
                    const struct kv_record *record)
{
    struct txn_source *s = container_of(range, struct txn_source, range);

    if (++s->count == range->expected || s->piece.len >= PIECE_BYTES)
        return false;
    reads_piece_add(&s->piece, key, record);
    return true;
}

void txn_source_fetch(struct txn_source *source, service_done_fn *done)
{
    const struct kv_source_read *wanted = &source->wanted;
    /* Later pieces grow, because the transaction may have deleted the keys that they have. */
    uint64_t items = wanted->expected > 2 * source->count ? wanted->expected : 2 * source->count;

    if (source->wants_lease) {
        service_read_key(source->op, kv_lease_key(source->lease_key, source->lease),
                         source->revision, done);
        return;
    }
    clear_piece(source);
    if (source->wants_total) {
        source->total.keys = *wanted->range;
        service_read_count(source->op, &source->total, done);
        return;
    }
    if (wanted->range->kind == KV_RANGE_KEY) {
        service_read_key(source->op, wanted->range->key, source->revision, done);
        return;
    }
    source->range.keys_only = !wanted->needs_values;
    source->range.expected =
        1 + (wanted->expected > 0 && items < PIECE_ITEMS ? items : PIECE_ITEMS);
    service_read_range(source->op, &source->range, done);
}

/* The read has replaced op->record, so the key that was read last is forgotten. */
static int take_lease(struct txn_source *s, int status)
{
    s->wants_lease = false;
    s->key.len = 0;
    s->lease_record = status == DKV_OK ? *s->op->record : (struct kv_record){0};
    buf_set(&s->lease_value, s->lease_record.value);
    s->lease_record.value = reads_slice(&s->lease_value);
    return status == DKV_ENOENT ? DKV_OK : status;
}

int txn_source_fetched(struct txn_source *source, int status)
{
    if (source->wants_lease)
        return take_lease(source, status);
    if (source->wanted.range->kind != KV_RANGE_KEY) {
        source->has_more = source->range.has_more;
        return status;
    }
    source->key = source->wanted.range->key;
    source->record = status == DKV_OK ? source->op->record : NULL;
    if (status == DKV_OK)
        buf_set(&source->value, source->record->value);
    return status == DKV_ENOENT ? DKV_OK : status;
}

size_t txn_source_bytes(const struct txn_source *source)
{
    /* A piece that has been read is freed before the run waits. */
    return (source->offset < source->piece.len ? source->piece.len : 0) + source->kept.bytes;
}

void txn_source_init(struct txn_source *source, struct service_op *op, uint64_t revision)
{
    *source = (struct txn_source){.base = {.get = get, .seek = seek, .next = next},
                                  .op = op,
                                  .revision = revision,
                                  .key = {"", 0},
                                  .range = {.revision = revision, .item = on_item},
                                  .total = {.revision = revision}};
}

void txn_source_fini(struct txn_source *source)
{
    service_range_fini(&source->range);
    service_range_count_fini(&source->total);
    buf_fini(&source->piece);
    buf_fini(&source->value);
    buf_fini(&source->lease_value);
    kv_arena_fini(&source->kept);
}
