/* Elections and failure detection where disks and lines are slow. */
#include "tests/unit/raft/lone.h"

static const uint64_t T = T_US;

static void receive(struct lone *l, uint32_t type, raft_id from, raft_term term, uint64_t seq)
{
    lone_receive(l, (struct raft_message){.type = type, .from = from, .term = term, .seq = seq});
}

static bool grants_prevote(struct lone *l, raft_id from, raft_term term)
{
    const struct raft_message *reply;

    receive(l, RAFT_MSG_PREVOTE, from, term, 1);
    reply = lone_sent(l, RAFT_MSG_PREVOTE_REPLY, from);
    return reply != NULL && (reply->flags & RAFT_REJECT) == 0;
}

static uint64_t next_round(struct lone *l)
{
    lone_precandidate(l);
    return lone_sent(l, RAFT_MSG_PREVOTE, 2)->seq;
}

static void follow(struct lone *l)
{
    lone_new(l, 3);
    l->now_us++;
    lone_heartbeat(l, 2, 1, 0, 0);
    lone_persist(l);
}

static void test_the_own_sync_does_not_count_against_a_candidate(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    receive(l, RAFT_MSG_PREVOTE_REPLY, 2, 1, next_round(l));
    lone_wait(l, 100 * T);
    lone_persist(l);
    assert_int_equal(lone_sent(l, RAFT_MSG_VOTE, 2)->term, 1);
    assert_in_range(raft_deadline_us(l->r) - l->now_us, T / 2, T);
}

static void test_a_late_vote_still_elects(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_candidate(l);
    for (int i = 0; i < 100; i++) {
        receive(l, RAFT_MSG_PREVOTE_REPLY, 2, 2, next_round(l));
        assert_int_equal(lone_sent(l, RAFT_MSG_VOTE, 2)->term, 1);
    }
    receive(l, RAFT_MSG_VOTE_REPLY, 2, 1, 0);
    assert_int_equal(l->out.role, RAFT_LEADER);
    assert_int_equal(l->out.term, 1);
}

static void test_a_candidate_that_won_too_late_protects_its_next_term_longer(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_candidate(l);
    l->now_us += 10 * T;
    assert_true(grants_prevote(l, 3, 2));
    receive(l, RAFT_MSG_VOTE_REPLY, 2, 1, 0);
    receive(l, RAFT_MSG_APPEND_REPLY, 3, 2, 0);
    lone_persist(l);
    lone_candidate(l);
    l->now_us += 10 * T;
    lone_receive(l, (struct raft_message){
                        .type = RAFT_MSG_PREVOTE, .from = 3, .term = 4, .index = 1, .log_term = 1});
    assert_true(lone_sent(l, RAFT_MSG_PREVOTE_REPLY, 3)->flags & RAFT_REJECT);
}

static void test_a_pre_vote_is_not_counted_as_a_late_vote(void **state)
{
    struct lone *l = *state;

    lone_new(l, 5);
    lone_candidate(l);
    lone_receive(l, (struct raft_message){
                        .type = RAFT_MSG_VOTE_REPLY, .flags = RAFT_REJECT, .from = 2, .term = 1});
    receive(l, RAFT_MSG_PREVOTE_REPLY, 2, 2, next_round(l));
    receive(l, RAFT_MSG_VOTE_REPLY, 3, 1, 0);
    assert_int_equal(l->out.role, RAFT_PRECANDIDATE);
}

static void test_a_voter_helps_no_later_term_while_its_vote_is_under_way(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    l->now_us++;
    receive(l, RAFT_MSG_VOTE, 2, 1, 0);
    lone_wait(l, 100 * T);
    assert_false(grants_prevote(l, 2, 2));
    lone_persist(l);
    assert_false(grants_prevote(l, 3, 2));
    lone_wait(l, T / 2);
    assert_int_equal(l->out.role, RAFT_FOLLOWER);
    (void)next_round(l);
    assert_false(grants_prevote(l, 2, 2));
    l->now_us += 30 * T;
    assert_true(grants_prevote(l, 3, 2));
}

static void test_a_pre_vote_of_the_last_round_counts(void **state)
{
    struct lone *l = *state;
    uint64_t first;

    lone_new(l, 3);
    first = next_round(l);
    (void)next_round(l);
    receive(l, RAFT_MSG_PREVOTE_REPLY, 2, 1, first);
    assert_int_equal(l->out.role, RAFT_CANDIDATE);
}

static void test_only_late_answers_prolong_a_round(void **state)
{
    struct lone *l = *state;
    uint64_t first, last = 0;

    lone_new(l, 3);
    first = next_round(l);
    for (int i = 0; i < 20; i++)
        last = next_round(l);
    assert_true(raft_deadline_us(l->r) < l->now_us + T);
    for (int i = 0; i < 3; i++)
        receive(l, RAFT_MSG_PREVOTE_REPLY, 2, 1, first);
    lone_wait(l, 10 * T);
    receive(l, RAFT_MSG_PREVOTE_REPLY, 2, 1, last);
    assert_int_equal(l->out.role, RAFT_CANDIDATE);
    assert_int_equal(raft_timeout_us(l->r), 20 * T);
}

