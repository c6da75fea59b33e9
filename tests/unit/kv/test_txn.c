/* What tests/unit/kv/test_model.c does not reach: the format, the limits, parts, and upgrades. */
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "txn_rig.h"

/* --- the format --- */

static void test_the_bytes_of_a_transaction_stay_as_they_are(void **state)
{
    static const char bytes[] = "\3\3"
                                "\1\2me"
                                "\1\2\1"
                                "\3\2\2\1\0a\1\0b\7\0\0\0\0\0\0\0"
                                "\4\0\5\0\0\0\0\0\0\0\12\0\0\0\0\0\0\0"
                                "\2\0\0\3\0key\2\0\0\0vv\5\0\0\0\0\0\0\0"
                                "\3\100\1\1\0p";
    const struct kv_condition condition = {.range = {KV_RANGE_BETWEEN, text("a"), text("b")},
                                           .target = KV_TARGET_REVISION,
                                           .relation = KV_LESS,
                                           .number = 7};
    const struct kv_txn_op ops[] = {grant(5), put("key", "vv", 5),
                                    delete_prefix("p", KV_DELETE_STEP)};
    struct blob *blob = encode_txn(&(struct kv_txn){
        .flags = KV_TXN_ADMIN, .caller = text("me"), .block = {&condition, ops, ops + 2, 1, 2, 1}});
    struct kv_command_traits traits;

    (void)state;
    assert_int_equal(blob->len, sizeof(bytes) - 1);
    assert_memory_equal(blob->bytes, bytes, blob->len);
    blob_unref(blob);
    for (size_t len = 0; len <= sizeof(bytes); len++)
        assert_int_equal(kv_command_inspect(bytes, len, &traits) == DKV_OK,
                         len == sizeof(bytes) - 1);
    assert_int_equal(kv_command_inspect(bytes, sizeof(bytes) - 1, &traits), DKV_OK);
    assert_true(traits.adds_data && traits.sets_deadlines && !traits.is_leader_only);
    assert_int_equal(traits.new_deadlines, 1);
    assert_int_equal(traits.key_max, 3);
    assert_int_equal(traits.value_max, 2);
}

static struct kv_command_traits traits_of(struct blob *command)
{
    struct kv_command_traits traits;

    assert_int_equal(kv_command_inspect(command->bytes, command->len, &traits), DKV_OK);
    blob_unref(command);
    return traits;
}

static void test_a_leader_learns_what_a_command_needs(void **state)
{
    const struct kv_timer timer = kv_timer_of_lease(1);
    struct kv_txn *txn = TXN(delete_prefix("", 0), revoke_op(1));

    (void)state;
    assert_false(traits_of(encode_txn(txn)).adds_data);
    assert_false(traits_of(encode_txn(txn)).sets_deadlines);
    txn->flags = KV_TXN_RECEIPT;
    txn->receipt_ttl_ms = 1;
    assert_int_equal(traits_of(encode_txn(txn)).new_deadlines, 1);
    assert_true(traits_of(plain_put(text("a"), text(""))).adds_data);
    assert_true(traits_of(kv_tick_encode(1)).is_leader_only);
    assert_true(traits_of(kv_expire_encode(&timer, 1)).is_leader_only);
    assert_true(traits_of(kv_renew_encode(&(struct kv_renewal){1, 0}, 1)).sets_deadlines);
    assert_false(traits_of(kv_command_encode_revision(KV_OP_COMPACT, 1)).is_leader_only);
}

