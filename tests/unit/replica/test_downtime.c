/* Leases of keys with a TTL count the time in which the cluster was down, and never end early. */
/* stages: full:gcc asan */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "downtime_fixture.h"
#include "replica/lease/api.h"

static void test_a_stop_counts_for_a_key_but_not_for_a_lock_or_a_grant(void **state)
{
    uint32_t leader = begin(state);
    uint64_t end_us = put_key(leader);

    put_keys(leader, OF_LOCK, 1, true);
    grant(all, leader, GRANTED, TTL_MS);
    stop_for(DOWN_MS);
    leader = start(3);
    assert_ends(all, leader, OF_KEY, end_us, SLACK_MS);
    replicas_run(all, MS(DOWN_MS - 2 * SLACK_MS));
    assert_true(exists(all, leader, OF_LOCK) && exists(all, leader, GRANTED));
    assert_equal_states(all);
}

static void test_each_of_several_stops_counts_once(void **state)
{
    uint32_t leader = begin(state);
    uint64_t end_us = put_key(leader);

    for (int i = 0; i < 3; i++) {
        stop_for(DOWN_MS / 2);
        leader = start(3);
    }
    assert_ends(all, leader, OF_KEY, end_us, (uint64_t)3 * SLACK_MS);
}

/* The renewed lease is the first in the table, which the first round does not reach. */
static void test_all_of_many_keys_end_and_a_waiting_renewal_brings_none_back(void **state)
{
    uint32_t leader = begin(state);
    struct client_renewal renewal;

    for (uint64_t lease = OF_KEY; lease < (uint64_t)9 * KV_EXPIRE_MAX; lease += PER_TXN)
        put_keys(leader, lease, PER_TXN, false);
    stop_for(HOUR_MS);
    for (uint32_t n = 0; n < 3; n++)
        replicas_start(all, n);
    ask_renewal(all, 0, &renewal, OF_KEY);
    leader = replicas_leader(all);
    replicas_run(all, MS(LATE_MS));
    assert_int_equal(status_of(&renewal), DKV_ENOENT);
    assert_int_equal(all->nodes[leader].replica->state.leases, 0);
    assert_int_equal(lease__expired(all->nodes[leader].replica), 9 * KV_EXPIRE_MAX);
    assert_equal_states(all);
}

static void test_a_failover_does_not_count_and_logs_nothing_of_version_8(void **state)
{
    uint32_t leader = begin(state);

    (void)put_key(leader);
    replicas_run(all, MS(900));
    replicas_kill(all, leader);
    leader = replicas_leader(all);
    replicas_run(all, MS(SLACK_MS));
    assert_false(all->nodes[leader].replica->state.needs_version_8);
}

static void test_one_wrong_clock_ends_no_key(void **state)
{
    uint64_t end_us = put_key(begin_with_version_8(state));
    uint32_t leader = 0;

    for (uint32_t running = 2; running <= 3; running++) {
        for (uint32_t wrong = 0; wrong < 2 * running; wrong++) {
            stop_for(0);
            memset(errors_ms, 0, sizeof(errors_ms));
            errors_ms[wrong / 2] = wrong % 2 == 0 ? HOUR_MS : -HOUR_MS;
            leader = start(running);
        }
    }
    assert_ends(all, leader, OF_KEY, end_us, (uint64_t)2 * TTL_MS);
}

/* The clock has stood still during a stop, and one member stays down, so nothing outvotes it. */
static void test_a_clock_that_was_behind_ends_no_key_when_it_is_set(void **state)
{
    uint64_t end_us;
    uint32_t leader;

    (void)begin_with_version_8(state);
    stop_for(HOUR_MS);
    errors_ms[0] = -HOUR_MS;
    leader = start(2);
    replicas_run(all, MS(SLACK_MS));
    end_us = put_key(leader);
    stop_for(0);
    errors_ms[0] = 0;
    assert_ends(all, start(3), OF_KEY, end_us, TTL_MS);
}

static void test_a_late_member_decides_between_two_clocks(void **state)
{
    uint32_t leader;

    (void)put_key(begin_with_version_8(state));
    stop_for(HOUR_MS);
    errors_ms[0] = -2 * HOUR_MS;
    leader = start(2);
    replicas_run(all, MS(SLACK_MS));
    assert_true(exists(all, leader, OF_KEY));
    replicas_start(all, 2);
    replicas_run(all, MS(SLACK_MS));
    assert_false(exists(all, leader, OF_KEY));
}

/* Its reserve would cover the renewal, and then the downtime would be taken from it. */
static void test_a_renewal_before_that_decision_holds(void **state)
{
    uint32_t leader = begin_with_version_8(state);
    uint64_t end_us;

    (void)put_key(leader);
    for (int i = 0; i < 2; i++) {
        replicas_run(all, MS(LATE_MS));
        assert_int_equal(renew(all, leader, OF_KEY), TTL_MS);
    }
    stop_for(HOUR_MS);
    errors_ms[0] = -2 * HOUR_MS;
    leader = start(2);
    replicas_run(all, MS(SLACK_MS));
    end_us = all->now_us + MS(TTL_MS);
    assert_int_equal(renew(all, leader, OF_KEY), TTL_MS);
    replicas_start(all, 2);
    assert_ends(all, leader, OF_KEY, end_us, TTL_MS / 4);
}

static bool is_renewed_without_disks(uint32_t n, uint64_t lease)
{
    struct client_renewal renewal;
    bool is_answered;

    replicas_run(all, MS(TTL_MS / 3));
    for (uint32_t i = 0; i < all->count; i++)
        all->nodes[i].is_disk_slow = true;
    ask_renewal(all, n, &renewal, lease);
    replicas_run(all, MS(2 * LATE_MS));
    is_answered = renewal.done > 0;
    for (uint32_t i = 0; i < all->count; i++)
        all->nodes[i].is_disk_slow = false;
    replicas_run(all, MS(LATE_MS));
    assert_int_equal(status_of(&renewal), DKV_OK);
    return is_answered;
}

static void test_only_the_lease_of_a_lock_is_renewed_in_memory(void **state)
{
    uint32_t leader = begin(state);

    (void)put_key(leader);
    put_keys(leader, OF_LOCK, 1, true);
    for (int starts = 0; starts < 2; starts++) {
        assert_false(is_renewed_without_disks(leader, OF_KEY));
        assert_true(is_renewed_without_disks(leader, OF_LOCK));
        /* One at a time, so that there is no downtime. */
        for (uint32_t n = 0; n < all->count; n++) {
            restart(all, n);
            leader = replicas_leader(all);
            replicas_run(all, MS(LATE_MS));
        }
        assert_int_equal(renew(all, leader, OF_KEY), TTL_MS);
        assert_int_equal(renew(all, leader, OF_LOCK), TTL_MS);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(test_a_stop_counts_for_a_key_but_not_for_a_lock_or_a_grant),
        BOTH(test_each_of_several_stops_counts_once),
        DURABLE(test_all_of_many_keys_end_and_a_waiting_renewal_brings_none_back),
        DURABLE(test_a_failover_does_not_count_and_logs_nothing_of_version_8),
        DURABLE(test_one_wrong_clock_ends_no_key),
        DURABLE(test_a_clock_that_was_behind_ends_no_key_when_it_is_set),
        DURABLE(test_a_late_member_decides_between_two_clocks),
        DURABLE(test_a_renewal_before_that_decision_holds),
        DURABLE(test_only_the_lease_of_a_lock_is_renewed_in_memory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
