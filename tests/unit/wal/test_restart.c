/* A start reads what was written and not the whole of its files, and starts do not add files. */
#include <stdio.h>
#include <string.h>

#include "tests/unit/wal/log_fixture.h"
#include "wal/format.h"

enum { MIB = 1 << 20, LONG_SEGMENT = 16 * MIB };

static int setup(void **state)
{
    struct fixture *f;

    if (log_setup(state) != 0)
        return -1;
    f = *state;
    log_close(f);
    f->fs->ops->free(f->fs);
    f->fs = fs_mem_new();
    f->segment_bytes = LONG_SEGMENT;
    env_test_init(&f->e, f->fs, 1);
    log_open(f);
    return 0;
}
#define WITH_LONG_SEGMENTS(test) cmocka_unit_test_setup_teardown(test, setup, log_teardown)

static uint64_t bytes_of_a_start(struct fixture *f)
{
    uint64_t before = fs_mem_bytes_read(f->fs);

    log_open_again(f);
    return fs_mem_bytes_read(f->fs) - before;
}

static void test_the_twentieth_start_reads_as_much_as_the_first(void **state)
{
    struct fixture *f = *state;
    uint64_t first, bytes;

    log_write(f, 1);
    first = bytes_of_a_start(f);
    assert_in_range(first, 1, 2 * MIB);
    for (raft_index i = 2; i <= 20; i++) {
        log_write(f, 1);
        bytes = bytes_of_a_start(f);
        assert_int_equal(f->found.last_index, i);
        assert_in_range(bytes, 1, first + 20 * WAL__BLOCK);
        assert_int_equal(log_files(f, ".seg").count, 1);
        assert_int_equal(log_files(f, ".spare").count, 2);
        assert_int_equal(log_files(f, "").count, 5); /* and vote and base */
    }
    log_assert_readable(f, 1, 20);
}

static void test_a_start_that_writes_nothing_adds_nothing(void **state)
{
    struct fixture *f = *state;
    uint64_t first;

    log_write(f, 3);
    first = bytes_of_a_start(f);
    for (int i = 0; i < 20; i++)
        assert_in_range(bytes_of_a_start(f), 1, first);
    assert_int_equal(f->found.last_index, 3);
    assert_int_equal(log_files(f, ".seg").count, 1);
}

/* Each has a block of its own at first, and none in the copy. */
static void test_single_writes_do_not_make_a_segment_long(void **state)
{
    struct fixture *f = *state;

    for (int i = 0; i < 8; i++) {
        for (int k = 0; k < 100; k++)
            log_write(f, 1);
        log_open_again(f);
        assert_int_equal(log_files(f, ".seg").count, 1);
    }
    log_assert_readable(f, 1, 800);
}

/* What is too long to be copied stays where it is, and only the file after it is replaced. */
static void test_starts_after_a_long_segment_add_one(void **state)
{
    struct fixture *f = *state;

    for (int i = 0; i < 5; i++)
        log_write(f, 2000);
    for (int i = 0; i < 20; i++) {
        log_open_again(f);
        log_write(f, 1);
    }
    assert_int_equal(log_files(f, ".seg").count, 2);
    log_assert_readable(f, 1, 10020);
}

/* A start that is not cut off reads, in the last segment, no more than twice what was written. */
static void test_a_start_reads_little_behind_what_was_written(void **state)
{
    struct fixture *f = *state;

    for (int i = 0; i < 10; i++) {
        uint64_t written;

        log_write(f, 2000);
        written = wal_bytes_after(f->wal, 0);
        assert_in_range(bytes_of_a_start(f), written, 3 * written + 2 * MIB);
    }
}

static uint8_t *last_segment(struct fixture *f)
{
    struct names names = log_files(f, ".seg");
    char path[64];
    size_t len;

    (void)snprintf(path, sizeof(path), "wal/%s", names.items[names.count - 1]);
    return fs_mem_bytes(f->fs, path, &len);
}

/* The second superheader says how far the segment was written.  It may be damaged, and a disk may have
 * lost its last write. */
