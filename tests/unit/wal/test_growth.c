/* Segments begin small and grow with the log, and every entry still finds one that holds it. */
#include <stdlib.h>

#include "base/mem.h"
#include "tests/unit/wal/log_fixture.h"
#include "wal/internal.h"

enum { LARGEST = 8 * SEGMENT };

static int setup(void **state)
{
    struct fixture *f;

    if (log_setup(state) != 0)
        return -1;
    f = *state;
    f->first_segment_bytes = SEGMENT;
    f->segment_bytes = LARGEST;
    log_open_again(f);
    return 0;
}
#define WITH_GROWING_LOG(test) cmocka_unit_test_setup_teardown(test, setup, log_teardown)

static uint64_t last_bytes(struct fixture *f)
{
    return wal__last_segment(f->wal)->super.file_bytes;
}

static void write_until_size(struct fixture *f, uint64_t bytes)
{
    do {
        log_write(f, 100);
        assert_in_range(f->last, 1, 50000);
    } while (last_bytes(f) < bytes);
}

static void test_a_slow_disk_gets_large_segments_and_few_syncs(void **state)
{
    struct fixture *f = *state;

    log_write(f, 1);
    for (int batch = 0; f->wal->segments_count < 3; batch++) {
        uint32_t segments = f->wal->segments_count;
        uint64_t syncs = fs_mem_syncs(f->fs);

        log_submit(f, 20, 0);
        while (f->durable < f->ticket) {
            f->e.now_us += 1000000;
            assert_true(env_test_work(&f->e, ENV_QUEUE_LOG));
            (void)env_test_finish(&f->e);
        }
        if (batch > 1)
            assert_in_range(fs_mem_syncs(f->fs) - syncs, 1,
                            f->wal->segments_count == segments ? 1 : 5);
        env_test_run(&f->e);
    }
    assert_int_equal(last_bytes(f), LARGEST);
    log_open_again(f);
    log_assert_readable(f, 1, f->last);
}

static void test_a_slow_disk_syncs_the_reach_before_records_beyond_it(void **state)
{
    struct fixture *f = *state;
    uint64_t syncs;

    log_write(f, 1);
    f->wal->sync_us = 1000000;
    syncs = fs_mem_syncs(f->fs);
    log_submit(f, 150, 0);
    assert_true(env_test_work(&f->e, ENV_QUEUE_LOG));
    assert_int_equal(fs_mem_syncs(f->fs) - syncs, 2);
    env_test_run(&f->e);
}

static void test_restarts_do_not_grow_segments(void **state)
{
    struct fixture *f = *state;

    for (int i = 0; i < 20; i++) {
        log_write(f, 1);
        log_open_again(f);
        assert_int_equal(last_bytes(f), SEGMENT);
        assert_int_equal(log_files(f, "").count, 5);
    }
}

static void test_segments_grow_to_the_limit_and_stay_there(void **state)
{
    struct fixture *f = *state;

    write_until_size(f, LARGEST);
    log_open_again(f);
    assert_int_equal(f->wal->spare_bytes, LARGEST);
    log_write(f, 5000);
    assert_int_equal(last_bytes(f), LARGEST);
    log_assert_readable(f, 1, 100);
    log_assert_readable(f, f->last - 100, f->last);
}

static bool newest_spare_is_filled(const struct fixture *f)
{
    assert_true(f->wal->ready_count > 0);
    return f->wal->ready[f->wal->ready_count - 1].data_reach == 0;
}

static void test_spares_are_filled_with_zeros_only_for_small_batches(void **state)
{
    struct fixture *f = *state;

    for (int i = 0; i < 100; i++)
        log_write(f, 300);
    assert_false(newest_spare_is_filled(f));
    for (int i = 0; i < 500; i++)
        log_write(f, 20);
    assert_true(newest_spare_is_filled(f));
    log_open_again(f);
    assert_false(f->found.tail_unknown);
    assert_int_equal(f->found.last_index, 40000);
    log_assert_readable(f, 29900, 30100);
}

static void test_a_burst_finds_spares_of_its_sizes(void **state)
{
    struct fixture *f = *state;

    log_write(f, 12000);
    assert_int_equal(f->durable, f->ticket);
    assert_true(last_bytes(f) > SEGMENT);
    log_open_again(f);
    assert_int_equal(f->found.last_index, 12000);
}

