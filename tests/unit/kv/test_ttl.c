/* Leases of the TTL clock: their records, expiry on access, SWEEP and CONVERT. */
#include "kv/files/restore.h"
#include "txn_rig.h"

enum { TTL_MS = 100 };

static struct blob *downtime(uint64_t total_ms)
{
    return kv_downtime_encode(total_ms, &(struct kv_readings){0});
}

static struct blob *put_with_ttl(const char *key, uint64_t lease, uint64_t ttl_ms)
{
    return encode_txn(TXN(kv_grant_for_key(lease, ttl_ms), put(key, "7", lease)));
}

static struct blob *take_lock(const char *key, uint64_t lease)
{
    const struct kv_condition is_free = kv_condition_lock_is_free(text(key));
    struct kv_txn txn = *TXN(kv_grant_for_key(lease, TTL_MS), put(key, "", lease));

    txn.block.conditions = &is_free;
    txn.block.condition_count = 1;
    return encode_txn(&txn);
}

static struct blob *renew(uint64_t lease)
{
    return kv_renew_encode(&(struct kv_renewal){.lease = lease}, 1);
}

/* Its id is 0 if it does not exist. */
static struct kv_lease lease_of(const struct rig *rig, uint64_t id)
{
    uint8_t name[KV_LEASE_KEY_BYTES];
    struct kv_lease lease = {0};
    struct kv_record record;

    if (rig_find(rig, kv_lease_key(name, id), &record))
        assert_int_equal(kv_lease_decode(kv_lease_key(name, id), record.value, &lease), DKV_OK);
    return lease;
}

static bool is_stored(const struct rig *rig, const char *key)
{
    return rig_find(rig, text(key), &(struct kv_record){0});
}

static bool is_queued(const struct rig *rig, uint64_t deadline_ms, uint64_t lease)
{
    uint8_t name[KV_QUEUE_KEY_BYTES];

    return rig_find(rig, kv_queue_key(name, (struct kv_queued){deadline_ms, lease}),
                    &(struct kv_record){0});
}

static size_t count_loaded_deadlines(struct rig *rig)
{
    struct kv_deadlines report = {0};
    struct kv_deadline deadline;
    size_t count = 0;

    assert_int_equal(rig_reopen(rig), DKV_OK);
    kv_machine_take_deadlines(rig->machine, &report);
    for (size_t at = 0; kv_deadlines_next(&report, &at, &deadline);)
        count++;
    kv_deadlines_fini(&report);
    return count;
}

static void test_the_records_and_commands_have_their_formats(void **state)
{
    static const uint8_t sweep[] = {9, 17, 5, 0, 0, 0}, convert[19] = {9, 16, KV_TIMER_LEASE, 5};
    static const uint8_t queued[] = {0, 't', [8] = 1, 2, [17] = 3};
    uint8_t value[] = {10, [8] = 20, [16] = 3, 1, 'o', 'k'}, name[KV_QUEUE_KEY_BYTES];
    const struct dkv_slice stored = {value, sizeof(value)};
    struct kv_command_traits traits;
    struct kv_lease lease;

    (void)state;
    assert_int_equal(kv_command_inspect(sweep, sizeof(sweep), &traits), DKV_OK);
    assert_true(traits.is_leader_only);
    assert_int_equal(kv_command_inspect(convert, sizeof(convert), &traits), DKV_OK);
    assert_true(traits.is_leader_only);
    assert_int_equal(kv_command_inspect((uint8_t[6]){9, 17}, 6, &traits), DKV_EINVAL);
    assert_int_equal(kv_command_inspect((uint8_t[6]){9, 17, 0, 4}, 6, &traits), DKV_EINVAL);
    assert_int_equal(kv_command_inspect((uint8_t[6]){8, 17, 5}, 6, &traits), DKV_EINVAL);
    assert_memory_equal(kv_queue_key(name, (struct kv_queued){0x102, 3}).data, queued,
                        sizeof(name));
    assert_int_equal(kv_lease_decode(kv_lease_key(name, 1), stored, &lease), DKV_OK);
    assert_int_equal(lease.clock, KV_CLOCK_TTL);
    assert_int_equal(kv_key_compare(lease.key, text("k")), 0);
    for (value[16] = 0; value[16] < 16; value[16]++)
        assert_int_equal(kv_lease_decode(kv_lease_key(name, 1), stored, &lease) == DKV_OK,
                         value[16] == 3);
}

