/* rocksdb on a disk that stays full for long, or fills again. */
/* stages: main full:gcc asan */
#include "rocksdb_fixture.h"

static void expect_keys(unsigned first, unsigned end)
{
    assert_int_equal(await(begin_scan_expecting(first, 0)), DKV_OK);
    assert_int_equal(reading.next, end);
    reading.is_reverse = true;
    reading.status = ops->scan_reverse(reader, &reading.as.scan);
    assert_int_equal(await(&reading), DKV_OK);
    assert_int_equal(reading.next, first);
    reading.is_reverse = false;
    assert_int_equal(await(begin_get(first - 1, 0)), DKV_ENOENT);
}

static bool has_space_a_moment_later(void)
{
    clock_ms += 100;
    return ops->full(store) == NULL;
}

/* Ticks and renewals rewrite the same records for as long as the disk is full. */
static void overwritten_values_do_not_fill_the_overlay(void **state)
{
    (void)state;
    restore_keys(3 * BATCH_KEYS, SMALL);
    options.cache_size = 8 << 20;
    write_error = ENOSPC;
    reopen();
    assert_true(current()->is_read_only);
    write_keys(BATCH_KEYS, 0);
    for (unsigned bytes = 0; bytes < 40 << 20; bytes += BATCH_KEYS * LARGE)
        assert_int_equal(await(begin_apply(3 * BATCH_KEYS, LARGE)), DKV_OK);
    expect_keys(BATCH_KEYS, 4 * BATCH_KEYS);
    write_error = 0;
    WAIT_FOR(has_space_a_moment_later());
    reopen();
    expect_keys(BATCH_KEYS, 4 * BATCH_KEYS);
}

/* Such a batch waits for a flush first. */
static void a_large_batch_is_applied_each_time_that_the_disk_fills(void **state)
{
    static const char value[512 << 10];
    const struct dkv_mutation put = {
        .kind = DKV_PUT, .key = {"z", 1}, .value = {value, sizeof(value)}};

    (void)state;
    options.cache_size = 2 << 20;
    reopen();
    for (unsigned round = 0; round < 2; round++) {
        write_error = 0;
        WAIT_FOR(ops->full(store) == NULL);
        assert_int_equal(await(begin_sync()), DKV_OK);
        write_keys(BATCH_KEYS, SMALL);
        write_error = ENOSPC;
        assert_int_equal(await(begin_batch(&put, 1)), DKV_OK);
        WAIT_FOR(ops->full(store) != NULL);
        assert_int_equal(await(begin_scan(BATCH_KEYS)), DKV_OK);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(overwritten_values_do_not_fill_the_overlay),
        TEST(a_large_batch_is_applied_each_time_that_the_disk_fills),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
