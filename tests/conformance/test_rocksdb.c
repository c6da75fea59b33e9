/* What dkv-plugin-check cannot see of rocksdb: that the loop never waits, and what is durable. */
/* ThreadSanitizer does not see the atomics of a library that was built without it. */
/* stages: full:gcc asan */
#include <glob.h>

#include "rocksdb_fixture.h"

static void a_flush_waits_for_the_daemon_and_a_stall_leaves_the_loop_free(void **state)
{
    uint64_t empty_bytes = database_file_bytes(current());
    unsigned first = 0;

    (void)state;
    flushes_hang = true;
    while (begin_apply(first, SMALL)->status == DKV_OK) {
        first += BATCH_KEYS;
        assert_true(first < 10000);
    }
    WAIT_FOR(announced != 0);
    assert_int_equal(database_file_bytes(current()), empty_bytes);
    assert_int_equal(await(begin_scan(0)), DKV_OK);
    assert_int_equal(reading.next, first);
    assert_int_equal(writing.status, DKV_PENDING);

    flushes_hang = false;
    assert_int_equal(await(&writing), DKV_OK);
    assert_int_equal(await(begin_sync()), DKV_OK);
    assert_int_equal(writing.as.index.index, applied());
    assert_int_equal(announced, applied());
}

static bool is_announced_a_second_later(void)
{
    clock_ms += 1000;
    return announced == applied();
}

static void a_timer_flushes(void **state)
{
    (void)state;
    options.flush_interval_ms = 30000;
    reopen();
    write_keys(BATCH_KEYS, SMALL);
    WAIT_FOR(is_announced_a_second_later());
}

static void read_cold(unsigned count, size_t value_len)
{
    restore_keys(count, value_len);
    own_reads = 0;
    for (unsigned number = 0; number < count; number += 97) {
        assert_int_equal(await(begin_get(number, 0)), DKV_OK);
        assert_int_equal(reading.next, number + 1);
    }
    assert_int_equal(await(begin_scan(0)), DKV_OK);
    assert_int_equal(reading.next, count);
    assert_int_equal(own_reads, 0);
}

static void the_loop_reads_no_file_even_if_there_are_more_than_stay_open(void **state)
{
    (void)state;
    read_cold(12000, SMALL);
    read_cold(1200, LARGE);
}

static void a_scan_continues_wherever_the_cache_ends(void **state)
{
    (void)state;
    options.open_files = 512;
    reopen();
    restore_keys(6000, SMALL);
    for (unsigned limit = 20; limit <= 3000; limit += 20) {
        assert_int_equal(await(begin_scan(limit)), DKV_OK);
        assert_int_equal(reading.next, limit);
    }
    database_compact(current(), true);
    assert_int_equal(await(begin_scan(10)), DKV_OK);
    assert_int_equal(begin_scan(10)->status, DKV_OK);
    assert_int_equal(begin_get(0, 0)->status, DKV_OK);
}

static void a_read_times_out_while_the_disk_hangs(void **state)
{
    (void)state;
    restore_keys(BATCH_KEYS, LARGE);
    reads_hang = true;
    assert_int_equal(begin_get(7, clock_ms + 1)->status, DKV_PENDING);
    clock_ms++;
    assert_int_equal(await(&reading), DKV_EUNAVAIL);
    reads_hang = false;
    assert_int_equal(await(begin_get(8, 0)), DKV_OK);
    assert_int_equal(reading.next, 9);
}

static bool finds_nothing_in_the_call(void)
{
    int status = begin_scan(0)->status;

    assert_int_equal(await(&reading), DKV_OK);
    assert_int_equal(reading.next, 0);
    return status == DKV_OK;
}

static void tombstones_are_skipped_off_the_loop_and_then_compacted(void **state)
{
    (void)state;
    options.write_buffer = 8 << 20;
    reopen();
    restore_keys(20000, SMALL);
    assert_int_equal(await(begin_scan(0)), DKV_OK);
    write_keys(20000, 0);
    assert_false(finds_nothing_in_the_call());
    WAIT_FOR(is_announced_a_second_later());
    WAIT_FOR(database_file_bytes(current()) < 10000);
    WAIT_FOR(finds_nothing_in_the_call());
}

