/* Adds, and conditions on numbers, in the state machine. */
#include <stdlib.h>

#include "txn_rig.h"

static struct kv_txn_op add(const char *key, int64_t by, int64_t min, int64_t max)
{
    return (struct kv_txn_op){
        .kind = KV_TXN_ADD, .range = {.key = text(key)}, .addition = {by, min, max}};
}

static struct kv_txn_op add_freely(const char *key, int64_t by)
{
    return add(key, by, INT64_MIN, INT64_MAX);
}

static struct kv_condition below(const char *key, int64_t number)
{
    return (struct kv_condition){.range = {.key = text(key)},
                                 .target = KV_TARGET_NUMBER,
                                 .relation = KV_LESS,
                                 .number = (uint64_t)number};
}

static struct kv_record assert_value(const struct rig *rig, const char *key, const char *value)
{
    struct kv_record record;

    assert_true(rig_find(rig, text(key), &record));
    assert_int_equal(kv_key_compare(record.value, text(value)), 0);
    return record;
}

static void test_a_number_has_one_spelling(void **state)
{
    static const char *const good[] = {"0", "7", "-7", "9223372036854775807",
                                       "-9223372036854775808"};
    static const char *const bad[] = {"",
                                      "\n",
                                      "-",
                                      "-\n",
                                      "-0",
                                      "00",
                                      "007",
                                      "-07",
                                      "+5",
                                      " 1",
                                      "1 ",
                                      "1\n\n",
                                      "1\r\n",
                                      "1.0",
                                      "1/",
                                      "1:",
                                      "9223372036854775808",
                                      "-9223372036854775809",
                                      "92233720368547758070"};
    char room[KV_NUMBER_TEXT_SIZE];
    int64_t number;

    (void)state;
    for (size_t i = 0; i < COUNT_OF(good); i++) {
        assert_true(kv_number_parse(text(good[i]), &number));
        assert_int_equal(kv_key_compare(kv_number_format(room, number), text(good[i])), 0);
    }
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_false(kv_number_parse(text(bad[i]), &number));
    assert_true(kv_number_parse(text("0\n"), &number) && number == 0);
    assert_false(
        kv_number_of_record(&(struct kv_record){.value = text("1"), .plain_len = 9}, &number));
}

/* Takes the command. */
static void assert_bytes_need_version_8(struct blob *command, const char *bytes, size_t len)
{
    struct kv_command_traits traits;

    assert_int_equal(command->len, len);
    assert_memory_equal(command->bytes, bytes, len);
    for (size_t cut = 0; cut <= len; cut++)
        assert_int_equal(kv_command_inspect(bytes, cut, &traits) == DKV_OK, cut == len);
    command->bytes[0] = KV_COMMAND_VERSION_7;
    assert_int_equal(kv_command_inspect(command->bytes, len, &traits), DKV_EINVAL);
    blob_unref(command);
}

static void test_the_bytes_stay_as_they_are(void **state)
{
    static const char of_add[] = "\10\3\0\0\0\1\0"
                                 "\10\0\0\1\0n\0\0\0\0\0\0\0\0"
                                 "\377\377\377\377\377\377\377\377\2\0\0\0\0\0\0\0\3\0\0\0\0\0\0\0";
    static const char of_condition[] = "\10\3\0\0\1\0\0"
                                       "\6\2\0\1\0n\376\377\377\377\377\377\377\377";
    const struct kv_condition condition = below("n", -2);
    struct kv_txn_op on_prefix = add_freely("n", 1);
    struct kv_command_traits traits;
    struct blob *blob;

    (void)state;
    assert_bytes_need_version_8(encode_txn(TXN(add("n", -1, 2, 3))), of_add, sizeof(of_add) - 1);
    assert_bytes_need_version_8(
        encode_txn(&(struct kv_txn){.block = {.conditions = &condition, .condition_count = 1}}),
        of_condition, sizeof(of_condition) - 1);
    assert_int_equal(kv_command_inspect(of_add, sizeof(of_add) - 1, &traits), DKV_OK);
    assert_true(traits.adds_data && traits.key_max == 1 && traits.value_max == KV_NUMBER_BYTES_MAX);
    on_prefix.range.kind = KV_RANGE_PREFIX;
    assert_int_equal(kv_txn_encode(TXN(on_prefix), &blob), DKV_EINVAL);
}

static void test_the_first_add_marks_the_state_even_if_it_is_refused(void **state)
{
    struct rig *rig = *state;

    assert_outcome(rig, encode_txn(TXN(put("n", "1", 0))), KV_OUTCOME_SUCCEEDED, 0);
    assert_int_equal(rig_reopen(rig), DKV_OK);
    assert_false(state_of(rig)->needs_version_8);
    assert_outcome(rig, encode_txn(TXN(add("n", 1, 0, 1))), KV_OUTCOME_OUT_OF_BOUNDS, 0);
    assert_int_equal(rig_reopen(rig), DKV_OK);
    assert_true(state_of(rig)->needs_version_8);
}

