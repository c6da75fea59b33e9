/* The old records of a large delete reach the history, whether or not their places were guessed. */
#include "kv/changes_draft.h"
#include "txn_rig.h"

enum { DRAFT_KEYS = 64, DRAFT_VALUE_BYTES = 100000 };

/* Each has its own length and bytes, and some are empty. */
static struct dkv_slice value_for(unsigned k)
{
    static uint8_t bytes[DRAFT_VALUE_BYTES];

    return (struct dkv_slice){memset(bytes, (int)k, sizeof(bytes)),
                              k % 9 == 0 ? 0 : sizeof(bytes) - k};
}

static void put_distinct_values(struct rig *rig)
{
    rig_add(rig, encode_txn(TXN(grant(1))));
    for (unsigned k = 0; k < DRAFT_KEYS; k++) {
        const char key[] = {'k', (char)('0' + k), '\0'};
        struct kv_txn_op op = put(key, "", k % 2);

        op.value = value_for(k);
        rig_add(rig, encode_txn(TXN(op)));
    }
    assert_int_equal(rig_apply(rig), DKV_OK);
    while (rig->blob_count > 0)
        blob_unref(rig->blobs[--rig->blob_count]);
}

static void assert_history_has_distinct_values(struct rig *rig)
{
    struct kv_change change;
    uint64_t seen = 0;

    for (size_t i = 0; i < rig->blob_count; i++) {
        for (size_t at = 0; kv_changes_next(rig->blobs[i], &at, &change);) {
            unsigned k;

            if (change.key.len != 2)
                continue;
            k = ((const uint8_t *)change.key.data)[1] - (unsigned)'0';
            assert_int_equal(change.old_record.lease, k % 2);
            assert_int_equal(kv_key_compare(change.old_record.value, value_for(k)), 0);
            seen |= (uint64_t)1 << k;
        }
    }
    assert_int_equal(seen, UINT64_MAX);
    rig_check(rig);
}

static void test_a_large_delete_keeps_its_old_records_among_other_changes(void **state)
{
    const struct kv_txn_op all = delete_prefix("k", 0);
    const struct kv_txn *batches[][2] = {
        {TXN(put("a", "1", 0)), TXN(all)},
        {TXN(put("a", "2", 0), all, put("z", "1", 0)), TXN(all)},
        /* These move the records away from the places that were guessed. */
        {TXN(all, put("a", "3", 0)), TXN(all)},
        {TXN(put("z", "2", 0), all), TXN(all)},
        {TXN(all, put("kb", "again", 0)), TXN(put("a", "4", 0))},
        /* The first is refused, and leaves its records to the second. */
        {TXN(all, revoke_op(2)), TXN(all)},
        {TXN(all, revoke_op(2)), TXN(put("a", "5", 0), all)},
    };
    struct rig *rig = *state;

    for (size_t i = 0; i < COUNT_OF(batches); i++) {
        put_distinct_values(rig);
        rig->store->late = i % 2 == 1;
        rig_add(rig, encode_txn(batches[i][0]));
        (void)rig_run(rig, encode_txn(batches[i][1]));
        assert_history_has_distinct_values(rig);
    }
}

static void test_writes_into_the_range_do_not_double_the_memory_of_a_delete(void **state)
{
    struct rig *rig = *state;

    for (int late = 0; late < 2; late++) {
        put_distinct_values(rig);
        rig->store->late = late;
        rig_add(rig, encode_txn(TXN(put("ka", "changed", 0), put("kbb", "created", 0))));
        rig_add(rig, encode_txn(TXN(delete_prefix("k", 0))));
        (void)rig_run(rig, encode_txn(TXN(put("kd", "read ahead", 0))));
        assert_int_equal(rig->copied_drafts, 0);
        rig_check(rig);
    }
}

static void test_records_may_outgrow_the_draft(void **state)
{
    struct kv_draft draft = {0};

    (void)state;
    kv_draft_open(&draft, 0, 150, 0);
    assert_true(kv_draft_add(&draft, text("k"), &(struct dkv_slice){zeros, MIB}));
    assert_false(kv_draft_add(&draft, text("l"), &(struct dkv_slice){zeros, MIB}));
    kv_draft_close(&draft);
}

static void test_a_draft_takes_only_changes_that_fit(void **state)
{
    const struct kv_record small = {.value = text("v")}, large = {.value = {zeros, MIB}};
    struct kv_change changes[KV_CHANGE_BYTES_MAX / MIB + 2] = {{.key = text("k"), .has_old = true}};
    uint8_t bytes[KV_RECORD_HEADER_BYTES + 1];
    struct dkv_slice stored = kv_record_encode(bytes, &small);
    struct kv_changes_encoder encoder;
    struct kv_draft draft = {0};

    (void)state;
    kv_draft_open(&draft, 0, MIB, 0);
    assert_true(kv_draft_add(&draft, text("k"), &stored));
    assert_int_equal(kv_record_decode(stored, &changes[0].old_record), DKV_OK);
    assert_false(kv_draft_add(&draft, text("l"), &(struct dkv_slice){zeros, draft.blob->len}));
    for (size_t i = 1; i < COUNT_OF(changes); i++)
        changes[i] = (struct kv_change){.key = text("l"), .has_new = true, .new_record = large};
    assert_false(kv_draft_begin(&draft, &encoder, changes, COUNT_OF(changes)));
    assert_true(kv_draft_begin(&draft, &encoder, changes, 1));
    assert_true(kv_changes_encode(&encoder, changes, &(struct budget){0}));
    assert_int_equal(encoder.blob->len, encoder.len);
    blob_unref(encoder.blob);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_records_may_outgrow_the_draft),
        WITH(test_a_large_delete_keeps_its_old_records_among_other_changes),
        WITH(test_writes_into_the_range_do_not_double_the_memory_of_a_delete),
        WITH(test_a_draft_takes_only_changes_that_fit),
    };

    return cmocka_run_group_tests_name("kv/draft", tests, NULL, NULL);
}
