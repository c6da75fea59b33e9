/* The revision at which a restored cluster goes on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "kv/files/restore.h"

#define SECOND_US UINT64_C(1000000)
#define SAVED_US  (UINT64_C(1800000000) * SECOND_US)
#define YEAR_US   (SECOND_US * 3600 * 24 * 365)

static uint64_t restore(uint64_t own, uint64_t backup, uint64_t now_us)
{
    return kv_restore_revision(&(struct kv_restore_basis){.highest = own > backup ? own : backup,
                                                          .backup_revision = backup,
                                                          .backup_time_s = SAVED_US / SECOND_US,
                                                          .now_us = now_us});
}

static void test_rebuilds_a_millisecond_apart_leave_room_for_the_writes_between(void **state)
{
    static const uint64_t backups[] = {1, SAVED_US - 1, SAVED_US + 500, SAVED_US + YEAR_US};

    (void)state;
    for (size_t i = 0; i < sizeof(backups) / sizeof(backups[0]); i++) {
        uint64_t first = restore(1, backups[i], SAVED_US + 1000);
        uint64_t in_place = restore(first + 400, backups[i], SAVED_US + 2000);

        assert_true(first > backups[i] + 400 && in_place > first + 400);
        assert_true(restore(1, backups[i], SAVED_US + 3000) > in_place + 400);
    }
}

static void test_a_clock_that_stays_behind_still_orders_rebuilds(void **state)
{
    (void)state;
    assert_true(restore(1, 5, YEAR_US + 1000) > restore(1, 5, YEAR_US) + 400);
}

static void test_no_clock_makes_it_fall_or_inexact(void **state)
{
    static const uint64_t numbers[] = {0, SAVED_US - 1, SAVED_US + YEAR_US, KV_RESTORE_REVISION_MAX,
                                       UINT64_MAX};

    (void)state;
    for (size_t known = 0; numbers[known] != UINT64_MAX; known++) {
        for (size_t now = 0; now < sizeof(numbers) / sizeof(numbers[0]); now++) {
            uint64_t least = numbers[known] + 1, most = (UINT64_C(1) << 53) - (UINT64_C(1) << 45);

            assert_in_range(restore(numbers[known], 0, numbers[now]), least, most);
            assert_in_range(restore(0, numbers[known], numbers[now]), least, most);
        }
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_rebuilds_a_millisecond_apart_leave_room_for_the_writes_between),
        cmocka_unit_test(test_a_clock_that_stays_behind_still_orders_rebuilds),
        cmocka_unit_test(test_no_clock_makes_it_fall_or_inexact),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