/* Blobs are collected by compactions, which need flushes. */
static uint64_t property_after_a_flush(const char *name)
{
    assert_int_equal(await(begin_apply(10000, SMALL)), DKV_OK);
    assert_int_equal(await(begin_sync()), DKV_OK);
    return database_property(current(), name);
}

static void blob_files_with_a_few_live_values_are_rewritten(void **state)
{
    (void)state;
    options.write_buffer = 128 << 10;
    reopen();
    for (unsigned first = 0; first < BATCH_KEYS; first += 5)
        assert_int_equal(await(begin_apply(first, LARGE)), DKV_OK);
    WAIT_FOR(property_after_a_flush("rocksdb.live-blob-file-size") / LARGE < 400);
}

static void small_blob_files_are_merged(void **state)
{
    (void)state;
    options.write_buffer = 8 << 20;
    reopen();
    for (unsigned i = 0; i < 12; i++) {
        assert_int_equal(await(begin_apply(i * BATCH_KEYS, LARGE)), DKV_OK);
        assert_int_equal(await(begin_sync()), DKV_OK);
    }
    WAIT_FOR(property_after_a_flush("rocksdb.num-blob-files") < 12);
}

static void hang_compactions(int count)
{
    options.write_buffer = 8 << 20;
    reopen();
    compactions_to_hang = count;
    compactions_hang = true;
}

static void flush_without_a_stall(unsigned files)
{
    for (unsigned i = 0; i < files; i++)
        assert_int_equal(property_after_a_flush("rocksdb.actual-delayed-write-rate"), 0);
}

static bool is_write_deferred(void)
{
    int status = begin_apply(0, SMALL)->status;

    assert_int_equal(await(&writing), DKV_OK);
    return status == DKV_PENDING;
}

static void one_long_compaction_does_not_slow_writes(void **state)
{
    (void)state;
    hang_compactions(1);
    flush_without_a_stall(8);
    WAIT_FOR(compactions_to_hang <= 0);
    flush_without_a_stall(24);
    WAIT_FOR(database_level_files(current(), 0) < 20);
    WAIT_FOR(!is_write_deferred());
}

static void writes_slow_down_with_the_backlog_and_recover_with_it(void **state)
{
    uint64_t delay = 0;

    (void)state;
    hang_compactions(INT_MAX);
    for (unsigned round = 0; round < 2; round++) {
        flush_without_a_stall(22);
        WAIT_FOR(current()->delay_ns_per_byte > delay);
        delay = current()->delay_ns_per_byte;
        assert_true(is_write_deferred());
    }
    compactions_hang = false;
    WAIT_FOR(current()->delay_ns_per_byte == 0);
    assert_false(is_write_deferred());
}

static void fail_a_flush(int error)
{
    write_keys(BATCH_KEYS, SMALL);
    write_error = error;
    assert_int_equal(await(begin_sync()), DKV_ENOSPC);
    WAIT_FOR(ops->full(store) != NULL);
    assert_int_equal(await(begin_get(1, 0)), DKV_OK);
}

static void writes_resume_after_a_full_disk_and_sync_still_waits(void **state)
{
    (void)state;
    fail_a_flush(ENOSPC);
    write_error = 0;
    WAIT_FOR(ops->full(store) == NULL);
    write_keys(BATCH_KEYS, SMALL);
    flushes_hang = true;
    (void)begin_sync();
    WAIT_FOR(announced == applied());
    run_loop();
    assert_int_equal(writing.status, DKV_PENDING);
    flushes_hang = false;
    assert_int_equal(await(&writing), DKV_OK);
    assert_int_equal(writing.as.index.index, applied());
}

static bool is_lost_a_second_later(void)
{
    struct dkv_error why = {0};

    clock_ms += 1000;
    ops->explain(store, &why);
    return why.status == DKV_ELOST;
}

static void it_asks_to_be_reopened_after_an_exceeded_quota(void **state)
{
    (void)state;
    fail_a_flush(EDQUOT);
    write_error = 0;
    WAIT_FOR(is_lost_a_second_later());
    assert_int_equal(await(begin_get(1, 0)), DKV_ELOST);
    reopen();
    assert_int_equal(applied(), 0);
    write_keys(BATCH_KEYS, SMALL);
    assert_int_equal(await(begin_sync()), DKV_OK);
}

