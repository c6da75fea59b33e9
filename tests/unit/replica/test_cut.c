/* Damage after which a node does not know what it had: its log ends early, or its vote is lost.  It comes back
 * with the help of a leader, and decides nothing until then. */
#include "tests/unit/replica/harm.h"

#include <stdio.h>
#include <string.h>

#include "base/exit_codes.h"
#include "base/log.h"
#include "fs_mem.h"
#include "replica/internal.h"

enum harm {
    HEADERS,
    SEGMENT_GONE,
    FIRST_GONE,
    LAST_GONE,
    SUPERHEADERS,
    ZEROED,
    BASE_GONE,
    VOTE_GONE,
    VOTE_ZEROED,
    HARMS
};

static void do_harm(struct replicas *all, uint32_t n, enum harm harm)
{
    struct fs *fs = all->nodes[n].fs;
    struct place at = harm_find(fs, "wal", ".seg",
                                harm == FIRST_GONE  ? 1
                                : harm == LAST_GONE ? 40
                                                    : 15);

    if (harm == HEADERS)
        harm_identity(all, n, 15);
    else if (harm == SUPERHEADERS || harm == ZEROED)
        harm_zero(fs, at.path, 0, harm == ZEROED ? all->segment_size : 8192);
    else if (harm == VOTE_ZEROED)
        harm_zero(fs, "wal/vote", 0, 8192);
    else
        assert_int_equal(fs->ops->remove(fs, harm == BASE_GONE   ? "wal/base"
                                             : harm == VOTE_GONE ? "wal/vote"
                                                                 : at.path),
                         DKV_OK);
    assert_int_equal(fs->ops->sync_dir(fs, "wal"), DKV_OK);
}

static void test_r_d6_it_waits_for_the_node_that_has_all(void **state)
{
    (void)state;
    for (unsigned i = 0; i < 2 * HARMS; i++) {
        struct replicas *all = i % 2 == 0 ? replicas_new(3) : replicas_new_in_memory(3);
        struct trio t = harm_leave_b_behind(all, 40);

        do_harm(all, t.a, (enum harm)(i / 2));
        replicas_start(all, t.a);
        replicas_start(all, t.b);
        assert_nobody_leads(all);
        replicas_start(all, t.leader);
        assert_repaired(all, 40);
        replicas_kill(all, t.a);
        replicas_start(all, t.a);
        replicas_kill(all, t.leader);
        harm_write(all, replicas_leader(all), 41, 41); /* its vote counts again */
        replicas_free(all);
    }
}

/* Nobody else runs who could remind it. */
static void test_no_power_cut_makes_it_forget_the_loss(void **state)
{
    (void)state;
    for (unsigned harm = 0; harm < HARMS; harm++) {
        struct replicas *all = replicas_new_in_memory(3);
        struct trio t = harm_leave_b_behind(all, 40);
        struct host *a = &all->nodes[t.a];
        struct dkv_error err;
        struct fs *disk;
        bool has_started = false;

        do_harm(all, t.a, (enum harm)harm);
        disk = fs_mem_crash(a->fs, FS_MEM_KEEP_ALL, 1);
        for (unsigned point = 1; !has_started; point++) {
            host_replace_disk(a, fs_mem_crash(disk, FS_MEM_KEEP_ALL, 1));
            fs_mem_power_off_at(a->fs, point);
            has_started = replicas_try_start(all, t.a, &err) == 0;
            harm_kill_all(all);
            host_replace_disk(a, fs_mem_crash(a->fs, FS_MEM_KEEP_SOME, point));
            replicas_start(all, t.a);
            replicas_settle(all);
            assert_true(replicas_view(all, t.a).is_recovering);
            harm_kill_all(all);
        }
        harm_start_all(all);
        assert_repaired(all, 40);
        disk->ops->free(disk);
        replicas_free(all);
    }
}

static void test_two_that_know_where_their_logs_ended_elect_the_third(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);

    harm_write(all, t.leader, 1, 40);
    harm_kill_all(all);
    harm_identity(all, t.a, 5);
    harm_identity(all, t.leader, 38);
    harm_start_all(all);
    assert_int_equal(replicas_leader(all), t.b);
    assert_repaired(all, 40);
}

