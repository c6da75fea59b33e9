/* Leases of keys with a TTL count the time in which the cluster was down, and never end early. */
/* stages: full:gcc asan */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "downtime_fixture.h"
#include "kv/versions.h"
#include "replica/lease/api.h"

static void test_a_stop_counts_for_a_key_but_not_for_a_lock_or_a_grant(void **state)
{
    uint32_t leader = begin(state);
    uint64_t end_us = put_key(leader);

    put_keys(leader, OF_LOCK, 1, true);
    grant(all, leader, GRANTED, TTL_MS);
    stop_for(DOWN_MS);
    leader = start(all->count);
    assert_ends(all, leader, OF_KEY, end_us, EXACT_MS);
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
        leader = start(all->count);
    }
    assert_ends(all, leader, OF_KEY, end_us, (uint64_t)2 * EXACT_MS);
}

/* The renewal comes before the first round has reached its lease. */
static void test_all_of_many_keys_end_and_a_waiting_renewal_brings_none_back(void **state)
{
    uint32_t leader = begin(state);
    struct client_renewal renewal;

    for (uint64_t lease = OF_KEY; lease < (uint64_t)9 * KV_EXPIRE_MAX; lease += PER_TXN)
        put_keys(leader, lease, PER_TXN, false);
    stop_for(HOUR_MS);
    for (uint32_t n = 0; n < 3; n++)
        replicas_start(all, n);
    ask_renewal(all, 0, &renewal, UINT64_C(9) * KV_EXPIRE_MAX);
    leader = replicas_leader(all);
    replicas_run(all, MS(LATE_MS));
    assert_int_equal(status_of(&renewal), DKV_ENOENT);
    assert_int_equal(all->nodes[leader].replica->state.leases, 0);
    assert_int_equal(lease__expired(all->nodes[leader].replica), 9 * KV_EXPIRE_MAX);
    assert_equal_states(all);
}

/* The first leader loses its entry, or is killed as soon as a follower has it. */
static void test_no_change_of_leader_loses_or_repeats_a_stop(void **state)
{
    uint64_t end_us = put_key(begin(state));
    uint32_t leader = 0;

    for (int steps = 0; steps < 8; steps++) {
        stop_for(DOWN_MS / 8);
        for (uint32_t n = 0; n < all->count; n++)
            replicas_start(all, n);
        while (all->nodes[leader].replica->role != RAFT_LEADER) {
            leader = leader + 1 < all->count ? leader + 1 : 0;
            if (!replicas_step(all))
                replicas_set_clock(all, all->now_us + MS(5));
        }
        for (int i = 0; i < steps; i++)
            (void)replicas_step(all);
        replicas_kill(all, leader);
        leader = replicas_leader(all);
        replicas_run(all, MS(LATE_MS));
    }
    assert_ends(all, leader, OF_KEY, end_us, (uint64_t)3 * EXACT_MS);
}

static void test_a_failover_counts(void **state)
{
    uint32_t leader = begin(state);
    uint64_t end_us = put_key(leader);

    replicas_run(all, MS(900));
    replicas_kill(all, leader);
    assert_ends(all, replicas_leader(all), OF_KEY, end_us, EXACT_MS);
}

static void test_a_freeze_of_all_counts(void **state)
{
    uint64_t end_us = put_key(begin(state));

    replicas_set_clock(all, all->now_us + MS(DOWN_MS));
    replicas_run(all, MS(SLACK_MS));
    assert_ends(all, replicas_leader(all), OF_KEY, end_us, EXACT_MS);
}

static void test_a_cluster_without_ttls_logs_nothing_of_version_9(void **state)
{
    uint32_t leader = begin(state);
    uint64_t end_us;

    replicas_fill(all, leader, "plain", FILL_VALUE);
    stop_for(DOWN_MS);
    leader = start(all->count);
    replicas_run(all, MS(SLACK_MS));
    assert_false(all->nodes[leader].replica->state.needs_version_9);
    end_us = put_key(leader);
    assert_ends(all, leader, OF_KEY, end_us, EXACT_MS);
}

