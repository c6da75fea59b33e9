/* rocksdb returns the space of deleted keys also after a compaction that could not do so. */
/* stages: main full:gcc asan */
#include <sys/statvfs.h>

#include "rocksdb_fixture.h"

enum { BLOCK_BYTES = 4096, DISK_BLOCKS = 1 << 20 };

static atomic_bool is_disk_full;

static int describe_disk(struct statvfs *disk)
{
    fsblkcnt_t free_blocks = is_disk_full ? 0 : DISK_BLOCKS;

    *disk = (struct statvfs){.f_bsize = BLOCK_BYTES,
                             .f_frsize = BLOCK_BYTES,
                             .f_blocks = DISK_BLOCKS,
                             .f_bfree = free_blocks,
                             .f_bavail = free_blocks};
    return 0;
}

/* RocksDB calls this one, and the plugin the next. */
DKV_EXPORT int statvfs(const char *file, struct statvfs *buf)
{
    (void)file;
    return describe_disk(buf);
}

DKV_EXPORT int fstatvfs(int fildes, struct statvfs *buf)
{
    (void)fildes;
    return describe_disk(buf);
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
    is_disk_full = false;
    options.write_buffer = 8 << 20;
    reopen();
    restore_keys(1000, LARGE);
    before = database_file_bytes(current());
    assert_int_equal(ops->snapshot_open(store, &view), DKV_OK);
    delete_keys(900);
    WAIT_FOR(is_all_in_the_last_level());
    let_ticks_pass();
    ops->snapshot_close(view);
    WAIT_FOR(shrinks_below(before / 2));
}

static bool asks_to_be_reopened(void)
{
    struct dkv_error why = {0};

    clock_ms += 100;
    ops->explain(store, &why);
    return why.status == DKV_ELOST;
}

static void the_space_returns_after_a_compaction_has_run_out_of_it(void **state)
{
    uint64_t before;

    (void)state;
    is_disk_full = false;
    options.write_buffer = 8 << 20;
    reopen();
    restore_keys(10000, SMALL);
    database_compact(current(), true);
    before = database_file_bytes(current());
    is_disk_full = true;
    write_error = ENOSPC;
    database_compact(current(), true);
    write_error = 0;
    delete_keys(9000);
    WAIT_FOR(asks_to_be_reopened());
    reopen();
    WAIT_FOR(shrinks_below(before / 2));
    assert_int_equal(await(begin_scan_expecting(9000, 0)), DKV_OK);
    assert_int_equal(reading.next, 10000);
    assert_int_equal(await(begin_get(8999, 0)), DKV_ENOENT);
}

static void compactions_go_on_after_a_start_on_a_full_disk(void **state)
{
    (void)state;
    is_disk_full = true;
    reopen();
    assert_false(current()->awaits_reclaim);
    for (unsigned i = 0; i < 12; i++) {
        assert_int_equal(await(begin_apply(0, SMALL)), DKV_OK);
        assert_int_equal(await(begin_sync()), DKV_OK);
    }
    WAIT_FOR(database_level_files(current(), 0) < 8);
    assert_int_equal(await(begin_scan(0)), DKV_OK);
    assert_int_equal(reading.next, BATCH_KEYS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(the_space_returns_when_a_view_is_closed),
        TEST(the_space_returns_after_a_compaction_has_run_out_of_it),
        TEST(compactions_go_on_after_a_start_on_a_full_disk),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
