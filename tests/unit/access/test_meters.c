/* The buckets of writes and of wrong passwords, with a clock that the test sets. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "access/logins.h"
#include "access/writers.h"

#define SECONDS(n) (UINT64_C(1000000) * (n))

static struct access_writers *writers;
static struct access_logins *logins;
static uint64_t now_us;

static int setup(void **state)
{
    static const uint64_t key[2] = {1, 2};

    (void)state;
    writers = access_writers_new(key);
    logins = access_logins_new(key);
    now_us = SECONDS(100);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    access_writers_free(&writers);
    access_logins_free(&logins);
    return 0;
}

static uint64_t charge(const char *name, uint32_t limit, uint32_t count)
{
    return access_writers_charge(writers, &(struct access_client){ACCESS_BY_TOKEN, name, limit},
                                 count, ACCESS_CHARGE_OR_REFUSE, now_us)
        .wait_us;
}

static void test_a_flood_gets_its_limit_and_one_burst(void **state)
{
    struct access_writer top;

    (void)state;
    for (; now_us <= SECONDS(112); now_us += 1000)
        (void)charge("app", 70, 1);
    assert_int_equal(access_writers_top(writers, now_us, 1, &top), 1);
    assert_int_equal(top.writes, 13 * 70);
    assert_int_equal(top.refused, 12001 - 13 * 70);
    assert_in_range((uint64_t)top.writes_per_s, 69, 70);
    assert_in_range((uint64_t)top.refused_per_s, 929, 930);
    (void)access_writers_top(writers, now_us + SECONDS(10), 1, &top);
    assert_true(top.writes_per_s + top.refused_per_s <= 0);
}

static void test_a_debt_is_waited_for_until_the_limit_changes(void **state)
{
    (void)state;
    assert_int_equal(charge("app", 10, 39), 0);
    assert_int_equal(charge("app", 10, 1), SECONDS(3));
    now_us -= 5;
    assert_int_equal(charge("app", 10, 1), SECONDS(3));
    now_us += 5 + SECONDS(3);
    assert_int_equal(charge("app", 10, 1000), 0);
    assert_int_equal(charge("app", 1, 1), 0);
    now_us += SECONDS(100000000);
    assert_int_equal(charge("app", 1, 1), 0);
    assert_int_equal(charge("app", 1, 1), SECONDS(1));
}

static void test_a_crowd_pushes_out_only_idle_clients(void **state)
{
    struct access_writer top[2];
    char name[16];

    (void)state;
    assert_int_equal(charge("idle", 0, 1000000), 0);
    assert_int_equal(charge("app", 1, 1), 0);
    for (unsigned i = 0; i < ACCESS_WRITERS_MAX; i++) {
        (void)snprintf(name, sizeof(name), "%u", i);
        assert_int_equal(charge(name, 0, i == 77 ? 2 : 1), 0);
        assert_int_not_equal(charge("app", 1, 1), 0);
    }
    assert_int_equal(access_writers_top(writers, now_us, 2, top), 2);
    assert_string_equal(top[0].name, "app");
    assert_string_equal(top[1].name, "77");
}

/* Returns how long the login has waited. */
static uint64_t log_in(const char *address, const char *name, bool is_right)
{
    struct access_login login = access_logins_identify(logins, address, name);
    uint64_t began_us = now_us;

    assert_true(access_logins_reserve(logins, &login, now_us, SECONDS(4)));
    if (login.due_us != 0)
        now_us = login.due_us;
    access_logins_record(logins, &login, is_right, now_us);
    return now_us - began_us;
}

static void test_wrong_passwords_slow_one_name_at_one_address(void **state)
{
    (void)state;
    for (int i = 0; i < 100; i++)
        assert_int_equal(log_in("a", "root", false), i < 5 ? 0 : SECONDS(1) / 2);
    assert_int_equal(log_in("b", "root", true), 0);
    assert_int_equal(log_in("a", "app", true), 0);
    for (int i = 0; i < 100; i++)
        assert_int_equal(log_in("a", "root", true), i == 0 ? SECONDS(1) / 2 : 0);
}

static void test_many_names_slow_the_address_but_not_its_known_users(void **state)
{
    char name[16];

    (void)state;
    assert_int_equal(log_in("a", "app", true), 0);
    for (int i = 0; i < 100; i++) {
        (void)snprintf(name, sizeof(name), "%d", i);
        assert_int_equal(log_in("a", name, false), i < 20 ? 0 : SECONDS(1) / 4);
        assert_int_equal(log_in("a", "app", true), 0);
    }
}

static void test_an_ipv6_network_is_one_source_but_one_host_cannot_use_it_up(void **state)
{
    char address[40];

    (void)state;
    for (unsigned i = 0; i < 100; i++) {
        (void)snprintf(address, sizeof(address), "2001:db8::%x:0:0:1", i << 8);
        assert_int_equal(log_in(address, "root", false), i < 20 ? 0 : SECONDS(1) / 4);
    }
    assert_int_equal(log_in("2001:db8:0:1::1", "root", false), 0);
    for (int i = 0; i < 100; i++)
        (void)log_in("2001:db8:0:1::1", "root", false);
    assert_int_equal(log_in("2001:db8:0:1::2", "root", true), 0);
}

int main(void)
{
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(test_a_flood_gets_its_limit_and_one_burst),
        TEST(test_a_debt_is_waited_for_until_the_limit_changes),
        TEST(test_a_crowd_pushes_out_only_idle_clients),
        TEST(test_wrong_passwords_slow_one_name_at_one_address),
        TEST(test_many_names_slow_the_address_but_not_its_known_users),
        TEST(test_an_ipv6_network_is_one_source_but_one_host_cannot_use_it_up),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
