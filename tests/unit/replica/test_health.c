/* A member is ok only if it serves and could stand in for another. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "replica/internal.h"
#include "replica/stats.h"
#include "slow_world.h"

/* docs/reference/cluster.md promises three request timeouts and five seconds. */
enum { STATED_S = 3 * TIMEOUT_US / 1000000 + 5, HUNG_MS = 1000 * 1000 };

static struct slow_world *w;
static uint32_t a, b, c; /* a leads at first */

static int set_up(void **state)
{
    (void)state;
    w = slow_world_new(3);
    a = replicas_leader(w->all);
    b = (a + 1) % 3;
    c = (a + 2) % 3;
    return 0;
}

static int tear_down(void **state)
{
    (void)state;
    slow_world_free();
    return 0;
}

static enum view_health health(uint32_t n)
{
    return replicas_view(w->all, n).health;
}

static bool takes_writes(void)
{
    return replicas_view(w->all, a).takes_writes || replicas_view(w->all, b).takes_writes ||
           replicas_view(w->all, c).takes_writes;
}

static bool is_ready(uint32_t n)
{
    static struct client_read probe;

    replicas_read_within(w->all, n, &probe, T_US);
    slow_world_run(1);
    assert_true(probe.done);
    return probe.barrier.head.status == DKV_OK || probe.barrier.is_only_slow;
}

static void set_all(struct slow_node node)
{
    w->nodes[a] = w->nodes[b] = w->nodes[c] = node;
}

static void assert_recovery(void)
{
    set_all((struct slow_node){0});
    slow_world_run(STATED_S);
    for (uint32_t n = 0; n < 3; n++)
        assert_int_equal(health(n), VIEW_HEALTH_OK);
    assert_true(takes_writes());
}

static void ignore(struct request *request)
{
    (void)request;
}

static int remove_member(uint32_t n)
{
    static struct request_members q;

    q = (struct request_members){
        .head = {.kind = REQUEST_MEMBERS, .status = DKV_PENDING, .done = ignore},
        .action = MEMBER_REMOVE};
    (void)snprintf(q.name, sizeof(q.name), "%s", w->all->members[n].name);
    replica_ask(w->all->nodes[a].replica, &q.head);
    slow_world_run(STATED_S);
    return q.head.status;
}

static void test_a_follower_whose_log_is_late_cannot_stand_in(void **state)
{
    (void)state;
    w->nodes[c].sync_ms = 3200;
    slow_world_run(STATED_S);
    for (int i = 0; i < 20; i++) {
        assert_int_equal(health(c), VIEW_HEALTH_LAGGING);
        slow_world_run(1);
    }
    assert_true(takes_writes());
    assert_int_equal(remove_member(b), DKV_EPERM);
    assert_recovery();
}

static void test_a_cluster_that_is_slow_all_over_stays_ok(void **state)
{
    (void)state;
    set_all((struct slow_node){.sync_ms = 1500, .batch_ms = 700, .round_trip_ms = 100});
    for (uint32_t i = 0; i < 60; i++) {
        assert_true(is_ready(i % 3));
        assert_false(w->was_unhealthy[i % 3]);
        assert_true(i < STATED_S || takes_writes());
    }
}

static void test_short_stalls_change_nothing(void **state)
{
    (void)state;
    for (int i = 0; i < 10; i++) {
        w->nodes[c].sync_ms = HUNG_MS;
        slow_world_run(1);
        w->nodes[c].batch_ms = 700;
        assert_true(is_ready(c));
        w->nodes[c] = (struct slow_node){0};
        slow_world_run(2);
    }
    assert_false(w->was_unhealthy[c]);
}

static void test_no_writes_while_the_followers_disks_hang(void **state)
{
    (void)state;
    w->nodes[c].sync_ms = HUNG_MS;
    slow_world_run(STATED_S);
    assert_true(takes_writes() && replicas_view(w->all, c).serves_without_log);
    w->nodes[b].sync_ms = HUNG_MS;
    slow_world_run(STATED_S);
    assert_false(takes_writes() || replicas_view(w->all, b).serves_without_log);
    assert_recovery();
}

