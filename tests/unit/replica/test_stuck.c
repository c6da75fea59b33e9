/* Disks and storage that stand still: who leads then, and what is answered. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "fs_mem.h"
#include "replica/internal.h"
#include "replicas.h"

enum { STALL_US = 5 * T_US };

static int put(struct replicas *all, uint32_t n, const char *key)
{
    struct client_write w;

    replicas_write(all, n, &w, key, "v");
    replicas_run(all, 2 * TIMEOUT_US);
    assert_int_equal(w.done, 1);
    return w.write.head.status;
}

static void assert_gives_way(struct replicas *all, uint32_t old, bool *is_stuck)
{
    uint64_t term = replicas_view(all, old).term;
    struct client_write w;
    struct client_read r;

    *is_stuck = true;
    replicas_write(all, (old + 1) % 3, &w, "k", "lost sight of");
    replicas_run(all, STALL_US + 2 * T_US);
    assert_int_not_equal(replicas_leader(all), old);
    assert_int_equal(put(all, (old + 1) % 3, "a"), DKV_OK);
    assert_int_equal(put(all, old, "b"), DKV_OK); /* the result comes from the leader */
    replicas_read(all, old, &r);
    replicas_run(all, 2 * TIMEOUT_US);
    assert_true(r.done == 1 && r.barrier.head.status == DKV_EUNCERTAIN);
    *is_stuck = false;
    replicas_run(all, 2 * T_US);
    assert_int_equal(w.done, 1);
    assert_equal_states(all);
    assert_int_equal(replicas_view(all, old).term, term + 1);
}

static void test_a_leader_whose_storage_stands_still_gives_way(void **state)
{
    struct replicas *all = *state;
    uint32_t old = replicas_leader(all);

    assert_gives_way(all, old, &all->nodes[old].is_storage_slow);
}

static void test_a_leader_whose_storage_is_away_gives_way(void **state)
{
    struct replicas *all = *state;
    uint32_t old = replicas_leader(all);

    assert_gives_way(all, old, &all->nodes[old].is_storage_away);
}

/* It would be no better there, and each hand-over stops writes. */
static void test_nobody_hands_over_to_a_storage_that_stands_still_too(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    uint64_t term = replicas_view(all, leader).term;
    struct client_write w;

    for (uint32_t n = 0; n < 3; n++)
        all->nodes[n].is_storage_slow = n != leader;
    replicas_write(all, leader, &w, "k", "v");
    replicas_run(all, 2 * STALL_US);
    assert_answer(&w, DKV_OK);
    all->nodes[leader].is_storage_slow = true;
    assert_int_equal(put(all, leader, "k"), DKV_EUNCERTAIN);
    replicas_run(all, 10 * STALL_US);
    assert_int_equal(replicas_view(all, leader).term, term);
    all->nodes[(leader + 1) % 3].is_storage_slow = false;
    replicas_run(all, 2 * STALL_US);
    assert_int_equal(replicas_leader(all), (leader + 1) % 3);
    assert_int_equal(put(all, leader, "k"), DKV_OK);
}

/* A majority's disks and the storage of this node are enough. */
static void test_an_answer_does_not_wait_for_the_leaders_own_log_disk(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct client_write w;
    struct client_read r;

    all->nodes[leader].is_disk_slow = true;
    replicas_write(all, leader, &w, "k", "v");
    replicas_read(all, leader, &r);
    replicas_settle(all);
    assert_answer(&w, DKV_OK);
    assert_true(r.done == 1 && r.barrier.head.status == DKV_OK);
    all->nodes[leader].is_disk_slow = false;
    replicas_run(all, T_US);
    assert_equal_states(all);
}

/* The power fails while the log's disk hangs, and the storage has what was answered. */
static void test_who_starts_with_more_in_storage_than_in_the_log_goes_on(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), third = (leader + 2) % 3;
    struct host *node = &all->nodes[leader];
    struct client_write w;

    node->is_disk_slow = true;
    for (int i = 0; i < 3; i++) {
        replicas_write(all, leader, &w, "k", "v");
        replicas_settle(all);
        assert_answer(&w, DKV_OK);
    }
    fake_store_free(node->synced);
    node->synced = fake_store_copy(node->store);
    replicas_power_cut(all, leader, FS_MEM_LOSE_ALL, 1);
    assert_int_equal(put(all, third, "k"), DKV_OK);
    for (int i = 0; i < 2; i++) {
        replicas_start(all, leader);
        replicas_run(all, 2 * T_US);
        assert_equal_states(all);
        replicas_kill(all, third); /* its disk counts again */
        assert_int_equal(put(all, replicas_leader(all), "k"), DKV_OK);
        replicas_start(all, third);
        replicas_run(all, 2 * T_US);
        replicas_power_cut(all, leader, FS_MEM_LOSE_ALL, 1);
    }
    replicas_start(all, leader);
    replicas_run(all, 2 * T_US);
    assert_equal_states(all);
}

/* The node is killed, and its storage stays as it is, synced or not, as a server does. */
static void kill_beside_storage(struct replicas *all, uint32_t n)
{
    struct host *node = &all->nodes[n];
    struct fake_store *left = fake_store_copy(node->store);

    replicas_power_cut(all, n, FS_MEM_LOSE_ALL, 1);
    fake_store_free(node->store);
    node->store = left;
}