static void test_no_downtime_counts_beside_a_member_of_the_last_release(void **state)
{
    uint32_t leader;
    uint64_t end_us;

    ((struct replicas *)*state)->nodes[2].entry_version = KV_READ_BY_ALL;
    end_us = put_key(begin(state));
    stop_for(DOWN_MS);
    leader = start(all->count);
    assert_ends(all, leader, OF_KEY, end_us + MS(DOWN_MS), SLACK_MS);
    assert_false(all->nodes[leader].replica->state.needs_version_9);
}

static void test_the_stop_of_an_upgrade_counts_by_the_time_in_the_log(void **state)
{
    uint64_t end_us;

    ((struct replicas *)*state)->nodes[2].entry_version = KV_READ_BY_ALL;
    end_us = put_key(begin(state));
    stop_for(DOWN_MS);
    all->nodes[2].entry_version = KV_COMMAND_VERSION;
    assert_ends(all, start(all->count), OF_KEY, end_us, EXACT_MS);
}

static void test_the_stop_of_an_upgrade_counts_if_a_member_starts_after_the_election(void **state)
{
    uint64_t end_us;
    uint32_t leader;

    ((struct replicas *)*state)->nodes[2].entry_version = KV_READ_BY_ALL;
    end_us = put_key(begin(state));
    stop_for(DOWN_MS);
    all->nodes[2].entry_version = KV_COMMAND_VERSION;
    leader = start(2);
    replicas_start(all, 2);
    assert_ends(all, leader, OF_KEY, end_us, EXACT_MS);
}

static void test_a_full_storage_is_not_converted_but_its_keys_end(void **state)
{
    uint64_t end_us;

    ((struct replicas *)*state)->nodes[0].entry_version = KV_READ_BY_ALL;
    end_us = put_key(begin(state));
    stop_for(0);
    all->nodes[0].entry_version = KV_COMMAND_VERSION;
    all->nodes[0].refuses_values = true;
    (void)start(1);
    assert_int_equal(all->nodes[0].replica->state.undecided_leases, 1);
    assert_ends(all, 0, OF_KEY, end_us, SLACK_MS);
}

/* --- wrong clocks --- */

static void test_one_wrong_clock_ends_no_key(void **state)
{
    uint64_t end_us = put_key(begin(state));
    uint32_t leader = 0;

    for (uint32_t running = 2; running <= 3; running++) {
        for (uint32_t wrong = 0; wrong < running; wrong++) {
            for (int64_t sign = 1; sign >= -1; sign -= 2) {
                stop_for(0);
                errors_ms[wrong] = sign * HOUR_MS;
                (void)start(running);
                replicas_run(all, MS(SLACK_MS));
                errors_ms[wrong] = 0;
                replicas_run(all, MS(SLACK_MS / 2));
                leader = replicas_leader(all);
            }
        }
    }
    assert_ends(all, leader, OF_KEY, end_us, TTL_MS / 4);
}

static void test_a_corrected_clock_does_not_agree_with_a_wrong_one(void **state)
{
    uint64_t end_us = put_key(begin(state));

    errors_ms[0] = -HOUR_MS;
    replicas_run(all, MS(SLACK_MS));
    stop_for(DOWN_MS);
    errors_ms[0] = 0;
    errors_ms[1] = HOUR_MS;
    assert_ends(all, start(3), OF_KEY, end_us, EXACT_MS);
}

static void test_clocks_that_are_always_wrong_cancel_out(void **state)
{
    uint64_t end_us;

    (void)begin(state);
    stop_for(0);
    errors_ms[0] = -HOUR_MS;
    errors_ms[1] = HOUR_MS;
    end_us = put_key(start(3));
    stop_for(DOWN_MS);
    (void)start(2);
    stop_for(DOWN_MS);
    replicas_start(all, 2);
    assert_ends(all, start(1), OF_KEY, end_us, (uint64_t)2 * EXACT_MS);
}