static void expect_keys(unsigned first, unsigned end)
{
    assert_int_equal(await(begin_scan_expecting(first, 0)), DKV_OK);
    assert_int_equal(reading.next, end);
    assert_int_equal(await(begin_get(first - 1, 0)), DKV_ENOENT);
    for (unsigned number = first; number < end; number += 37)
        assert_int_equal(await(begin_get(number, 0)), DKV_OK);
}

/* Of 2,000 keys, it deletes the first half, overwrites some, and appends others. */
static void change_keys_on_a_full_disk(void)
{
    write_keys(1000, 0);
    assert_int_equal(await(begin_apply(1450, LARGE)), DKV_OK);
    assert_int_equal(await(begin_apply(1950, SMALL)), DKV_OK);
    expect_keys(1000, 2050);
    assert_non_null(ops->full(store));
    assert_int_equal(await(begin_sync()), DKV_ENOSPC);
}

static void a_full_disk_takes_writes_in_memory_and_flushes_them_later(void **state)
{
    struct dkv_snapshot *view;

    (void)state;
    restore_keys(2000, SMALL);
    fail_a_flush(ENOSPC);
    change_keys_on_a_full_disk();
    assert_int_equal(ops->snapshot_open(store, &view), DKV_OK);
    write_error = 0;
    WAIT_FOR(ops->full(store) == NULL);
    assert_int_equal(await(begin_apply(1000, 0)), DKV_OK);
    reading.as.view = (struct dkv_snapshot_read){.read.emit = on_record, .bytes_max = SIZE_MAX};
    reading.next = 1000;
    assert_int_equal(ops->snapshot_read(view, &reading.as.view), DKV_OK);
    assert_int_equal(reading.next, 2050);
    ops->snapshot_close(view);
    assert_int_equal(await(begin_sync()), DKV_OK);
    reopen();
    expect_keys(1100, 2050);
}

static bool has_space_a_second_later(void)
{
    clock_ms += 1000;
    return ops->full(store) == NULL;
}

static void it_opens_on_a_full_disk_and_flushes_when_there_is_space(void **state)
{
    (void)state;
    restore_keys(2000, SMALL);
    write_error = ENOSPC;
    for (unsigned start = 0; start < 2; start++) {
        reopen();
        assert_int_equal(await(begin_sync()), DKV_OK);
        assert_int_equal(writing.as.index.index, 1);
        expect_keys(0, 2000);
        change_keys_on_a_full_disk();
    }
    write_error = 0;
    WAIT_FOR(has_space_a_second_later());
    expect_keys(1000, 2050);
    WAIT_FOR(!current()->is_compaction_off);
    reopen();
    expect_keys(1000, 2050);
}

static void writes_in_memory_have_a_limit(void **state)
{
    unsigned first = 0;

    (void)state;
    options.cache_size = 32 << 20;
    write_error = ENOSPC;
    reopen();
    for (; await(begin_apply(first, LARGE)) == DKV_OK; first += BATCH_KEYS)
        assert_true((uint64_t)first * LARGE < options.cache_size / 2);
    assert_int_equal(writing.status, DKV_ENOSPC);
    expect_keys(0, first);
}

static bool shrinks_below(uint64_t bytes)
{
    clock_ms += 100;
    return database_file_bytes(current()) < bytes;
}

static void an_idle_store_returns_the_space_of_deleted_keys(void **state)
{
    static const size_t lengths[] = {SMALL, LARGE};

    (void)state;
    options.write_buffer = 8 << 20;
    for (unsigned round = 0; round < 4; round++) {
        uint64_t before;

        reopen();
        restore_keys(1000, lengths[round % 2]);
        before = database_file_bytes(current());
        write_keys(600, 0);
        if (round >= 2)
            reopen();
        WAIT_FOR(shrinks_below(before / 2));
        expect_keys(600, 1000);
    }
}

static void a_few_large_values_among_many_small_ones_are_found(void **state)
{
    (void)state;
    options.write_buffer = 8 << 20;
    reopen();
    restore_keys(3000, SMALL);
    for (size_t next_len = 0; next_len <= SMALL; next_len += SMALL) {
        uint64_t before = database_file_bytes(current());

        assert_int_equal(await(begin_apply(3000, LARGE)), DKV_OK);
        database_compact(current(), true);
        assert_int_equal(await(begin_apply(3000, next_len)), DKV_OK);
        reopen();
        WAIT_FOR(shrinks_below(before + BATCH_KEYS * LARGE / 4));
    }
}

