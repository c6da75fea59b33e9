/* Entries whose payload is damaged: they come from any node that has them, and nobody guesses. */
/* stages: gcc asan */
#include "tests/unit/replica/harm.h"

#include "base/log.h"
#include "replica/internal.h"
#include "tests/unit/replica/asking.h"

static uint64_t damaged(const struct replicas *all, uint32_t n)
{
    return replicas_view(all, n).damaged_entries;
}

static void test_r_d1_damaged_entries_are_fetched_one_by_one(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);

    harm_write(all, t.leader, 1, 30);
    replicas_kill(all, t.a);
    harm_payload(all, t.a, 2);
    harm_payload(all, t.a, 3);
    harm_payload(all, t.a, 29);
    replicas_start(all, t.a);
    assert_int_equal(damaged(all, t.a), 3);
    replicas_settle(all);
    assert_int_equal(damaged(all, t.a), 0);
    assert_repaired(all, 30);
    assert_int_equal(all->sent[FRAME_ENTRY_WANTED], 2 * 3);
    assert_int_equal(all->sent[FRAME_SNAPSHOT_CHUNK], 0);

    replicas_power_cut(all, t.a, FS_MEM_LOSE_ALL, 1);
    all->log_size = LOG_SIZE;
    replicas_start(all, t.a);
    assert_int_equal(damaged(all, t.a), 0);
    assert_int_equal(harm_count_files(all->nodes[t.a].fs, ".entry"), 3);
    harm_write(all, t.leader, 31, 90);
    assert_repaired(all, 90);
    assert_int_equal(harm_count_files(all->nodes[t.a].fs, ".entry"), 0);
}

static void test_the_power_may_fail_at_any_point_of_a_repair(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);

    harm_write(all, t.leader, 1, 30);
    all->nodes[t.a].may_stop = true;
    for (unsigned point = 1; point < 25; point++) {
        replicas_kill(all, t.a);
        harm_payload(all, t.a, point);
        replicas_start(all, t.a);
        fs_mem_power_off_at(all->nodes[t.a].fs, point);
        replicas_settle(all);
        replicas_power_cut(all, t.a, FS_MEM_TEAR, point);
        replicas_start(all, t.a);
        assert_repaired(all, 30);
    }
}

static void test_all_nodes_are_damaged_at_other_places(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);

    harm_write(all, t.leader, 1, 30);
    harm_kill_all(all);
    for (unsigned number = 1; number < 30; number++) { /* one copy of each is left */
        harm_payload(all, number % 3, number);
        harm_payload(all, (number + 1) % 3, number);
    }
    harm_start_all(all);
    assert_repaired(all, 30);
    assert_int_equal(all->sent[FRAME_SNAPSHOT_CHUNK], 0);
}

static void test_a_sector_cannot_be_read(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);
    struct place at;

    harm_write(all, t.leader, 1, 30);
    replicas_kill(all, t.a);
    at = harm_find(all->nodes[t.a].fs, "wal", ".seg", 5);
    fs_mem_make_unreadable(all->nodes[t.a].fs, at.path, at.offset, 1);
    replicas_start(all, t.a);
    assert_int_equal(damaged(all, t.a), 1);
    assert_repaired(all, 30);
}

static void try_variant(unsigned variant, unsigned *waited)
{
    struct replicas *all = variant % 4 == 3 ? replicas_new(3) : replicas_new_in_memory(3);
    struct trio t = harm_leave_b_behind(all, 20);
    struct place at = harm_find(all->nodes[t.a].fs, "wal", ".seg", 11 + variant % 10);
    size_t record = at.offset / 4096 * 4096, bits = (at.offset + HARM_VALUE_BYTES - record) * 8;
    struct client_read read;

    harm_flip(all->nodes[t.a].fs, at.path, record * 8 + variant * bits / 200);
    replicas_start(all, t.a);
    replicas_start(all, t.b);
    replicas_run(all, 10 * T_US);
    replicas_read(all, t.b, &read);
    replicas_run(all, TIMEOUT_US + T_US);
    if (read.barrier.head.status == DKV_OK)
        assert_int_equal(replicas_view(all, t.b).keys, 20);
    else
        ++*waited;
    replicas_start(all, t.leader);
    assert_repaired(all, 20);
    replicas_free(all);
}