/* The leader fails before it has heard of the step. */
static void test_a_step_of_all_running_clocks_ends_no_key(void **state)
{
    uint32_t leader = begin(state);
    uint64_t end_us = put_key(leader);

    for (uint32_t n = 0; n < all->count; n++)
        errors_ms[n] = HOUR_MS;
    if (all->count > 1)
        restart(all, leader);
    replicas_run(all, MS(2 * SLACK_MS));
    stop_for(DOWN_MS);
    assert_ends(all, start(all->count), OF_KEY, end_us, EXACT_MS);
}

static void test_a_clock_that_was_set_before_the_first_key_ends_none(void **state)
{
    uint32_t leader = begin(state);
    uint64_t end_us;

    (void)put_key(leader);
    replicas_run(all, MS(TTL_MS + SLACK_MS));
    errors_ms[0] = HOUR_MS;
    end_us = put_key(leader);
    stop_for(0);
    assert_ends(all, start(1), OF_KEY, end_us, EXACT_MS);
}

/* A machine without a battery continues from the time of its shutdown. */
static void test_a_late_member_decides_between_two_clocks(void **state)
{
    uint64_t end_us = put_key(begin(state));
    uint32_t leader;

    stop_for(DOWN_MS);
    errors_ms[0] = -DOWN_MS;
    leader = start(2);
    replicas_start(all, 2);
    assert_ends(all, leader, OF_KEY, end_us, EXACT_MS);
}

/* The member that was down has also seen the first stop, which the key is younger than. */
static void test_a_stop_that_one_clock_has_hidden_ends_no_later_key(void **state)
{
    uint64_t end_us;
    uint32_t leader;

    (void)put_key(begin(state));
    stop_for(DOWN_MS);
    errors_ms[0] = -HOUR_MS;
    leader = start(2);
    replicas_run(all, MS(SLACK_MS));
    put_keys(leader, FURTHER, 1, false);
    end_us = all->now_us + MS(TTL_MS);
    stop_for(0);
    errors_ms[0] = 0;
    assert_ends(all, start(3), FURTHER, end_us, EXACT_MS);
}

static void test_the_shorter_of_two_downtimes_counts(void **state)
{
    uint64_t end_us = put_key(begin(state));

    stop_for(DOWN_MS);
    errors_ms[0] = -DOWN_MS / 2;
    assert_ends(all, start(2), OF_KEY, end_us + MS(DOWN_MS / 2), EXACT_MS);
}

/* --- renewals --- */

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
        ONE_BOTH(test_a_stop_counts_for_a_key_but_not_for_a_lock_or_a_grant),
        BOTH(test_each_of_several_stops_counts_once),
        DURABLE(test_all_of_many_keys_end_and_a_waiting_renewal_brings_none_back),
        BOTH(test_no_change_of_leader_loses_or_repeats_a_stop),
        DURABLE(test_a_failover_counts),
        DURABLE(test_a_freeze_of_all_counts),
        ONE_DURABLE(test_a_freeze_of_all_counts),
        DURABLE(test_a_cluster_without_ttls_logs_nothing_of_version_9),
        DURABLE(test_no_downtime_counts_beside_a_member_of_the_last_release),
        DURABLE(test_the_stop_of_an_upgrade_counts_by_the_time_in_the_log),
        DURABLE(test_the_stop_of_an_upgrade_counts_if_a_member_starts_after_the_election),
        ONE_DURABLE(test_a_full_storage_is_not_converted_but_its_keys_end),
        DURABLE(test_one_wrong_clock_ends_no_key),
        DURABLE(test_a_corrected_clock_does_not_agree_with_a_wrong_one),
        DURABLE(test_clocks_that_are_always_wrong_cancel_out),
        DURABLE(test_a_step_of_all_running_clocks_ends_no_key),
        ONE_DURABLE(test_a_step_of_all_running_clocks_ends_no_key),
        ONE_DURABLE(test_a_clock_that_was_set_before_the_first_key_ends_none),
        DURABLE(test_a_late_member_decides_between_two_clocks),
        DURABLE(test_a_stop_that_one_clock_has_hidden_ends_no_later_key),
        DURABLE(test_the_shorter_of_two_downtimes_counts),
        DURABLE(test_only_the_lease_of_a_lock_is_renewed_in_memory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