static void test_conditions_and_gets_cannot_fill_the_reserve_for_deletes(void **state)
{
    static char key[KV_KEY_BYTES_MAX];
    const struct kv_range range = {.key = {memset(key, 'k', sizeof(key)), sizeof(key)}};
    struct kv_condition conditions[KV_TXN_LIST_MAX];
    struct kv_txn_op deletes[KV_TXN_LIST_MAX], gets[KV_TXN_LIST_MAX];
    struct kv_txn txn = {.block = {conditions, deletes, gets, KV_TXN_LIST_MAX, KV_TXN_LIST_MAX, 0}};

    (void)state;
    for (size_t i = 0; i < KV_TXN_LIST_MAX; i++) {
        conditions[i] = (struct kv_condition){.range = range, .target = KV_TARGET_REVISION};
        deletes[i] = (struct kv_txn_op){.kind = KV_TXN_DELETE, .range = range};
        gets[i] = (struct kv_txn_op){.kind = KV_TXN_GET, .range = range};
    }
    assert_false(traits_of(encode_txn(&txn)).adds_data);
    txn.block.then_count = 1;
    assert_true(traits_of(encode_txn(&txn)).adds_data);

    txn.block.condition_count = 1;
    conditions[0].target = KV_TARGET_VALUE;
    conditions[0].value = (struct dkv_slice){zeros, 1000};
    assert_false(traits_of(encode_txn(&txn)).adds_data);
    conditions[0].value.len = MIB;
    assert_true(traits_of(encode_txn(&txn)).adds_data);

    txn.block.condition_count = 0;
    txn.block.else_count = KV_TXN_LIST_MAX;
    assert_true(traits_of(encode_txn(&txn)).adds_data);
}

static void test_what_breaks_a_rule_is_not_encoded(void **state)
{
    const struct kv_txn_op bad[] = {
        put("", "v", 0),
        {.kind = KV_TXN_PUT, .range = {.key = {KV_KEY_TOKENS, sizeof(KV_KEY_TOKENS) - 1}}},
        {.kind = KV_TXN_PUT, .range = {.kind = KV_RANGE_PREFIX, .key = text("a")}},
        {.kind = KV_TXN_PUT, .flags = KV_PUT_IGNORE_LEASE, .range = {.key = text("a")}, .lease = 1},
        {.kind = KV_TXN_GET, .range = {.key = {zeros, KV_KEY_BYTES_MAX + 1}}},
        {.kind = KV_TXN_GRANT, .lease = 1, .ttl_ms = KV_TTL_MS_MAX + 1},
        delete_prefix("a", KV_GET_COUNT),
        grant(0),
        {.kind = (enum kv_txn_op_kind)8},
    };
    struct kv_txn_op large[9];
    struct kv_txn *txn = TXN(grant(1));
    struct blob *blob;

    (void)state;
    for (size_t i = 0; i < COUNT_OF(bad); i++)
        assert_int_equal(kv_txn_encode(TXN(bad[i]), &blob), DKV_EINVAL);
    txn->flags = KV_TXN_PLAIN;
    assert_int_equal(kv_txn_encode(txn, &blob), DKV_EINVAL);
    for (size_t i = 0; i < COUNT_OF(large); i++)
        large[i] = (struct kv_txn_op){
            .kind = KV_TXN_PUT, .range = {.key = text("a")}, .value = {zeros, MIB}};
    txn = &(struct kv_txn){.block = {.then_ops = large, .then_count = COUNT_OF(large)}};
    assert_int_equal(kv_txn_encode(txn, &blob), DKV_ETOOBIG);
}

static unsigned version_of_deletes(size_t count, size_t prefix_len)
{
    static struct kv_txn_op ops[KV_TXN_V4_LIST_MAX];
    struct blob *blob;
    unsigned version;

    for (size_t i = 0; i < count; i++)
        ops[i] = (struct kv_txn_op){.kind = KV_TXN_DELETE,
                                    .range = {KV_RANGE_PREFIX, .key = {zeros, prefix_len}}};
    blob = encode_txn(&(struct kv_txn){.block = {.then_ops = ops, .then_count = count}});
    version = kv_command_version(blob->bytes, blob->len);
    assert_false(traits_of(blob).adds_data);
    return version;
}

static void test_only_long_lists_and_keys_need_version_4(void **state)
{
    (void)state;
    assert_int_equal(version_of_deletes(128, 1024), 3);
    assert_int_equal(version_of_deletes(1, 1025), 4);
    assert_int_equal(version_of_deletes(129, 1), 4);
    assert_int_equal(version_of_deletes(255, 1), 4);
    assert_int_equal(version_of_deletes(10000, 1), 4);
}

static void test_nesting_has_a_limit(void **state)
{
    struct kv_command command;
    struct buf bytes = {0};

    (void)state;
    buf_add(&bytes, "\3\3\0\0", 4);
    for (unsigned depth = 1; depth <= KV_TXN_DEPTH_MAX + 1; depth++) {
        buf_add(&bytes, "\0\0\0", 3);
        assert_int_equal(kv_command_decode(bytes.data, bytes.len, &command) == DKV_OK,
                         depth <= KV_TXN_DEPTH_MAX);
        bytes.data[bytes.len - 2] = 1;
        buf_add(&bytes, "\7\0", 2);
    }
    buf_fini(&bytes);
}

