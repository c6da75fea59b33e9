/* The files of the history on a disk in memory, fed as the machine feeds them. */
#include <stdlib.h>

#include "history_disk_fixture.h"

#include "base/log.h"

static void test_the_index_sorts_any_keys(void **state)
{
    struct history_index index = {0};
    uint64_t sum = 0;
    struct rng rng;

    (void)state;
    rng_init(&rng, 1);
    for (uint64_t revision = 1; revision <= 5000; revision++) {
        uint8_t key[30] = {0};

        key[rng_below(&rng, sizeof(key))] = (uint8_t)(85 * (revision % 4));
        history_index_add(
            &index, &(struct history_row){{key, 1 + rng_below(&rng, sizeof(key))}, revision, 0});
        sum += revision;
    }
    history_index_sort(&index);
    for (size_t i = 1; i < index.count; i++) {
        struct history_row a = history_index_row(&index, i - 1), b = history_index_row(&index, i);
        int order = kv_key_compare(a.key, b.key);

        assert_true(order < 0 || (order == 0 && a.revision < b.revision));
        sum -= b.revision;
    }
    assert_int_equal(sum, history_index_row(&index, 0).revision);
    history_index_fini(&index);
}

/* Returns the last revision that was synced before the power failed. */
static uint64_t write_restart_and_compact(void)
{
    uint64_t synced = 0;

    for (int round = 0; round < 5 && !fs_mem_is_off(fs); round++) {
        write_changes(7);
        history_disk_sync(disk);
        if (!fs_mem_is_off(fs))
            synced = applied.index;
        if (round == 1) {
            stop_disk();
            start(synced);
        } else if (round == 3) {
            hooks.compacted(hooks.ctx, 4);
            history_disk_maintain(disk, false);
        }
    }
    return synced;
}

static void test_what_was_synced_survives_a_power_cut_at_any_point(void **state)
{
    for (uint64_t run = 0, synced = 0; synced < 35; run++) {
        fs_mem_power_off_at(fs, 1 + run / FS_MEM_CRASH_MODES);
        synced = write_restart_and_compact();
        cut_power(run % FS_MEM_CRASH_MODES);
        start(synced);
        assert_whole_after(3);
        write_changes(40);
        assert_whole_after(3);
        teardown(state);
        setup(state);
    }
}

static void test_the_window_waits_for_the_writer(void **state)
{
    (void)state;
    while (!history_awaits_files(history)) {
        assert_true(applied.index < WINDOW / VALUE);
        apply();
    }
    assert_whole_after(0);
    write_changes(1);
    assert_false(history_awaits_files(history));
    assert_whole_after(0);
}

static void test_a_failed_write_is_repeated(void **state)
{
    (void)state;
    write_changes(50);
    fs_mem_fail_at(fs, 1, DKV_EIO);
    history_disk_sync(disk);
    assert_true(fs_mem_has_failed(fs));
    history_disk_maintain(disk, false);
    cut_power(FS_MEM_LOSE_ALL);
    start(50);
    assert_whole_after(0);
}

static void test_the_files_give_way_to_limit_and_disk(void **state)
{
    (void)state;
    write_changes(1200);
    assert_in_range(fs_mem_used(fs), DISK * 7 / 8, DISK);
    assert_whole_after(reach().oldest);
    assert_int_equal(history_files_check(history, reach().oldest - 1), HISTORY_ECOMPACTED);
    capacity = DISK;
    history_disk_maintain(disk, false);
    assert_in_range(fs_mem_used(fs), DISK / 8, DISK / 4);
    fs_mem_set_capacity(fs, fs_mem_used(fs));
    write_changes(100);
    assert_int_equal(fs_mem_used(fs), 0);
    assert_false(history_awaits_files(history));
    history_disk_maintain(disk, false);
    write_changes(100);
    assert_whole_after(1300);
    history_disk_maintain(disk, true);
    assert_int_equal(fs_mem_used(fs), 0);
    assert_int_equal(history_files_check(history, 1), HISTORY_ECOMPACTED);
    history_disk_maintain(disk, false);
    assert_int_equal(history_files_check(history, 1), HISTORY_EFETCHING);
}

