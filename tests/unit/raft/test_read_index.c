#include "tests/unit/raft/lone.h"

static void receipt(struct lone *l, raft_id from, uint64_t seq)
{
    lone_receive(l, (struct raft_message){.type = RAFT_MSG_HEARTBEAT_REPLY,
                                          .from = from,
                                          .term = l->out.term,
                                          .read_seq = seq});
}

static void answer(struct lone *l, raft_id from, uint64_t seq, raft_index index, uint32_t flags)
{
    lone_receive(l, (struct raft_message){.type = RAFT_MSG_READ_REPLY,
                                          .flags = flags,
                                          .from = from,
                                          .term = l->out.term,
                                          .seq = seq,
                                          .index = index});
}

static void test_r_l1_a_new_leader_reads_only_after_a_commit_in_its_term(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader(l);
    lone_read(l, 7);
    receipt(l, 2, 0);
    receipt(l, 3, 1);
    assert_int_equal(l->out.reads_ok_count, 0);
    lone_persist(l);
    lone_ack(l, 2, 1);
    assert_int_equal(l->out.reads_ok_count, 0); /* the round begins only now */
    receipt(l, 2, lone_sent(l, RAFT_MSG_HEARTBEAT, 2)->read_seq);
    assert_int_equal(l->out.reads_ok_count, 1);
    assert_int_equal(l->out.reads_ok[0].context, 7);
    assert_int_equal(l->out.reads_ok[0].index, 1);
}

static void test_r_l2_a_lost_leadership_fails_its_reads(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader(l);
    lone_read(l, 7); /* not even in a round */
    lone_heartbeat(l, 2, 9, 0, 0);
    assert_int_equal(l->out.reads_failed_count, 1);
    assert_int_equal(l->out.reads_failed[0].context, 7);
    lone_new(l, 3);
    lone_leader_settled(l);
    lone_read(l, 8);
    lone_wait(l, 2 * T_US);
    assert_int_equal(l->out.reads_failed_count, 1);
    assert_int_equal(l->out.reads_failed[0].why, RAFT_WHY_QUORUM_LOST);
}

static void test_r_l3_a_receipt_serves_only_reads_from_before_its_heartbeat(void **state)
{
    struct lone *l = *state;
    uint64_t first, second;

    lone_new(l, 3);
    lone_leader_settled(l);
    lone_read(l, 1);
    first = lone_sent(l, RAFT_MSG_HEARTBEAT, 2)->read_seq;
    lone_read(l, 2);
    second = lone_sent(l, RAFT_MSG_HEARTBEAT, 2)->read_seq;
    assert_true(second > first);
    receipt(l, 2, first);
    assert_int_equal(l->out.reads_ok_count, 1);
    assert_int_equal(l->out.reads_ok[0].context, 1);
    receipt(l, 3, first); /* a quorum, but of the old number */
    assert_int_equal(l->out.reads_ok_count, 0);
    receipt(l, 3, second);
    assert_int_equal(l->out.reads_ok_count, 1);
    assert_int_equal(l->out.reads_ok[0].context, 2);
}

static void test_r_l3_answers_to_an_earlier_life_do_not_count(void **state)
{
    struct lone *l = *state;
    uint64_t seq;

    lone_new(l, 3);
    lone_heartbeat(l, 2, 1, 0, 0);
    lone_read(l, 1);
    seq = lone_sent(l, RAFT_MSG_READ_REQUEST, 2)->seq;
    lone_prepare(l, 3);
    l->config.seed = 6;
    lone_start(l);
    lone_heartbeat(l, 2, 1, 0, 0);
    lone_read(l, 2);
    answer(l, 2, seq, 5, 0);
    assert_int_equal(l->out.reads_ok_count, 0);
}

static void test_r_l9_reads_of_one_turn_share_a_round(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_leader_settled(l);
    for (uint64_t i = 1; i <= 5; i++)
        lone_step(l, (struct raft_event){.type = RAFT_READ, .read.context = i});
    lone_poll(l);
    assert_int_equal(lone_sent_count(l, RAFT_MSG_HEARTBEAT, 2), 1);
    receipt(l, 2, lone_sent(l, RAFT_MSG_HEARTBEAT, 2)->read_seq);
    assert_int_equal(l->out.reads_ok_count, 5);
    assert_int_equal(l->out.reads_ok[4].index, l->s.commit);
}