static void test_an_entry_above_every_spare_gets_a_larger_one(void **state)
{
    struct fixture *f = *state;
    uint8_t *data = xcalloc(3, SEGMENT);
    struct raft_entry entry = {
        .index = 2, .term = 1, .type = RAFT_ENTRY_DATA, .len = 3 * SEGMENT, .data = data};

    log_write(f, 1);
    wal_submit(f->wal, &(struct wal_batch){.ticket = ++f->ticket, .entries = &entry, .count = 1});
    env_test_run(&f->e);
    free(data);
    assert_int_equal(f->durable, f->ticket);
    log_open_again(f);
    assert_int_equal(f->found.last_index, 2);
}

static void test_an_entry_above_the_segment_size_is_stored(void **state)
{
    static const uint32_t lengths[] = {LARGEST / 4 * 3, LARGEST, LARGEST + 1, WAL_ENTRY_BYTES_MAX};
    struct fixture *f = *state;
    uint8_t *data = xcalloc(1, WAL_ENTRY_BYTES_MAX);
    struct raft_entry entry = {.index = 1, .term = 1, .type = RAFT_ENTRY_DATA, .data = data};

    log_write(f, 1);
    for (size_t i = 0; i < sizeof(lengths) / sizeof(lengths[0]); i++) {
        entry.index++;
        entry.len = lengths[i];
        wal_submit(f->wal,
                   &(struct wal_batch){.ticket = ++f->ticket, .entries = &entry, .count = 1});
    }
    env_test_run(&f->e);
    free(data);
    assert_int_equal(f->durable, f->ticket);
    log_open_again(f);
    assert_int_equal(f->found.last_index, entry.index);
    f->last = entry.index;
    log_write(f, 1);
    assert_true(last_bytes(f) <= LARGEST);
}

static void test_a_full_disk_reuses_outgrown_segments(void **state)
{
    struct fixture *f = *state;
    struct wal_stats stats;

    write_until_size(f, 2 * (uint64_t)SEGMENT);
    wal_stats(f->wal, &stats);
    fs_mem_set_capacity(f->fs, stats.file_bytes + SEGMENT / 2);
    while (!wal_is_full(f->wal))
        log_write(f, 100);
    for (int i = 0; i < 100; i++) {
        wal_compact(f->wal, f->last, f->term, "", 0);
        env_test_run(&f->e);
        log_write(f, 100);
        assert_int_equal(f->durable, f->ticket);
    }
}

static void test_room_for_a_small_spare_ends_a_full_disk(void **state)
{
    struct fixture *f = *state;

    write_until_size(f, LARGEST);
    fs_mem_set_capacity(f->fs, 1);
    while (!wal_is_full(f->wal))
        log_write(f, 100);
    fs_mem_set_capacity(f->fs, fs_mem_used(f->fs) + SEGMENT + SEGMENT / 2);
    f->e.now_us += 2000000;
    wal_tick(f->wal, f->e.now_us);
    env_test_run(&f->e);
    assert_false(wal_is_full(f->wal));
    log_write(f, 100);
    assert_int_equal(f->durable, f->ticket);
}

/* Release 0.2 opens a log in the same way. */
static void test_a_fixed_size_opens_a_grown_log(void **state)
{
    struct fixture *f = *state;
    raft_index last;

    write_until_size(f, 2 * (uint64_t)SEGMENT);
    last = f->last;
    f->first_segment_bytes = 0;
    log_open_again(f);
    assert_int_equal(f->found.last_index, last);
    log_write(f, 1);
    assert_int_equal(last_bytes(f), LARGEST);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_GROWING_LOG(test_a_slow_disk_gets_large_segments_and_few_syncs),
        WITH_GROWING_LOG(test_a_slow_disk_syncs_the_reach_before_records_beyond_it),
        WITH_GROWING_LOG(test_restarts_do_not_grow_segments),
        WITH_GROWING_LOG(test_segments_grow_to_the_limit_and_stay_there),
        WITH_GROWING_LOG(test_spares_are_filled_with_zeros_only_for_small_batches),
        WITH_GROWING_LOG(test_a_burst_finds_spares_of_its_sizes),
        WITH_GROWING_LOG(test_an_entry_above_every_spare_gets_a_larger_one),
        WITH_GROWING_LOG(test_an_entry_above_the_segment_size_is_stored),
        WITH_GROWING_LOG(test_a_full_disk_reuses_outgrown_segments),
        WITH_GROWING_LOG(test_room_for_a_small_spare_ends_a_full_disk),
        WITH_GROWING_LOG(test_a_fixed_size_opens_a_grown_log),
    };

    return cmocka_run_group_tests_name("wal growth", tests, NULL, NULL);
}
