/* The machine yields within large entries and loads. */
#include "txn_rig.h"

/* Each byte of an old record is copied twice: from the storage, and into the history window. */
static void test_large_deletes_yield(void **state)
{
    enum { KEYS = 64, SIZE = MIB / 4 };
    const struct kv_txn_op ops[] = {delete_prefix("k", 0), revoke_op(1)};
    struct rig *rig = *state;

    assert_outcome(rig, encode_txn(TXN(grant(1))), KV_OUTCOME_SUCCEEDED, 0);
    for (size_t i = 0; i < COUNT_OF(ops); i++) {
        add_keys(rig, 0, KEYS, SIZE, 1);
        assert_int_equal(rig_apply(rig), DKV_OK);
        assert_outcome(rig, encode_txn(TXN(ops[i])), KV_OUTCOME_SUCCEEDED, KEYS);
        assert_true(rig->steps >= 2 * KEYS * SIZE / BUDGET_STEP);
        rig_check(rig);
    }
}

static void test_an_expiry_goes_on_where_it_has_yielded(void **state)
{
    enum { KEYS = 24 };
    const struct kv_timer timers[] = {kv_timer_of_lease(1), kv_timer_of_lease(2)};
    struct rig *rig = *state;

    rig_add(rig, encode_txn(TXN(grant(1), grant(2))));
    add_keys(rig, 0, KEYS, MIB / 4, 1);
    add_keys(rig, KEYS, KEYS, MIB / 4, 2);
    rig_add(rig, kv_tick_encode(grant(1).ttl_ms + 1));
    assert_int_equal(rig_apply(rig), DKV_OK);
    assert_outcome(rig, kv_expire_encode(timers, COUNT_OF(timers)), KV_OUTCOME_SUCCEEDED, 0);
    assert_int_equal(state_of(rig)->keys + state_of(rig)->leases, 0);
    rig_check(rig);
}

static void test_empty_ranges_yield(void **state)
{
    struct kv_txn_op ops[KV_TXN_LIST_MAX];
    const struct kv_txn txn = {.block = {.then_ops = ops, .then_count = COUNT_OF(ops)}};
    struct rig *rig = *state;

    for (size_t i = 0; i < COUNT_OF(ops); i++)
        ops[i] = delete_prefix("k", 0);
    assert_outcome(rig, encode_txn(&txn), KV_OUTCOME_SUCCEEDED, 0);
    assert_true(rig->steps >= COUNT_OF(ops) / 16);
}

static void test_a_stop_at_any_yield_leaves_no_part_of_an_entry(void **state)
{
    enum { KEYS = 8 };
    struct rig *rig = *state;
    size_t blobs, stops = 0;

    add_keys(rig, 0, KEYS, MIB, 0);
    assert_int_equal(rig_apply(rig), DKV_OK);
    rig_add(rig, encode_txn(TXN(delete_prefix("k", 0))));
    for (blobs = rig->blob_count; rig->blob_count == blobs; stops++) {
        assert_int_equal(kv_machine_apply(rig->machine, &rig->batch), DKV_PENDING);
        for (size_t i = 0; i < stops && rig->blob_count == blobs; i++)
            kv_machine_resume(rig->machine);
        assert_int_equal(rig_reopen(rig), DKV_OK);
        assert_int_equal(state_of(rig)->keys, state_of(rig)->index == rig->last_index ? 0 : KEYS);
        rig_check(rig);
    }
    assert_true(stops >= KEYS);
}

static void on_loaded(struct kv_load *load, int status)
{
    (void)load;
    assert_int_equal(status, DKV_OK);
}

static void test_a_load_yields(void **state)
{
    enum { KEYS = 8192 };
    struct kv_load load = {.done = on_loaded};
    struct rig *rig = *state;
    size_t yields = 0;

    rig_add(rig, encode_txn(TXN(grant(1))));
    add_keys(rig, 0, KEYS, 0, 1);
    assert_int_equal(rig_apply(rig), DKV_OK);
    rig->began_empty = false; /* A load counts the bytes from zero again. */
    assert_int_equal(kv_machine_load(rig->machine, &load), DKV_PENDING);
    for (; rig->has_yielded; yields++) {
        rig->has_yielded = false;
        kv_machine_resume(rig->machine);
    }
    assert_true(yields >= 3);
    assert_outcome(rig, encode_txn(TXN(revoke_op(1))), KV_OUTCOME_SUCCEEDED, KEYS);
    rig_check(rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_large_deletes_yield), WITH(test_an_expiry_goes_on_where_it_has_yielded),
        WITH(test_empty_ranges_yield),  WITH(test_a_stop_at_any_yield_leaves_no_part_of_an_entry),
        WITH(test_a_load_yields),
    };

    return cmocka_run_group_tests_name("kv/yield", tests, NULL, NULL);
}
