/* DOWNTIME: its format, the TTL clock, and the readings of the members' clocks. */
#include "kv/log_time.h"
#include "txn_rig.h"

#define TIME_MS UINT64_C(1800000000000)

static const struct kv_readings READINGS = {
    .count = 3, .of = {{1, TIME_MS + 900}, {2, TIME_MS - 5000}, {3, TIME_MS}}};

static void test_only_whole_commands_of_version_9_are_read(void **state)
{
    static const uint8_t bytes[20] = {9, 15, 7, [10] = 5, [14] = 1, [19] = 2};
    const struct kv_readings one = {.count = 1, .of = {{5, (UINT64_C(2) << 40) + 1}}};
    struct blob *blob = kv_downtime_encode(7, &one);
    struct kv_command_traits traits;

    (void)state;
    assert_int_equal(blob->len, sizeof(bytes));
    assert_memory_equal(blob->bytes, bytes, sizeof(bytes));
    assert_int_equal(kv_command_inspect(bytes, sizeof(bytes), &traits), DKV_OK);
    assert_true(traits.is_leader_only);
    for (size_t len = 0; len < sizeof(bytes); len++)
        assert_int_equal(kv_command_inspect(bytes, len, &traits), len == 10 ? DKV_OK : DKV_EINVAL);
    put_u64(blob->bytes + KV_PAYLOAD_OFFSET, KV_DOWNTIME_MS_MAX + 1);
    assert_int_equal(kv_command_inspect(blob->bytes, blob->len, &traits), DKV_EINVAL);
    put_u64(blob->bytes + KV_PAYLOAD_OFFSET, 7);
    blob->bytes[0] = KV_COMMAND_VERSION_8;
    assert_int_equal(kv_command_inspect(blob->bytes, blob->len, &traits), DKV_EINVAL);
    blob_unref(blob);
}

static void test_downtime_counts_once_and_only_on_the_ttl_clock(void **state)
{
    struct rig *rig = *state;

    rig_add(rig, kv_tick_encode(5));
    rig_add(rig, kv_downtime_encode(30, &READINGS));
    rig_add(rig, kv_downtime_encode(30, &READINGS));
    (void)rig_run(rig, kv_downtime_encode(20, &READINGS));
    assert_int_equal(rig_reopen(rig), DKV_OK);
    assert_int_equal(state_of(rig)->clock_ms, 5);
    assert_int_equal(kv_state_ttl_clock_ms(state_of(rig)), 35);
    rig_check(rig);
}

static void test_readings_run_on_with_the_ttl_clock(void **state)
{
    struct rig *rig = *state;

    rig_add(rig, kv_downtime_encode(30, &READINGS));
    (void)rig_run(rig, kv_tick_encode(5));
    assert_int_equal(rig_reopen(rig), DKV_OK);
    assert_int_equal(kv_state_ttl_time_ms(state_of(rig), 2), TIME_MS - 4995);
    assert_int_equal(kv_state_ttl_time_ms(state_of(rig), 4), TIME_MS + 5);
    assert_int_equal(kv_state_ttl_time_ms(state_of(rig), 0), TIME_MS + 5);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_whole_commands_of_version_9_are_read),
        WITH(test_downtime_counts_once_and_only_on_the_ttl_clock),
        WITH(test_readings_run_on_with_the_ttl_clock),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
