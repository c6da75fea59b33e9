/* What rocksdb needs to return the space of deleted keys. */
/* stages: main full:gcc asan */
#include <sys/statvfs.h>

#include "rocksdb_fixture.h"

enum { MIB = 1 << 20, DISK_MIB = 4096 };

static _Atomic fsblkcnt_t available_mib = DISK_MIB;

DKV_EXPORT int fstatvfs(int fildes, struct statvfs *buf)
{
    (void)fildes;
    *buf = (struct statvfs){.f_frsize = MIB, .f_blocks = DISK_MIB, .f_bavail = available_mib};
    return 0;
}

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

static void a_compaction_gets_the_reserve_before_the_disk_counts_as_full(void **state)
{
    struct folder place = {.path = folder};
    struct reserve reserve = {0};
    struct dkv_error err = {0};

    (void)state;
    /* The store's own thread must not adjust the same file meanwhile. */
    close_store();
    place.fd = open(folder, O_RDONLY | O_DIRECTORY);
    assert_int_equal(reserve_open(&reserve, &place, &err), DKV_OK);
    reserve_update(&reserve, true);
    assert_true(reserve.held_bytes >= (uint64_t)8 * MIB);
    /* With the reserve, that is a little more than the headroom of 16 MiB. */
    available_mib = 9;
    reserve_update(&reserve, true);
    available_mib = DISK_MIB;
    assert_false(reserve.is_full);
    assert_int_equal(reserve.held_bytes, 0);
    reserve_close(&reserve);
    (void)close(place.fd);
    assert_int_equal(open_store(), 0);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_space_returns_when_a_view_is_closed),
        TEST(a_compaction_gets_the_reserve_before_the_disk_counts_as_full),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