static void test_a_start_loads_no_lease_of_a_key(void **state)
{
    struct rig *rig = *state;

    rig_add(rig, downtime(1000));
    rig_add(rig, put_with_ttl("session", 1, TTL_MS));
    rig_add(rig, take_lock("lock", 2));
    (void)rig_run(rig, encode_txn(TXN(grant(3))));
    assert_true(is_queued(rig, 1000 + TTL_MS, 1));
    assert_int_equal(lease_of(rig, 2).deadline_ms, TTL_MS);
    assert_int_equal(state_of(rig)->attachments, 1);
    rig_check(rig);
    assert_int_equal(count_loaded_deadlines(rig), 2);
    assert_int_equal(state_of(rig)->first_deadline_ms, 1000 + TTL_MS);
    assert_outcome(rig, encode_txn(TXN(grant(1))), KV_OUTCOME_LEASE_EXISTS, 0);
    assert_outcome(rig, encode_txn(TXN(revoke_op(1))), KV_OUTCOME_SUCCEEDED, 1);
    assert_false(is_queued(rig, 1000 + TTL_MS, 1));
    rig_check(rig);
}

static void test_a_lease_follows_its_keys(void **state)
{
    struct rig *rig = *state;

    rig->store->late = true;
    rig_add(rig, downtime(0));
    rig_add(rig, put_with_ttl("a", 1, TTL_MS));
    (void)rig_run(rig, put_with_ttl("c", 2, TTL_MS));
    rig_add(rig, encode_txn(TXN(put("b", "", 1))));
    (void)rig_run(rig, put_with_ttl("c", 3, TTL_MS));
    assert_int_equal(state_of(rig)->attachments, 2);
    assert_int_equal(lease_of(rig, 2).id, 0);
    assert_int_equal(count_loaded_deadlines(rig), 0);
    rig_add(rig, plain_put(text("a"), text("")));
    rig_add(rig, plain_put(text("c"), text("")));
    rig_add(rig, downtime(TTL_MS + 1));
    (void)rig_run(rig, kv_sweep_encode(5));
    assert_true(is_stored(rig, "a") && !is_stored(rig, "b") && is_stored(rig, "c"));
    assert_int_equal(state_of(rig)->leases, 0);
    rig_check(rig);
}

static void expire_abc(struct rig *rig)
{
    rig_add(rig, downtime(0));
    rig_add(rig, put_with_ttl("a", 1, TTL_MS));
    rig_add(rig, put_with_ttl("b", 2, TTL_MS));
    rig_add(rig, put_with_ttl("c", 3, TTL_MS));
    rig_add(rig, put_with_ttl("d", 4, TTL_MS + 1));
    (void)rig_run(rig, downtime(TTL_MS + 1));
}

static void test_an_expired_key_is_absent_for_plain_writes(void **state)
{
    struct rig *rig = *state;
    struct kv_command command = {.op = KV_OP_PUT, .flags = KV_IF_EXISTS, .key = text("a")};
    struct kv_record record;

    expire_abc(rig);
    assert_int_equal(rig_run(rig, kv_command_encode(&command)).revision, 0);
    command.flags = KV_IF_ABSENT;
    assert_outcome(rig, kv_command_encode(&command), KV_OUTCOME_CREATED, 0);
    assert_true(rig_find(rig, text("a"), &record));
    assert_true(record.changes == 1 && record.create_revision == record.revision);
    command.key = text("d");
    assert_outcome(rig, kv_command_encode(&command), KV_OUTCOME_CONDITION, 0);
    command = (struct kv_command){.op = KV_OP_DELETE, .key = text("b")};
    assert_outcome(rig, kv_command_encode(&command), KV_OUTCOME_NOT_FOUND, 0);
    (void)rig_run(rig, kv_sweep_encode(5));
    assert_int_equal(state_of(rig)->keys, 2);
    rig_check(rig);
}

