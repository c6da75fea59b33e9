/* Leases: what a follower promises, and what a leader makes of it. */
#include "tests/unit/raft/lone.h"

static void start(struct lone *l, uint32_t voters)
{
    lone_prepare(l, voters);
    l->config.lease_reads = l->config.fast_failover = true;
    lone_start(l);
}

/* --- the follower --- */

/* Of node 2, long after the start. */
static void follow(struct lone *l)
{
    start(l, 3);
    l->now_us += 5 * T_US;
    lone_heartbeat(l, 2, 1, 0, 1);
    assert_int_equal(lone_sent(l, RAFT_MSG_HEARTBEAT_REPLY, 2)->promise_us, T_US);
    lone_persist(l);
}

static bool votes(struct lone *l, uint32_t flags)
{
    lone_receive(
        l, (struct raft_message){.type = RAFT_MSG_VOTE, .flags = flags, .from = 3, .term = 2});
    return l->out.hard.vote == 3;
}

static bool would_vote(struct lone *l)
{
    lone_persist(l);
    lone_receive(l, (struct raft_message){.type = RAFT_MSG_PREVOTE, .from = 3, .term = 3});
    return (lone_sent(l, RAFT_MSG_PREVOTE_REPLY, 3)->flags & RAFT_REJECT) == 0;
}

static void expect_a_promise_from_now(struct lone *l)
{
    l->now_us += T_US - 1;
    assert_false(would_vote(l));
    assert_false(votes(l, 0));
    l->now_us++;
    assert_true(would_vote(l));
    assert_true(votes(l, 0));
}

static void test_r_l4_a_node_that_starts_keeps_what_it_may_have_promised(void **state)
{
    start(*state, 3);
    expect_a_promise_from_now(*state);
}

static void test_a_promise_holds_when_the_connection_breaks(void **state)
{
    follow(*state);
    lone_do(*state, (struct raft_event){.type = RAFT_UNREACHABLE, .peer = 2});
    expect_a_promise_from_now(*state);
}

static void test_a_promise_holds_in_a_later_term(void **state)
{
    follow(*state);
    lone_receive(*state, (struct raft_message){.type = RAFT_MSG_READ_REPLY, .from = 3, .term = 2});
    expect_a_promise_from_now(*state);
}

static void test_a_node_stands_for_election_soon_after_its_promise(void **state)
{
    struct lone *l = *state;
    uint64_t end_us;

    follow(l);
    end_us = l->now_us + T_US;
    lone_do(l, (struct raft_event){.type = RAFT_UNREACHABLE, .peer = 2});
    lone_timeout(l);
    assert_int_equal(l->out.role, RAFT_FOLLOWER);
    lone_precandidate(l);
    assert_in_range(l->now_us, end_us, end_us + T_US / 4);
}

static void test_a_hand_over_does_not_wait_for_promises(void **state)
{
    struct lone *l = *state;

    follow(l);
    assert_true(votes(l, RAFT_FORCED));
    follow(l);
    lone_receive(l, (struct raft_message){.type = RAFT_MSG_TIMEOUT_NOW, .from = 2, .term = 1});
    assert_int_equal(l->out.role, RAFT_CANDIDATE);
}

static void test_nothing_is_promised_without_the_setting(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_heartbeat(l, 2, 1, 0, 1);
    assert_int_equal(lone_sent(l, RAFT_MSG_HEARTBEAT_REPLY, 2)->flags, 0);
}

/* --- the leader --- */

static void lead(struct lone *l, uint32_t voters)
{
    start(l, voters);
    lone_leader_settled(l);
}

static uint64_t next_round(struct lone *l)
{
    lone_wait(l, T_US / 5);
    return lone_sent(l, RAFT_MSG_HEARTBEAT, 2)->read_seq;
}

static void promise(struct lone *l, raft_id from, uint64_t round, uint64_t promise_us)
{
    lone_receive(l, (struct raft_message){.type = RAFT_MSG_HEARTBEAT_REPLY,
                                          .flags = promise_us == 0 ? 0 : RAFT_PROMISES,
                                          .from = from,
                                          .term = l->out.term,
                                          .read_seq = round,
                                          .promise_us = promise_us});
}

static bool reads_at_once(struct lone *l)
{
    lone_read(l, 7);
    return l->out.reads_ok_count > 0;
}

static void expect_a_lease_for(struct lone *l, uint64_t us)
{
    l->now_us += us - 1;
    assert_true(reads_at_once(l));
    l->now_us++;
    assert_false(reads_at_once(l));
}

static void test_a_quorum_of_promises_serves_reads_without_a_round(void **state)
{
    struct lone *l = *state;

    lead(l, 5);
    promise(l, 2, next_round(l), T_US);
    assert_false(reads_at_once(l));
    promise(l, 3, next_round(l), T_US);
    assert_true(reads_at_once(l));
    assert_int_equal(l->out.reads_ok[0].index, l->out.commit);
    assert_int_equal(l->out.messages_count, 0);
    lone_receive(
        l, (struct raft_message){.type = RAFT_MSG_READ_REQUEST, .from = 4, .term = l->out.term});
    assert_int_equal(lone_sent(l, RAFT_MSG_READ_REPLY, 4)->index, l->out.commit);
}