static void test_no_plain_write_reaches_a_lease(void **state)
{
    uint8_t key[KV_LEASE_KEY_BYTES];

    rig_add(*state, plain_put(kv_lease_key(key, 1), text("x")));
    assert_int_equal(rig_apply(*state), DKV_ECORRUPT);
}

/* --- limits --- */

static void delete_in_steps(struct rig *rig)
{
    struct kv_record record;

    add_keys(rig, 0, KV_CHANGE_KEYS_MAX + 3, 0, 0);
    assert_outcome(rig, encode_txn(TXN(put("l", "", 0))), KV_OUTCOME_SUCCEEDED, 0);
    assert_outcome(rig, encode_txn(TXN(delete_prefix("k", 0))), KV_OUTCOME_TOO_MANY, 0);
    /* These two stay in the overlay: one is beyond the first piece, and one beyond the step. */
    rig_add(rig, plain_put(text("k00300x"), text("")));
    rig_add(rig, plain_put(text("kz"), text("")));
    assert_outcome(rig, encode_txn(TXN(delete_prefix("k", KV_DELETE_STEP))), KV_OUTCOME_PARTIAL,
                   KV_CHANGE_KEYS_MAX);
    assert_false(rig_find(rig, text("k09998"), &record));
    assert_true(rig_find(rig, text("k09999"), &record));
    assert_outcome(rig, encode_txn(TXN(delete_prefix("k", KV_DELETE_STEP))), KV_OUTCOME_SUCCEEDED,
                   5);
    assert_int_equal(state_of(rig)->keys, 1);
    rig_check(rig);
}

static void test_a_large_range_is_deleted_in_steps(void **state)
{
    struct rig *rig = *state;

    rig->store->late_scans = true;
    delete_in_steps(rig);
}

static void test_a_storage_without_order_gives_the_same_steps(void **state)
{
    rig_make_unordered(*state);
    delete_in_steps(*state);
}

static void test_a_step_deletes_what_was_created_behind_the_one_before(void **state)
{
    static const char *const keys[] = {"k", "k00007x", "k09999"};
    struct rig *rig = *state;

    for (size_t i = 0; i < COUNT_OF(keys); i++) {
        add_keys(rig, 0, KV_CHANGE_KEYS_MAX + 1, 0, 0);
        assert_outcome(rig, encode_txn(TXN(delete_prefix("k", KV_DELETE_STEP))), KV_OUTCOME_PARTIAL,
                       KV_CHANGE_KEYS_MAX);
        rig_add(rig, plain_put(text(keys[i]), text("")));
        assert_outcome(rig, encode_txn(TXN(delete_prefix("k", KV_DELETE_STEP))),
                       KV_OUTCOME_SUCCEEDED, 2);
    }
    rig_check(rig);
}

static void test_a_step_hides_no_key_from_a_wider_range(void **state)
{
    struct rig *rig = *state;

    rig_add(rig, plain_put(text("a"), text("")));
    add_keys(rig, 0, KV_CHANGE_KEYS_MAX + 1, 0, 0);
    assert_outcome(rig, encode_txn(TXN(delete_prefix("k", KV_DELETE_STEP))), KV_OUTCOME_PARTIAL,
                   KV_CHANGE_KEYS_MAX);
    assert_outcome(rig, encode_txn(TXN(delete_prefix("k001", 0))), KV_OUTCOME_SUCCEEDED, 0);
    assert_outcome(rig, encode_txn(TXN(delete_prefix("", 0))), KV_OUTCOME_SUCCEEDED, 2);
}

static void test_conditions_may_read_only_so_much(void **state)
{
    struct kv_condition conditions[KV_TXN_LIST_MAX];
    struct kv_txn txn = {.block = {.conditions = conditions, .condition_count = 32}};

    for (size_t i = 0; i < COUNT_OF(conditions); i++)
        conditions[i] = (struct kv_condition){.range = {.kind = KV_RANGE_PREFIX}, .number = 1};
    add_keys(*state, 0, 1000, 0, 0);
    assert_outcome(*state, encode_txn(&txn), KV_OUTCOME_SUCCEEDED, 0);
    txn.block.condition_count = COUNT_OF(conditions);
    assert_outcome(*state, encode_txn(&txn), KV_OUTCOME_TOO_MANY, 0);
}

