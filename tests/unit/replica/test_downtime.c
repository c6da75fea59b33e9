/* Leases of keys with a TTL count the time in which the cluster was down, and never end early. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "kv/timer.h"
#include "lease_clients.h"
#include "replica/internal.h"
#include "replica/lease/api.h"

#define START_MS INT64_C(1800000000000)
#define HOUR_MS  INT64_C(3600000)

enum { TTL_MS = 60000, DOWN_MS = 20000, SLACK_MS = 2500, KEY_SIZE = 16, PER_TXN = 50 };
enum { OF_KEY = 1, OF_LOCK, GRANTED, FURTHER };

static int64_t errors_ms[REPLICAS_MAX];
static struct replicas *all;

static uint64_t read_clock(void *error_ms)
{
    return (uint64_t)(START_MS + *(int64_t *)error_ms) * 1000 + all->now_us;
}

static void configure(struct replicas *replicas, uint32_t n, struct replica_config *config)
{
    (void)replicas;
    config->wall_clock_us = read_clock(&errors_ms[n]);
    config->backup_host = (struct backup_host){.wall_clock_us = read_clock, .ctx = &errors_ms[n]};
}

static void stop_for(uint64_t down_ms)
{
    for (uint32_t n = 0; n < all->count; n++) {
        if (all->nodes[n].replica != NULL)
            replicas_kill(all, n);
    }
    replicas_set_clock(all, all->now_us + MS(down_ms));
}

static uint32_t start(uint32_t count)
{
    uint32_t leader;

    for (uint32_t n = 0; n < count; n++)
        replicas_start(all, n);
    leader = replicas_leader(all);
    replicas_run(all, MS(LATE_MS));
    return leader;
}

static uint32_t begin(void **state)
{
    all = *state;
    all->adapt = configure;
    memset(errors_ms, 0, sizeof(errors_ms));
    stop_for(0);
    return start(all->count);
}

/* Each lease gets one key.  With `is_lock` the transaction has the condition of a lock. */
static void put_keys(uint32_t n, uint64_t first, uint32_t count, bool is_lock)
{
    struct kv_condition absent = {.target = KV_TARGET_EXISTS, .relation = KV_LESS, .number = 1};
    struct kv_txn_op ops[2 * PER_TXN];
    char keys[PER_TXN][KEY_SIZE];
    struct client_write w;

    for (size_t i = 0; i < count; i++) {
        ops[2 * i] = grant_of(first + i, TTL_MS);
        ops[2 * i].flags = KV_GRANT_UNTIL_EMPTY;
        ops[2 * i + 1] = put_of(first + i);
        ops[2 * i + 1].range.key = absent.range.key = (struct dkv_slice){
            keys[i], (size_t)snprintf(keys[i], KEY_SIZE, "k%u", (unsigned)(first + i))};
    }
    ask_txn(all, n, &w,
            &(struct kv_txn){.block = {.conditions = &absent,
                                       .condition_count = is_lock,
                                       .then_ops = ops,
                                       .then_count = 2 * count}});
    replicas_settle(all);
    assert_answer(&w, DKV_OK);
}

/* Returns until when the lease must live. */
static uint64_t put_key(uint32_t n)
{
    put_keys(n, OF_KEY, 1, false);
    return all->now_us + MS(TTL_MS);
}

/* These nodes do not remember the version of a member that is down, unless the state shows it. */
static uint32_t begin_with_version_8(void **state)
{
    uint32_t leader;

    put_keys(begin(state), FURTHER, 1, false);
    stop_for(DOWN_MS);
    leader = start(all->count);
    assert_true(all->nodes[leader].replica->state.needs_version_8);
    return leader;
}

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

    (void)begin_with_version_8(state);
    stop_for(HOUR_MS);
    errors_ms[0] = -HOUR_MS;
    end_us = put_key(start(2));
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