static void test_r_d7_a_majority_that_has_lost_entries_does_not_go_on(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 40);

    harm_identity(all, t.a, 15);
    harm_identity(all, t.leader, 17);
    for (int starts = 0; starts < 2; starts++) {
        harm_start_all(all);
        assert_nobody_leads(all);
        assert_int_not_equal(replicas_view(all, t.a).content, VIEW_CONTENT_THERE);
        harm_kill_all(all);
    }
    assert_true(harm_count_files(all->nodes[t.a].fs, ".cut") > 0);
}

static void test_what_was_cut_off_goes_when_the_node_is_whole(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 40);

    harm_identity(all, t.a, 15);
    all->log_size = LOG_SIZE;
    harm_start_all(all);
    assert_true(harm_count_files(all->nodes[t.a].fs, ".cut") > 0);
    assert_repaired(all, 40);
    harm_write(all, replicas_leader(all), 41, 90);
    assert_int_equal(harm_count_files(all->nodes[t.a].fs, ".cut"), 0);
}

static void answered(struct request *request)
{
    (void)request;
}

static struct request_members demotion(uint32_t n)
{
    struct request_members request = {
        .head = {.kind = REQUEST_MEMBERS, .status = DKV_PENDING, .done = answered},
        .action = MEMBER_DEMOTE};

    (void)snprintf(request.name, sizeof(request.name), "n%u", n + 1);
    return request;
}

static int demote(struct replicas *all, uint32_t leader, uint32_t n)
{
    struct request_members request = demotion(n);

    replica_ask(all->nodes[leader].replica, &request.head);
    while (request.head.status == DKV_PENDING)
        replicas_run(all, T_US / 10);
    return request.head.status;
}

static void test_a_change_of_members_that_was_cut_off_comes_again(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);

    harm_write(all, t.leader, 1, 5);
    assert_int_equal(demote(all, t.leader, t.b), DKV_OK);
    harm_write(all, t.leader, 6, 20);
    replicas_kill(all, t.a);
    harm_identity(all, t.a, 3);
    replicas_start(all, t.a);
    assert_repaired(all, 20);
    assert_true(replica_member(all->nodes[t.a].replica, REPLICA_ID(t.b))->is_learner);
}

/* In the newest segment, which has the value with this number. */
static struct place find_last_change_of_members(struct fs *fs, unsigned number)
{
    struct place at = harm_find(fs, "wal", ".seg", number);
    const struct replica_member first = host_member(0);
    const char *address = first.address;
    size_t len = 0, address_len = strlen(address);
    const uint8_t *bytes = fs_mem_bytes(fs, at.path, &len);
    size_t offset = len - address_len;

    while (offset > at.offset && memcmp(bytes + offset, address, address_len) != 0)
        offset--;
    assert_true(offset > at.offset);
    at.offset = offset;
    return at;
}

/* The simulated clock is frozen, so no durable mark follows the change, and corruption looks like a torn write. */
static void damage_an_applied_change_of_members(struct replicas *all, bool is_block_lost)
{
    enum { BLOCK = 4096 };
    struct trio t = harm_begin(all);
    struct host *node = &all->nodes[t.a];
    struct client_write write;
    struct place at;
    struct request_members request = demotion(t.b);
    const struct raft_members *members;
    struct raft_status status;

    harm_ask(all, t.leader, &write, 1);
    replicas_settle(all);
    replica_ask(all->nodes[t.leader].replica, &request.head);
    replicas_settle(all);
    assert_int_equal(request.head.status, DKV_OK);
    if (is_block_lost) {
        host_sync_storage(node);
        replicas_power_cut(all, t.a, FS_MEM_LOSE_ALL, 1);
        at = find_last_change_of_members(node->fs, 1);
        harm_zero(node->fs, at.path, at.offset / BLOCK * BLOCK, BLOCK);
    } else {
        replicas_kill(all, t.a);
        at = find_last_change_of_members(node->fs, 1);
        harm_flip(node->fs, at.path, at.offset * 8);
    }
    replicas_start(all, t.a);
    replicas_kill(all, t.a); /* The next start must know it too. */
    replicas_start(all, t.a);
    assert_repaired(all, 1);
    raft_status(all->nodes[t.a].replica->raft, &status);
    members = raft_members_at(all->nodes[t.a].replica->raft, status.last);
    for (uint32_t i = 0; i < members->count; i++)
        assert_int_equal(members->member[i].flags, members->member[i].id == REPLICA_ID(t.b)
                                                       ? RAFT_MEMBER_LEARNER
                                                       : RAFT_MEMBER_VOTER);
}