static void test_a_node_yields_to_a_crossing_pre_vote_but_not_for_ever(void **state)
{
    const struct raft_message better = {
        .type = RAFT_MSG_PREVOTE, .from = 3, .term = 1, .index = 1, .log_term = 1};
    struct lone *l = *state;
    uint64_t round = 0;

    lone_new(l, 3);
    for (int i = 0; i < 5; i++) {
        uint64_t given_up = round;

        round = next_round(l);
        receive(l, RAFT_MSG_PREVOTE_REPLY, 3, 1, given_up);
        assert_true(grants_prevote(l, 2, 1));
        assert_int_equal(l->out.role, RAFT_PRECANDIDATE);
        lone_receive(l, better);
        assert_int_equal(l->out.role, i < 4 ? RAFT_FOLLOWER : RAFT_PRECANDIDATE);
    }
}

static void test_a_gap_raises_the_timeout_for_a_while(void **state)
{
    struct lone *l = *state;

    follow(l);
    l->now_us += T * 4 / 5;
    lone_heartbeat(l, 2, 1, 0, 0);
    lone_wait(l, 2 * T - 1);
    assert_int_equal(l->out.role, RAFT_FOLLOWER);
    assert_false(grants_prevote(l, 3, 2));
    for (int i = 0; i < 41 * 5; i++) {
        lone_heartbeat(l, 2, 1, 0, 0);
        l->now_us += T / 5;
    }
    assert_int_equal(raft_timeout_us(l->r), T);
}

static void test_an_idle_leader_forgets_a_slow_commit(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader(l);
    lone_persist(l);
    lone_lead_for(l, 5 * T);
    lone_ack(l, 2, 1);
    assert_int_equal(raft_patience_us(l->r), 21 * T);
    lone_lead_for(l, 40 * T);
    assert_int_equal(raft_patience_us(l->r), T);
}

static void test_neither_an_outage_nor_an_own_pause_raises_it(void **state)
{
    struct lone *l = *state;

    follow(l);
    l->now_us += 10 * T;
    lone_heartbeat(l, 2, 1, 0, 0);
    l->now_us += T;
    lone_step(l, (struct raft_event){.type = RAFT_PAUSED});
    lone_heartbeat(l, 2, 1, 0, 0);
    assert_int_equal(raft_timeout_us(l->r), T);
}

static void test_bytes_of_the_leader_are_contact_until_it_campaigns(void **state)
{
    const struct raft_event bytes = {.type = RAFT_RECEIVING, .peer = 2};
    struct lone *l = *state;

    follow(l);
    for (int i = 0; i < 40; i++) {
        lone_wait(l, T / 4);
        lone_do(l, bytes);
        assert_non_null(lone_sent(l, RAFT_MSG_HEARTBEAT_REPLY, 2));
    }
    assert_true(grants_prevote(l, 2, 2));
    l->now_us += T / 4;
    lone_do(l, bytes);
    lone_wait(l, 0);
    assert_int_equal(l->out.role, RAFT_PRECANDIDATE);
}

static void test_d14_a_leader_whose_disk_alone_is_stalled_yields(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader_settled(l);
    lone_propose(l, 1, 10);
    lone_ack(l, 2, 2);
    lone_ack(l, 3, 2);
    lone_lead_for(l, 5 * T);
    assert_non_null(lone_sent(l, RAFT_MSG_TIMEOUT_NOW, 0));
    lone_lead_for(l, 2 * T);
    assert_int_equal(l->out.role, RAFT_FOLLOWER);
    assert_int_equal(l->out.why, RAFT_WHY_DISK_STALL);
}

static void test_a_leader_among_slow_disks_stays(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader_settled(l);
    lone_propose(l, 1, 10);
    lone_lead_for(l, 6 * T);
    lone_ack(l, 2, 2);
    lone_ack(l, 3, 2);
    lone_lead_for(l, 24 * T);
    assert_int_equal(lone_propose(l, 1, 10), DKV_OK);
}

static void test_a_single_node_with_a_stalled_disk_serves_reads(void **state)
{
    struct lone *l = *state;

    lone_new(l, 1);
    lone_timeout(l);
    lone_persist(l);
    lone_persist(l);
    lone_propose(l, 1, 10);
    lone_wait(l, 100 * T);
    lone_read(l, 7);
    assert_int_equal(l->out.reads_ok_count, 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LONE(test_the_own_sync_does_not_count_against_a_candidate),
        LONE(test_a_late_vote_still_elects),
        LONE(test_a_candidate_that_won_too_late_protects_its_next_term_longer),
        LONE(test_a_pre_vote_is_not_counted_as_a_late_vote),
        LONE(test_a_voter_helps_no_later_term_while_its_vote_is_under_way),
        LONE(test_a_pre_vote_of_the_last_round_counts),
        LONE(test_only_late_answers_prolong_a_round),
        LONE(test_a_node_yields_to_a_crossing_pre_vote_but_not_for_ever),
        LONE(test_a_gap_raises_the_timeout_for_a_while),
        LONE(test_an_idle_leader_forgets_a_slow_commit),
        LONE(test_neither_an_outage_nor_an_own_pause_raises_it),
        LONE(test_bytes_of_the_leader_are_contact_until_it_campaigns),
        LONE(test_d14_a_leader_whose_disk_alone_is_stalled_yields),
        LONE(test_a_leader_among_slow_disks_stays),
        LONE(test_a_single_node_with_a_stalled_disk_serves_reads),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
