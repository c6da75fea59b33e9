/* When a growing file is synced. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "base/file.h"

static int syncs, write_behind_status;

static int count_sync(struct fs_file *file)
{
    (void)file;
    syncs++;
    return DKV_OK;
}

static int fake_write_behind(struct fs_file *file)
{
    (void)file;
    return write_behind_status;
}

static void a_growing_file_is_synced_less_often_while_the_log_is_idle(void **state)
{
    const struct fs_ops ops = {.sync = count_sync, .write_behind = fake_write_behind};
    struct fs_file file = {&(struct fs){&ops}};

    (void)state;
    for (int is_busy = 0; is_busy < 2; is_busy++) {
        syncs = 0;
        write_behind_status = is_busy ? DKV_ENOTSUP : DKV_OK;
        for (uint64_t size = 0; size < 16 << 20; size += 4096)
            assert_int_equal(file_sync_paced(&file, size, size + 4096), DKV_OK);
        assert_int_equal(syncs, is_busy ? 32 : 2);
    }
    /* A later sync would not report it again. */
    write_behind_status = DKV_ENOSPC;
    assert_int_equal(file_sync_paced(&file, 0, 1 << 20), DKV_ENOSPC);
}

static bool defers_after_first_sync(struct fs_file *file)
{
    (void)file;
    return syncs > 0;
}

static void a_growing_file_does_not_wait_for_one_slow_sync_after_another(void **state)
{
    const struct fs_ops ops = {.sync = count_sync,
                               .write_behind = fake_write_behind,
                               .defers_sync = defers_after_first_sync};
    struct fs_file file = {&(struct fs){&ops}};

    (void)state;
    syncs = 0;
    write_behind_status = DKV_OK;
    for (uint64_t size = 0; size < 64 << 20; size += 4096)
        assert_int_equal(file_sync_paced(&file, size, size + 4096), DKV_OK);
    assert_int_equal(syncs, 1);
    assert_int_equal(file_write_paced(&file, "", 0, 64 << 20, true), DKV_OK);
    assert_int_equal(syncs, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_growing_file_is_synced_less_often_while_the_log_is_idle),
        cmocka_unit_test(a_growing_file_does_not_wait_for_one_slow_sync_after_another),
    };

    return cmocka_run_group_tests_name("base/file", tests, NULL, NULL);
}