/* The invariants say what must hold: a log is cut only where a snapshot or a synced storage has it. */
static void test_a_log_is_not_given_up_for_a_storage_that_may_forget(void **state)
{
    struct replicas *all = *state;

    for (int round = 0; round < 3; round++) {
        uint32_t leader = replicas_leader(all);

        replicas_fill(all, leader, "k", round == 0 ? FILL_VALUE : 3 * LOG_SIZE);
        all->nodes[leader].is_disk_slow = true;
        assert_int_equal(put(all, leader, "ahead"), DKV_OK);
        kill_beside_storage(all, leader);
        all->nodes[leader].is_sync_failing = round == 2;
        replicas_start(all, leader);
        replicas_run(all, 20 * T_US);
        assert_equal_states(all);
    }
}

static raft_index least_match(struct replicas *all, uint32_t leader)
{
    struct raft_status status;
    raft_index least = UINT64_MAX;

    raft_status(all->nodes[leader].replica->raft, &status);
    for (uint32_t i = 0; i < status.peers_count; i++)
        least = status.peers[i].match < least ? status.peers[i].match : least;
    return least;
}

static void test_a_log_that_begins_anew_is_confirmed_when_it_is_on_the_disk(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;
    raft_index ahead;

    replicas_fill(all, leader, "k", FILL_VALUE);
    all->nodes[n].is_disk_slow = true;
    assert_int_equal(put(all, leader, "ahead"), DKV_OK);
    replicas_run(all, T_US);
    ahead = replicas_view(all, n).applied_index;
    kill_beside_storage(all, n);
    replicas_start(all, n);
    all->nodes[n].is_disk_slow = true;
    replicas_run(all, 2 * T_US);
    assert_true(least_match(all, leader) < ahead);
    all->nodes[n].is_disk_slow = false;
    replicas_run(all, 4 * T_US);
    assert_int_equal(least_match(all, leader), ahead);
}

static void test_a_storage_that_may_forget_is_not_left_without_a_snapshot(void **state)
{
    struct replicas *all = *state;
    uint32_t n = replicas_leader(all);
    struct fake_store *left;

    replicas_fill(all, n, "k", 5 * LOG_SIZE);
    left = fake_store_copy(all->nodes[n].store);
    replicas_kill(all, n);
    replicas_lose_content(all, n);
    host_replace_storage(&all->nodes[n], left);
    all->log_size = 100 * LOG_SIZE; /* its log is no reason for a snapshot */
    replicas_start(all, n);
    replicas_run(all, 2 * T_US);
    assert_int_not_equal(replicas_view(all, n).snapshot_index, 0);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, replicas_setup, replicas_teardown)

/* Such a plugin can be one node's alone, and that one can be the leader. */
static void test_a_leader_whose_plugin_has_no_snapshots_hands_over(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;

    all->nodes[leader].has_no_snapshots = true;
    replicas_cut(all, follower, true);
    replicas_fill(all, leader, "c", 6 * LOG_SIZE);
    replicas_run(all, 20 * T_US);
    assert_int_equal(replicas_leader(all), leader); /* nobody needs one yet */
    replicas_cut(all, follower, false);
    replicas_run(all, 20 * T_US);
    assert_int_not_equal(replicas_leader(all), leader);
    assert_equal_states(all);
}

static void pause_all(struct replicas *all, uint64_t us)
{
    replicas_set_clock(all, all->now_us + us);
    replicas_settle(all);
}

static void test_a_pause_of_all_nodes_causes_no_election(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    uint64_t term = replicas_view(all, leader).term;

    for (uint64_t us = T_US; us <= 3 * T_US; us += T_US / 2) {
        pause_all(all, us);
        assert_int_equal(put(all, leader, "k"), DKV_OK);
        assert_int_equal(replicas_view(all, leader).term, term);
    }
}

static void test_nodes_that_keep_pausing_still_replace_a_leader(void **state)
{
    struct replicas *all = *state;
    uint32_t old = replicas_leader(all);
    uint64_t term = replicas_view(all, old).term;
    struct client_read r;

    replicas_cut(all, old, true);
    pause_all(all, 2 * T_US);
    assert_true(replicas_view(all, old).contact_age_us >= 2 * T_US);
    replicas_read(all, old, &r);
    for (int i = 0; i < 3; i++)
        pause_all(all, T_US);
    assert_int_not_equal(all->nodes[old].replica->role, RAFT_LEADER);
    assert_true(replicas_view(all, old).contact_age_us >= 5 * T_US);
    replicas_run(all, T_US / 2);
    assert_true(replicas_view(all, (old + 1) % 3).term > term);
    replicas_run(all, 2 * TIMEOUT_US);
    assert_true(r.done == 1 && r.barrier.head.status != DKV_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_a_leader_whose_storage_stands_still_gives_way),
        WITH(test_a_leader_whose_storage_is_away_gives_way),
        WITH(test_nobody_hands_over_to_a_storage_that_stands_still_too),
        WITH(test_a_leader_whose_plugin_has_no_snapshots_hands_over),
        WITH(test_an_answer_does_not_wait_for_the_leaders_own_log_disk),
        WITH(test_who_starts_with_more_in_storage_than_in_the_log_goes_on),
        WITH(test_a_log_that_begins_anew_is_confirmed_when_it_is_on_the_disk),
        WITH(test_a_pause_of_all_nodes_causes_no_election),
        WITH(test_nodes_that_keep_pausing_still_replace_a_leader),
        BOTH(test_a_log_is_not_given_up_for_a_storage_that_may_forget),
        IN_MEMORY(test_a_storage_that_may_forget_is_not_left_without_a_snapshot),
    };

    return cmocka_run_group_tests_name("stuck", tests, NULL, NULL);
}
