/* SHORTEN: its format, the leases that it concerns, and its limits. */
#include "txn_rig.h"

enum { TTL_MS = 100 };

static struct kv_txn_op grant_for_key(uint64_t lease)
{
    return (struct kv_txn_op){
        .kind = KV_TXN_GRANT, .flags = KV_GRANT_UNTIL_EMPTY, .lease = lease, .ttl_ms = TTL_MS};
}

/* Only release 0.11 proposes this command. */
static struct blob *encode_shorten(struct kv_downtime downtime, const struct kv_timer *leases,
                                   size_t count)
{
    struct buf payload = {0};
    struct blob *blob;

    buf_add_u64(&payload, downtime.ms);
    buf_add_u64(&payload, downtime.revision);
    buf_add(&payload, leases, count * sizeof(*leases));
    blob = kv_command_encode_payload(KV_OP_SHORTEN, (struct dkv_slice){payload.data, payload.len});
    buf_fini(&payload);
    return blob;
}

/* It names the leases 1 to 5, and one of them twice. */
static struct blob *shorten(uint64_t downtime_ms, uint64_t revision)
{
    const struct kv_timer leases[] = {kv_timer_of_lease(1), kv_timer_of_lease(2),
                                      kv_timer_of_lease(3), kv_timer_of_lease(4),
                                      kv_timer_of_lease(5), kv_timer_of_lease(1)};

    return encode_shorten((struct kv_downtime){downtime_ms, revision}, leases, COUNT_OF(leases));
}

/* 0: the lease does not exist. */
static uint64_t deadline_of(const struct rig *rig, uint64_t id)
{
    uint8_t name[KV_LEASE_KEY_BYTES];
    struct dkv_slice key = kv_lease_key(name, id);
    struct kv_record record;
    struct kv_lease lease;

    if (!rig_find(rig, key, &record))
        return 0;
    assert_int_equal(kv_lease_decode(key, record.value, &lease), DKV_OK);
    return lease.deadline_ms;
}

static void test_only_whole_commands_of_version_8_are_read(void **state)
{
    static const uint8_t bytes[35] = {8, 14, 7, [10] = 9, [18] = KV_TIMER_LEASE, 5};
    const struct kv_timer lease = kv_timer_of_lease(5);
    struct blob *blob = encode_shorten((struct kv_downtime){7, 9}, &lease, 1);
    struct kv_command_traits traits;

    (void)state;
    assert_int_equal(blob->len, sizeof(bytes));
    assert_memory_equal(blob->bytes, bytes, sizeof(bytes));
    assert_int_equal(kv_command_inspect(bytes, sizeof(bytes), &traits), DKV_OK);
    assert_true(traits.is_leader_only);
    for (size_t len = 0; len < sizeof(bytes); len++)
        assert_int_equal(kv_command_inspect(bytes, len, &traits), DKV_EINVAL);
    blob->bytes[18] = KV_TIMER_RECEIPT;
    assert_int_equal(kv_command_inspect(blob->bytes, blob->len, &traits), DKV_EINVAL);
    blob->bytes[18] = KV_TIMER_LEASE;
    blob->bytes[0] = KV_COMMAND_VERSION_7;
    assert_int_equal(kv_command_inspect(blob->bytes, blob->len, &traits), DKV_EINVAL);
    blob_unref(blob);
}

static void test_locks_grants_and_later_leases_keep_their_deadlines(void **state)
{
    struct rig *rig = *state;
    uint64_t revision =
        rig_run(rig, encode_txn(TXN(grant_for_key(1), put("session", "", 1), grant_for_key(2),
                                    put("lock/2", "", 2), grant(3), put("granted", "", 3))))
            .revision;

    rig_add(rig, encode_txn(TXN(grant_for_key(4), put("later", "", 4))));
    rig_add(rig, kv_tick_encode(5));
    rig_add(rig, shorten(30, revision));
    revision = rig_run(rig, shorten(30, revision)).revision;
    assert_int_equal(deadline_of(rig, 1), TTL_MS - 30);
    assert_int_equal(deadline_of(rig, 4), TTL_MS);
    assert_int_equal(rig_reopen(rig), DKV_OK);
    assert_outcome(rig, shorten(TTL_MS - 5, revision), KV_OUTCOME_SUCCEEDED, 0);
    assert_int_equal(deadline_of(rig, 1), 0);
    assert_int_equal(deadline_of(rig, 2), TTL_MS);
    assert_int_equal(deadline_of(rig, 3), grant(3).ttl_ms);
    assert_int_equal(deadline_of(rig, 4), 5);
    assert_int_equal(state_of(rig)->keys, 3);
    rig_check(rig);
}

static void test_a_repetition_reaches_the_leases_beyond_the_limits(void **state)
{
    struct rig *rig = *state;
    uint64_t revision;

    rig_add(rig, encode_txn(TXN(grant_for_key(1), put("lock/1", "", 1), grant_for_key(2),
                                put("a", "", 2), grant_for_key(3), put("b", "", 3))));
    add_keys(rig, 0, KV_CHANGE_KEYS_MAX - 1, 0, 1);
    assert_int_equal(rig_apply(rig), DKV_OK);
    add_keys(rig, KV_CHANGE_KEYS_MAX, KV_CHANGE_KEYS_MAX - 1, 0, 2);
    revision = rig_run(rig, kv_tick_encode(1)).revision;
    rig->store->late = true;
    assert_outcome(rig, shorten(UINT64_MAX, revision), KV_OUTCOME_PARTIAL, 0);
    assert_outcome(rig, shorten(UINT64_MAX, revision), KV_OUTCOME_PARTIAL, 0);
    assert_outcome(rig, shorten(UINT64_MAX, revision), KV_OUTCOME_SUCCEEDED, 0);
    assert_int_equal(state_of(rig)->keys, KV_CHANGE_KEYS_MAX);
    assert_int_equal(state_of(rig)->leases, 1);
    rig_check(rig);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_only_whole_commands_of_version_8_are_read),
        WITH(test_locks_grants_and_later_leases_keep_their_deadlines),
        WITH(test_a_repetition_reaches_the_leases_beyond_the_limits),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