static void test_a_lease_takes_no_more_than_an_entry_can_end(void **state)
{
    const struct kv_timer timers[] = {kv_timer_of_lease(1), kv_timer_of_lease(2)};
    struct rig *rig = *state;

    rig_add(rig, encode_txn(TXN(grant(1), grant(2), put("other", "", 2))));
    add_keys(rig, 0, KV_CHANGE_KEYS_MAX, 0, 1);
    assert_outcome(rig, encode_txn(TXN(put("more", "", 1))), KV_OUTCOME_LEASE_FULL, 0);
    assert_int_equal(rig_reopen(rig), DKV_OK);
    assert_outcome(rig, encode_txn(TXN(put("more", "", 1))), KV_OUTCOME_LEASE_FULL, 0);
    assert_outcome(rig, encode_txn(TXN(put("more", "", 1), put("k00000", "", 0))),
                   KV_OUTCOME_SUCCEEDED, 0);
    assert_outcome(rig, encode_txn(TXN(revoke_op(1), revoke_op(2))), KV_OUTCOME_TOO_MANY, 0);
    rig_add(rig, kv_tick_encode(11));
    rig->store->late = true;
    assert_outcome(rig, kv_expire_encode(timers, 2), KV_OUTCOME_PARTIAL, 0);
    assert_int_equal(state_of(rig)->keys, 2);
    assert_outcome(rig, kv_expire_encode(timers, 2), KV_OUTCOME_SUCCEEDED, 0);
    assert_int_equal(state_of(rig)->keys, 1);
    assert_int_equal(state_of(rig)->leases + state_of(rig)->attachments, 0);
    rig_check(rig);
}

/* --- parts --- */

static int (*real_apply)(struct dkv_store *store, struct dkv_apply *apply);

static int fail_every_other_apply(struct dkv_store *base, struct dkv_apply *apply)
{
    struct fake_store *store = container_of(base, struct fake_store, base);

    store->fail_apply = store->applies % 2 == 0 ? DKV_EUNCERTAIN : DKV_OK;
    return real_apply(base, apply);
}

static void drop_blobs(struct rig *rig)
{
    while (rig->blob_count > 0)
        blob_unref(rig->blobs[--rig->blob_count]);
}

enum { LARGE_KEYS = 68 };

static void fill_with_large_records(struct rig *rig)
{
    rig_add(rig, encode_txn(TXN(grant(1))));
    add_keys(rig, 0, 32, MIB, 1);
    assert_int_equal(rig_apply(rig), DKV_OK);
    assert_int_equal(rig->results[31].outcome, KV_OUTCOME_SUCCEEDED);
    assert_int_equal(rig->results[32].outcome, KV_OUTCOME_LEASE_FULL);
    for (unsigned k = 31; k < LARGE_KEYS; k++) {
        drop_blobs(rig);
        add_keys(rig, k, 1, MIB, 0);
        assert_int_equal(rig_apply(rig), DKV_OK);
    }
    assert_outcome(rig, encode_txn(TXN(delete_prefix("k", 0))), KV_OUTCOME_TOO_MANY, 0);
}

static void read_large_records(struct rig *rig)
{
    rig->store->applies = 0;
    for (unsigned k = 0; k < LARGE_KEYS; k++) {
        struct kv_command command = {.op = KV_OP_PUT, .flags = KV_IF_ABSENT};
        char key[16];

        (void)snprintf(key, sizeof(key), "k%05u", k);
        command.key = text(key);
        rig_add(rig, kv_command_encode(&command));
    }
    assert_int_equal(rig_apply(rig), DKV_OK);
    assert_in_range(rig->store->applies, LARGE_KEYS / 9, LARGE_KEYS / 7);
    for (unsigned k = 0; k < LARGE_KEYS; k++)
        assert_int_equal(rig->results[k].outcome, KV_OUTCOME_CONDITION);
}