static void test_adds_of_one_batch_build_on_each_other(void **state)
{
    struct rig *rig = *state;

    rig->store->late = true;
    for (int i = 0; i < 100; i++)
        rig_add(rig, encode_txn(TXN(add_freely("other", -3), add("n", 1, 0, 90))));
    assert_int_equal(rig_apply(rig), DKV_OK);
    for (int i = 0; i < 100; i++) {
        assert_int_equal(kv_result_has_number(&rig->results[i]), i < 90);
        assert_int_equal(rig->results[i].number, i < 90 ? i + 1 : 0);
    }
    assert_int_equal(assert_value(rig, "n", "90").changes, 90);
    (void)assert_value(rig, "other", "-270");
    rig_check(rig);
}

static void test_only_a_new_key_gets_the_lease(void **state)
{
    struct rig *rig = *state;
    struct kv_txn_op op = add_freely("n", 9);

    for (op.lease = 1; op.lease <= 2; op.lease++)
        assert_outcome(rig, encode_txn(TXN(kv_grant_for_key(op.lease, 10), op)),
                       KV_OUTCOME_SUCCEEDED, 0);
    assert_int_equal(assert_value(rig, "n", "18").lease, 1);
    assert_int_equal(state_of(rig)->leases, 1);
    assert_outcome(rig, encode_txn(TXN(revoke_op(1), op)), KV_OUTCOME_NO_LEASE, 0);
    assert_outcome(rig, encode_txn(TXN(revoke_op(1), add_freely("n", 1))), KV_OUTCOME_SUCCEEDED, 0);
    assert_int_equal(assert_value(rig, "n", "1").lease, 0);
    rig_check(rig);
}

static struct kv_result run_once(struct rig *rig, size_t name, struct kv_txn_op op)
{
    struct kv_txn *txn = TXN(put("before", "", 0), op);

    txn->flags = KV_TXN_RECEIPT;
    txn->receipt_name[0] = (uint8_t)name;
    txn->receipt_ttl_ms = 1000;
    return rig_run(rig, encode_txn(txn));
}

static void test_a_receipt_keeps_the_sum_and_the_refusals(void **state)
{
    static const char *const values[] = {"-4000000000000", "1", "x"};
    static const uint32_t outcomes[] = {KV_OUTCOME_SUCCEEDED | KV_RESULT_HAS_NUMBER,
                                        KV_OUTCOME_OUT_OF_BOUNDS | 1 << KV_RESULT_MEMBER_SHIFT,
                                        KV_OUTCOME_NOT_A_NUMBER | 1 << KV_RESULT_MEMBER_SHIFT};
    struct rig *rig = *state;

    for (size_t i = 0; i < COUNT_OF(values); i++) {
        struct kv_result first, again;

        (void)rig_run(rig, plain_put(text("n"), text(values[i])));
        first = run_once(rig, i, add("n", 1, INT64_MIN, 1));
        assert_int_equal(first.outcome, outcomes[i]);
        (void)rig_run(rig, plain_put(text("n"), text("0")));
        assert_int_equal(rig_reopen(rig), DKV_OK);
        again = run_once(rig, i, add("n", 1, INT64_MIN, 1));
        assert_int_equal(again.outcome, first.outcome | KV_RESULT_REPLAYED);
        assert_int_equal(again.revision, first.revision);
        assert_int_equal(again.number, i == 0 ? -3999999999999 : 0);
        (void)assert_value(rig, "n", "0");
    }
}

static void test_a_condition_compares_signed_numbers(void **state)
{
    static const struct {
        const char *key;
        int64_t operand;
        unsigned outcome;
    } cases[] = {{"ten", 9, KV_OUTCOME_ELSE},    {"ten", 100, KV_OUTCOME_SUCCEEDED},
                 {"ten", -1, KV_OUTCOME_ELSE},   {"debt", 0, KV_OUTCOME_SUCCEEDED},
                 {"debt", -6, KV_OUTCOME_ELSE},  {"absent", 1, KV_OUTCOME_SUCCEEDED},
                 {"absent", 0, KV_OUTCOME_ELSE}, {"text", 1, KV_OUTCOME_NOT_A_NUMBER}};
    struct rig *rig = *state;

    (void)rig_run(rig,
                  encode_txn(TXN(put("ten", "10\n", 0), put("debt", "-5", 0), put("text", "", 0))));
    for (size_t i = 0; i < COUNT_OF(cases); i++) {
        const struct kv_condition condition = below(cases[i].key, cases[i].operand);

        assert_outcome(
            rig,
            encode_txn(&(struct kv_txn){.block = {.conditions = &condition, .condition_count = 1}}),
            cases[i].outcome, 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_number_has_one_spelling),
        cmocka_unit_test(test_the_bytes_stay_as_they_are),
        WITH(test_the_first_add_marks_the_state_even_if_it_is_refused),
        WITH(test_adds_of_one_batch_build_on_each_other),
        WITH(test_only_a_new_key_gets_the_lease),
        WITH(test_a_receipt_keeps_the_sum_and_the_refusals),
        WITH(test_a_condition_compares_signed_numbers),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
