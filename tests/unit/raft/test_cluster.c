/* Rules that only a cluster shows, each as one directed run of the simulated world. */
/* stages: full:gcc asan */
#include <inttypes.h>
#include <stdarg.h>
#include <stddef.h>
#include <setjmp.h>
#include <cmocka.h>

#include <stdlib.h>
#include <string.h>

#include "dkv/types.h"
#include "tests/unit/raft/cores/world.h"

#define MS   1000
#define T_US (100 * MS)

static struct world *cluster(uint64_t seed, uint32_t nodes)
{
    struct world_config c = {
        .nodes = nodes,
        .raft = {.election_timeout_us = T_US,
                 .inflight_msgs_max = 4,
                 .uncommitted_bytes_max = 1 << 20,
                 .ring_bytes_max = 1 << 20},
        .delay_min_us = 100,
        .delay_max_us = 500,
        .disk_min_us = 100,
        .disk_max_us = 1000,
    };
    struct world *w = world_new(seed, &c);

    world_run(w, 10 * T_US);
    assert_true(world_leader(w) >= 0);
    return w;
}

static uint32_t lead(const struct world *w)
{
    int n = world_leader(w);

    assert_true(n >= 0);
    return (uint32_t)n;
}

/* The one who leads and has a quorum behind it: writes go through. */
static bool can_write(struct world *w)
{
    uint64_t before = w->writes_acked;

    for (uint32_t n = 0; n < w->config.nodes; n++) {
        if (w->nodes[n].is_up && w->nodes[n].role == RAFT_LEADER)
            world_propose(w, n, 1, 10);
    }
    world_run(w, T_US / 2);
    return w->writes_acked > before;
}

static void set_link(struct world *w, uint32_t a, uint32_t b, bool is_cut)
{
    w->cut[a][b] = is_cut;
    w->cut[b][a] = is_cut;
}

static void settle(struct world *w)
{
    world_heal(w);
    for (uint32_t i = 0; i < w->config.nodes; i++)
        world_start(w, i);
    world_run(w, 20 * T_US);
    assert_true(can_write(w));
    world_run(w, 5 * T_US);
    assert_true(world_is_settled(w));
}

static int by_value(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;

    return *x < *y ? -1 : *x > *y;
}

/* The default timeouts keep the promise of the daemon: from the leader's death to the next
 * acknowledged write, p50 0.8 s and p99 1.2 s, with some of it left for clients. */
static void test_r_e13_a_new_leader_is_found_in_time(void **state)
{
    uint64_t took[300];

    (void)state;
    for (uint64_t seed = 0; seed < 300; seed++) {
        struct world_config c = {.nodes = 3,
                                 .raft = {.uncommitted_bytes_max = 1 << 20,
                                          .inflight_msgs_max = 4,
                                          .ring_bytes_max = 1 << 20},
                                 .delay_min_us = 50,
                                 .delay_max_us = 300,
                                 .disk_min_us = 100,
                                 .disk_max_us = 5 * MS};
        struct world *w = world_new(seed, &c);
        uint64_t at, acked;

        world_run(w, 3000 * MS + seed * 777);
        acked = w->writes_acked;
        world_crash(w, lead(w));
        at = w->now_us;
        while (w->writes_acked == acked && w->now_us < at + 10000 * MS) {
            int n = world_leader(w);

            if (n >= 0)
                world_propose(w, (uint32_t)n, 1, 10);
            world_run(w, 5 * MS);
        }
        took[seed] = w->now_us - at;
        world_free(&w);
    }
    qsort(took, 300, sizeof(took[0]), by_value);
    print_message("# without a leader: p50 %" PRIu64 " ms, p99 %" PRIu64 " ms, max %" PRIu64
                  " ms\n",
                  took[150] / MS, took[297] / MS, took[299] / MS);
    assert_true(took[150] <= 650 * MS);
    assert_true(took[297] <= 1000 * MS);
}