static void replace_large_records(struct rig *rig)
{
    uint64_t index = state_of(rig)->index;

    rig->ops = *rig->store->base.ops;
    real_apply = rig->ops.apply;
    rig->ops.apply = fail_every_other_apply;
    rig->store->base.ops = &rig->ops;
    rig->store->applies = rig->store->gets = 0;
    for (unsigned k = 0; k < LARGE_KEYS; k++)
        add_keys(rig, k, 1, 0, 0);
    while (rig_apply(rig) != DKV_OK) {
        assert_int_equal(state_of(rig)->index, index);
        drop_blobs(rig);
    }
    assert_true(rig->store->applies > 3);
    assert_in_range(rig->store->gets, LARGE_KEYS, 3 * LARGE_KEYS);
    for (unsigned k = 0; k < LARGE_KEYS; k++)
        assert_int_equal(rig->results[k].revision, index + 1 + k);
}

/* One test has all that needs large values, because they take long to make. */
static void test_large_records_split_a_batch_and_fill_a_lease(void **state)
{
    struct rig *rig = *state;

    fill_with_large_records(rig);
    rig->store->late = true;
    read_large_records(rig);
    replace_large_records(rig);
    assert_int_equal(state_of(rig)->keys, LARGE_KEYS);
    rig_check(rig);
}

/* --- tokens, versions and loads --- */

static void test_a_lease_does_not_hide_a_change_of_the_tokens(void **state)
{
    struct rig *rig = *state;
    struct kv_txn *txn = TXN(grant(1), put("a", "", 1));

    txn->flags = KV_TXN_RECEIPT;
    txn->receipt_ttl_ms = 1;
    rig_add(rig,
            plain_put((struct dkv_slice){KV_KEY_TOKENS, sizeof(KV_KEY_TOKENS) - 1}, text("t")));
    assert_outcome(rig, encode_txn(txn), KV_OUTCOME_SUCCEEDED, 0);
    assert_int_equal(rig->tokens_revision, 1);
    assert_outcome(rig, encode_txn(TXN(delete_prefix("", 0))), KV_OUTCOME_SUCCEEDED, 1);
    assert_int_equal(rig->tokens_revision, 1);
}

static const struct fake_pair *stored_state(const struct rig *rig)
{
    return fake_store_find(rig->store, kv_state_key().data, kv_state_key().len);
}

static void test_the_state_is_that_of_0_2_until_a_command_of_version_3(void **state)
{
    struct rig *rig = *state;
    const struct kv_state *s = state_of(rig);

    (void)rig_run(rig, plain_put(text("a"), text("1")));
    assert_int_equal(stored_state(rig)->value[0], 1);
    assert_int_equal(stored_state(rig)->value_len, KV_STATE_BYTES);
    assert_int_equal(rig->marks[0], s->digest.low + s->digest.high + s->keys);
    (void)rig_run(rig, kv_tick_encode(0));
    (void)rig_run(rig, kv_tick_encode(5));
    assert_int_equal(stored_state(rig)->value[0], 2);
    assert_int_not_equal(rig->marks[0], s->digest.low + s->digest.high + s->keys);
    assert_int_equal(rig_reopen(rig), DKV_OK);
    assert_int_equal(rig->floor, 2);
    assert_int_equal(rig->visible, 3);
}

static void test_revisions_have_the_base_of_a_restore(void **state)
{
    struct rig *rig = *state;
    struct kv_state restored;
    struct kv_record record;

    (void)rig_run(rig, kv_tick_encode(0));
    restored = *state_of(rig);
    restored.base = 1000;
    kv_state_encode(stored_state(rig)->value, &restored, &(struct kv_home){.directory = 0});
    assert_int_equal(rig_reopen(rig), DKV_OK);
    assert_int_equal(rig_run(rig, plain_put(text("a"), text(""))).revision, 1002);
    assert_int_equal(rig->store->revisions[0], 1002);
    assert_int_equal(rig_run(rig, encode_txn(TXN(put("a", "", 0)))).revision, 1003);
    assert_true(rig_find(rig, text("a"), &record));
    assert_int_equal(record.create_revision, 1002);
}

static void test_the_window_opens_again_if_a_restore_leaves_the_content(void **state)
{
    struct rig *rig = *state;

    kv_machine_close_history(rig->machine);
    assert_true(rig->is_closed);
    (void)rig_run(rig, plain_put(text("a"), text("")));
    assert_false(rig->is_closed);
    assert_int_equal(rig->floor, 1);
    assert_int_equal(rig->blob_count, 0);
}