static void test_d11_a_round_travels_with_appends(void **state)
{
    struct lone *l = *state;
    struct raft_payload p;
    struct raft_event event = {.type = RAFT_PROPOSE};

    lone_new(l, 3);
    lone_leader_settled(l);
    p = (struct raft_payload){l->payload->bytes, 10, l->payload};
    event.propose.payloads = &p;
    event.propose.count = 1;
    lone_step(l, event);
    lone_step(l, (struct raft_event){.type = RAFT_READ, .read.context = 1});
    lone_poll(l);
    assert_null(lone_sent(l, RAFT_MSG_HEARTBEAT, 2));
    assert_int_equal(lone_sent(l, RAFT_MSG_APPEND, 2)->read_seq, 1);
    receipt(l, 2, 1);
    assert_int_equal(l->out.reads_ok_count, 1);
}

static void test_r_l10_a_single_node_also_waits_for_its_term(void **state)
{
    struct lone *l = *state;

    lone_new(l, 1);
    lone_leader(l);
    lone_read(l, 1);
    assert_int_equal(l->out.reads_ok_count, 0);
    lone_persist(l);
    assert_int_equal(l->out.reads_ok_count, 1);
    lone_read(l, 2);
    assert_int_equal(l->out.reads_ok_count, 1); /* at once */
}

static void test_r_l11_a_follower_asks_its_leader_once_per_turn(void **state)
{
    struct lone *l = *state;
    uint64_t seq;

    lone_new(l, 3);
    lone_heartbeat(l, 2, 1, 0, 0);
    for (uint64_t i = 1; i <= 3; i++)
        lone_step(l, (struct raft_event){.type = RAFT_READ, .read.context = i});
    lone_poll(l);
    assert_int_equal(lone_sent_count(l, RAFT_MSG_READ_REQUEST, 2), 1);
    seq = lone_sent(l, RAFT_MSG_READ_REQUEST, 2)->seq;
    lone_read(l, 4); /* after the request: not served by its answer */
    answer(l, 2, seq, 9, 0);
    assert_int_equal(l->out.reads_ok_count, 3);
    assert_int_equal(l->out.reads_ok[0].index, 9);
    answer(l, 2, seq + 1, 0, RAFT_REJECT);
    assert_int_equal(l->out.reads_failed_count, 1);
    assert_int_equal(l->out.reads_failed[0].why, RAFT_WHY_REFUSED);
}

static void test_r_l11_a_lost_request_is_repeated_and_a_new_term_cancels(void **state)
{
    struct lone *l = *state;
    uint64_t seq;

    lone_new(l, 3);
    lone_heartbeat(l, 2, 1, 0, 0);
    lone_read(l, 1);
    seq = lone_sent(l, RAFT_MSG_READ_REQUEST, 2)->seq;
    lone_timeout(l);
    assert_true(lone_sent(l, RAFT_MSG_READ_REQUEST, 2)->seq > seq);
    lone_heartbeat(l, 3, 2, 0, 0);
    assert_int_equal(l->out.reads_failed_count, 1);
    answer(l, 2, seq, 9, 0);
    assert_int_equal(l->out.reads_ok_count, 0);
    lone_new(l, 3); /* nobody to ask */
    lone_read(l, 1);
    assert_int_equal(l->out.reads_failed[0].why, RAFT_WHY_NO_LEADER);
}

static void test_r_l11_a_leader_answers_requests_after_its_round(void **state)
{
    struct lone *l = *state;
    struct raft_message m = {.type = RAFT_MSG_READ_REQUEST, .from = 3, .term = 1, .seq = 44};

    lone_new(l, 3);
    lone_leader_settled(l);
    lone_receive(l, m);
    assert_null(lone_sent(l, RAFT_MSG_READ_REPLY, 3));
    receipt(l, 2, lone_sent(l, RAFT_MSG_HEARTBEAT, 2)->read_seq);
    assert_int_equal(lone_sent(l, RAFT_MSG_READ_REPLY, 3)->seq, 44);
    assert_int_equal(lone_sent(l, RAFT_MSG_READ_REPLY, 3)->index, 1);
    lone_new(l, 3); /* who does not lead refuses */
    lone_heartbeat(l, 2, 1, 0, 0);
    lone_receive(l, m);
    assert_true(lone_sent(l, RAFT_MSG_READ_REPLY, 3)->flags & RAFT_REJECT);
}

