/* How the state machine protects locks of both kinds. */
#include "kv/versions.h"
#include "txn_rig.h"

enum { HOLDER = 0xa1, OTHER = 0xb2 };

static void use_version(struct rig *rig, unsigned version)
{
    struct blob *tick = kv_tick_encode(0);

    kv_command_require_version(tick, version);
    (void)rig_run(rig, tick);
}

static void protect(struct rig *rig)
{
    use_version(rig, KV_SINCE_PROTECTED_LOCKS);
}

/* Locks get their mark from version 5 on. */
static void grant_both(struct rig *rig)
{
    use_version(rig, KV_SINCE_TIMES);
    assert_outcome(rig, encode_txn(TXN(grant(HOLDER), grant(OTHER))), KV_OUTCOME_SUCCEEDED, 0);
}

static void take(struct rig *rig, const char *name, unsigned outcome)
{
    const struct kv_condition is_free = kv_condition_lock_is_free(text(name));
    const struct kv_txn_op op = put(name, "held", HOLDER);
    const struct kv_txn txn = {
        .block = {.conditions = &is_free, .condition_count = 1, .then_ops = &op, .then_count = 1}};
    struct kv_result result = rig_run(rig, encode_txn(&txn));

    assert_int_equal(kv_result_outcome(&result), outcome);
}

static void run_op(struct rig *rig, struct kv_txn_op op, unsigned outcome)
{
    struct kv_result result = rig_run(rig, encode_txn(TXN(op)));

    assert_int_equal(kv_result_outcome(&result), outcome);
}

static void assert_deletes(struct rig *rig, struct kv_txn_op op, uint32_t txn_flags,
                           uint32_t deleted, uint64_t left)
{
    const struct kv_txn txn = {.flags = txn_flags, .block = {.then_ops = &op, .then_count = 1}};
    struct kv_result result = rig_run(rig, encode_txn(&txn));

    assert_int_equal(kv_result_deleted(&result), deleted);
    assert_int_equal(kv_result_locks_left(&result), left);
}

static void test_entries_before_version_9_end_locks_as_they_did(void **state)
{
    struct rig *rig = *state;
    struct kv_record record;

    grant_both(rig);
    take(rig, "a", KV_OUTCOME_SUCCEEDED);
    run_op(rig, put("a/b2", "", OTHER), KV_OUTCOME_SUCCEEDED);
    run_op(rig, put("b/b2", "", OTHER), KV_OUTCOME_SUCCEEDED);
    take(rig, "b", KV_OUTCOME_SUCCEEDED);
    assert_outcome(rig, plain_put(text("a"), text("x")), KV_OUTCOME_REPLACED, 0);
    assert_deletes(rig, delete_prefix("b", 0), 0, 2, 0);
    take(rig, "c", KV_OUTCOME_SUCCEEDED);
    run_op(rig, put("c", "", OTHER), KV_OUTCOME_SUCCEEDED);
    assert_true(rig_find(rig, text("c"), &record) && !record.is_lock);
}

static void test_a_put_keeps_a_lock_on_its_lease(void **state)
{
    const struct kv_txn_op by_name = {.kind = KV_TXN_DELETE, .range = {.key = text("a")}};
    struct rig *rig = *state;
    struct kv_record record;
    struct kv_result result;

    grant_both(rig);
    take(rig, "a", KV_OUTCOME_SUCCEEDED);
    protect(rig);
    assert_outcome(rig, plain_put(text("a"), text("x")), KV_OUTCOME_LOCKED, 0);
    run_op(rig, put("a", "x", OTHER), KV_OUTCOME_LOCKED);
    result =
        rig_run(rig, encode_txn(TXN(put("b", "x", 0), put("a", "x", HOLDER), put("a", "x", 0))));
    assert_int_equal(kv_result_outcome(&result), KV_OUTCOME_LOCKED);
    assert_int_equal(kv_result_member(&result), 2);
    assert_false(rig_find(rig, text("b"), &record));
    run_op(rig, put("a", "x", HOLDER), KV_OUTCOME_SUCCEEDED);
    assert_true(rig_find(rig, text("a"), &record) && record.is_lock);
    assert_outcome(rig, encode_txn(TXN(by_name, put("a", "x", 0))), KV_OUTCOME_SUCCEEDED, 0);
}