static void count_full_disks(void *ctx, enum log_level level, const char *line)
{
    (void)level;
    *(unsigned *)ctx += strstr(line, "event=history.disk_full") != NULL;
}

static void test_a_disk_that_fills_before_a_write_fails_is_logged(void **state)
{
    unsigned lines = 0;

    (void)state;
    write_changes(50);
    capacity = fs_mem_used(fs);
    log_capture(count_full_disks, &lines);
    history_disk_maintain(disk, false);
    history_disk_maintain(disk, false);
    log_capture(NULL, NULL);
    assert_int_equal(fs_mem_used(fs), 0);
    assert_int_equal(lines, 1);
}

static void test_old_changes_expire(void **state)
{
    (void)state;
    write_changes(100);
    history_set_retain_ms(history, 60000);
    history_expire(history);
    assert_in_range(reach().floor, 29, 40);
    pass_time(55000);
    history_expire(history);
    assert_int_equal(reach().floor, 95);
    history_disk_maintain(disk, false);
    assert_in_range(fs_mem_used(fs), 5 * VALUE, 20 * VALUE);
    write_changes(100);
    assert_whole_after(95);
}

static void test_a_part_of_a_file_expires(void **state)
{
    (void)state;
    write_changes(8);
    stop_disk();
    start(8);
    assert_int_equal(reach().files, 1);
    history_set_retain_ms(history, 4500);
    for (uint64_t revision = 3; revision < 8; revision++, pass_time(1000)) {
        history_disk_maintain(disk, false);
        history_expire(history);
        assert_int_equal(reach().floor, revision);
        assert_int_equal(reach().oldest_ms, START_MS + 1000 * revision);
        assert_whole_after(revision);
    }
}

static void test_an_import_that_the_disk_fails_can_be_repeated(void **state)
{
    struct history_chunk chunk = {0};

    (void)state;
    write_changes(5);
    assert_int_equal(history_disk_export(disk, &(struct history_span){0, 0, 5}, DISK, &chunk),
                     DKV_OK);
    stop_disk();
    owner++;
    start(5);
    fs_mem_fail_at(fs, 1, DKV_EIO);
    assert_int_equal(history_disk_import(disk, &chunk), DKV_EUNAVAIL);
    assert_int_equal(history_disk_import(disk, &chunk), DKV_OK);
    assert_whole_after(0);
    buf_fini(&chunk.bytes);
}

static void test_a_purge_lets_an_import_begin_again(void **state)
{
    const struct history_span gap = {0, 0, 5};
    struct history_chunk first = {0}, rest = {.offset = VALUE};

    (void)state;
    write_changes(5);
    assert_int_equal(history_disk_export(disk, &gap, VALUE, &first), DKV_OK);
    assert_int_equal(history_disk_export(disk, &gap, DISK, &rest), DKV_OK);
    stop_disk();
    owner++;
    start(5);
    assert_int_equal(history_disk_import(disk, &first), DKV_PENDING);
    assert_int_equal(history_disk_purge(disk, 2, &(struct dkv_error){0}), DKV_OK);
    assert_int_equal(history_disk_import(disk, &rest), DKV_ECANCELED);
    assert_int_equal(history_disk_import(disk, &first), DKV_PENDING);
    assert_int_equal(history_disk_import(disk, &rest), DKV_OK);
    assert_whole_after(1);
    buf_fini(&first.bytes);
    buf_fini(&rest.bytes);
}

static void maintain_for(unsigned seconds)
{
    while (seconds-- > 0)
        history_disk_maintain(disk, false);
}

static void test_only_a_lasting_lack_of_space_costs_changes(void **state)
{
    enum { UNDO_S = 5000 };

    (void)state;
    history_set_undo_ms(history, UNDO_S * UINT64_C(1000));
    history_disk_set_max_bytes(disk, 4 * (uint64_t)DISK);
    maintain_for(1);
    write_changes(2200);
    capacity = 7 * (uint64_t)DISK;
    maintain_for(UNDO_S);
    write_changes(100);
    assert_whole_after(0);
    assert_int_equal(reach().shortage, HISTORY_NO_SHORTAGE);

    maintain_for(UNDO_S);
    assert_in_range(fs_mem_used(fs), DISK, capacity / 4);
    history_expire(history);
    assert_int_equal(reach().shortage, HISTORY_SHORT_OF_DISK);
    cut_power(FS_MEM_LOSE_ALL);
    start(2300);
    history_set_undo_ms(history, UNDO_S * UINT64_C(1000));
    history_expire(history);
    assert_int_equal(reach().shortage, HISTORY_SHORT_OF_DISK);
    pass_time(UNDO_S * UINT64_C(1000));
    history_expire(history);
    assert_int_equal(reach().shortage, HISTORY_NO_SHORTAGE);
    stop_disk();
    start(2300);
    assert_int_equal(reach().shortage, HISTORY_NO_SHORTAGE);
}

