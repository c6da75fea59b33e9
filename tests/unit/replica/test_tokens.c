/* What a token has let in is not done if the node has missed that the tokens have changed. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "base/blob.h"
#include "replicas.h"

/* The replica looks at it in its next turn. */
static void write_by_table(struct replicas *all, uint32_t n, struct client_write *w,
                           uint64_t revision)
{
    replicas_write(all, n, w, "k", "v");
    w->write.head.tokens_revision = revision;
}

enum { MS = 1000 };

static void set_revision(struct replicas *all, uint32_t n, uint64_t revision)
{
    replica_set_tokens_revision(all->nodes[n].replica, revision);
}

static void expect_write(struct replicas *all, uint32_t n, uint64_t revision, int status)
{
    struct client_write w;

    write_by_table(all, n, &w, revision);
    replicas_run(all, 100 * MS);
    assert_answer(&w, status);
}

static void test_the_leader_refuses_what_old_tokens_have_let_in(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;

    all->drops[FRAME_NODE_INFO] = true; /* so the follower does not know it */
    set_revision(all, leader, 7);
    expect_write(all, follower, 6, DKV_OK); /* it was on its way */
    replicas_run(all, 400 * MS);
    expect_write(all, follower, 6, REQUEST_EOUTDATED);
    expect_write(all, leader, 6, REQUEST_EOUTDATED);
    expect_write(all, follower, 7, DKV_OK);
    expect_write(all, follower, 8, DKV_OK);
    expect_write(all, follower, 0, DKV_OK);
}

static void test_a_node_that_has_missed_auth_enable_cannot_write_for_anybody(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;

    replica_peer_reads(all->nodes[follower].replica, leader + 1, KV_COMMAND_VERSION);
    set_revision(all, leader, 7);
    replica_set_auth(all->nodes[leader].replica, true, false);
    expect_write(all, follower, REQUEST_ANONYMOUS, DKV_OK);
    replica_set_auth(all->nodes[leader].replica, true, true);
    expect_write(all, follower, REQUEST_ANONYMOUS, REQUEST_EOUTDATED);
    expect_write(all, follower, 7, DKV_OK);
    expect_write(all, follower, 0, DKV_OK);
}

static void test_changes_without_a_pause_keep_no_old_table_alive(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;

    for (uint64_t revision = 10; revision < 30; revision++) {
        set_revision(all, leader, revision);
        expect_write(all, follower, revision - 1, DKV_OK);
        if (revision >= 15) /* it is a second old */
            expect_write(all, follower, revision - 6, REQUEST_EOUTDATED);
        else
            replicas_run(all, 100 * MS);
    }
}

static void answered(struct request *request)
{
    (void)request;
}

static int hand_over_by_table(struct replicas *all, uint64_t revision)
{
    struct request_members change = {
        .head = {.kind = REQUEST_MEMBERS, .tokens_revision = revision, .done = answered},
        .action = MEMBER_LEAD};

    replica_ask(all->nodes[(replicas_leader(all) + 1) % 3].replica, &change.head);
    replicas_run(all, TIMEOUT_US + T_US);
    return change.head.status;
}

static void test_a_change_of_members_is_judged_too(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);

    set_revision(all, leader, 7);
    replicas_run(all, 500 * MS);
    assert_int_equal(hand_over_by_table(all, 6), REQUEST_EOUTDATED);
    assert_int_equal(replicas_leader(all), leader);
    assert_int_equal(hand_over_by_table(all, 7), DKV_OK);
}

static void test_a_leader_passes_on_what_it_cannot_apply_itself(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);

    for (uint32_t n = 0; n < 3; n++)
        replica_set_tokens_revision(all->nodes[n].replica, 6);
    replicas_run(all, T_US / 4);
    replica_set_tokens_revision(all->nodes[(leader + 1) % 3].replica, 7);
    replicas_run(all, T_US / 4);
    assert_int_equal(replica_newest_tokens_revision(all->nodes[(leader + 2) % 3].replica), 7);
}

/* Only the leader applies the entry that stands for table 7, and dies.  Answers who leads then. */
static uint32_t elect_one_that_is_behind(struct replicas *all, uint32_t *other_out)
{
    uint32_t old = replicas_leader(all), leader;

    replicas_run(all, T_US);
    for (uint32_t n = 0; n < 3; n++) {
        set_revision(all, n, 6);
        all->nodes[n].is_storage_away = n != old;
    }
    expect_write(all, old, 6, DKV_OK);
    replicas_kill(all, old);
    leader = replicas_leader(all);
    *other_out = 3 - old - leader;
    return leader;
}

static void catch_up(struct replicas *all, uint32_t n)
{
    set_revision(all, n, 7);
    all->nodes[n].is_storage_away = false;
    replicas_run(all, 300 * MS);
}

static void judge_when_one_has_caught_up(struct replicas *all, bool is_leader)
{
    uint32_t other, leader = elect_one_that_is_behind(all, &other);
    struct request_members change = {
        .head = {.kind = REQUEST_MEMBERS, .tokens_revision = 6, .done = answered},
        .action = MEMBER_LEAD};
    struct client_write old, new;

    write_by_table(all, other, &old, 6);
    write_by_table(all, other, &new, 7);
    replica_ask(all->nodes[other].replica, &change.head);
    replicas_run(all, 200 * MS);
    catch_up(all, is_leader ? leader : other);
    assert_answer(&old, REQUEST_EOUTDATED);
    assert_int_equal(change.head.status, REQUEST_EOUTDATED);
    catch_up(all, leader);
    assert_answer(&new, DKV_OK);
}

static void test_a_new_leader_judges_when_it_has_applied_its_log(void **state)
{
    judge_when_one_has_caught_up(*state, true);
}