static void test_r_d2_one_is_down_one_is_damaged_and_one_is_behind(void **state)
{
    unsigned waited = 0, count = 0;

    (void)state;
    for (unsigned variant = 0; variant < 200; variant += POINTS_STEP, count++)
        try_variant(variant, &waited);
    print_message("# %u variants, 0 writes lost; %u waited for the intact copy, and served within "
                  "5 s after it\n",
                  count, waited);
    assert_true(waited > 0 && waited < count);
}

static void test_nothing_is_given_up_while_a_voter_is_silent(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 20);

    harm_payload(all, t.a, 15);
    replicas_start(all, t.a);
    replicas_start(all, t.b);
    assert_nobody_leads(all);
    assert_int_equal(damaged(all, t.a), 1);
}

static raft_term alone_term;

static void go_on_alone(struct replicas *all, uint32_t n, struct replica_config *config)
{
    (void)all;
    (void)n;
    config->alone_term = alone_term;
}

static void test_r_d3_without_any_copy_only_an_operator_goes_on(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 20);

    harm_payload(all, t.a, 15);
    harm_payload(all, t.leader, 15);
    harm_start_all(all);
    assert_nobody_leads(all);
    assert_true(damaged(all, t.a) == 1 && damaged(all, t.leader) == 1);

    alone_term = replicas_view(all, t.a).term + 1;
    all->adapt = go_on_alone;
    replicas_skip_checks(all, CHECK_HISTORY); /* The operator gives up committed entries. */
    harm_kill_all(all);
    replicas_start(all, t.a);
    assert_int_equal(replicas_leader(all), t.a);
    assert_int_equal(replicas_view(all, t.a).keys, 14);
}

static void test_a_log_that_was_cut_does_not_say_absent(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 20);

    harm_payload(all, t.a, 15);
    harm_identity(all, t.leader, 13);
    harm_start_all(all);
    assert_nobody_leads(all);
}

/* Rot in the newest batch looks like a write that never ended. */
static void test_a_torn_end_does_not_say_absent(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);
    struct client_write w;

    replicas_kill(all, t.b);
    harm_ask(all, t.leader, &w, 1);
    replicas_settle(all);
    assert_answer(&w, DKV_OK);
    replicas_kill(all, t.a); /* before its mark */
    replicas_run(all, T_US / 4);
    replicas_kill(all, t.leader);
    harm_payload(all, t.a, 1);
    harm_payload(all, t.leader, 1);
    harm_start_all(all);
    assert_true(damaged(all, t.a) == 0 && damaged(all, t.leader) == 1);
    assert_nobody_leads(all);
}

static void test_a_storage_that_has_the_entry_is_a_copy(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 20);

    harm_payload(all, t.a, 15);
    harm_payload(all, t.leader, 15);
    harm_start_all(all);
    assert_repaired(all, 20);
    harm_kill_all(all);
    harm_start_all(all);
    assert_int_equal(damaged(all, t.a), 0);
    assert_repaired(all, 20);
}

static void test_an_entry_that_no_log_has_any_more_comes_with_a_snapshot(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);

    all->log_size = LOG_SIZE;
    replicas_kill(all, t.leader);
    replicas_kill(all, t.b);
    harm_start_all(all);
    harm_write(all, replicas_leader(all), 1, 60);
    replicas_kill(all, t.a);
    replicas_lose_content(all, t.a);
    harm_payload(all, t.a, 5);
    replicas_start(all, t.a);
    assert_repaired(all, 60);
    assert_true(all->sent[FRAME_SNAPSHOT_CHUNK] > 0);
}