static void apply_large_delete(size_t bytes)
{
    uint64_t revision = ++applied.index;
    uint8_t *value = malloc(bytes);
    struct kv_change change = {.revision = revision, .key = {"k", 1}, .has_old = true};
    struct kv_changes_encoder encoder;
    struct rng rng;

    rng_init(&rng, 1);
    for (size_t i = 0; i < bytes; i++)
        value[i] = (uint8_t)rng_below(&rng, 256);
    change.old_record = (struct kv_record){
        .changes = 1, .create_revision = 1, .revision = 1, .value = {value, bytes}};
    assert_true(kv_changes_begin(&encoder, &change, 1));
    assert_true(kv_changes_encode(&encoder, &change, &(struct budget){0}));
    hooks.append(hooks.ctx, encoder.blob);
    blob_unref(encoder.blob);
    hooks.next_state(hooks.ctx, &applied);
    hooks.publish(hooks.ctx, revision);
    free(value);
}

static void set_capacity(uint64_t bytes)
{
    capacity = bytes;
    fs_mem_set_capacity(fs, bytes);
}

/* Each attempt would fill the disk, and make the history seem to be fetching for a moment. */
static void test_a_change_that_has_filled_the_disk_waits_for_more_space(void **state)
{
    uint64_t ops;

    (void)state;
    set_capacity(DISK / 8);
    apply_large_delete(DISK / 4);
    maintain_for(2);
    assert_int_equal(reach().disk_bytes_max, 0);
    ops = fs_mem_ops(fs);
    maintain_for(1);
    ops = fs_mem_ops(fs) - ops;
    assert_in_range(ops, 0, 2); /* It only looks for its folder. */

    set_capacity(64 * (uint64_t)DISK);
    maintain_for(1);
    assert_true(reach().disk_bytes > DISK / 4);
}

static void test_a_restart_beside_a_temporary_file_costs_no_changes(void **state)
{
    (void)state;
    history_set_undo_ms(history, 3600000);
    history_disk_set_max_bytes(disk, 4 * (uint64_t)DISK);
    maintain_for(1);
    write_changes(100);
    stop_disk();
    capacity = 7 * (uint64_t)DISK;
    start(100);
    history_set_undo_ms(history, 3600000);
    history_disk_set_max_bytes(disk, 4 * (uint64_t)DISK);
    maintain_for(1);
    write_changes(2200);
    assert_whole_after(0);
}

static void test_a_storage_that_commits_at_once_leaves_no_gap(void **state)
{
    (void)state;
    stop_disk();
    syncs_each_batch = true;
    start(0);
    history_set_undo_ms(history, 60000);
    write_changes(3);
    cut_power(FS_MEM_LOSE_ALL);
    start(3);
    assert_whole_after(0);
}

static void test_a_gap_waits_until_it_is_given_up(void **state)
{
    struct history_span gap;

    (void)state;
    write_changes(50);
    history_disk_sync(disk);
    load(0, 80);
    write_changes(50);
    assert_true(history_disk_follow(disk, &gap));
    assert_true(gap.after == 50 && gap.through == 80);
    assert_int_equal(history_files_check(history, 10), HISTORY_EFETCHING);
    history_set_undo_ms(history, 3600000);
    history_disk_give_up(disk, &gap);
    assert_int_equal(reach().shortage, HISTORY_SHORT_BY_GAP);
    assert_int_equal(history_files_check(history, 79), HISTORY_ECOMPACTED);
    assert_whole_after(80);
}