static void test_a_load_notices_a_missing_attachment(void **state)
{
    struct rig *rig = *state;

    (void)rig_run(rig, encode_txn(TXN(grant(1), put("a", "", 1))));
    rig->store->count--; /* the attachment has the greatest key */
    assert_int_equal(rig_reopen(rig), DKV_ECORRUPT);
    rig->store->count++;
    assert_int_equal(rig_reopen(rig), DKV_OK);
}

static void test_a_storage_that_cannot_scan_stops_at_a_transaction(void **state)
{
    struct rig *rig = *state;

    rig->store->base.caps &= ~(DKV_CAP_SCAN | DKV_CAP_ORDERED);
    (void)rig_run(rig, plain_put(text("a"), text("")));
    (void)rig_run(rig, kv_tick_encode(1));
    rig_add(rig, encode_txn(TXN(grant(1))));
    assert_int_equal(rig_apply(rig), DKV_ENOTSUP);
}

static void on_done(struct kv_batch *batch, int status)
{
    (void)batch;
    assert_int_equal(status, DKV_OK);
}

static void test_a_late_storage_gets_the_reads_of_a_batch_together(void **state)
{
    struct rig *rig = *state;

    add_keys(rig, 0, 300, 0, 0);
    rig_add(rig, plain_put(text("a"), text("")));
    rig->store->late = true;
    rig->batch = (struct kv_batch){.entries = rig->entries,
                                   .count = rig->batch.count,
                                   .results = rig->results,
                                   .done = on_done};
    assert_int_equal(kv_machine_apply(rig->machine, &rig->batch), DKV_PENDING);
    assert_int_equal(rig->store->gets, 301);
    assert_int_equal(fake_store_run(rig->store), 302);
    assert_int_equal(state_of(rig)->keys, 301);
}

static void test_lease_ids_are_ordered_with_their_sign(void **state)
{
    const uint64_t lease = (uint64_t)-5;
    struct kv_condition less = {
        .range = {.key = text("a")}, .target = KV_TARGET_LEASE, .relation = KV_LESS};
    const struct kv_txn txn = {.block = {.conditions = &less, .condition_count = 1}};

    assert_outcome(*state, encode_txn(TXN(grant(lease), put("a", "1", lease))),
                   KV_OUTCOME_SUCCEEDED, 0);
    assert_outcome(*state, encode_txn(&txn), KV_OUTCOME_SUCCEEDED, 0);
    less.number = (uint64_t)-4;
    assert_outcome(*state, encode_txn(&txn), KV_OUTCOME_SUCCEEDED, 0);
    less.number = (uint64_t)-6;
    assert_outcome(*state, encode_txn(&txn), KV_OUTCOME_ELSE, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_the_bytes_of_a_transaction_stay_as_they_are),
        WITH(test_a_leader_learns_what_a_command_needs),
        WITH(test_conditions_and_gets_cannot_fill_the_reserve_for_deletes),
        WITH(test_what_breaks_a_rule_is_not_encoded),
        WITH(test_only_long_lists_and_keys_need_version_4),
        WITH(test_nesting_has_a_limit),
        WITH(test_lease_ids_are_ordered_with_their_sign),
        WITH(test_no_plain_write_reaches_a_lease),
        WITH(test_a_large_range_is_deleted_in_steps),
        WITH(test_a_storage_without_order_gives_the_same_steps),
        WITH(test_a_step_deletes_what_was_created_behind_the_one_before),
        WITH(test_a_step_hides_no_key_from_a_wider_range),
        WITH(test_conditions_may_read_only_so_much),
        WITH(test_a_lease_takes_no_more_than_an_entry_can_end),
        WITH(test_large_records_split_a_batch_and_fill_a_lease),
        WITH(test_a_lease_does_not_hide_a_change_of_the_tokens),
        WITH(test_the_state_is_that_of_0_2_until_a_command_of_version_3),
        WITH(test_revisions_have_the_base_of_a_restore),
        WITH(test_the_window_opens_again_if_a_restore_leaves_the_content),
        WITH(test_a_load_notices_a_missing_attachment),
        WITH(test_a_storage_that_cannot_scan_stops_at_a_transaction),
        WITH(test_a_late_storage_gets_the_reads_of_a_batch_together),
    };

    return cmocka_run_group_tests_name("kv/txn", tests, NULL, NULL);
}