/* The leader has an entry that nobody else gets.  It does not run afterwards, and that entry is damaged. */
static void write_in_vain(struct replicas *all, uint32_t leader, unsigned number)
{
    struct client_write w;

    all->drops[FRAME_RAFT] = true;
    harm_ask(all, leader, &w, number);
    replicas_run(all, T_US / 4);
    replicas_kill(all, leader);
    all->drops[FRAME_RAFT] = false;
    harm_payload(all, leader, number);
}

static void test_a_leader_replaces_a_damaged_entry_that_was_never_committed(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);

    harm_write(all, t.leader, 1, 3);
    write_in_vain(all, t.leader, 99);
    harm_write(all, replicas_leader(all), 4, 5);
    all->drops[FRAME_RAFT] = true;
    replicas_start(all, t.leader);
    replicas_settle(all);
    assert_int_equal(replica__peer(all->nodes[t.leader].replica, REPLICA_ID(t.a))->repair_answer,
                     REPAIR_ABSENT);
    all->drops[FRAME_RAFT] = false;
    replicas_run(all, T_US);
    assert_int_equal(damaged(all, t.leader), 0);
    assert_repaired(all, 5);
}

static void test_r_d4_an_entry_that_no_majority_had_is_given_up(void **state)
{
    struct replicas *all = replicas_new_in_memory(2);
    uint32_t leader = harm_begin(all).leader;

    (void)state;
    harm_write(all, leader, 1, 3);
    write_in_vain(all, leader, 99);
    replicas_start(all, leader);
    assert_int_equal(damaged(all, leader), 1);
    assert_repaired(all, 3);
    replicas_free(all);
}

static void test_r_d5_a_damaged_entry_is_not_acknowledged(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 20);

    harm_payload(all, t.a, 15);
    all->drops[FRAME_ENTRY] = true;
    replicas_start(all, t.a);
    replicas_start(all, t.leader);
    assert_int_equal(replicas_leader(all), t.leader);
    replicas_run(all, 2 * T_US);
    assert_int_equal(replicas_view(all, t.leader).commit_index, 0);
    all->drops[FRAME_ENTRY] = false;
    replicas_run(all, 4 * T_US);
    assert_int_equal(replicas_view(all, t.leader).keys, 20);
}

static void test_a_leader_finds_damage_when_a_follower_needs_the_entry(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 20);
    uint32_t leader;

    replicas_start(all, t.a);
    replicas_start(all, t.leader);
    leader = replicas_leader(all);
    harm_payload(all, leader, 15);
    replicas_start(all, t.b);
    assert_repaired(all, 20);
    assert_int_equal(replicas_leader(all), leader);
    assert_int_equal(harm_count_files(all->nodes[leader].fs, ".entry"), 1);
}

static void test_the_scrub_finds_what_nobody_reads(void **state)
{
    struct replicas *all = *state;
    struct place at;
    struct trio t;

    all->check_interval_us = 2 * T_US;
    t = harm_begin(all);
    harm_write(all, t.leader, 1, 30);
    harm_payload(all, t.a, 7);
    assert_repaired(all, 30);
    at = harm_find(all->nodes[t.a].fs, "wal", ".entry", 7);
    harm_flip(all->nodes[t.a].fs, at.path, at.offset * 8);
    assert_repaired(all, 30);
    (void)harm_find(all->nodes[t.a].fs, "wal", ".entry", 7);
}

static void test_the_scrub_saves_a_node_that_is_alone(void **state)
{
    struct replicas *all = *state;
    struct place at;

    all->check_interval_us = 2 * T_US;
    (void)harm_begin(all);
    harm_write(all, 0, 1, 30);
    harm_payload(all, 0, 7);
    assert_repaired(all, 30);
    at = harm_find(all->nodes[0].fs, "snap", ".snap", 7);
    harm_flip(all->nodes[0].fs, at.path, at.offset * 8);
    assert_repaired(all, 30);
    replicas_kill(all, 0);
    replicas_start(all, 0);
    assert_repaired(all, 30);
}

