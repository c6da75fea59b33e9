/* Group commit: when the leader holds new entries back, and when it must not. */
#include "tests/unit/raft/lone.h"

enum { DELAY_US = 2000, MESSAGE_BYTES = 4096 };

/* Entry 2 is on its way to the log and to both followers. */
static void lead_with_a_batch_in_flight(struct lone *l)
{
    lone_prepare(l, 3);
    l->config.batch_delay_us = DELAY_US;
    l->config.msg_bytes_max = MESSAGE_BYTES;
    lone_start(l);
    lone_leader_settled(l);
    lone_wait(l, 0); /* The first heartbeat is due. */
    lone_propose(l, 1, 10);
    assert_int_equal(l->out.append_first, 2);
    assert_int_equal(lone_sent_count(l, RAFT_MSG_APPEND, 0), 2);
}

static void propose_and_see_it_held(struct lone *l, uint32_t count)
{
    assert_int_equal(lone_propose(l, count, 10), DKV_OK);
    assert_int_equal(l->out.ticket, 0);
    assert_null(lone_sent(l, RAFT_MSG_APPEND, 0));
}

static uint32_t entries_sent(const struct lone *l, raft_id to)
{
    const struct raft_message *m = lone_sent(l, RAFT_MSG_APPEND, to);

    return m == NULL ? 0 : m->count;
}

static void test_entries_leave_together_when_the_batch_before_is_committed(void **state)
{
    struct lone *l = *state;

    lead_with_a_batch_in_flight(l);
    propose_and_see_it_held(l, 2);
    propose_and_see_it_held(l, 3);
    lone_ack(l, 2, 2);
    assert_int_equal(entries_sent(l, 2), 0);
    lone_persist(l);
    assert_int_equal(l->out.commit, 2);
    assert_int_equal(l->out.append_count, 5);
    assert_int_equal(entries_sent(l, 2), 5);
    assert_int_equal(entries_sent(l, 3), 0);
    lone_ack(l, 3, 2);
    assert_int_equal(entries_sent(l, 3), 5);
}

static void test_a_slow_commit_holds_entries_only_for_the_delay(void **state)
{
    struct lone *l = *state;
    uint64_t due_us;

    lead_with_a_batch_in_flight(l);
    due_us = l->now_us + DELAY_US;
    lone_wait(l, DELAY_US - 1);
    propose_and_see_it_held(l, 1);
    assert_int_equal(raft_deadline_us(l->r), due_us);
    lone_wait(l, 1);
    assert_int_equal(l->out.append_count, 1);
    assert_int_equal(entries_sent(l, 2), 1);
    assert_int_equal(entries_sent(l, 3), 1);
    assert_true(raft_deadline_us(l->r) > due_us + DELAY_US);
}

static void test_a_silent_follower_is_sent_its_entries_after_the_delay(void **state)
{
    struct lone *l = *state;

    lead_with_a_batch_in_flight(l);
    lone_persist(l);
    lone_ack(l, 2, 2);
    lone_propose(l, 1, 10);
    assert_int_equal(entries_sent(l, 2), 1);
    assert_int_equal(entries_sent(l, 3), 0);
    assert_int_equal(raft_deadline_us(l->r), l->now_us + DELAY_US);
    lone_wait(l, DELAY_US);
    assert_int_equal(entries_sent(l, 3), 1);
}

static void test_a_full_message_does_not_wait(void **state)
{
    struct lone *l = *state;

    lead_with_a_batch_in_flight(l);
    lone_propose(l, 1, MESSAGE_BYTES);
    assert_int_equal(l->out.append_count, 1);
    assert_int_equal(lone_sent_count(l, RAFT_MSG_APPEND, 0), 2);
}

static void test_a_leadership_transfer_does_not_wait(void **state)
{
    struct lone *l = *state;

    lead_with_a_batch_in_flight(l);
    propose_and_see_it_held(l, 2);
    lone_do(l, (struct raft_event){.type = RAFT_TRANSFER, .transfer.target = 2});
    assert_int_equal(l->out.append_count, 2);
    assert_int_equal(entries_sent(l, 2), 2);
}

static void test_a_change_of_members_does_not_wait(void **state)
{
    const struct raft_change learner = {.id = 4, .to = RAFT_CHANGE_LEARNER};
    struct lone *l = *state;

    lead_with_a_batch_in_flight(l);
    lone_do(l,
            (struct raft_event){.type = RAFT_CHANGE, .change = {.changes = &learner, .count = 1}});
    assert_int_equal(l->out.append_count, 1);
    assert_int_equal(entries_sent(l, 2), 1);
}

static void test_held_entries_that_a_probe_takes_go_to_the_log_too(void **state)
{
    struct lone *l = *state;

    lead_with_a_batch_in_flight(l);
    propose_and_see_it_held(l, 2);
    lone_receive(l, (struct raft_message){.type = RAFT_MSG_APPEND_REPLY,
                                          .flags = RAFT_REJECT,
                                          .from = 2,
                                          .term = l->out.term,
                                          .index = 2,
                                          .hint_index = 1,
                                          .log_term = l->out.term});
    assert_int_equal(entries_sent(l, 2), 3);
    assert_int_equal(l->out.append_count, 2);
}

static void test_a_deposed_leader_writes_what_it_held(void **state)
{
    struct lone *l = *state;

    lead_with_a_batch_in_flight(l);
    propose_and_see_it_held(l, 2);
    lone_heartbeat(l, 2, l->out.term + 1, 0, 0);
    assert_int_equal(l->out.append_count, 2);
    lone_persist(l);
    assert_int_equal(l->s.durable, 4);
}

static void test_held_entries_do_not_count_as_durable(void **state)
{
    struct lone *l = *state;

    lead_with_a_batch_in_flight(l);
    propose_and_see_it_held(l, 2);
    lone_persist(l);
    assert_int_equal(l->s.durable, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        LONE(test_entries_leave_together_when_the_batch_before_is_committed),
        LONE(test_a_slow_commit_holds_entries_only_for_the_delay),
        LONE(test_a_silent_follower_is_sent_its_entries_after_the_delay),
        LONE(test_a_full_message_does_not_wait),
        LONE(test_a_leadership_transfer_does_not_wait),
        LONE(test_a_change_of_members_does_not_wait),
        LONE(test_held_entries_that_a_probe_takes_go_to_the_log_too),
        LONE(test_a_deposed_leader_writes_what_it_held),
        LONE(test_held_entries_do_not_count_as_durable),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