static void test_r_l12_receipts_do_not_wait_for_the_disk(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_receive(
        l, (struct raft_message){.type = RAFT_MSG_APPEND, .from = 2, .term = 1, .read_seq = 5});
    assert_int_equal(lone_sent(l, RAFT_MSG_HEARTBEAT_REPLY, 2)->read_seq, 5);
    assert_null(lone_sent(l, RAFT_MSG_APPEND_REPLY, 2)); /* the term is not durable */
    lone_persist(l);
    assert_non_null(lone_sent(l, RAFT_MSG_APPEND_REPLY, 2));
}

static void test_r_l13_joint_reads_need_both_majorities(void **state)
{
    struct lone *l = *state;
    const struct raft_change changes[] = {{.id = 2, .to = RAFT_CHANGE_GONE},
                                          {.id = 3, .to = RAFT_CHANGE_GONE},
                                          {.id = 4, .to = RAFT_CHANGE_VOTER},
                                          {.id = 5, .to = RAFT_CHANGE_VOTER}};
    uint64_t seq;

    lone_new(l, 3);
    lone_leader_settled(l);
    lone_do(l,
            (struct raft_event){.type = RAFT_CHANGE, .change = {.changes = changes, .count = 4}});
    assert_int_equal(l->rc, DKV_OK);
    lone_read(l, 1);
    seq = lone_sent(l, RAFT_MSG_HEARTBEAT, 4)->read_seq;
    receipt(l, 2, seq);
    receipt(l, 3, seq);
    assert_int_equal(l->out.reads_ok_count, 0);
    receipt(l, 4, seq);
    assert_int_equal(l->out.reads_ok_count, 1);
}

static void test_r_l14_the_oldest_read_fails_when_too_many_wait(void **state)
{
    struct lone *l = *state;

    lone_prepare(l, 3);
    l->config.reads_max = 2;
    lone_start(l);
    lone_leader_settled(l);
    lone_read(l, 1);
    lone_read(l, 2);
    lone_read(l, 3);
    assert_int_equal(l->out.reads_failed_count, 1);
    assert_int_equal(l->out.reads_failed[0].context, 1);
    assert_int_equal(l->out.reads_failed[0].why, RAFT_WHY_LIMIT);
}

static const struct raft_message *ask_as_receipt(struct lone *l, raft_id from)
{
    lone_receive(l, (struct raft_message){.type = RAFT_MSG_READ_REQUEST,
                                          .flags = RAFT_IS_RECEIPT,
                                          .from = from,
                                          .term = l->out.term,
                                          .seq = 44});
    return lone_sent(l, RAFT_MSG_READ_REPLY, from);
}

static void test_r_l15_a_request_confirms_its_own_reads_and_no_others(void **state)
{
    struct lone *l = *state;
    const struct raft_message *m;

    lone_new(l, 3);
    lone_leader_settled(l);
    lone_read(l, 7);
    m = ask_as_receipt(l, 3);
    assert_true(m != NULL && m->flags == 0 && m->seq == 44 && m->index == 1);
    assert_null(lone_sent(l, RAFT_MSG_HEARTBEAT, 0));
    assert_int_equal(l->out.reads_ok_count, 0);
}

