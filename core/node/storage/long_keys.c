#include "node/storage/long_keys.h"

#include <openssl/sha.h>
#include <string.h>

#include "base/assert.h"
#include "base/list.h"
#include "base/mem.h"
#include "dkv/wrap.h"
#include "kv/lease.h"

enum {
    HEAD_BYTES = 1 + KV_LEASE_KEY_BYTES, /* name space, prefix and lease id */
    HASHED_KEY_BYTES = HEAD_BYTES + 1 + SHA256_DIGEST_LENGTH,
    RECORD_BYTES = KV_RECORD_HEADER_BYTES + sizeof(uint32_t)
};

struct long_keys {
    struct dkv_wrap_store wrap;
    struct dkv_storage_ops ops;
};

/* --- keys --- */

static bool may_match_attachments(struct dkv_slice prefix)
{
    const char start[] = {KV_SPACE_OWN, KV_ATTACHMENT_PREFIX[0], KV_ATTACHMENT_PREFIX[1]};

    return prefix.len == 0 ||
           memcmp(prefix.data, start, prefix.len < sizeof(start) ? prefix.len : sizeof(start)) == 0;
}

static bool needs_hash(const struct dkv_store *store, struct dkv_slice key)
{
    return key.len > store->key_max && may_match_attachments(key);
}

/* No user's key begins with a zero byte, so a hashed key equals no other attachment's. */
static struct dkv_slice hash_key(uint8_t to[HASHED_KEY_BYTES], struct dkv_slice key)
{
    const uint8_t *hash = SHA256(key.data, key.len, to + HEAD_BYTES + 1);

    dkv_assert(key.len > HEAD_BYTES);
    memcpy(to, key.data, HEAD_BYTES);
    to[HEAD_BYTES] = 0;
    dkv_assert(hash != NULL); /* It fails only where xmalloc would. */
    return (struct dkv_slice){to, HASHED_KEY_BYTES};
}

static bool is_hashed(struct dkv_slice key)
{
    return key.len == HASHED_KEY_BYTES && may_match_attachments(key) &&
           ((const uint8_t *)key.data)[HEAD_BYTES] == 0;
}

/* --- writes --- */

/* Returns the end of what it has written at `to`. */
static uint8_t *hash_mutation(struct dkv_mutation *mutation, uint8_t *to)
{
    struct dkv_slice key = mutation->key, record = mutation->value;

    mutation->key = hash_key(to, key);
    to += HASHED_KEY_BYTES;
    if (mutation->kind != DKV_PUT)
        return to;
    memcpy(to, record.data, record.len);
    memcpy(to + record.len, (const uint8_t *)key.data + HEAD_BYTES, key.len - HEAD_BYTES);
    mutation->value = (struct dkv_slice){to, record.len + key.len - HEAD_BYTES};
    return to + mutation->value.len;
}

/* Gives a copy for free(), or NULL if the store holds all keys as they are. */
static struct dkv_mutation *hash_mutations(const struct dkv_store *store,
                                           const struct dkv_mutation *mutations, size_t count)
{
    struct dkv_mutation *copy;
    size_t bytes = 0;
    uint8_t *at;

    for (size_t i = 0; i < count; i++) {
        if (needs_hash(store, mutations[i].key))
            bytes += HASHED_KEY_BYTES + mutations[i].key.len + mutations[i].value.len;
    }
    if (bytes == 0)
        return NULL;
    copy = xmalloc(count * sizeof(*copy) + bytes);
    at = (uint8_t *)(copy + count);
    for (size_t i = 0; i < count; i++) {
        copy[i] = mutations[i];
        if (needs_hash(store, copy[i].key))
            at = hash_mutation(&copy[i], at);
    }
    return copy;
}

struct apply_proxy {
    struct dkv_apply inner;
    struct dkv_op *outer;
    struct dkv_mutation *mutations;
};

static void on_applied(struct dkv_op *op, int status)
{
    struct apply_proxy *proxy = container_of(op, struct apply_proxy, inner.op);
    struct dkv_op *outer = proxy->outer;

    free(proxy->mutations);
    free(proxy);
    outer->done(outer, status);
}

static int apply(struct dkv_store *store, struct dkv_apply *batch)
{
    struct dkv_mutation *mutations = hash_mutations(store, batch->mutations, batch->count);
    struct apply_proxy *proxy;
    int status;

    if (mutations == NULL)
        return dkv_wrap_apply(store, batch);
    proxy = xmalloc(sizeof(*proxy));
    *proxy = (struct apply_proxy){*batch, &batch->op, mutations};
    proxy->inner.mutations = mutations;
    proxy->inner.op.done = on_applied;
    status = dkv_wrap_apply(store, &proxy->inner);
    if (status != DKV_PENDING) {
        free(mutations);
        free(proxy);
    }
    return status;
}