static void note_memory(void *total, const char *name, uint64_t value)
{
    if (strcmp(name, "memtable_bytes") == 0 || strcmp(name, "block_cache_bytes") == 0 ||
        strcmp(name, "index_bytes") == 0)
        *(uint64_t *)total += value;
}

static bool fits_into_cache_size(void)
{
    uint64_t total = 0;

    ops->stats(store, note_memory, &total);
    return total <= options.cache_size;
}

static void cache_size_bounds_the_indexes_of_long_keys(void **state)
{
    static char key[4096 + 1];

    (void)state;
    options.cache_size = 2 << 20;
    options.write_buffer = 32 << 20;
    reopen();
    for (unsigned number = 0; number < 1000; number++) {
        const struct dkv_mutation put = {.kind = DKV_PUT, .key = {key, sizeof(key) - 1}};

        (void)snprintf(key, sizeof(key), "%04096u", number);
        assert_int_equal(await(begin_batch(&put, 1)), DKV_OK);
        assert_true(fits_into_cache_size());
    }
    reopen();
    assert_true(fits_into_cache_size());
}

static void a_newer_format_is_refused(void **state)
{
    char *text = NULL;

    (void)state;
    rocksdb_put(current()->db, current()->write_waiting, "", 0, "\2", 1, &text);
    assert_null(text);
    close_store();
    assert_int_equal(open_store(), DKV_ENOTSUP);
}

static void nothing_is_removed_from_a_directory_with_foreign_files(void **state)
{
    char copy[sizeof(folder) + 32], inner[sizeof(copy) + 32];

    (void)state;
    close_store();
    (void)snprintf(copy, sizeof(copy), "%s/db.20260101", folder);
    (void)snprintf(inner, sizeof(inner), "%s/new", copy);
    assert_int_equal(mkdir(copy, 0700), 0);
    assert_int_equal(open_store(), DKV_EINVAL);
    assert_int_equal(mkdir(inner, 0700), 0);
    options.path = copy;
    assert_int_equal(open_store(), DKV_EINVAL);
    assert_int_equal(access(inner, F_OK), 0);
}

static const char *in_folder(const char *name)
{
    static char path[PATH_MAX];

    (void)snprintf(path, sizeof(path), "%s/%s", folder, name);
    return path;
}

static bool exists(const char *name)
{
    return access(in_folder(name), F_OK) == 0;
}

static void a_copy_with_a_close_number_is_neither_used_nor_removed(void **state)
{
    static const char *const copies[] = {"db.3", "db.1"};

    (void)state;
    restore_keys(BATCH_KEYS, SMALL);
    for (size_t i = 0; i < 2; i++) {
        close_store();
        assert_int_equal(mkdir(in_folder(copies[i]), 0700), 0);
        assert_int_equal(open_store(), DKV_EINVAL);
        assert_int_equal(rmdir(in_folder(copies[i])), 0);
        reopen();
        assert_int_equal(await(begin_get(1, 0)), DKV_OK);
    }
}

static void a_copy_in_the_way_of_a_restore_does_not_pass_for_its_result(void **state)
{
    struct dkv_restore *restore;

    (void)state;
    assert_int_equal(mkdir(in_folder("db.2"), 0700), 0);
    assert_int_equal(close(creat(in_folder("db.2/LOCK"), 0600)), 0);
    assert_int_equal(ops->restore_open(store, 1, &restore), DKV_OK);
    assert_int_equal(ops->restore_commit(restore, &(struct dkv_op){0}), DKV_EIO);
    close_store();
    assert_int_equal(open_store(), DKV_EINVAL);
}

static void a_start_cleans_up_after_a_crash_at_each_step_of_a_restore(void **state)
{
    static const char *const markers[] = {"replaced.1", "replaced.2", "replaced.3"};
    struct database *in_use = store_acquire(store_of(store));

    (void)state;
    restore_keys(BATCH_KEYS, SMALL);
    assert_true(exists("db.1") && exists("replaced.1"));
    store_release(in_use);
    restore_keys(BATCH_KEYS, SMALL);
    close_store();
    assert_int_equal(mkdir(in_folder("db.2"), 0700), 0);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(close(creat(in_folder(markers[i]), 0600)), 0);
    reopen();
    assert_int_equal(await(begin_get(1, 0)), DKV_OK);
    assert_false(exists("db.2"));
    for (size_t i = 0; i < 3; i++)
        assert_false(exists(markers[i]));
}