static void test_files_of_another_past_go(void **state)
{
    (void)state;
    write_changes(50);
    stop_disk();
    start(10);
    history_disk_truncate(disk, 25);
    cut_power(FS_MEM_LOSE_ALL);
    start(25);
    assert_whole_after(0);
    load(0, 26);
    assert_int_equal(reach().oldest, 26);

    stop_disk();
    owner++;
    start(0);
    assert_int_equal(fs_mem_used(fs), 0);

    write_changes(50);
    load(1000, 51);
    assert_int_equal(history_files_check(history, 49), HISTORY_ECOMPACTED);
    history_disk_maintain(disk, false);
    assert_int_equal(fs_mem_used(fs), 0);

    write_changes(50);
    history_disk_distrust(disk);
    write_changes(50);
    cut_power(FS_MEM_LOSE_ALL);
    start(0);
    assert_int_equal(reach().files, 0);
}

static void test_restarts_add_no_files(void **state)
{
    (void)state;
    for (int i = 0; i < 10; i++) {
        write_changes(1);
        stop_disk();
        start(applied.index);
    }
    assert_int_equal(reach().files, 1);
    assert_whole_after(0);
}

/* Returns a revision, or a status. */
static int64_t revision_at(uint64_t time_ms)
{
    struct history_reader *reader = history_reader_new(history, fs);
    struct history_times *times = history_times_open(history, reader);
    struct history_moment moment = {0};
    int status = history_moment_at(times, time_ms, &moment);

    history_times_close(&times);
    history_reader_free(&reader);
    assert_false(moment.is_ambiguous);
    return status == DKV_OK ? (int64_t)moment.revision : status;
}

static void test_a_replay_keeps_the_times(void **state)
{
    (void)state;
    write_changes(50);
    stop_disk();
    now_ms = START_MS + 40000;
    start(40);
    write_changes(15);
    for (uint64_t revision = 0; revision <= 55; revision++)
        assert_int_equal(revision_at(START_MS + 1000 * revision + 999), revision);
    assert_int_equal(revision_at(START_MS - 1), HISTORY_ECOMPACTED);
}

static void test_times_reach_back_to_a_restore(void **state)
{
    (void)state;
    write_changes(20);
    load(1000, 21);
    write_changes(1);
    assert_int_equal(revision_at(now_ms - 1000), 1021);
    assert_int_equal(revision_at(now_ms - 1001), HISTORY_EFETCHING);
}

static void test_changes_expire_while_the_log_has_no_times(void **state)
{
    (void)state;
    applied.needs_version_5 = false;
    history_set_retain_ms(history, 10000);
    write_changes(35);
    history_expire(history);
    assert_in_range(reach().floor, 15, 25);
}

static void test_text_reaches_further_back_in_the_same_space(void **state)
{
    (void)state;
    is_all_text = true;
    history_set_max_bytes(history, 4 * (size_t)WINDOW);
    history_disk_maintain(disk, false);
    write_changes(DISK / VALUE * 4 / 3);
    assert_whole_after(0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_index_sorts_any_keys),
        WITH(test_what_was_synced_survives_a_power_cut_at_any_point),
        WITH(test_the_window_waits_for_the_writer),
        WITH(test_a_failed_write_is_repeated),
        WITH(test_the_files_give_way_to_limit_and_disk),
        WITH(test_a_disk_that_fills_before_a_write_fails_is_logged),
        WITH(test_text_reaches_further_back_in_the_same_space),
        WITH(test_old_changes_expire),
        WITH(test_a_part_of_a_file_expires),
        WITH(test_an_import_that_the_disk_fails_can_be_repeated),
        WITH(test_a_purge_lets_an_import_begin_again),
        WITH(test_only_a_lasting_lack_of_space_costs_changes),
        WITH(test_a_change_that_has_filled_the_disk_waits_for_more_space),
        WITH(test_a_restart_beside_a_temporary_file_costs_no_changes),
        WITH(test_a_storage_that_commits_at_once_leaves_no_gap),
        WITH(test_a_gap_waits_until_it_is_given_up),
        WITH(test_files_of_another_past_go),
        WITH(test_restarts_add_no_files),
        WITH(test_times_reach_back_to_a_restore),
        WITH(test_a_replay_keeps_the_times),
        WITH(test_changes_expire_while_the_log_has_no_times),
    };

    return cmocka_run_group_tests_name("replica/history_disk", tests, NULL, NULL);
}
