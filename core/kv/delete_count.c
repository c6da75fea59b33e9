#include "kv/delete_count.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/list.h"

enum {
    SCAN_KEYS = 512,
    SCAN_BYTES = 4 << 20, /* A storage may have to read a value to verify its key. */
    COMMAND_BYTES_MAX = 3 * KV_KEY_BYTES_MAX
};

bool kv_command_is_range_delete(const void *data, size_t len, struct kv_txn_op *op_out)
{
    struct kv_command command;
    struct kv_txn *txn;
    bool is_alone;

    if (len > COMMAND_BYTES_MAX || kv_command_peek_op(data, len) != KV_OP_TXN ||
        kv_command_decode(data, len, &command) != DKV_OK ||
        kv_txn_decode(command.payload, &txn) != DKV_OK)
        return false;
    is_alone = (txn->flags & ~KV_TXN_ADMIN) == 0 && txn->block.condition_count == 0 &&
               txn->block.then_count == 1;
    if (is_alone)
        *op_out = txn->block.then_ops[0];
    free(txn);
    return is_alone && op_out->kind == KV_TXN_DELETE && op_out->range.kind != KV_RANGE_KEY &&
           (op_out->flags & ~KV_DELETE_STEP) == 0;
}

/* A step ends where kv_txn_run ends it. */
static void add_key(struct kv_delete_count *c, size_t size)
{
    if (c->steps == 0 || c->step_keys == KV_CHANGE_KEYS_MAX ||
        c->step_bytes + size > KV_CHANGE_BYTES_MAX) {
        c->steps++;
        c->step_keys = c->step_bytes = 0;
    }
    c->step_keys++;
    c->step_bytes += size;
    c->keys++;
    c->bytes += size;
}

/* Gives 0 if the storage has emitted no size. */
static uint64_t record_size(const struct kv_delete_count *c, struct dkv_slice value)
{
    uint64_t size = 0;

    if (!c->has_sizes)
        return value.len;
    if (value.len == sizeof(size))
        memcpy(&size, value.data, sizeof(size));
    return size;
}

static int emit(struct dkv_read *read, struct dkv_slice stored_key, struct dkv_slice value)
{
    struct kv_delete_count *c = container_of(read, struct kv_delete_count, scan.read);
    uint64_t size = record_size(c, value);
    struct dkv_slice key;

    if (stored_key.len < 2 || size < KV_RECORD_HEADER_BYTES ||
        size > KV_VALUE_BYTES_MAX + KV_STORED_VALUE_EXTRA) {
        c->is_damaged = true;
        return 1;
    }
    key = (struct dkv_slice){(const uint8_t *)stored_key.data + 1, stored_key.len - 1};
    if (kv_range_contains(&c->op.range, key))
        add_key(c, key.len + size);
    else if (kv_key_compare(key, c->op.range.key) >= 0)
        return 1;
    c->scan_bytes += size;
    if (++c->scan_keys < SCAN_KEYS && c->scan_bytes < SCAN_BYTES)
        return 0;
    buf_set(&c->last, stored_key);
    return 1;
}

static int end_scan(struct kv_delete_count *c, int status)
{
    if (c->is_damaged)
        status = DKV_ECORRUPT;
    c->is_complete = status == DKV_OK && c->last.len == 0;
    buf_fini(&c->after);
    c->after = c->last;
    c->last = (struct buf){0};
    return status;
}

static void scan_done(struct dkv_op *op, int status)
{
    struct kv_delete_count *c = container_of(op, struct kv_delete_count, scan.read.op);

    c->done(c->ctx, end_scan(c, status));
}

static void set_stored_key(struct buf *to, struct dkv_slice key)
{
    buf_set(to, (struct dkv_slice){&(uint8_t){KV_SPACE_USER}, 1});
    if (key.len > 0)
        buf_add(to, key.data, key.len);
}

void kv_delete_count_skip(struct kv_delete_count *count, struct dkv_slice key)
{
    dkv_assert(count->after.len == 0);
    set_stored_key(&count->after, key);
}

/* The bound of a scan is exclusive, so it has to lie just below the range. */
static void skip_to_range(struct kv_delete_count *c)
{
    kv_delete_count_skip(c, c->op.range.key);
    if (c->after.data[c->after.len - 1] == 0) {
        c->after.len--;
        return;
    }
    c->after.data[c->after.len - 1]--;
    buf_add(&c->after, "\xff", 1);
}

int kv_delete_count_scan(struct kv_delete_count *count, struct dkv_reader *reader)
{
    const struct dkv_store *store = reader->store;
    struct kv_delete_count *c = count;
    int status;

    dkv_assert(!c->is_complete);
    c->has_sizes = store->ops->scan_sizes != NULL;
    /* A storage in memory emits a value without reading it. */
    if (!(store->caps & DKV_CAP_ORDERED) || (!c->has_sizes && (store->caps & DKV_CAP_DURABLE)))
        return DKV_ENOTSUP;
    if (store->key_max != 0 && c->op.range.key.len + 2 > store->key_max)
        return DKV_ENOTSUP;
    if (c->after.len == 0)
        skip_to_range(c);
    set_stored_key(&c->prefix, kv_range_prefix(&c->op.range));
    c->scan_keys = c->scan_bytes = 0;
    c->scan = (struct dkv_scan){.read = {.op = {.done = scan_done}, .emit = emit},
                                .prefix = {c->prefix.data, c->prefix.len},
                                .after = {c->after.data, c->after.len},
                                .limit = SCAN_KEYS};
    status = store->ops->scan_sizes != NULL ? store->ops->scan_sizes(reader, &c->scan)
                                            : store->ops->scan(reader, &c->scan);
    return status == DKV_PENDING ? status : end_scan(c, status);
}

void kv_delete_count_fini(struct kv_delete_count *count)
{
    buf_fini(&count->prefix);
    buf_fini(&count->after);
    buf_fini(&count->last);
    *count = (struct kv_delete_count){0};
}