static void test_a_change_of_members_that_was_applied_is_no_torn_end(void **state)
{
    damage_an_applied_change_of_members(*state, false);
}

static void test_a_lost_block_does_not_hide_a_change_of_members(void **state)
{
    damage_an_applied_change_of_members(*state, true);
}

static void remove_segment(struct fs *fs, unsigned number)
{
    assert_int_equal(fs->ops->remove(fs, harm_find(fs, "wal", ".seg", number).path), DKV_OK);
}

/* The other node has all of the segments that are left, so their end must not pass for the end of the log. */
static void test_without_its_newest_segment_it_does_not_know_where_its_log_ended(void **state)
{
    (void)state;
    for (int has_more_damage = 0; has_more_damage < 2; has_more_damage++) {
        struct replicas *all = replicas_new_in_memory(3);
        struct trio t = harm_begin(all);

        harm_write(all, t.leader, 1, 39);
        replicas_kill(all, t.b);
        harm_write(all, t.leader, 40, 40);
        harm_kill_all(all);
        remove_segment(all->nodes[t.a].fs, 40);
        if (has_more_damage)
            harm_identity(all, t.a, 5);
        replicas_start(all, t.a);
        replicas_start(all, t.b);
        assert_nobody_leads(all);
        replicas_start(all, t.leader);
        assert_repaired(all, 40);
        replicas_free(all);
    }
}

/* A new node empties its data directory when it hears of another cluster. */
static void test_a_log_that_has_lost_all_entries_is_not_new(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 40);

    do_harm(all, t.a, BASE_GONE);
    replicas_start(all, t.a);
    assert_false(replica_is_new(all->nodes[t.a].replica));
}

static bool is_shown_without_votes(struct replicas *all, uint32_t asked, uint32_t n)
{
    struct request_cluster query = {.head = {.kind = REQUEST_CLUSTER, .done = answered}};

    replica_ask(all->nodes[asked].replica, &query.head);
    replicas_settle(all);
    assert_string_equal(query.view.members[n].name, all->members[n].name);
    assert_true(query.view.members[n].is_reachable);
    return query.view.members[n].has_lost_votes;
}

static void test_without_its_vote_file_it_is_shown_and_counted_as_a_learner(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);

    harm_write(all, t.leader, 1, 20);
    replicas_kill(all, t.a);
    do_harm(all, t.a, VOTE_GONE);
    replicas_start(all, t.a);
    all->nodes[t.a].is_disk_slow = true; /* it answers, and does not catch up */
    replicas_run(all, T_US);
    assert_true(replicas_view(all, t.a).only_learns);
    assert_true(is_shown_without_votes(all, t.leader, t.a));
    assert_true(is_shown_without_votes(all, t.b, t.a));
    assert_int_equal(demote(all, t.leader, t.b), DKV_EPERM);
    /* Nobody has to stand in for a faulty member, but the quorum must remain. */
    all->nodes[t.leader].replica->peers[t.b].report.health = VIEW_HEALTH_LAGGING;
    assert_int_equal(demote(all, t.leader, t.b), DKV_EPERM);

    all->nodes[t.a].is_disk_slow = false;
    assert_repaired(all, 20);
    assert_false(replicas_view(all, t.a).only_learns);
    assert_false(is_shown_without_votes(all, t.leader, t.a));
    assert_int_equal(demote(all, t.leader, t.b), DKV_OK);
    assert_true(replicas_view(all, t.b).only_learns);
}

