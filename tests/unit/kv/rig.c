#include "rig.h"

#include <stdlib.h>

#include "base/mem.h"
#include "kv/check.h"
#include "kv/machine/machine_private.h"

static void on_append(void *ctx, struct blob *changes)
{
    struct rig *rig = ctx;

    assert_false(rig->is_closed);
    assert_true(kv_changes_first(changes) > rig->appended);
    assert_true(kv_changes_first(changes) > rig->visible);
    assert_true(kv_changes_first(changes) >
                kv_machine_state(rig->machine)->base + rig->store->index);
    assert_true(rig->blob_count < RIG_BLOBS_MAX);
    rig->copied_drafts += rig->machine->overlay.draft.blob != NULL;
    rig->appended = kv_changes_last(changes);
    rig->blobs[rig->blob_count++] = blob_ref(changes);
}

static void on_publish(void *ctx, uint64_t visible)
{
    struct rig *rig = ctx;

    assert_false(rig->is_closed);
    assert_int_equal(visible, kv_machine_state(rig->machine)->base + rig->store->index);
    assert_true(visible >= rig->appended);
    rig->visible = visible;
}

static void on_close(void *ctx)
{
    ((struct rig *)ctx)->is_closed = true;
}

static void on_reset(void *ctx, uint64_t floor, uint64_t visible)
{
    struct rig *rig = ctx;

    assert_true(floor <= visible);
    rig->is_closed = false;
    rig->appended = rig->floor = floor;
    rig->visible = visible;
}

static void on_tokens(void *ctx, uint64_t revision, struct dkv_slice value)
{
    (void)value;
    ((struct rig *)ctx)->tokens_revision = revision;
}

static void run_store(void *ctx)
{
    (void)fake_store_run(ctx);
}

static void on_yield(void *ctx)
{
    ((struct rig *)ctx)->has_yielded = true;
}

int rig_reopen(struct rig *rig)
{
    const struct kv_machine_config config = {
        .hash_key = {rig->last_index, 2},
        .wait = run_store,
        .wait_ctx = rig->store,
        .tokens = on_tokens,
        .tokens_ctx = rig,
        .yield = on_yield,
        .yield_ctx = rig,
        .history = {.append = on_append,
                    .publish = on_publish,
                    .close = on_close,
                    .reset = on_reset,
                    .ctx = rig},
        .reports_deadlines = true,
    };
    struct dkv_error err = {0};

    kv_machine_close(&rig->machine);
    rig->began_empty = rig->store->index == 0;
    return kv_machine_open(&rig->store->base, NULL, &config, &rig->machine, &err);
}

struct rig *rig_new(void)
{
    struct rig *rig = xcalloc(1, sizeof(*rig));

    rig->store = fake_store_new();
    assert_int_equal(rig_reopen(rig), DKV_OK);
    return rig;
}

static void drop_batch(struct rig *rig)
{
    for (size_t i = 0; i < rig->batch.count; i++)
        blob_unref(rig->entries[i].owner);
    rig->batch.count = 0;
}

void rig_free(struct rig *rig)
{
    drop_batch(rig);
    for (size_t i = 0; i < rig->blob_count; i++)
        blob_unref(rig->blobs[i]);
    kv_machine_close(&rig->machine);
    fake_store_free(rig->store);
    free(rig);
}

static int scan_unordered(struct dkv_reader *reader, struct dkv_scan *scan)
{
    const struct fake_store *store = container_of(reader->store, struct fake_store, base);
    const struct kv_range prefix = {.kind = KV_RANGE_PREFIX, .key = scan->prefix};
    const size_t prime = 1000003;

    for (size_t i = 0; i < store->count; i++) {
        const struct fake_pair *pair = &store->pairs[i * prime % store->count];
        const struct dkv_slice key = {pair->key, pair->key_len};

        if (kv_range_contains(&prefix, key) && kv_key_compare(key, scan->after) > 0 &&
            scan->read.emit(&scan->read, key, (struct dkv_slice){pair->value, pair->value_len}) !=
                0)
            break;
    }
    return DKV_OK;
}

void rig_make_unordered(struct rig *rig)
{
    rig->ops = *rig->store->base.ops;
    rig->ops.scan = scan_unordered;
    rig->store->base.ops = &rig->ops;
    rig->store->base.caps &= ~DKV_CAP_ORDERED;
}

void rig_add(struct rig *rig, struct blob *command)
{
    assert_true(rig->batch.count < RIG_BATCH_MAX);
    rig->entries[rig->batch.count++] = (struct raft_entry){.index = ++rig->last_index,
                                                           .term = 1,
                                                           .type = RAFT_ENTRY_DATA,
                                                           .len = command->len,
                                                           .data = command->bytes,
                                                           .owner = command};
}

static void on_done(struct kv_batch *batch, int status)
{
    container_of(batch, struct rig, batch)->status = status;
}

int rig_apply(struct rig *rig)
{
    rig->batch.entries = rig->entries;
    rig->batch.results = rig->results;
    rig->batch.marks = rig->marks;
    rig->batch.done = on_done;
    rig->status = kv_machine_apply(rig->machine, &rig->batch);
    (void)fake_store_run(rig->store);
    for (rig->steps = 1; rig->has_yielded; rig->steps++) {
        rig->has_yielded = false;
        kv_machine_resume(rig->machine);
        (void)fake_store_run(rig->store);
    }
    assert_int_not_equal(rig->status, DKV_PENDING);
    if (rig->status == DKV_OK) {
        assert_int_equal(rig->batch.state.index, rig->last_index);
        drop_batch(rig);
    }
    return rig->status;
}

struct kv_result rig_run(struct rig *rig, struct blob *command)
{
    size_t at = rig->batch.count;

    rig_add(rig, command);
    assert_int_equal(rig_apply(rig), DKV_OK);
    return rig->results[at];
}

bool rig_find(const struct rig *rig, struct dkv_slice key, struct kv_record *record_out)
{
    uint8_t stored[1 + KV_ATTACHMENT_KEY_BYTES_MAX];
    const struct fake_pair *pair;

    stored[0] = kv_key_is_own(key) ? KV_SPACE_OWN : KV_SPACE_USER;
    memcpy(stored + 1, key.data, key.len);
    pair = fake_store_find(rig->store, stored, 1 + key.len);
    *record_out = (struct kv_record){0};
    if (pair == NULL)
        return false;
    assert_int_equal(kv_record_decode((struct dkv_slice){pair->value, pair->value_len}, record_out),
                     DKV_OK);
    return true;
}

void rig_check(const struct rig *rig)
{
    struct dkv_store *store = &rig->store->base;
    struct dkv_error err = {0};
    struct dkv_snapshot *view;
    struct kv_check check;
    int status;

    assert_int_equal(store->ops->snapshot_open(store, &view), DKV_OK);
    kv_check_begin(&check, view, kv_machine_state(rig->machine));
    while ((status = kv_check_step(&check, 1 << 20, &err)) == DKV_PENDING)
        continue;
    store->ops->snapshot_close(view);
    if (status != DKV_OK)
        fail_msg("%s", err.text);
    if (rig->began_empty)
        assert_int_equal(check.sum.record_bytes, check.expected.record_bytes);
}

struct blob *encode_txn(const struct kv_txn *txn)
{
    struct blob *command = NULL;

    assert_int_equal(kv_txn_encode(txn, &command), DKV_OK);
    return command;
}