static void test_r_l15_a_request_needs_a_quorum_and_a_commit(void **state)
{
    struct lone *l = *state;
    const struct raft_change changes[] = {{.id = 2, .to = RAFT_CHANGE_GONE},
                                          {.id = 4, .to = RAFT_CHANGE_VOTER}};

    lone_new(l, 3);
    lone_leader(l);
    assert_null(ask_as_receipt(l, 3));
    lone_new(l, 4);
    lone_leader_settled(l);
    assert_null(ask_as_receipt(l, 3));
    lone_new(l, 3);
    lone_leader_settled(l);
    assert_null(ask_as_receipt(l, 4));
    lone_do(l,
            (struct raft_event){.type = RAFT_CHANGE, .change = {.changes = changes, .count = 2}});
    assert_int_equal(l->rc, DKV_OK);
    assert_null(ask_as_receipt(l, 2));
    assert_null(ask_as_receipt(l, 4));
    assert_non_null(ask_as_receipt(l, 3));
}

static void test_r_l15_the_request_of_a_recovering_member_is_no_receipt(void **state)
{
    struct lone *l = *state;

    lone_new(l, 3);
    lone_heartbeat(l, 2, 1, 0, 0);
    lone_read(l, 1);
    assert_int_equal(lone_sent(l, RAFT_MSG_READ_REQUEST, 2)->flags, RAFT_IS_RECEIPT);
    lone_heartbeat(l, 2, 1, 5, 0);
    assert_true(l->s.is_recovering);
    lone_read(l, 2);
    assert_int_equal(lone_sent(l, RAFT_MSG_READ_REQUEST, 2)->flags, 0);
}

static void test_an_answer_commits_only_entries_that_were_compared(void **state)
{
    static const struct raft_run runs[] = {{1, 1}};
    struct lone *l = *state;

    lone_prepare(l, 3);
    l->start.hard.term = 1;
    l->start.runs = runs;
    l->start.runs_count = 1;
    l->start.last_index = 10;
    lone_start(l);
    lone_receive(l, (struct raft_message){
                        .type = RAFT_MSG_APPEND, .from = 2, .term = 2, .index = 4, .log_term = 1});
    lone_read(l, 1);
    answer(l, 2, lone_sent(l, RAFT_MSG_READ_REQUEST, 2)->seq, 9, 0);
    assert_int_equal(l->out.commit, 4);
}

static void test_a_receipt_names_no_round_of_an_older_leader(void **state)
{
    struct lone *l = *state;
    const struct raft_message *m;

    lone_new(l, 3);
    lone_heartbeat(l, 2, 1, 0, 50);
    m = lone_sent(l, RAFT_MSG_HEARTBEAT_REPLY, 2);
    assert_true(m != NULL && m->read_seq == 50);
    lone_heartbeat(l, 3, 2, 0, 3);
    m = lone_sent(l, RAFT_MSG_HEARTBEAT_REPLY, 3);
    assert_true(m != NULL && m->read_seq == 3);
}

enum { HEDGE_US = 2000 };

/* The first round goes to all voters.  Those with higher ids answer it first. */
static void lead_with_hedging(struct lone *l, uint32_t voters)
{
    uint64_t seq;

    lone_prepare(l, voters);
    l->config.read_hedge_us = HEDGE_US;
    lone_start(l);
    lone_leader_settled(l);
    lone_wait(l, 0); /* The first heartbeat is due. */
    lone_read(l, 1);
    assert_int_equal(lone_sent_count(l, RAFT_MSG_HEARTBEAT, 0), voters - 1);
    seq = lone_sent(l, RAFT_MSG_HEARTBEAT, 2)->read_seq;
    for (raft_id id = voters; id > 1; id--)
        receipt(l, id, seq);
}

static void test_a_round_goes_to_the_fastest_quorum(void **state)
{
    struct lone *l = *state;
    uint64_t seq;

    lead_with_hedging(l, 5);
    lone_read(l, 2);
    assert_int_equal(lone_sent_count(l, RAFT_MSG_HEARTBEAT, 0), 2);
    assert_non_null(lone_sent(l, RAFT_MSG_HEARTBEAT, 4));
    seq = lone_sent(l, RAFT_MSG_HEARTBEAT, 5)->read_seq;
    receipt(l, 5, seq);
    assert_int_equal(l->out.reads_ok_count, 0);
    receipt(l, 4, seq);
    assert_int_equal(l->out.reads_ok_count, 1);
    assert_true(raft_deadline_us(l->r) > l->now_us + HEDGE_US);
    lone_wait(l, HEDGE_US);
    assert_null(lone_sent(l, RAFT_MSG_HEARTBEAT, 0));
}