/* --- the vote file, which names the newest segment, is lost together with that segment --- */

static void lose_end_and_vote(struct replicas *all, uint32_t n)
{
    do_harm(all, n, LAST_GONE);
    do_harm(all, n, VOTE_GONE);
}

static void test_without_end_and_vote_a_node_alone_does_not_start(void **state)
{
    struct replicas *all = *state;
    struct dkv_error err;

    harm_write(all, harm_begin(all).leader, 1, 40);
    harm_kill_all(all);
    lose_end_and_vote(all, 0);
    for (int starts = 0; starts < 2; starts++)
        assert_int_equal(replicas_try_start(all, 0, &err), EXIT_CODE_DAMAGE);
}

static void test_without_end_and_vote_it_waits_for_the_other_copy(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 40);

    lose_end_and_vote(all, t.a);
    replicas_start(all, t.a);
    replicas_start(all, t.b);
    assert_nobody_leads(all);
    replicas_start(all, t.leader);
    assert_repaired(all, 40);
}

static void go_on_alone(struct replicas *all, uint32_t n, struct replica_config *config)
{
    (void)n;
    replicas_skip_checks(all, CHECK_HISTORY); /* The operator gives up what was promised. */
    config->alone_term = 100;
}

static void test_without_end_and_vote_a_majority_waits_for_an_operator(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_leave_b_behind(all, 40);

    lose_end_and_vote(all, t.a);
    lose_end_and_vote(all, t.leader);
    for (int starts = 0; starts < 2; starts++) {
        harm_start_all(all);
        assert_nobody_leads(all);
        harm_kill_all(all);
    }
    all->adapt = go_on_alone;
    replicas_start(all, t.a);
    harm_write(all, replicas_leader(all), 41, 41);
    assert_true(all->is_in_memory || replicas_view(all, t.a).keys == 41);
}

static void test_without_end_and_vote_it_misses_no_change_of_members(void **state)
{
    struct replicas *all = *state;
    struct trio t = harm_begin(all);

    harm_write(all, t.leader, 1, 39);
    replicas_kill(all, t.a);
    replicas_start(all, t.a); /* it begins a new segment */
    replicas_run(all, T_US);
    assert_int_equal(demote(all, t.leader, t.b), DKV_OK);
    harm_write(all, t.leader, 40, 40);
    replicas_run(all, T_US);
    replicas_kill(all, t.a);
    lose_end_and_vote(all, t.a);
    replicas_start(all, t.a);
    assert_repaired(all, 40);
    assert_true(replica_member(all->nodes[t.a].replica, REPLICA_ID(t.b))->is_learner);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_r_d6_it_waits_for_the_node_that_has_all),
        cmocka_unit_test(test_no_power_cut_makes_it_forget_the_loss),
        BOTH(test_two_that_know_where_their_logs_ended_elect_the_third),
        BOTH(test_r_d7_a_majority_that_has_lost_entries_does_not_go_on),
        BOTH(test_what_was_cut_off_goes_when_the_node_is_whole),
        DURABLE(test_a_change_of_members_that_was_cut_off_comes_again),
        DURABLE(test_a_change_of_members_that_was_applied_is_no_torn_end),
        DURABLE(test_a_lost_block_does_not_hide_a_change_of_members),
        cmocka_unit_test(test_without_its_newest_segment_it_does_not_know_where_its_log_ended),
        DURABLE(test_a_log_that_has_lost_all_entries_is_not_new),
        DURABLE(test_without_its_vote_file_it_is_shown_and_counted_as_a_learner),
        ONE_BOTH(test_without_end_and_vote_a_node_alone_does_not_start),
        BOTH(test_without_end_and_vote_it_waits_for_the_other_copy),
        BOTH(test_without_end_and_vote_a_majority_waits_for_an_operator),
        BOTH(test_without_end_and_vote_it_misses_no_change_of_members),
    };

    (void)log_set_level(NULL, LOG_FATAL);
    return cmocka_run_group_tests_name("cut", tests, NULL, NULL);
}