static void flip(const char *path, off_t bit)
{
    int fd = open(path, O_RDWR | O_CLOEXEC);
    unsigned char byte = 0;

    assert_int_equal(pread(fd, &byte, 1, bit / 8), 1);
    byte ^= (unsigned char)(1U << bit % 8);
    assert_int_equal(pwrite(fd, &byte, 1, bit / 8), 1);
    (void)close(fd);
}

static bool finds_damage(void)
{
    int status = open_store();

    if (status == DKV_OK)
        status = await(begin_get(BATCH_KEYS / 2, 0));
    if (status == DKV_OK)
        status = await(begin_scan(0));
    close_store();
    if (status == DKV_OK)
        assert_int_equal(reading.next, BATCH_KEYS);
    else
        assert_int_equal(status, DKV_ECORRUPT);
    return status != DKV_OK;
}

/* The end of a file has its indexes and its footer, and the footer has no checksum. So the flips
 * are densest there. */
static void flip_through(const char *suffix)
{
    off_t step = getenv("TEST_FULL") != NULL ? 3 : 19;
    char pattern[PATH_MAX];
    unsigned found = 0;
    struct stat file;
    glob_t files;

    (void)snprintf(pattern, sizeof(pattern), "%s/db.*/*%s", folder, suffix);
    assert_int_equal(glob(pattern, 0, NULL, &files), 0);
    assert_int_equal(stat(files.gl_pathv[0], &file), 0);
    for (off_t back = 1; back <= file.st_size * 8; back += back < 512 ? step : back / 3) {
        flip(files.gl_pathv[0], file.st_size * 8 - back);
        found += finds_damage();
        flip(files.gl_pathv[0], file.st_size * 8 - back);
    }
    globfree(&files);
    assert_true(found > 0);
    assert_false(finds_damage());
}

static void no_flipped_bit_causes_a_wrong_answer(void **state)
{
    (void)state;
    restore_keys(BATCH_KEYS, LARGE);
    /* Afterwards RocksDB has no reason to replace a file. */
    database_compact(current(), true);
    close_store();
    flip_through(".sst");
    flip_through(".blob");
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_flush_waits_for_the_daemon_and_a_stall_leaves_the_loop_free),
        TEST(a_timer_flushes),
        TEST(the_loop_reads_no_file_even_if_there_are_more_than_stay_open),
        TEST(a_scan_continues_wherever_the_cache_ends),
        TEST(a_read_times_out_while_the_disk_hangs),
        TEST(tombstones_are_skipped_off_the_loop_and_then_compacted),
        TEST(blob_files_with_a_few_live_values_are_rewritten),
        TEST(small_blob_files_are_merged),
        TEST(one_long_compaction_does_not_slow_writes),
        TEST(writes_slow_down_with_the_backlog_and_recover_with_it),
        TEST(writes_resume_after_a_full_disk_and_sync_still_waits),
        TEST(it_asks_to_be_reopened_after_an_exceeded_quota),
        TEST(a_full_disk_takes_writes_in_memory_and_flushes_them_later),
        TEST(it_opens_on_a_full_disk_and_flushes_when_there_is_space),
        TEST(writes_in_memory_have_a_limit),
        TEST(an_idle_store_returns_the_space_of_deleted_keys),
        TEST(a_few_large_values_among_many_small_ones_are_found),
        TEST(cache_size_bounds_the_indexes_of_long_keys),
        TEST(a_newer_format_is_refused),
        TEST(nothing_is_removed_from_a_directory_with_foreign_files),
        TEST(a_copy_with_a_close_number_is_neither_used_nor_removed),
        TEST(a_copy_in_the_way_of_a_restore_does_not_pass_for_its_result),
        TEST(a_start_cleans_up_after_a_crash_at_each_step_of_a_restore),
        TEST(no_flipped_bit_causes_a_wrong_answer),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
