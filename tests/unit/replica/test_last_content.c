/* Storage that is found damaged on several nodes, in whatever order: it is given up only where something
 * complete can take its place, so that the content never vanishes from the whole cluster. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "history/files.h"
#include "replica/internal.h"
#include "replicas.h"

static void find_damage(struct replicas *all, uint32_t n)
{
    all->nodes[n].may_be_damaged = true;
    replica_storage_damaged(all->nodes[n].replica, "a test");
}

/* All have the same, and the first of the keys with it. */
static void assert_nothing_is_lost(struct replicas *all, uint64_t keys)
{
    replicas_run_and_renew(all, 40 * T_US);
    (void)replicas_leader(all);
    replicas_run_and_renew(all, 4 * T_US);
    assert_equal_states(all);
    assert_true(replicas_view(all, 0).keys >= keys);
    for (uint32_t n = 0; n < all->count; n++)
        assert_int_equal(replicas_view(all, n).content, VIEW_CONTENT_THERE);
}

/* The newest log entries are on a node without content, which is elected, and says so a moment later. */
static void test_damage_is_found_just_after_a_leader_without_content_was_elected(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3, last = (leader + 2) % 3;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    replicas_cut(all, last, true);
    replicas_fill(all, leader, "more", 3 * FILL_VALUE);
    replicas_kill(all, leader);
    replicas_kill(all, n);
    replicas_lose_content(all, leader);
    replicas_lose_content(all, n);
    replicas_cut(all, last, false);
    replicas_start(all, n);
    for (int i = 0; replicas_view(all, last).leader[0] == '\0' && i < 10000; i++) {
        if (!replicas_step(all))
            replicas_run(all, T_US / 40);
    }
    find_damage(all, last);
    replicas_run_and_renew(all, 10 * T_US);
    replicas_start(all, leader);
    assert_nothing_is_lost(all, 5 * LOG_SIZE / FILL_VALUE);
}

/* Each of them would get its content from the other. */
static void test_two_nodes_find_damage_at_one_time(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3, third = (leader + 2) % 3;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    replicas_kill(all, third);
    replicas_lose_content(all, third);
    find_damage(all, leader);
    find_damage(all, n);
    replicas_run_and_renew(all, 10 * T_US);
    replicas_start(all, third);
    assert_nothing_is_lost(all, 5 * LOG_SIZE / FILL_VALUE);
}

/* Who comes back has not said yet what it has. */
static void test_a_leader_does_not_count_on_a_node_that_has_just_come(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3, third = (leader + 2) % 3;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    replicas_kill(all, n);
    replicas_kill(all, third);
    replicas_lose_content(all, n);
    replicas_lose_content(all, third);
    replicas_start(all, n);
    find_damage(all, leader);
    replicas_run_and_renew(all, 10 * T_US);
    replicas_start(all, third);
    assert_nothing_is_lost(all, 5 * LOG_SIZE / FILL_VALUE);
}

static int damage_first(void *ctx, const char *name)
{
    struct fs *fs = ctx;
    struct fs_file *file;
    char path[64], byte;
    struct iovec iov = {&byte, 1};
    size_t len;

    (void)snprintf(path, sizeof(path), "snap/%s", name);
    assert_int_equal(fs->ops->open(fs, path, FS_READ | FS_WRITE, &file), DKV_OK);
    assert_int_equal(fs->ops->read(file, &byte, 1, 2000, &len), DKV_OK);
    byte ^= 1;
    assert_int_equal(fs->ops->write(file, &iov, 1, 2000), DKV_OK);
    assert_int_equal(fs->ops->close(file), DKV_OK);
    return 0;
}

/* A snapshot file that lies on the disk for long may be damaged too. */
static void test_a_snapshot_is_read_before_anything_relies_on_it(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3, third = (leader + 2) % 3;
    struct fs *fs;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    replicas_kill(all, n);
    replicas_kill(all, third);
    replicas_lose_content(all, n);
    replicas_lose_content(all, third);
    all->drops[FRAME_SNAPSHOT_CHUNK] = true;
    replicas_start(all, n);
    replicas_run_and_renew(all, 10 * T_US); /* the leader makes a file for it */
    fs = all->nodes[leader].fs;
    assert_int_equal(fs->ops->list(fs, "snap", damage_first, fs), DKV_OK);
    find_damage(all, leader);
    replicas_run_and_renew(all, 10 * T_US);
    all->drops[FRAME_SNAPSHOT_CHUNK] = false;
    replicas_start(all, third);
    assert_nothing_is_lost(all, 5 * LOG_SIZE / FILL_VALUE);
}

/* So it is for a joining node before it has the entry that adds it. */
static void test_damage_is_kept_if_the_only_known_member_is_another(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;
    struct replica *r;

    if (all->nodes[n].replica->peers[0].member.id == all->members[n].id)
        n = (leader + 2) % 3;
    r = all->nodes[n].replica;
    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    r->peers_count = 1;
    find_damage(all, n);
    r->peers_count = 3;
    assert_false(r->is_failed);
    assert_nothing_is_lost(all, 5 * LOG_SIZE / FILL_VALUE);
}

