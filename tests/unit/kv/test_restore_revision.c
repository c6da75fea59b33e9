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

#define LUA_END UINT64_C(100000000000000)

static void test_rebuilds_leave_room_for_the_writes_between(void **state)
{
    const uint64_t saved = kv_restore_revision_at(0, SAVED_US);
    const uint64_t backups[] = {1,       saved - 1,    saved + 500,    2 * saved,
                                LUA_END, SAVED_US - 1, SAVED_US + 500, SAVED_US + YEAR_US};

    (void)state;
    for (size_t i = 0; i < sizeof(backups) / sizeof(backups[0]); i++) {
        uint64_t apart_us = backups[i] < LUA_END ? 20000 : 1000;
        uint64_t first = restore(1, backups[i], SAVED_US + apart_us);
        uint64_t in_place = restore(first + 400, backups[i], SAVED_US + 2 * apart_us);

        assert_true(first > backups[i] + 400 && in_place > first + 400);
        assert_true(restore(1, backups[i], SAVED_US + 3 * apart_us) > in_place + 400);
    }
}

static void test_lua_can_write_it_whatever_the_clock_says(void **state)
{
    uint64_t before = 0;

    (void)state;
    for (uint64_t year = 1970; year < 2300; year++) {
        uint64_t revision = restore(1, 5, (year - 1970) * YEAR_US);

        assert_in_range(revision, year <= 2080 ? before + 1 : 6, LUA_END - 1);
        assert_in_range(restore(revision, 5, SAVED_US), revision + 1, LUA_END - 1);
        before = revision;
    }
}

static void test_16_digits_stay(void **state)
{
    (void)state;
    assert_int_equal(restore(SAVED_US - YEAR_US, 5, SAVED_US + 7), SAVED_US + 7);
    assert_int_equal(restore(1, SAVED_US - YEAR_US, SAVED_US + 7), SAVED_US + 7);
}

static void test_a_clock_that_stays_behind_still_orders_rebuilds(void **state)
{
    (void)state;
    assert_true(restore(1, 5, YEAR_US + SECOND_US) > restore(1, 5, YEAR_US) + 400);
}

static void test_a_survivor_ahead_of_its_clock_passes_the_lost_writes(void **state)
{
    const uint64_t own = kv_restore_revision_at(0, SAVED_US + YEAR_US);
    const struct kv_restore_basis basis = {own + 1, own, SAVED_US / SECOND_US, SAVED_US, true};

    (void)state;
    assert_true(kv_restore_revision(&basis) > own + KV_RESTORE_REVISION_GAP);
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
        cmocka_unit_test(test_rebuilds_leave_room_for_the_writes_between),
        cmocka_unit_test(test_lua_can_write_it_whatever_the_clock_says),
        cmocka_unit_test(test_16_digits_stay),
        cmocka_unit_test(test_a_survivor_ahead_of_its_clock_passes_the_lost_writes),
        cmocka_unit_test(test_a_clock_that_stays_behind_still_orders_rebuilds),
        cmocka_unit_test(test_no_clock_makes_it_fall_or_inexact),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
