/* The bounds of reads: keys longer than the storage's, and the compacted revision. */
#include "reading.h"

enum { STORED_KEY_MAX = 4 };

static const struct dkv_storage_ops *fake_ops;
static struct dkv_storage_ops strict_ops;

static int strict_scan(struct dkv_reader *reader, struct dkv_scan *scan)
{
    assert_true(scan->prefix.len <= STORED_KEY_MAX && scan->after.len <= STORED_KEY_MAX);
    return fake_ops->scan(reader, scan);
}

static int strict_scan_reverse(struct dkv_reader *reader, struct dkv_scan *scan)
{
    assert_true(scan->prefix.len <= STORED_KEY_MAX && scan->after.len <= STORED_KEY_MAX);
    return fake_ops->scan_reverse(reader, scan);
}

static int strict_get(struct dkv_reader *reader, struct dkv_get *get)
{
    assert_true(get->key.len <= STORED_KEY_MAX);
    return fake_ops->get(reader, get);
}

static void fill_strict_store(void)
{
    struct dkv_store *store = &world.solo.host.store->base;
    static const char *const keys[] = {"a", "a\xff\xff", "b", "bbb", "c"};

    fake_ops = store->ops;
    strict_ops = *fake_ops;
    strict_ops.scan = strict_scan;
    strict_ops.scan_reverse = strict_scan_reverse;
    strict_ops.get = strict_get;
    store->ops = &strict_ops;
    store->key_max = world.serving->store.key_max = STORED_KEY_MAX;
    for (size_t i = 0; i < sizeof(keys) / sizeof(keys[0]); i++)
        add_write(KV_OP_PUT, slice_of(keys[i]), slice_of("v"));
    apply(DKV_OK);
}

static bool count_item(struct service_range *range, struct dkv_slice key,
                       const struct kv_record *record)
{
    (void)record;
    assert_true(kv_range_contains(&range->keys, key));
    client.items++;
    return true;
}

static unsigned count_in_order(const char *first, const char *end, bool is_reverse)
{
    begin();
    client.range =
        (struct service_range){.keys = {KV_RANGE_BETWEEN, slice_of(first), slice_of(end)},
                               .is_reverse = is_reverse,
                               .item = count_item};
    service_read_range(&client.caller.op, &client.range, done);
    assert_int_equal(finish(NULL), DKV_OK);
    service_op_close(&client.caller.op);
    return client.items;
}

static unsigned count_between(const char *first, const char *end)
{
    unsigned count = count_in_order(first, end, false);

    assert_int_equal(count_in_order(first, end, true), count);
    return count;
}

static void test_a_read_gives_the_storage_no_longer_key_than_it_holds(void **state)
{
    (void)state;
    fill_strict_store();
    assert_int_equal(count_between("b", "c"), 2);
    assert_int_equal(count_between("bbbb", ""), 1);
    assert_int_equal(count_between("bbaz", "bbba"), 1);
    assert_int_equal(count_between("bbbba", "bbbbz"), 0);
    assert_int_equal(count_between("a", "bbba"), 4);
    assert_int_equal(count_between("", "a\xff\xff\1"), 2);
    assert_int_equal(count_between("b", "\xff\xff\xff\xff"), 3);
    begin();
    service_read_key(&client.caller.op, slice_of("bbbb"), 0, done);
    assert_int_equal(finish(NULL), DKV_ENOENT);
    service_op_close(&client.caller.op);
}

static void test_nor_does_a_transaction(void **state)
{
    const struct kv_txn_op delete = {.kind = KV_TXN_DELETE,
                                     .range = {KV_RANGE_BETWEEN, slice_of("bbaz"), slice_of("")}};
    struct blob *command;

    (void)state;
    fill_strict_store();
    assert_int_equal(
        kv_txn_encode(&(struct kv_txn){.block = {.then_ops = &delete, .then_count = 1}}, &command),
        DKV_OK);
    add_entry(command);
    apply(DKV_OK);
    assert_int_equal(count_between("a", ""), 3);
}

static void test_the_compacted_revision_outlives_a_restart(void **state)
{
    (void)state;
    write_numbered(KV_OP_PUT, 0, 3, 1);
    add_entry(kv_command_encode_revision(KV_OP_COMPACT, SOLO_BASE_REVISION + 2));
    apply(DKV_OK);
    assert_int_equal(service_compacted_revision(world.service), SOLO_BASE_REVISION + 2);
    solo_stop(&world.solo);
    assert_int_equal(service_compacted_revision(solo_start(&world.solo)), SOLO_BASE_REVISION + 2);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup_reading, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_a_read_gives_the_storage_no_longer_key_than_it_holds),
        WITH(test_nor_does_a_transaction),
        WITH(test_the_compacted_revision_outlives_a_restart),
    };

    return cmocka_run_group_tests_name("service/bounds", tests, NULL, NULL);
}