static void test_without_the_reach_nothing_is_lost(void **state)
{
    struct fixture *f = *state;
    uint8_t first[WAL__BLOCK];

    log_write(f, 1);
    memcpy(first, last_segment(f) + WAL__BLOCK, sizeof(first));
    for (int i = 0; i < 5; i++)
        log_write(f, 2000);
    log_close(f);
    assert_memory_not_equal(first, last_segment(f) + WAL__BLOCK, sizeof(first));
    memcpy(last_segment(f) + WAL__BLOCK, first, sizeof(first));
    log_open_again(f);
    assert_int_equal(f->found.last_index, 10001);
    log_close(f);
    last_segment(f)[WAL__BLOCK + 100] ^= 1;
    log_open_again(f);
    assert_int_equal(f->found.last_index, 10001);
    log_assert_readable(f, 1, 10001);
}

/* A start puts another file in the place of the last segment.  The power goes at each change of the disk
 * meanwhile, and the next start wipes what it finds to use again. */
static void test_the_power_goes_while_a_segment_is_replaced(void **state)
{
    struct fixture *f = *state;
    struct fs *disk = f->fs;

    log_write(f, 10);
    log_close(f);
    for (uint64_t off_at = 1; off_at < 30; off_at++) {
        for (int mode = 0; mode < FS_MEM_CRASH_MODES; mode++) {
            struct fs *cut = fs_mem_crash(disk, FS_MEM_KEEP_ALL, off_at);

            env_test_init(&f->e, cut, off_at);
            fs_mem_power_off_at(cut, off_at);
            if (log_try_open(f) == DKV_OK)
                log_close(f);
            f->fs = fs_mem_crash(cut, (enum fs_mem_crash_mode)mode, off_at);
            cut->ops->free(cut);
            log_open_again(f);
            assert_int_equal(f->found.last_index, 10);
            log_write(f, 5);
            log_open_again(f);
            log_assert_readable(f, 1, 15);
            log_close(f);
            f->fs->ops->free(f->fs);
        }
    }
    f->fs = disk;
}

static void assert_blank_behind_the_reach(struct fixture *f)
{
    const uint8_t *bytes = last_segment(f);
    struct wal__super super;
    uint64_t zone, data;

    assert_int_equal(wal__super_choose(bytes, &super), DKV_OK);
    if (super.reach == 0)
        return;
    zone = wal__slots_end(SEGMENT, super.reach);
    data = wal__data_end(SEGMENT, super.reach);
    assert_true(wal__is_blank(bytes + zone, wal__data_offset(SEGMENT) - zone));
    assert_true(wal__is_blank(bytes + data, SEGMENT - data));
}

/* A start and whatever uses the file again rely on it. */
static void test_a_power_cut_leaves_nothing_behind_the_reach(void **state)
{
    struct fixture *f = *state;

    log_close(f);
    f->fs->ops->free(f->fs);
    for (uint64_t off_at = 1; off_at < 60; off_at++) {
        for (int mode = 0; mode < FS_MEM_CRASH_MODES; mode++) {
            struct fs *disk = f->fs = fs_mem_new();

            log_open_again(f);
            log_submit(f, 1, 0);
            env_test_run(&f->e);
            fs_mem_power_off_at(disk, off_at);
            for (int i = 0; i < 10; i++) {
                log_submit(f, 30, 0);
                env_test_run(&f->e);
            }
            log_close(f);
            f->fs = fs_mem_crash(disk, (enum fs_mem_crash_mode)mode, off_at);
            disk->ops->free(disk);
            assert_blank_behind_the_reach(f);
            f->fs->ops->free(f->fs);
        }
    }
    f->fs = fs_mem_new();
    log_open_again(f);
}

/* The power went when the file to be replaced had its second name, and the spares are gone. */
static void test_a_segment_that_is_to_be_used_again_and_was_not_replaced_stays(void **state)
{
    struct fixture *f = *state;
    char path[64];

    log_write(f, 10);
    log_close(f);
    (void)snprintf(path, sizeof(path), "wal/%s", log_files(f, ".seg").items[0]);
    assert_int_equal(f->fs->ops->link(f->fs, path, "wal/00000000000000aa.old"), DKV_OK);
    for (struct names spares = log_files(f, ".spare"); spares.count > 0; spares.count--) {
        (void)snprintf(path, sizeof(path), "wal/%s", spares.items[spares.count - 1]);
        assert_int_equal(f->fs->ops->remove(f->fs, path), DKV_OK);
    }
    log_open_again(f);
    log_assert_readable(f, 1, 10);
    log_open_again(f);
    assert_int_equal(f->found.last_index, 10);
}