static void test_a_new_leader_judges_when_a_follower_has_applied_its_log(void **state)
{
    judge_when_one_has_caught_up(*state, false);
}

static void test_a_write_that_nobody_could_judge_is_certainly_not_done(void **state)
{
    struct replicas *all = *state;
    uint32_t other, leader = elect_one_that_is_behind(all, &other);
    struct client_write w;

    write_by_table(all, leader, &w, 6);
    replicas_run(all, TIMEOUT_US + T_US);
    assert_answer(&w, DKV_EUNAVAIL);
}

static void test_a_change_that_waits_for_a_joiner_is_judged_again(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct request_members change = {
        .head = {.kind = REQUEST_MEMBERS, .tokens_revision = 6, .done = answered},
        .action = MEMBER_ADD,
        .name = "n4"};

    replica_ask(all->nodes[leader].replica, &change.head);
    replicas_run(all, 100 * MS);
    set_revision(all, leader, 7);
    replicas_run(all, 500 * MS);
    assert_int_equal(change.head.status, REQUEST_EOUTDATED);
}

static void hand_over(struct replicas *all, uint32_t from, uint32_t to)
{
    struct request_members change = {.head = {.kind = REQUEST_MEMBERS, .done = answered},
                                     .action = MEMBER_LEAD};

    strcpy(change.name, all->members[to].name);
    replica_ask(all->nodes[from].replica, &change.head);
    replicas_run(all, T_US / 2);
    assert_int_equal(change.head.status, DKV_OK);
}

static void test_a_step_that_was_lost_admits_nothing_in_a_later_term(void **state)
{
    struct replicas *all = *state;
    uint32_t first = replicas_leader(all), second = (first + 1) % 3, third = (first + 2) % 3;
    struct request_members change = {.head = {.kind = REQUEST_MEMBERS,
                                              .tokens_revision = 6,
                                              .deadline_us = all->now_us + 100 * T_US,
                                              .done = answered},
                                     .action = MEMBER_REMOVE,
                                     .is_forced = true};

    replicas_run(all, T_US);
    all->drops[FRAME_MEMBERS] = true;
    replicas_cut(all, first, true);
    strcpy(change.name, all->members[third].name);
    replica_ask(all->nodes[first].replica, &change.head);
    replicas_run(all, 10 * T_US);
    set_revision(all, second, 7);
    replicas_cut(all, first, false);
    replicas_run(all, 4 * T_US);
    hand_over(all, replicas_leader(all), first);
    replicas_run(all, T_US);
    assert_int_equal(change.head.status, DKV_EUNCERTAIN);
    assert_non_null(replica_member(all->nodes[first].replica, all->members[third].id));
}

/* The next leader may have met the joiner that this one has waited for. */
static void test_a_change_that_was_passed_on_does_not_end_with_an_old_refusal(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct request_members change = {
        .head = {.kind = REQUEST_MEMBERS, .done = answered}, .action = MEMBER_ADD, .name = "n4"};

    replicas_run(all, T_US);
    all->drops[FRAME_MEMBERS_ANSWER] = true;
    replica_ask(all->nodes[leader].replica, &change.head);
    hand_over(all, leader, (leader + 1) % 3);
    replicas_run(all, TIMEOUT_US);
    assert_int_equal(change.head.status, DKV_EUNCERTAIN);
    assert_string_equal(change.why, "");
}

static void hear_refusal(struct replicas *all, uint32_t n, uint32_t from, uint64_t ticket)
{
    struct buf frame = {0};
    struct blob *payload;

    buf_add_u64(&frame, ticket);
    buf_add_u32(&frame, (uint32_t)REQUEST_EOUTDATED);
    buf_add_string(&frame, "");
    payload = blob_try((uint32_t)frame.len);
    memcpy(payload->bytes, frame.data, frame.len);
    replica_frame(all->nodes[n].replica, all->members[from].id, FRAME_MEMBERS_ANSWER, payload);
    blob_unref(payload);
    buf_fini(&frame);
}

/* The leader that was asked after it may do what the earlier one has refused. */
static void test_only_who_was_asked_last_can_refuse_a_change(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;
    struct request_members change = {
        .head = {.kind = REQUEST_MEMBERS, .done = answered}, .action = MEMBER_ADD, .name = "n4"};

    replica_ask(all->nodes[follower].replica, &change.head);
    replicas_run(all, 100 * MS);
    hear_refusal(all, follower, (leader + 2) % 3, change.ticket);
    assert_int_not_equal(change.head.status, REQUEST_EOUTDATED);
    hear_refusal(all, follower, leader, change.ticket);
    assert_int_equal(change.head.status, REQUEST_EOUTDATED);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, replicas_setup, replicas_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_the_leader_refuses_what_old_tokens_have_let_in),
        WITH(test_a_node_that_has_missed_auth_enable_cannot_write_for_anybody),
        WITH(test_changes_without_a_pause_keep_no_old_table_alive),
        WITH(test_a_change_of_members_is_judged_too),
        WITH(test_a_leader_passes_on_what_it_cannot_apply_itself),
        WITH(test_a_new_leader_judges_when_it_has_applied_its_log),
        WITH(test_a_new_leader_judges_when_a_follower_has_applied_its_log),
        WITH(test_a_write_that_nobody_could_judge_is_certainly_not_done),
        WITH(test_a_change_that_waits_for_a_joiner_is_judged_again),
        WITH(test_a_step_that_was_lost_admits_nothing_in_a_later_term),
        WITH(test_a_change_that_was_passed_on_does_not_end_with_an_old_refusal),
        WITH(test_only_who_was_asked_last_can_refuse_a_change),
    };

    return cmocka_run_group_tests_name("tokens", tests, NULL, NULL);
}