static void test_r_e18_a_bridge_keeps_the_leader(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world *w = cluster(seed, 3);
        uint32_t leader = lead(w), other = (leader + 1) % 3;
        raft_term term = w->nodes[leader].term_seen;

        set_link(w, leader, other, true); /* the third hears both */
        world_run(w, 30 * T_US);
        assert_true(can_write(w));
        assert_int_equal(w->nodes[lead(w)].term_seen, term);
        settle(w);
        world_free(&w);
    }
}

static void test_r_e18_a_hub_takes_over_when_only_it_reaches_a_quorum(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world *w = cluster(seed, 5);
        uint32_t hub = (lead(w) + 1) % 5;

        for (uint32_t a = 0; a < 5; a++) {
            for (uint32_t b = 0; b < 5; b++)
                w->cut[a][b] = a != b && a != hub && b != hub;
        }
        world_run(w, 30 * T_US);
        assert_int_equal(lead(w), hub);
        assert_true(can_write(w));
        settle(w);
        world_free(&w);
    }
}

static void test_r_e18_a_chain_elects_somebody_who_can_write(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world *w = cluster(seed, 3);

        set_link(w, 0, 2, true);
        for (int i = 0; i < 10; i++) { /* whoever leads is taken away for a while */
            uint32_t leader = lead(w);

            world_crash(w, leader);
            world_run(w, 3 * T_US);
            world_start(w, leader);
            world_run(w, 20 * T_US);
            assert_true(can_write(w));
        }
        settle(w);
        world_free(&w);
    }
}

static void test_r_e18_a_leader_that_only_sends_is_replaced(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world *w = cluster(seed, 3);
        uint32_t leader = lead(w);

        for (uint32_t i = 0; i < 3; i++)
            w->cut[i][leader] = i != leader;
        world_run(w, 20 * T_US);
        assert_int_not_equal(lead(w), leader);
        assert_true(can_write(w));
        settle(w);
        world_free(&w);
    }
}

static void test_r_e11_an_isolated_node_does_not_disturb_on_its_return(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 20; seed++) {
        struct world *w = cluster(seed, 5);
        uint32_t leader = lead(w);
        raft_term term = w->nodes[leader].term_seen;

        world_isolate(w, (leader + 1) % 5);
        world_run(w, 50 * T_US);
        assert_true(can_write(w));
        settle(w);
        assert_int_equal(lead(w), leader);
        assert_int_equal(w->nodes[leader].term_seen, term);
        world_free(&w);
    }
}

/* It hears the leader late and asks for votes again and again; those who hear it in time refuse. */
static void test_r_e23_a_node_behind_a_slow_link_does_not_disturb(void **state)
{
    (void)state;
    for (uint64_t seed = 0; seed < 20; seed++) {
        struct world *w = cluster(seed, 3);
        uint32_t leader = lead(w), slow = (leader + 1) % 3;
        raft_term term = w->nodes[leader].term_seen;

        for (uint32_t i = 0; i < 3; i++)
            w->slow_us[slow][i] = w->slow_us[i][slow] = 6 * T_US;
        for (int i = 0; i < 40; i++) {
            assert_true(can_write(w));
            assert_int_equal(lead(w), leader);
        }
        assert_true(w->nodes[leader].term_seen == term);
        memset(w->slow_us, 0, sizeof(w->slow_us));
        settle(w);
        assert_true(w->nodes[leader].term_seen == term);
        world_free(&w);
    }
}

static void test_r_e17_a_cut_off_leader_steps_down(void **state)
{
    struct world *w = cluster(1, 3);
    uint32_t leader = lead(w);

    (void)state;
    world_isolate(w, leader);
    world_run(w, 2 * T_US);
    assert_int_not_equal(w->nodes[leader].role, RAFT_LEADER);
    world_free(&w);
}

static void test_r_t10_hand_overs_under_writes_lose_nothing(void **state)
{
    struct world *w = cluster(3, 5);
    uint32_t moved = 0;

    (void)state;
    for (int i = 0; i < 30; i++) {
        uint32_t leader = lead(w);

        for (int k = 0; k < 5; k++)
            world_propose(w, leader, 3, 50);
        world_event(w, leader, (struct raft_event){.type = RAFT_TRANSFER});
        world_run(w, T_US / 2);
        moved += lead(w) != leader;
    }
    assert_true(moved >= 28); /* far sooner than an election timeout */
    assert_true(w->writes_acked >= 30 * 15);
    settle(w);
    world_free(&w);
}