/* What was copied had been acknowledged, so nothing of it is ever taken for a torn end. */
static void test_damage_in_what_was_copied_is_damage(void **state)
{
    struct fixture *f = *state;
    uint64_t data = wal__data_offset(SEGMENT);

    log_write(f, 10);
    log_open_again(f);
    log_close(f);
    last_segment(f)[data + WAL__RECORD_HEADER] ^= 1;
    env_test_init(&f->e, f->fs, 3);
    assert_int_equal(log_try_open(f), DKV_OK);
    assert_true(f->found.first_hole == 1 && f->found.last_index == 10);
    log_close(f);
    memset(last_segment(f) + data, 0, WAL__BLOCK);
    memset(last_segment(f) + WAL__ZONE_OFFSET, 0, WAL__BLOCK);
    assert_int_equal(log_try_open(f), DKV_ECORRUPT);
    assert_non_null(strstr(f->err.text, "entries 1 to 10 cannot be trusted, durable up to 10"));
}

/* The disk has lost writes to the newest segment, and kept the later write to the base. */
static void test_segments_that_end_before_the_base_are_damage(void **state)
{
    static uint8_t older[SEGMENT];
    struct fixture *f = *state;

    log_write(f, 10);
    memcpy(older, last_segment(f), SEGMENT);
    log_write(f, 10);
    wal_compact(f->wal, 15, f->term, "members", 7);
    env_test_run(&f->e);
    log_close(f);
    memcpy(last_segment(f), older, SEGMENT);
    env_test_init(&f->e, f->fs, 3);
    assert_int_equal(log_try_open(f), DKV_ECORRUPT);
    assert_non_null(strstr(f->err.text, "the log ends before what was durable"));
    f->is_alone = false;
    log_open(f);
    assert_int_equal(f->found.hard.cut_index, 16);
    log_write(f, 1);
    log_open_again(f);
    log_assert_readable(f, 16, 16);
}

/* No mark follows the last batch, but the base says that it was durable, and that nobody needs it. */
static void test_damage_before_the_base_is_no_torn_end(void **state)
{
    struct fixture *f = *state;

    log_write(f, 10);
    wal_compact(f->wal, 10, f->term, "members", 7);
    env_test_run(&f->e);
    wal_close(&f->wal);
    last_segment(f)[wal__data_offset(SEGMENT) + WAL__RECORD_HEADER] ^= 1;
    log_open_again(f);
    assert_false(f->found.tail_unknown);
    log_write(f, 1);
    log_open_again(f);
    log_assert_readable(f, 11, 11);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH_LONG_SEGMENTS(test_the_twentieth_start_reads_as_much_as_the_first),
        WITH_LONG_SEGMENTS(test_a_start_that_writes_nothing_adds_nothing),
        WITH_LONG_SEGMENTS(test_single_writes_do_not_make_a_segment_long),
        WITH_LONG_SEGMENTS(test_starts_after_a_long_segment_add_one),
        WITH_LONG_SEGMENTS(test_a_start_reads_little_behind_what_was_written),
        WITH_LONG_SEGMENTS(test_without_the_reach_nothing_is_lost),
        WITH_LOG(test_the_power_goes_while_a_segment_is_replaced),
        WITH_LOG(test_a_power_cut_leaves_nothing_behind_the_reach),
        WITH_LOG(test_a_segment_that_is_to_be_used_again_and_was_not_replaced_stays),
        WITH_LOG(test_damage_in_what_was_copied_is_damage),
        WITH_LOG(test_segments_that_end_before_the_base_are_damage),
        WITH_LOG(test_damage_before_the_base_is_no_torn_end),
    };

    return cmocka_run_group_tests_name("wal restart", tests, NULL, NULL);
}