static void test_a_lease_needs_a_commit_in_the_term(void **state)
{
    struct lone *l = *state;

    start(l, 3);
    lone_leader(l);
    promise(l, 2, next_round(l), T_US);
    assert_false(reads_at_once(l));
}

static void test_r_l5_a_lease_counts_from_the_sending(void **state)
{
    struct lone *l = *state;
    uint64_t round;

    lead(l, 3);
    round = next_round(l);
    (void)next_round(l);
    promise(l, 2, round, T_US);
    expect_a_lease_for(l, T_US / 2 - T_US / 5);
}

static void test_r_l6_a_lease_is_half_of_what_was_promised(void **state)
{
    struct lone *l = *state;

    lead(l, 3);
    promise(l, 2, next_round(l), T_US / 10);
    expect_a_lease_for(l, T_US / 20);
    promise(l, 2, next_round(l), 0); /* an older version, or without the setting */
    assert_false(reads_at_once(l));
}

static void test_impossible_promises_do_not_count(void **state)
{
    struct lone *l = *state;

    lead(l, 3);
    promise(l, 2, next_round(l), RAFT_PROMISE_MAX_US + 1);
    promise(l, 2, next_round(l) + 1, T_US);
    assert_false(reads_at_once(l));
}

static void test_r_l7_a_hand_over_ends_the_leases_of_the_term(void **state)
{
    struct lone *l = *state;

    lead(l, 3);
    promise(l, 2, next_round(l), T_US);
    lone_do(l, (struct raft_event){.type = RAFT_TRANSFER, .transfer.target = 3});
    assert_non_null(lone_sent(l, RAFT_MSG_TIMEOUT_NOW, 3));
    assert_false(reads_at_once(l));
    while (l->s.transfer_target != 0)
        promise(l, 2, next_round(l), T_US);
    assert_int_equal(l->out.role, RAFT_LEADER);
    assert_false(reads_at_once(l));
}

static void test_r_l8_a_read_after_a_pause_waits_for_a_round(void **state)
{
    struct lone *l = *state;
    uint64_t round;

    lead(l, 3);
    round = next_round(l);
    promise(l, 2, round, T_US);
    l->now_us += 10 * T_US;
    lone_step(l, (struct raft_event){.type = RAFT_READ});
    promise(l, 3, round, T_US); /* it has waited in the socket */
    assert_int_equal(l->out.reads_ok_count, 0);
    promise(l, 2, lone_sent(l, RAFT_MSG_HEARTBEAT, 2)->read_seq, T_US);
    assert_int_equal(l->out.reads_ok_count, 1);
}

static void test_a_lease_needs_a_quorum_of_the_new_members_too(void **state)
{
    struct lone *l = *state;
    struct raft_change change = {.id = 2, .to = RAFT_CHANGE_GONE};

    lead(l, 3);
    promise(l, 2, next_round(l), T_US);
    lone_do(l,
            (struct raft_event){.type = RAFT_CHANGE, .change = {.changes = &change, .count = 1}});
    assert_int_equal(l->rc, DKV_OK);
    assert_false(reads_at_once(l));
}

static void test_a_member_that_has_forgotten_its_votes_gives_no_lease(void **state)
{
    struct lone *l = *state;
    struct raft_message m = {.type = RAFT_MSG_HEARTBEAT_REPLY,
                             .flags = RAFT_PROMISES | RAFT_RECOVERS | RAFT_PARTIAL,
                             .from = 2,
                             .seq = 9,
                             .promise_us = T_US};

    lead(l, 3);
    m.term = l->out.term;
    m.read_seq = next_round(l);
    lone_receive(l, m);
    assert_false(reads_at_once(l));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LONE(test_r_l4_a_node_that_starts_keeps_what_it_may_have_promised),
        LONE(test_a_promise_holds_when_the_connection_breaks),
        LONE(test_a_promise_holds_in_a_later_term),
        LONE(test_a_node_stands_for_election_soon_after_its_promise),
        LONE(test_a_hand_over_does_not_wait_for_promises),
        LONE(test_nothing_is_promised_without_the_setting),
        LONE(test_a_quorum_of_promises_serves_reads_without_a_round),
        LONE(test_a_lease_needs_a_commit_in_the_term),
        LONE(test_r_l5_a_lease_counts_from_the_sending),
        LONE(test_r_l6_a_lease_is_half_of_what_was_promised),
        LONE(test_impossible_promises_do_not_count),
        LONE(test_r_l7_a_hand_over_ends_the_leases_of_the_term),
        LONE(test_r_l8_a_read_after_a_pause_waits_for_a_round),
        LONE(test_a_lease_needs_a_quorum_of_the_new_members_too),
        LONE(test_a_member_that_has_forgotten_its_votes_gives_no_lease),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