static void test_r_p14_a_power_failure_under_load_loses_no_acknowledged_write(void **state)
{
    (void)state;
    for (uint64_t seed = 1; seed <= 30; seed++) {
        struct world *w = cluster(seed, 3);
        raft_index acknowledged;

        for (int i = 0; i < 20; i++) {
            world_propose(w, lead(w), 4, 50);
            world_run(w, 300);
        }
        acknowledged = w->acknowledged;
        for (uint32_t i = 0; i < 3; i++)
            world_crash(w, i);
        settle(w); /* its checks compare every applied entry with what was committed */
        assert_true(w->nodes[0].applied > acknowledged);
        world_free(&w);
    }
}

static void test_r_p15_a_stalled_disk_moves_leadership(void **state)
{
    struct world *w = cluster(2, 3);
    uint32_t leader = lead(w);

    (void)state;
    w->nodes[leader].disk_busy_us = w->now_us + 100 * T_US;
    can_write(w); /* the stall needs something to write */
    world_run(w, 20 * T_US);
    assert_int_not_equal(lead(w), leader);
    assert_true(can_write(w));
    world_run(w, 100 * T_US);
    settle(w);
    world_free(&w);
}

static void test_r_s3_who_was_away_for_long_comes_back_through_a_snapshot(void **state)
{
    struct world *w = cluster(4, 3);
    uint32_t away = (lead(w) + 1) % 3;

    (void)state;
    world_crash(w, away);
    for (int i = 0; i < 20; i++) {
        world_propose(w, lead(w), 10, 50);
        world_run(w, T_US / 4);
    }
    for (uint32_t i = 0; i < 3; i++) {
        if (i != away)
            world_snapshot(w, i);
    }
    settle(w);
    assert_true(w->installs >= 1);
    world_free(&w);
}

static void test_r_r10_very_different_logs_converge(void **state)
{
    struct world *w = cluster(5, 5);

    (void)state;
    for (int i = 0; i < 20; i++) { /* leaders collect entries alone and are cut off */
        uint32_t leader = lead(w);

        world_isolate(w, leader);
        for (int k = 0; k < 5; k++)
            world_propose(w, leader, 2, 20);
        world_run(w, 8 * T_US);
        if (i % 3 == 0)
            world_heal(w);
        world_run(w, 8 * T_US);
        if (world_leader(w) < 0 || w->nodes[lead(w)].role != RAFT_LEADER)
            world_heal(w);
        world_run(w, 8 * T_US);
    }
    settle(w);
    world_free(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_r_e13_a_new_leader_is_found_in_time),
        cmocka_unit_test(test_r_e18_a_bridge_keeps_the_leader),
        cmocka_unit_test(test_r_e18_a_hub_takes_over_when_only_it_reaches_a_quorum),
        cmocka_unit_test(test_r_e18_a_chain_elects_somebody_who_can_write),
        cmocka_unit_test(test_r_e18_a_leader_that_only_sends_is_replaced),
        cmocka_unit_test(test_r_e11_an_isolated_node_does_not_disturb_on_its_return),
        cmocka_unit_test(test_r_e23_a_node_behind_a_slow_link_does_not_disturb),
        cmocka_unit_test(test_r_e17_a_cut_off_leader_steps_down),
        cmocka_unit_test(test_r_t10_hand_overs_under_writes_lose_nothing),
        cmocka_unit_test(test_r_p14_a_power_failure_under_load_loses_no_acknowledged_write),
        cmocka_unit_test(test_r_p15_a_stalled_disk_moves_leadership),
        cmocka_unit_test(test_r_s3_who_was_away_for_long_comes_back_through_a_snapshot),
        cmocka_unit_test(test_r_r10_very_different_logs_converge),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
