/* The keys that the state machine gives to appends. */
#include <stdio.h>
#include <stdlib.h>

#include "base/rng.h"
#include "kv/append.h"
#include "txn_rig.h"

enum { KEY_SIZE = 64, STEPS = 1000, SEED = 1 };

static struct kv_txn_op append(const char *prefix)
{
    return (struct kv_txn_op){
        .kind = KV_TXN_APPEND, .range = {KV_RANGE_PREFIX, text(prefix), {0}}, .value = text("new")};
}

static char *key_of(char to[KEY_SIZE], const char *prefix, uint64_t sequence, uint32_t position)
{
    to[kv_append_key((uint8_t *)to, text(prefix), sequence, position).len] = '\0';
    return to;
}

static void assert_created(const struct rig *rig, const char *prefix,
                           const struct kv_result *result, uint32_t position)
{
    struct kv_record record;
    char key[KEY_SIZE];

    key_of(key, prefix, kv_result_sequence(result), position);
    assert_true(rig_find(rig, text(key), &record));
    assert_int_equal(record.create_revision, result->revision);
    assert_int_equal(record.changes, 1);
}

static uint64_t append_to(struct rig *rig, const char *prefix)
{
    struct kv_result result = rig_run(rig, encode_txn(TXN(append(prefix))));

    assert_int_equal(kv_result_outcome(&result), KV_OUTCOME_SUCCEEDED);
    assert_created(rig, prefix, &result, 0);
    return kv_result_sequence(&result);
}

static void test_a_key_has_the_revision_and_the_position(void **state)
{
    struct rig *rig = *state;
    struct kv_result result =
        rig_run(rig, encode_txn(TXN(append("a/"), append("b/"), append("a/"))));
    struct kv_record record;

    assert_int_equal(kv_result_sequence(&result), 1);
    assert_true(rig_find(rig, text("a/z-0000000000000001-0000"), &record));
    assert_true(rig_find(rig, text("b/z-0000000000000001-0001"), &record));
    assert_true(rig_find(rig, text("a/z-0000000000000001-0002"), &record));
    assert_true(state_of(rig)->needs_version_9);
}

static void test_the_order_after_imported_keys_outlasts_a_delete_and_a_restart(void **state)
{
    struct rig *rig = *state;
    char key[KEY_SIZE];

    assert_int_equal(append_to(rig, "a/"), 1);
    for (uint64_t sequence = 1000; sequence <= 100000; sequence += 1000)
        rig_add(rig, plain_put(text(key_of(key, "a/", sequence, 7)), text("imported")));
    assert_int_equal(rig_apply(rig), DKV_OK);
    assert_int_equal(append_to(rig, "a/"), 100001);
    (void)rig_run(rig, encode_txn(TXN(delete_prefix("a/", 0))));
    assert_int_equal(rig_reopen(rig), DKV_OK);
    assert_int_equal(append_to(rig, "a/"), 100003);
    assert_true(append_to(rig, "b/") < 1000);
    rig_check(rig);
}

static void test_appends_to_known_prefixes_read_nothing(void **state)
{
    struct rig *rig = *state;
    unsigned gets = 0;

    for (int round = 0; round < 2; round++) {
        gets = rig->store->gets;
        for (int i = 0; i < 100; i++) {
            char prefix[KEY_SIZE];

            (void)snprintf(prefix, sizeof(prefix), "z-1/%d/", i);
            (void)append_to(rig, prefix);
        }
    }
    assert_int_equal(rig->store->gets, gets);
    rig_check(rig);
}

static void test_a_key_that_is_ahead_in_many_prefixes_is_passed_in_each(void **state)
{
    static const char key[] = "az-1z-1z-1z-1z-1z-1z-1z-1z-1z-1z-1z-1";
    struct rig *rig = *state;

    for (int len = 1; len < (int)strlen(key); len += 3) {
        char prefix[KEY_SIZE], appended[KEY_SIZE];

        (void)snprintf(prefix, sizeof(prefix), "%.*s", len, key);
        (void)append_to(rig, prefix);
        (void)rig_run(rig, plain_put(text(key), text("x")));
        assert_true(strcmp(key_of(appended, prefix, append_to(rig, prefix), 0), key) > 0);
        (void)rig_run(rig, encode_txn(TXN(delete_prefix("a", 0))));
    }
}

static void test_a_mark_goes_once_the_revision_has_passed_it(void **state)
{
    struct rig *rig = *state;
    const struct dkv_slice mark = {KV_MARK_PREFIX "a/", 4};
    struct kv_record record;

    (void)rig_run(rig, plain_put(text("a/z-0000000000000002-0000"), text("imported")));
    assert_int_equal(append_to(rig, "a/"), 3);
    assert_true(rig_find(rig, mark, &record));
    (void)rig_run(rig, plain_put(text("other"), text("x")));
    assert_int_equal(append_to(rig, "a/"), 4);
    assert_false(rig_find(rig, mark, &record));
    rig_check(rig);
}

