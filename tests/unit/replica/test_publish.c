/* When the publisher sends a fact, and to whom. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "replica/publish.h"
#include "replicas.h"

enum { REPEAT_US = 10 * T_US };

static uint8_t value;

static void encode(struct replica *r, const struct replica_peer *to, struct buf *payload)
{
    (void)r;
    (void)to;
    buf_add_u8(payload, value);
}

/* Returns the number of receivers. No replica sends this frame by itself, and all ignore it. */
static unsigned publish(struct replicas *all, uint32_t n, enum audience audience)
{
    const struct fact fact = {.frame = FRAME_CHECKS_TERM,
                              .audience = audience,
                              .interval_us = audience == TO_MEMBERS ? REPEAT_US : 0,
                              .encode = encode};

    all->sent[fact.frame] = 0;
    (void)replica__now(all->nodes[n].replica);
    replica__publish(all->nodes[n].replica, &fact);
    return all->sent[fact.frame];
}

static void test_a_fact_is_sent_on_a_change_and_after_its_interval(void **state)
{
    struct replicas *all = *state;

    assert_int_equal(publish(all, 0, TO_MEMBERS), 2);
    replicas_run(all, REPEAT_US / 2);
    assert_int_equal(publish(all, 0, TO_MEMBERS), 0);
    value++;
    assert_int_equal(publish(all, 0, TO_MEMBERS), 2);
    replicas_run(all, REPEAT_US);
    assert_int_equal(publish(all, 0, TO_MEMBERS), 2);
    replica__republish(all->nodes[0].replica, FRAME_CHECKS_TERM);
    assert_int_equal(publish(all, 0, TO_MEMBERS), 2);
}

static void test_a_fact_that_cannot_be_sent_stays_due(void **state)
{
    struct replicas *all = *state;

    all->refuses[FRAME_CHECKS_TERM] = true;
    assert_int_equal(publish(all, 0, TO_MEMBERS), 0);
    all->refuses[FRAME_CHECKS_TERM] = false;
    assert_int_equal(publish(all, 0, TO_MEMBERS), 2);
}

static void test_a_fact_is_sent_again_on_a_new_connection(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;

    replicas_run(all, T_US);
    assert_int_equal(publish(all, leader, TO_FOLLOWERS), 2);
    assert_int_equal(publish(all, follower, TO_LEADER), 1);
    assert_int_equal(publish(all, follower, TO_LEADER), 0);
    replica_peer_ready(all->nodes[leader].replica, REPLICA_ID(follower));
    replica_peer_ready(all->nodes[follower].replica, REPLICA_ID(leader));
    assert_int_equal(publish(all, leader, TO_FOLLOWERS), 1);
    assert_int_equal(publish(all, follower, TO_LEADER), 1);
}

static void test_the_audience_follows_the_leadership(void **state)
{
    struct replicas *all = *state;
    uint32_t first = replicas_leader(all), second = (first + 1) % 3, third = (first + 2) % 3;
    struct replica *r = all->nodes[first].replica;

    replicas_run(all, T_US);
    assert_int_equal(publish(all, first, TO_LEADER), 0);
    assert_int_equal(publish(all, second, TO_FOLLOWERS), 0);
    assert_int_equal(publish(all, third, TO_LEADER), 1);
    assert_int_equal(replica__transfer_leadership(r, replica__peer(r, REPLICA_ID(second))), DKV_OK);
    replicas_run(all, T_US);
    assert_int_equal(publish(all, second, TO_FOLLOWERS), 2);
    assert_int_equal(publish(all, third, TO_LEADER), 1);
}

static struct replica_ops intact;
static unsigned appends_to_open_nodes;
static bool is_told[REPLICAS_MAX];

static bool watch_order(void *ctx, raft_id to, enum frame_type type, const struct buf *payload)
{
    struct relay_node_info info;

    if (type == FRAME_NODE_INFO &&
        relay_node_info_decode(payload->data, payload->len, &info) == DKV_OK)
        is_told[to - REPLICA_ID(0)] = info.demands_tokens;
    if (type == FRAME_RAFT && payload->data[0] == RAFT_MSG_APPEND)
        appends_to_open_nodes += !is_told[to - REPLICA_ID(0)];
    return intact.send(ctx, to, type, payload);
}

static void test_a_follower_hears_of_tokens_before_it_gets_data(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct client_write w;

    replicas_run(all, T_US);
    intact = all->ops;
    all->ops.send = watch_order;
    all->nodes[leader].replica->config.limits.asks_for_tokens = true;
    replicas_write(all, leader, &w, "secret", "value");
    replicas_run(all, T_US);
    assert_answer(&w, DKV_OK);
    assert_int_equal(appends_to_open_nodes, 0);
    assert_true(replica_members_demand_tokens(all->nodes[(leader + 1) % 3].replica));
}

static void test_the_leader_hears_of_a_full_disk_before_time_passes(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;
    struct replica *r = all->nodes[follower].replica;

    replicas_run(all, T_US);
    all->sent[FRAME_NODE_INFO] = 0;
    replicas_run(all, 4 * T_US);
    assert_int_equal(all->sent[FRAME_NODE_INFO], 0);
    r->refuses_values = "The disk is full.";
    replica_turn(r);
    assert_int_equal(all->sent[FRAME_NODE_INFO], 1);
    replicas_settle(all);
    assert_true(replica__peer(all->nodes[leader].replica, REPLICA_ID(follower))->is_full);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DURABLE(test_a_fact_is_sent_on_a_change_and_after_its_interval),
        DURABLE(test_a_fact_that_cannot_be_sent_stays_due),
        DURABLE(test_a_fact_is_sent_again_on_a_new_connection),
        DURABLE(test_the_audience_follows_the_leadership),
        DURABLE(test_a_follower_hears_of_tokens_before_it_gets_data),
        DURABLE(test_the_leader_hears_of_a_full_disk_before_time_passes),
    };

    return cmocka_run_group_tests_name("replica/publish", tests, NULL, NULL);
}