static void test_an_expired_key_is_absent_for_transactions(void **state)
{
    const struct kv_condition exists = {
        .range.key = text("a"), .target = KV_TARGET_EXISTS, .number = 1};
    struct kv_txn guarded = {.flags = KV_TXN_RECEIPT,
                             .receipt_ttl_ms = 1,
                             .block = {.conditions = &exists, .condition_count = 1}};
    const struct kv_txn_op add = {
        .kind = KV_TXN_ADD, .range.key = text("b"), .addition = {.by = 1, .max = 9}};
    struct kv_txn_op keep = put("a", "", 0);
    struct rig *rig = *state;

    keep.flags = KV_PUT_IGNORE_LEASE;
    expire_abc(rig);
    rig->store->late = true;
    for (int i = 0; i < 2; i++) {
        struct kv_result result = rig_run(rig, encode_txn(&guarded));

        assert_int_equal(kv_result_outcome(&result), KV_OUTCOME_ELSE);
        assert_int_equal(result.expired_before_ms, TTL_MS + 1);
        (void)rig_run(rig, kv_tick_encode(0));
    }
    assert_outcome(rig, encode_txn(TXN(keep)), KV_OUTCOME_NO_KEY, 0);
    assert_outcome(rig, encode_txn(TXN(put("e", "", 1))), KV_OUTCOME_NO_LEASE, 0);
    assert_outcome(rig, encode_txn(TXN(revoke_op(1))), KV_OUTCOME_NO_LEASE, 0);
    assert_int_equal(rig_run(rig, encode_txn(TXN(add))).number, 1);
    assert_outcome(rig, encode_txn(TXN(delete_prefix("", 0))), KV_OUTCOME_SUCCEEDED, 2);
    assert_int_equal(state_of(rig)->keys + state_of(rig)->leases, 0);
    rig_check(rig);
}

static void test_only_a_living_lease_is_renewed(void **state)
{
    struct rig *rig = *state;

    expire_abc(rig);
    rig_add(rig, renew(1));
    rig_add(rig, renew(4));
    rig_add(rig, kv_tick_encode(1));
    (void)rig_run(rig, kv_sweep_encode(5));
    assert_int_equal(state_of(rig)->keys, 1);
    assert_true(is_queued(rig, 2 * TTL_MS + 2, 4) && !is_queued(rig, TTL_MS + 1, 4));
    assert_int_equal(state_of(rig)->first_deadline_ms, 2 * TTL_MS + 2);
    assert_int_equal(kv_state_expired_before(state_of(rig)), 0);
    rig_check(rig);
}

static void sweep_in_order(struct rig *rig)
{
    enum { KEYS = 40, STEP = 3 };
    char key[16];

    rig_add(rig, downtime(0));
    for (unsigned i = 0; i < KEYS; i++) {
        (void)snprintf(key, sizeof(key), "k%u", i * 7 % KEYS);
        rig_add(rig, put_with_ttl(key, 100 - i, 250 + i * 7 % KEYS));
    }
    rig_add(rig, downtime(1000));
    for (unsigned ended = STEP; ended < KEYS; ended += STEP) {
        (void)rig_run(rig, kv_sweep_encode(STEP));
        (void)snprintf(key, sizeof(key), "k%u", ended);
        assert_true(is_stored(rig, key));
        assert_int_equal(state_of(rig)->keys, KEYS - ended);
        assert_int_equal(state_of(rig)->first_deadline_ms, 250 + ended);
    }
    (void)rig_run(rig, kv_sweep_encode(STEP));
    assert_false(kv_state_has_ttls(state_of(rig)));
    rig_check(rig);
}

static void test_the_first_ttl_begins_one_scan(void **state)
{
    struct rig *rig = *state;

    rig->store->late_scans = true;
    (void)rig_run(rig, downtime(1));
    kv_machine_prepare_sweeps(rig->machine);
    assert_int_equal(rig->store->waiting_count, 0);
    (void)rig_run(rig, put_with_ttl("a", 1, TTL_MS));
    kv_machine_prepare_sweeps(rig->machine);
    kv_machine_prepare_sweeps(rig->machine);
    assert_int_equal(fake_store_run(rig->store), 1);
    kv_machine_prepare_sweeps(rig->machine);
    assert_int_equal(rig->store->waiting_count, 0);
}