static void test_no_writes_while_a_majority_is_full(void **state)
{
    (void)state;
    w->all->nodes[b].refuses_values = true;
    slow_world_run(STATED_S);
    assert_true(takes_writes());
    w->all->nodes[c].refuses_values = true;
    slow_world_run(STATED_S);
    assert_false(takes_writes());
}

static void test_an_idle_cluster_needs_one_storage_for_writes(void **state)
{
    (void)state;
    w->write_interval_ms = 0;
    for (uint32_t i = 0; i < 3; i++) {
        assert_true(takes_writes());
        replica_storage_trouble(w->all->nodes[(a + i) % 3].replica, "connection refused");
        slow_world_run(1);
    }
    assert_false(takes_writes());
}

static void test_an_idle_follower_that_cannot_send_is_not_ok(void **state)
{
    (void)state;
    w->write_interval_ms = 0;
    w->all->cut[c][a] = true;
    slow_world_run(STATED_S);
    assert_int_equal(health(c), VIEW_HEALTH_OTHER);
    assert_false(is_ready(c));
    w->all->cut[c][a] = false;
    assert_recovery();
}

static void test_followers_that_could_elect_no_leader_are_not_ok(void **state)
{
    (void)state;
    w->all->cut[b][c] = true;
    slow_world_run(STATED_S);
    assert_int_equal(health(b), VIEW_HEALTH_PARTITIONED);
    assert_int_equal(health(c), VIEW_HEALTH_PARTITIONED);
    assert_true(is_ready(b) && is_ready(c) && takes_writes());
    w->all->cut[b][c] = false;
    assert_recovery();
}

static void test_a_member_that_comes_and_goes_leaves_the_others_ok(void **state)
{
    (void)state;
    replicas_kill(w->all, c);
    slow_world_run(STATED_S);
    replicas_start(w->all, c);
    assert_int_not_equal(health(c), VIEW_HEALTH_OK);
    assert_recovery();
    assert_false(w->was_unhealthy[a] || w->was_unhealthy[b]);
}

static unsigned count_silent_peers(uint32_t n)
{
    static struct replica_stats stats;
    unsigned count = 0;

    replica_stats(w->all->nodes[n].replica, &stats);
    for (uint32_t i = 0; i < stats.peers_count; i++)
        count += stats.peers[i].is_connected && stats.peers[i].is_silent;
    return count;
}

static void test_a_connected_peer_is_silent_only_while_it_sends_nothing(void **state)
{
    (void)state;
    w->write_interval_ms = 0;
    for (unsigned i = 0; i < STATED_S; i++) {
        slow_world_run(1);
        assert_int_equal(count_silent_peers(a) + count_silent_peers(b), 0);
    }
    w->all->cut[a][b] = w->all->cut[c][b] = true;
    slow_world_run(5);
    assert_int_equal(count_silent_peers(b), 2);
    w->all->cut[a][b] = w->all->cut[c][b] = false;
    assert_recovery();
    assert_int_equal(count_silent_peers(b), 0);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_a_follower_whose_log_is_late_cannot_stand_in),
        WITH(test_a_cluster_that_is_slow_all_over_stays_ok),
        WITH(test_short_stalls_change_nothing),
        WITH(test_no_writes_while_the_followers_disks_hang),
        WITH(test_no_writes_while_a_majority_is_full),
        WITH(test_an_idle_cluster_needs_one_storage_for_writes),
        WITH(test_an_idle_follower_that_cannot_send_is_not_ok),
        WITH(test_followers_that_could_elect_no_leader_are_not_ok),
        WITH(test_a_member_that_comes_and_goes_leaves_the_others_ok),
        WITH(test_a_connected_peer_is_silent_only_while_it_sends_nothing),
    };

    return cmocka_run_group_tests_name("health", tests, NULL, NULL);
}
