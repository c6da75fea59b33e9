/* rocksdb returns the space of deleted keys that a view has kept through a compaction. */
/* stages: main full:gcc asan */
#include "rocksdb_fixture.h"

static bool shrinks_below(uint64_t bytes)
{
    clock_ms += 100;
    return database_file_bytes(current()) < bytes;
}

static bool is_all_in_the_last_level(void)
{
    clock_ms += 100;
    for (unsigned level = 0; level < LEVELS - 1; level++) {
        if (database_level_files(current(), level) != 0)
            return false;
    }
    return true;
}

static void let_ticks_pass(void)
{
    for (unsigned i = 0; i < 1000; i++) {
        clock_ms += 100;
        run_loop();
    }
}

static void delete_keys(unsigned count)
{
    write_keys(count, 0);
    assert_int_equal(await(begin_sync()), DKV_OK);
}

static void the_space_returns_when_a_view_is_closed(void **state)
{
    struct dkv_snapshot *view;
    uint64_t before;

    (void)state;
    options.write_buffer = 8 << 20;
    reopen();
    restore_keys(1000, LARGE);
    assert_int_equal(await(begin_scan(0)), DKV_OK);
    assert_int_equal(reading.next, 1000);
    before = database_file_bytes(current());
    assert_int_equal(ops->snapshot_open(store, &view), DKV_OK);
    delete_keys(900);
    WAIT_FOR(is_all_in_the_last_level());
    let_ticks_pass();
    ops->snapshot_close(view);
    WAIT_FOR(shrinks_below(before / 2));
    assert_int_equal(await(begin_scan_expecting(900, 0)), DKV_OK);
    assert_int_equal(reading.next, 1000);
    assert_int_equal(await(begin_get(899, 0)), DKV_ENOENT);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_space_returns_when_a_view_is_closed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