static void test_a_late_round_goes_to_all_and_the_next_avoids_the_silent_voter(void **state)
{
    struct lone *l = *state;

    lead_with_hedging(l, 3);
    lone_read(l, 2);
    assert_null(lone_sent(l, RAFT_MSG_HEARTBEAT, 2));
    assert_int_equal(raft_deadline_us(l->r), l->now_us + HEDGE_US);
    lone_wait(l, HEDGE_US);
    assert_int_equal(lone_sent_count(l, RAFT_MSG_HEARTBEAT, 0), 1);
    assert_true(raft_deadline_us(l->r) > l->now_us);
    receipt(l, 2, lone_sent(l, RAFT_MSG_HEARTBEAT, 2)->read_seq);
    assert_int_equal(l->out.reads_ok_count, 1);
    lone_read(l, 3);
    assert_non_null(lone_sent(l, RAFT_MSG_HEARTBEAT, 2));
    assert_null(lone_sent(l, RAFT_MSG_HEARTBEAT, 3));
}

static void test_rounds_behind_a_late_one_go_to_all_at_once(void **state)
{
    struct lone *l = *state;

    lead_with_hedging(l, 3);
    lone_read(l, 2);
    lone_wait(l, HEDGE_US);
    lone_read(l, 3);
    assert_int_equal(lone_sent_count(l, RAFT_MSG_HEARTBEAT, 0), 2);
}

/* It cannot answer before it knows of the commit. */
static void test_a_follower_that_asks_is_sent_the_round(void **state)
{
    struct lone *l = *state;

    lead_with_hedging(l, 3);
    lone_propose(l, 1, 10);
    lone_propose(l, 1, 10);
    lone_ack(l, 2, 2);
    lone_persist(l);
    assert_int_equal(l->out.commit, 2);
    lone_receive(l, (struct raft_message){
                        .type = RAFT_MSG_READ_REQUEST, .from = 2, .term = l->out.term, .seq = 9});
    assert_non_null(lone_sent(l, RAFT_MSG_HEARTBEAT, 3));
    assert_non_null(lone_sent(l, RAFT_MSG_HEARTBEAT, 2));
    assert_int_equal(lone_sent(l, RAFT_MSG_HEARTBEAT, 2)->commit, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LONE(test_r_l1_a_new_leader_reads_only_after_a_commit_in_its_term),
        LONE(test_r_l2_a_lost_leadership_fails_its_reads),
        LONE(test_r_l3_a_receipt_serves_only_reads_from_before_its_heartbeat),
        LONE(test_r_l3_answers_to_an_earlier_life_do_not_count),
        LONE(test_r_l9_reads_of_one_turn_share_a_round),
        LONE(test_d11_a_round_travels_with_appends),
        LONE(test_r_l10_a_single_node_also_waits_for_its_term),
        LONE(test_r_l11_a_follower_asks_its_leader_once_per_turn),
        LONE(test_r_l11_a_lost_request_is_repeated_and_a_new_term_cancels),
        LONE(test_r_l11_a_leader_answers_requests_after_its_round),
        LONE(test_r_l12_receipts_do_not_wait_for_the_disk),
        LONE(test_r_l13_joint_reads_need_both_majorities),
        LONE(test_r_l14_the_oldest_read_fails_when_too_many_wait),
        LONE(test_r_l15_a_request_confirms_its_own_reads_and_no_others),
        LONE(test_r_l15_a_request_needs_a_quorum_and_a_commit),
        LONE(test_r_l15_the_request_of_a_recovering_member_is_no_receipt),
        LONE(test_an_answer_commits_only_entries_that_were_compared),
        LONE(test_a_receipt_names_no_round_of_an_older_leader),
        LONE(test_a_round_goes_to_the_fastest_quorum),
        LONE(test_a_late_round_goes_to_all_and_the_next_avoids_the_silent_voter),
        LONE(test_rounds_behind_a_late_one_go_to_all_at_once),
        LONE(test_a_follower_that_asks_is_sent_the_round),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