static void test_a_sweep_goes_by_deadlines_on_a_slow_storage(void **state)
{
    ((struct rig *)*state)->store->late = true;
    sweep_in_order(*state);
}

static void test_a_sweep_goes_by_deadlines_on_an_unordered_storage(void **state)
{
    rig_make_unordered(*state);
    sweep_in_order(*state);
}

static void test_a_sweep_stops_at_the_limits_of_an_entry(void **state)
{
    struct rig *rig = *state;

    rig_add(rig, downtime(0));
    rig_add(rig, put_with_ttl("a", 1, TTL_MS));
    rig_add(rig, put_with_ttl("b", 2, TTL_MS + 1));
    add_keys(rig, 0, KV_CHANGE_KEYS_MAX - 1, 0, 1);
    rig_add(rig, downtime(1000));
    assert_outcome(rig, kv_sweep_encode(2), KV_OUTCOME_PARTIAL, 0);
    assert_int_equal(state_of(rig)->first_deadline_ms, TTL_MS + 1);
    assert_outcome(rig, kv_sweep_encode(2), KV_OUTCOME_SUCCEEDED, 0);
    assert_int_equal(state_of(rig)->keys, 0);
    rig_check(rig);
}

/* The leases 1 to 3 are those of keys, and 4 is that of a lock with a second key. */
static void make_old_leases(struct rig *rig)
{
    struct blob *lock = take_lock("lock", 4);

    kv_command_require_version(lock, KV_COMMAND_VERSION_8);
    rig_add(rig, put_with_ttl("a", 1, TTL_MS));
    rig_add(rig, put_with_ttl("b", 2, TTL_MS));
    rig_add(rig, put_with_ttl("c", 3, 10 * TTL_MS));
    rig_add(rig, lock);
    rig_add(rig, encode_txn(TXN(put("beside", "", 4))));
    (void)rig_run(rig, downtime(2 * TTL_MS));
    assert_int_equal(count_loaded_deadlines(rig), 4);
    assert_int_equal(state_of(rig)->undecided_leases, 4);
}

static void test_old_keys_count_downtime_before_their_conversion(void **state)
{
    const struct kv_timer timers[] = {kv_timer_of_lease(2), kv_timer_of_lease(4)};
    struct kv_command command = {.op = KV_OP_PUT, .flags = KV_IF_ABSENT, .key = text("a")};
    struct rig *rig = *state;

    make_old_leases(rig);
    assert_outcome(rig, kv_command_encode(&command), KV_OUTCOME_CREATED, 0);
    command.key = text("lock");
    assert_outcome(rig, kv_command_encode(&command), KV_OUTCOME_CONDITION, 0);
    command.key = text("beside");
    assert_outcome(rig, kv_command_encode(&command), KV_OUTCOME_CONDITION, 0);
    assert_outcome(rig, renew(2), KV_OUTCOME_PARTIAL, 0);
    (void)rig_run(rig, kv_expire_encode(timers, COUNT_OF(timers)));
    assert_true(!is_stored(rig, "b") && is_stored(rig, "lock"));
    assert_int_equal(state_of(rig)->undecided_leases, 2);
    rig_check(rig);
}

static void test_a_conversion_keeps_the_deadlines(void **state)
{
    const struct kv_timer timers[] = {kv_timer_of_lease(1), kv_timer_of_lease(2),
                                      kv_timer_of_lease(3), kv_timer_of_lease(4),
                                      kv_timer_of_lease(3), kv_timer_of_lease(9)};
    struct rig *rig = *state;

    make_old_leases(rig);
    rig_add(rig, kv_convert_encode(timers, COUNT_OF(timers)));
    (void)rig_run(rig, kv_sweep_encode(5));
    assert_int_equal(state_of(rig)->undecided_leases, 0);
    assert_int_equal(state_of(rig)->keys, 3);
    assert_true(is_queued(rig, 10 * TTL_MS, 3));
    assert_int_equal(lease_of(rig, 4).clock, KV_CLOCK_LEASE);
    assert_int_equal(lease_of(rig, 4).deadline_ms, TTL_MS);
    rig_check(rig);
    assert_int_equal(count_loaded_deadlines(rig), 1);
}