static void test_a_lost_answer_delays_the_history_only_briefly(void **state)
{
    struct replicas *all = *state;
    uint32_t n;

    for (n = 0; n < all->count; n++) {
        replicas_kill(all, n);
        all->nodes[n].window_bytes = 64 << 10;
        all->nodes[n].history_bytes = 1 << 20;
        replicas_start(all, n);
    }
    (void)replicas_leave_one_behind(all, &n);
    all->drops[FRAME_HISTORY] = true;
    all->sent[FRAME_HISTORY_WANTED] = 0;
    replicas_start(all, n);
    for (int i = 0; i < 1000 && all->sent[FRAME_HISTORY_WANTED] == 0; i++)
        replicas_run(all, T_US / 10);
    assert_int_equal(history_files_check(all->nodes[n].history, 10), HISTORY_EFETCHING);
    /* While a long frame arrives, the answer is not taken for lost. */
    for (int i = 0; i < 20; i++) {
        for (uint32_t other = 1; other < 3; other++)
            replica_peer_sending(all->nodes[n].replica, all->members[(n + other) % 3].id);
        replicas_run(all, T_US);
    }
    assert_int_equal(all->sent[FRAME_HISTORY_WANTED], 1);
    assert_int_equal(replicas_view(all, n).health, VIEW_HEALTH_FETCHING_HISTORY);
    all->drops[FRAME_HISTORY] = false;
    replicas_run(all, 1000 * 1000);
    assert_int_equal(history_files_check(all->nodes[n].history, 10), DKV_OK);
    assert_int_equal(replicas_view(all, n).health, VIEW_HEALTH_OK);
}

/* Only node 0 has the history. Node 1 is down, and wants it at its start. */
static void make_one_holder(struct replicas *all)
{
    all->nodes[0].history_bytes = 1 << 20;
    for (uint32_t n = 0; n < all->count; n++) {
        replicas_kill(all, n);
        all->nodes[n].window_bytes = 64 << 10;
        replicas_start(all, n);
    }
    replicas_fill(all, replicas_leader(all), "k", 8 * LOG_SIZE);
    replicas_run(all, 10 * T_US);
    replicas_kill(all, 1);
    all->nodes[1].history_bytes = 1 << 20;
}

static void test_history_is_fetched_when_its_holder_answers_again(void **state)
{
    enum { SECOND_US = 1000 * 1000 };
    struct replicas *all = *state;
    unsigned waiting_s = 0;

    make_one_holder(all);
    all->drops[FRAME_HISTORY] = true;
    replicas_start(all, 1);
    replicas_run(all, 80 * SECOND_US);
    for (int i = 0; i < 100; i++) {
        assert_int_equal(replicas_view(all, 1).health, VIEW_HEALTH_FETCHING_HISTORY);
        waiting_s += history_files_check(all->nodes[1].history, 10) == HISTORY_EFETCHING;
        replicas_run(all, SECOND_US);
    }
    assert_in_range(waiting_s, 1, 20);
    all->drops[FRAME_HISTORY] = false;
    replicas_run(all, 80 * SECOND_US);
    assert_int_equal(history_files_check(all->nodes[1].history, 10), DKV_OK);
    assert_int_equal(replicas_view(all, 1).health, VIEW_HEALTH_OK);
}

static void test_history_is_fetched_when_its_only_holder_returns(void **state)
{
    struct replicas *all = *state;

    make_one_holder(all);
    replicas_kill(all, 0);
    replicas_start(all, 1);
    replicas_run(all, 20 * T_US);
    assert_int_equal(history_files_check(all->nodes[1].history, 10), HISTORY_ECOMPACTED);
    assert_int_equal(replicas_view(all, 1).health, VIEW_HEALTH_OK);
    replicas_start(all, 0);
    replicas_run(all, 20 * T_US);
    assert_int_equal(history_files_check(all->nodes[1].history, 10), DKV_OK);
}

static void ignore_answer(struct request *request)
{
    (void)request;
}

static void test_a_refused_removal_names_the_missing_history(void **state)
{
    enum { SECOND_US = 1000 * 1000 };
    struct replicas *all = *state;
    struct request_members q = {.head = {.kind = REQUEST_MEMBERS, .done = ignore_answer},
                                .action = MEMBER_REMOVE};

    make_one_holder(all);
    all->drops[FRAME_HISTORY] = true;
    replicas_start(all, 1);
    replicas_run(all, 20 * SECOND_US);
    memcpy(q.name, all->members[0].name, sizeof(q.name));
    replica_ask(all->nodes[replicas_leader(all)].replica, &q.head);
    replicas_run(all, 60 * SECOND_US);
    assert_int_equal(q.head.status, DKV_EPERM);
    assert_non_null(strstr(q.why, "lacks history"));
    assert_null(strstr(q.why, "reached"));
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, replicas_setup, replicas_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_damage_is_found_just_after_a_leader_without_content_was_elected),
        WITH(test_two_nodes_find_damage_at_one_time),
        WITH(test_a_leader_does_not_count_on_a_node_that_has_just_come),
        WITH(test_a_snapshot_is_read_before_anything_relies_on_it),
        WITH(test_history_is_fetched_when_its_holder_answers_again),
        WITH(test_history_is_fetched_when_its_only_holder_returns),
        WITH(test_a_refused_removal_names_the_missing_history),
        WITH(test_a_lost_answer_delays_the_history_only_briefly),
        WITH(test_damage_is_kept_if_the_only_known_member_is_another),
    };

    return cmocka_run_group_tests_name("last content", tests, NULL, NULL);
}