static int restore_write(struct dkv_restore *restore, struct dkv_restore_write *write)
{
    struct dkv_mutation *puts = hash_mutations(restore->store, write->puts, write->count);
    struct dkv_restore_write inner = *write;
    int status;

    if (puts != NULL)
        inner.puts = puts;
    status = dkv_wrap_restore_write(restore, &inner);
    free(puts);
    return status;
}

/* --- reads --- */

/* A malformed record is passed on as it is, and its reader reports the damage. */
static int emit_original(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    uint8_t original[HEAD_BYTES + KV_KEY_BYTES_MAX];

    if (is_hashed(key) && value.len > RECORD_BYTES &&
        value.len <= RECORD_BYTES + KV_KEY_BYTES_MAX) {
        size_t len = value.len - RECORD_BYTES;

        memcpy(original, key.data, HEAD_BYTES);
        memcpy(original + HEAD_BYTES, (const uint8_t *)value.data + RECORD_BYTES, len);
        key = (struct dkv_slice){original, HEAD_BYTES + len};
        value.len = RECORD_BYTES;
    }
    return read->emit(read, key, value);
}

struct scan_proxy {
    struct dkv_scan inner;
    struct dkv_read *outer;
    uint8_t after[HASHED_KEY_BYTES];
};

static int on_scan_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    return emit_original(container_of(read, struct scan_proxy, inner.read)->outer, key, value);
}

static void on_scanned(struct dkv_op *op, int status)
{
    struct scan_proxy *proxy = container_of(op, struct scan_proxy, inner.read.op);
    struct dkv_op *outer = &proxy->outer->op;

    free(proxy);
    outer->done(outer, status);
}

static int scan(struct dkv_reader *reader, struct dkv_scan *request)
{
    struct scan_proxy *proxy;
    int status;

    if (!may_match_attachments(request->prefix))
        return dkv_wrap_scan(reader, request);
    dkv_assert(request->prefix.len <= HEAD_BYTES);
    proxy = xmalloc(sizeof(*proxy));
    *proxy = (struct scan_proxy){.inner = *request, .outer = &request->read};
    proxy->inner.read.emit = on_scan_record;
    proxy->inner.read.op.done = on_scanned;
    if (needs_hash(reader->store, request->after))
        proxy->inner.after = hash_key(proxy->after, request->after);
    status = dkv_wrap_scan(reader, &proxy->inner);
    if (status != DKV_PENDING)
        free(proxy);
    return status;
}

struct snapshot_proxy {
    struct dkv_snapshot_read inner;
    struct dkv_read *outer;
};

static int on_snapshot_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    return emit_original(container_of(read, struct snapshot_proxy, inner.read)->outer, key, value);
}

static int snapshot_read(struct dkv_snapshot *snapshot, struct dkv_snapshot_read *request)
{
    struct snapshot_proxy proxy = {*request, &request->read};
    int status;

    proxy.inner.read.emit = on_snapshot_record;
    status = dkv_wrap_snapshot_read(snapshot, &proxy.inner);
    request->end = proxy.inner.end;
    return status;
}

/* --- the store --- */

bool long_keys_suits(const struct dkv_store *store)
{
    return store->key_max >= HASHED_KEY_BYTES && store->key_max < HEAD_BYTES + KV_KEY_BYTES_MAX &&
           (store->value_max == 0 || store->value_max >= RECORD_BYTES + store->key_max);
}

struct dkv_store *long_keys_wrap(struct dkv_store *inner)
{
    struct long_keys *store = xcalloc(1, sizeof(*store));

    dkv_assert(long_keys_suits(inner));
    store->ops = (struct dkv_storage_ops){
        .size = sizeof(store->ops),
        .reader_open = dkv_wrap_reader_open,
        .reader_close = dkv_wrap_reader_close,
        .get = dkv_wrap_get,
        .scan = scan,
        .summary = dkv_wrap_summary,
        .apply = apply,
        .applied = dkv_wrap_applied,
        .sync = inner->ops->sync != NULL ? dkv_wrap_sync : NULL,
        .snapshot_open = dkv_wrap_snapshot_open,
        .snapshot_read = snapshot_read,
        .snapshot_close = dkv_wrap_snapshot_close,
        .restore_open = dkv_wrap_restore_open,
        .restore_write = restore_write,
        .restore_commit = dkv_wrap_restore_commit,
        .restore_abort = dkv_wrap_restore_abort,
        .full = dkv_wrap_full,
        .explain = inner->ops->explain != NULL ? dkv_wrap_explain : NULL,
        .stats = dkv_wrap_stats,
    };
    store->wrap = (struct dkv_wrap_store){.base = *inner, .inner = inner};
    store->wrap.base.ops = &store->ops;
    return &store->wrap.base;
}