static void test_candidates_are_protected_only_on_request(void **state)
{
    struct kv_command command = {.op = KV_OP_PUT, .key = text("a/a1"), .keeps_candidates = true};
    struct rig *rig = *state;

    protect(rig);
    grant_both(rig);
    (void)rig_run(rig, encode_txn(TXN(put("a/a1", "", HOLDER), put("a/b2", "", OTHER),
                                      put("a/c", "", OTHER))));
    assert_outcome(rig, kv_command_encode(&command), KV_OUTCOME_LOCKED, 0);
    assert_deletes(rig, delete_prefix("a", 0), KV_TXN_KEEPS_CANDIDATES, 1, 2);
    command.keeps_candidates = false;
    assert_outcome(rig, kv_command_encode(&command), KV_OUTCOME_REPLACED, 0);
    assert_deletes(rig, delete_prefix("a", 0), 0, 2, 0);
}

/* A later step or delete must not skip the lock as one of the keys that are known to be gone. */
static void test_each_step_of_a_delete_passes_the_locks(void **state)
{
    struct rig *rig = *state;

    protect(rig);
    grant_both(rig);
    take(rig, "k00001x", KV_OUTCOME_SUCCEEDED);
    add_keys(rig, 0, KV_CHANGE_KEYS_MAX + 5, 1, 0);
    assert_deletes(rig, delete_prefix("k", KV_DELETE_STEP), 0, KV_CHANGE_KEYS_MAX, 1);
    assert_deletes(rig, delete_prefix("k", KV_DELETE_STEP), 0, 5, 1);
    assert_deletes(rig, delete_prefix("k", KV_DELETE_ENDS_LOCKS), 0, 1, 0);
    rig_check(rig);
}

static void test_a_name_has_one_kind_of_lock_also_after_a_restart(void **state)
{
    struct rig *rig = *state;

    protect(rig);
    grant_both(rig);
    take(rig, "a", KV_OUTCOME_SUCCEEDED);
    (void)rig_run(rig, encode_txn(TXN(put("b/a1", "", HOLDER), put("b/b2", "", OTHER))));
    assert_int_equal(rig_reopen(rig), DKV_OK);
    run_op(rig, put("a/b2", "", OTHER), KV_OUTCOME_NAME_TAKEN);
    run_op(rig, put("a/b2", "", HOLDER), KV_OUTCOME_SUCCEEDED);
    run_op(rig, put("a/b2", "", OTHER), KV_OUTCOME_NAME_TAKEN);
    run_op(rig, put("a/c/b2", "", OTHER), KV_OUTCOME_SUCCEEDED);
    run_op(rig, put("/b2", "", OTHER), KV_OUTCOME_SUCCEEDED);
    take(rig, "b", KV_OUTCOME_NAME_TAKEN);
    run_op(rig, revoke_op(OTHER), KV_OUTCOME_SUCCEEDED);
    take(rig, "b", KV_OUTCOME_NAME_TAKEN);
    run_op(rig, put("b/a1", "", 0), KV_OUTCOME_SUCCEEDED);
    take(rig, "b", KV_OUTCOME_SUCCEEDED);
}

static void test_a_candidate_ends_with_its_signed_lease(void **state)
{
    static const char *const others[] = {"", "a1", "xa1", "n/0a1", "n/A1", "n/-a1", "n/1"};
    struct dkv_slice key = text("n/-8000000000000000");

    (void)state;
    assert_true(kv_lock_strip_lease(&key, UINT64_C(1) << 63));
    assert_int_equal(key.len, 1);
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        key = text(others[i]);
        assert_false(kv_lock_strip_lease(&key, HOLDER));
        assert_int_equal(key.len, strlen(others[i]));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_entries_before_version_9_end_locks_as_they_did),
        WITH(test_a_put_keeps_a_lock_on_its_lease),
        WITH(test_candidates_are_protected_only_on_request),
        WITH(test_each_step_of_a_delete_passes_the_locks),
        WITH(test_a_name_has_one_kind_of_lock_also_after_a_restart),
        cmocka_unit_test(test_a_candidate_ends_with_its_signed_lease),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