static void test_damaged_chunks_of_all_snapshots_are_replaced_from_a_peer(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;

    harm_write(all, leader, 1, 40);
    replicas_kill(all, n);
    for (int files = 0; files < 2; files++) {
        struct place at = harm_find(all->nodes[n].fs, "snap", ".snap", 1);

        harm_flip(all->nodes[n].fs, at.path, at.offset * 8);
    }
    replicas_start(all, n);
    assert_repaired(all, 40);
    assert_true(all->sent[FRAME_SNAPSHOT_CHUNK] > 0);
}

/* A node whose log is behind does not know all members. Here it lacks one that was removed. */
static void test_the_only_copy_is_on_a_node_that_does_not_know_who_asks(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);
    struct asking removal = {0};

    harm_write(all, t.leader, 1, 20);
    replicas_kill(all, t.a);
    assert_int_equal(answer(all, t.leader, &removal, MEMBER_REMOVE, all->members[t.a].name),
                     DKV_OK);
    replicas_kill(all, t.leader);
    for (unsigned number = 1; number <= 10; number++)
        harm_payload(all, t.a, number);
    assert_null(replica_member(all->nodes[t.b].replica, REPLICA_ID(t.a)));
    replicas_start(all, t.a);
    replicas_run(all, 10 * T_US);
    assert_int_equal(harm_count_files(all->nodes[t.a].fs, ".entry"), 10);
}

static void test_an_entry_that_is_arriving_is_not_asked_for_again(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);

    harm_write(all, t.leader, 1, 30);
    replicas_kill(all, t.a);
    harm_payload(all, t.a, 2);
    all->drops[FRAME_ENTRY] = true;
    replicas_start(all, t.a);
    for (int i = 0; i < 20; i++) {
        for (uint32_t other = 1; other < 3; other++)
            replica_peer_sending(all->nodes[t.a].replica, all->members[(t.a + other) % 3].id);
        replicas_run(all, T_US);
    }
    assert_int_equal(all->sent[FRAME_ENTRY_WANTED], 2);
    assert_int_equal(all->sent[FRAME_SNAPSHOT_CHUNK], 0);
    all->drops[FRAME_ENTRY] = false;
    replicas_run(all, 20 * T_US);
    assert_repaired(all, 30);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_MEMORY(test_an_entry_that_is_arriving_is_not_asked_for_again),
        BOTH(test_r_d1_damaged_entries_are_fetched_one_by_one),
        IN_MEMORY(test_the_power_may_fail_at_any_point_of_a_repair),
        BOTH(test_all_nodes_are_damaged_at_other_places),
        BOTH(test_a_sector_cannot_be_read),
        cmocka_unit_test(test_r_d2_one_is_down_one_is_damaged_and_one_is_behind),
        IN_MEMORY(test_nothing_is_given_up_while_a_voter_is_silent),
        IN_MEMORY(test_r_d3_without_any_copy_only_an_operator_goes_on),
        IN_MEMORY(test_a_log_that_was_cut_does_not_say_absent),
        IN_MEMORY(test_a_torn_end_does_not_say_absent),
        DURABLE(test_a_storage_that_has_the_entry_is_a_copy),
        BOTH(test_an_entry_that_no_log_has_any_more_comes_with_a_snapshot),
        BOTH(test_a_leader_replaces_a_damaged_entry_that_was_never_committed),
        cmocka_unit_test(test_r_d4_an_entry_that_no_majority_had_is_given_up),
        IN_MEMORY(test_r_d5_a_damaged_entry_is_not_acknowledged),
        BOTH(test_a_leader_finds_damage_when_a_follower_needs_the_entry),
        BOTH(test_the_scrub_finds_what_nobody_reads),
        ONE_IN_MEMORY(test_the_scrub_saves_a_node_that_is_alone),
        IN_MEMORY(test_damaged_chunks_of_all_snapshots_are_replaced_from_a_peer),
        IN_MEMORY(test_the_only_copy_is_on_a_node_that_does_not_know_who_asks),
    };

    (void)log_set_level(NULL, LOG_FATAL);
    return cmocka_run_group_tests_name("repair", tests, NULL, NULL);
}