static void test_an_unfinished_shortening_keeps_its_deadlines(void **state)
{
    /* Release 0.11 has taken a downtime after revision 3 from the leases 1 and 2. */
    static const uint8_t shorten[50] = {
        2 * TTL_MS, [8] = 3, [16] = KV_TIMER_LEASE, 1, [33] = KV_TIMER_LEASE, 2};
    const struct kv_timer timers[] = {kv_timer_of_lease(1), kv_timer_of_lease(2),
                                      kv_timer_of_lease(3)};
    struct rig *rig = *state;

    rig_add(rig, put_with_ttl("ended", 1, TTL_MS));
    rig_add(rig, put_with_ttl("shortened", 2, 10 * TTL_MS));
    rig_add(rig, put_with_ttl("left", 3, 10 * TTL_MS));
    (void)rig_run(rig, kv_command_encode_payload(KV_OP_SHORTEN,
                                                 (struct dkv_slice){shorten, sizeof(shorten)}));
    assert_int_equal(count_loaded_deadlines(rig), 2);
    (void)rig_run(rig, kv_convert_encode(timers, COUNT_OF(timers)));
    assert_false(is_stored(rig, "ended"));
    assert_true(is_queued(rig, 8 * TTL_MS, 2) && is_queued(rig, 10 * TTL_MS, 3));
    assert_int_equal(state_of(rig)->first_deadline_ms, 8 * TTL_MS);
    rig_check(rig);
}

static int check_for_restore(const struct kv_lease *lease, uint64_t queued_ms, bool is_attached)
{
    uint8_t name[1 + KV_ATTACHMENT_KEY_BYTES_MAX] = {KV_SPACE_OWN}, value[KV_LEASE_VALUE_BYTES_MAX];
    struct dkv_slice key = {name, 1 + kv_lease_key(name + 1, lease->id).len};
    struct kv_restore_check check = {0};
    struct dkv_error err = {0};
    int status = kv_restore_check_add(&check, key, kv_lease_encode(value, lease), &err);

    key.len = 1 + kv_queue_key(name + 1, (struct kv_queued){queued_ms, lease->id}).len;
    if (status == DKV_OK)
        status = kv_restore_check_add(&check, key, text(""), &err);
    key.len = 1 + kv_attachment_key(name + 1, lease->id, text("k")).len;
    if (status == DKV_OK && is_attached)
        status = kv_restore_check_add(&check, key, text("size"), &err);
    if (status == DKV_OK)
        status = kv_restore_check_finish(&check, &err);
    kv_restore_check_fini(&check);
    return status;
}

static void test_a_restore_refuses_a_queue_that_does_not_match(void **state)
{
    struct kv_lease lease = {
        .id = 1, .ttl_ms = 1, .deadline_ms = 5, .ends_when_empty = true, .clock = KV_CLOCK_TTL};

    (void)state;
    assert_int_equal(check_for_restore(&lease, 5, true), DKV_OK);
    assert_int_equal(check_for_restore(&lease, 6, true), KV_BACKUP_EDAMAGED);
    lease.key = text("k");
    assert_int_equal(check_for_restore(&lease, 5, false), DKV_OK);
    assert_int_equal(check_for_restore(&lease, 5, true), KV_BACKUP_EDAMAGED);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_records_and_commands_have_their_formats),
        WITH(test_a_start_loads_no_lease_of_a_key),
        WITH(test_a_lease_follows_its_keys),
        WITH(test_an_expired_key_is_absent_for_plain_writes),
        WITH(test_an_expired_key_is_absent_for_transactions),
        WITH(test_only_a_living_lease_is_renewed),
        WITH(test_the_first_ttl_begins_one_scan),
        WITH(test_a_sweep_goes_by_deadlines_on_a_slow_storage),
        WITH(test_a_sweep_goes_by_deadlines_on_an_unordered_storage),
        WITH(test_a_sweep_stops_at_the_limits_of_an_entry),
        WITH(test_old_keys_count_downtime_before_their_conversion),
        WITH(test_a_conversion_keeps_the_deadlines),
        WITH(test_an_unfinished_shortening_keeps_its_deadlines),
        cmocka_unit_test(test_a_restore_refuses_a_queue_that_does_not_match),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