static void test_a_put_of_the_same_transaction_is_not_overwritten(void **state)
{
    struct rig *rig = *state;
    struct kv_result result =
        rig_run(rig, encode_txn(TXN(put("a/z-0000000000000001-0000", "mine", 0), append("a/"))));

    assert_int_equal(kv_result_sequence(&result), 2);
    assert_created(rig, "a/", &result, 0);
}

static void test_a_prefix_without_a_later_key_refuses_only_its_own_appends(void **state)
{
    struct rig *rig = *state;

    (void)rig_run(rig, plain_put(text("a/z-9x"), text("x")));
    assert_outcome(rig, encode_txn(TXN(put("k", "x", 0), append("a/"))), KV_OUTCOME_NO_SEQUENCE, 0);
    assert_int_equal(append_to(rig, "b/"), 3);
    assert_outcome(rig, encode_txn(TXN(delete_prefix("a/", 0))), KV_OUTCOME_SUCCEEDED, 1);
    assert_int_equal(append_to(rig, "a/"), 5);
    assert_int_equal(state_of(rig)->keys, 2);
}

static void test_a_receipt_keeps_the_number_beside_a_sum(void **state)
{
    const struct kv_txn_op add = {
        .kind = KV_TXN_ADD, .range.key = text("n"), .addition = kv_addition_unbounded(-4)};
    struct kv_txn *txn = TXN(add, append("a/"));
    struct rig *rig = *state;
    struct kv_result again;

    txn->flags = KV_TXN_RECEIPT;
    txn->receipt_ttl_ms = 1000;
    (void)rig_run(rig, plain_put(text("a/z-0000000000000050-0000"), text("imported")));
    (void)rig_run(rig, encode_txn(txn));
    assert_int_equal(rig_reopen(rig), DKV_OK);
    again = rig_run(rig, encode_txn(txn));
    assert_true(kv_result_is_replayed(&again));
    assert_int_equal(again.number, -4);
    assert_int_equal(kv_result_sequence(&again), 51);
    assert_created(rig, "a/", &again, 0);
}

/* Some of these keys end early, or go on with a byte below or above the digits. */
static struct blob *random_command(struct rng *rng, const char *prefix, uint64_t last)
{
    char key[KEY_SIZE];
    size_t cut = strlen(key_of(key, prefix, last + rng_below(rng, 5), 0)) - rng_below(rng, 9);

    switch (rng_below(rng, 8)) {
    case 0:
        return encode_txn(TXN(delete_prefix(prefix, 0)));
    case 1:
        (void)snprintf(key + cut, sizeof(key) - cut, "%.*s", 1, &"-x"[rng_below(rng, 3)]);
        return plain_put(text(key), text("put"));
    default:
        return encode_txn(TXN(append(prefix)));
    }
}

/* One machine forgets its tails all the time, and has a storage without order. */
static void test_what_a_machine_remembers_changes_no_key(void **state)
{
    struct rig *rig = *state, *other = rig_new();
    uint64_t last[20] = {0};
    struct rng rng;

    rng_init(&rng, SEED);
    rig_make_unordered(other);
    for (int step = 0; step < STEPS; step++) {
        size_t which = rng_below(&rng, step % 2 == 0 ? 2 : COUNT_OF(last));
        const char prefix[] = {(char)('a' + which), '/', '\0'};
        struct rng same = rng;
        struct kv_result result = rig_run(rig, random_command(&rng, prefix, last[which]));
        uint64_t keys = state_of(other)->keys;

        assert_int_equal(rig_reopen(other), DKV_OK);
        (void)rig_run(other, random_command(&same, prefix, last[which]));
        assert_true(kv_digest_equal(state_of(rig)->digest, state_of(other)->digest));
        if (kv_result_outcome(&result) != KV_OUTCOME_SUCCEEDED || state_of(rig)->keys <= keys)
            continue;
        assert_true(kv_result_sequence(&result) > last[which]);
        assert_created(rig, prefix, &result, 0);
        last[which] = kv_result_sequence(&result);
    }
    rig_check(rig);
    rig_free(other);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_a_key_has_the_revision_and_the_position),
        WITH(test_the_order_after_imported_keys_outlasts_a_delete_and_a_restart),
        WITH(test_appends_to_known_prefixes_read_nothing),
        WITH(test_a_key_that_is_ahead_in_many_prefixes_is_passed_in_each),
        WITH(test_a_mark_goes_once_the_revision_has_passed_it),
        WITH(test_a_put_of_the_same_transaction_is_not_overwritten),
        WITH(test_a_prefix_without_a_later_key_refuses_only_its_own_appends),
        WITH(test_a_receipt_keeps_the_number_beside_a_sum),
        WITH(test_what_a_machine_remembers_changes_no_key),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
