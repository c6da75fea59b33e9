/* Of the nodes that ask to join, only one that is asking now is let in. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "asking.h"

static void knock(struct replicas *all, uint32_t n, raft_id id, const char *name,
                  const char *address)
{
    struct replica_member who = {.id = id};

    snprintf(who.name, sizeof(who.name), "%s", name);
    snprintf(who.address, sizeof(who.address), "%s", address);
    replica_wants_to_join(all->nodes[n].replica, &who);
    replicas_run(all, T_US / 4);
}

static void keep_asking(struct replicas *all, uint32_t n, raft_id id, const char *name, int seconds)
{
    for (int i = 0; i < 10 * seconds; i++)
        knock(all, n, id, name, "d:4");
}

static void test_of_two_joiners_with_one_name_the_one_that_still_asks_is_let_in(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3;
    struct asking a = {0}, b = {0};

    knock(all, leader, NEW_ID, "n4", "d:4");
    ask(all, other, &a, MEMBER_ADD, "n4");
    replicas_run(all, T_US);
    knock(all, other, NEW_ID + 1, "n4", "d:4");
    assert_true(a.done == 1 && a.request.head.status == DKV_OK);
    assert_true(named(all, leader, "n4")->id == NEW_ID + 1);

    /* A node at another address may still run, so the request waits until it is silent. */
    knock(all, leader, NEW_ID + 2, "n5", "e:5");
    ask(all, leader, &b, MEMBER_ADD, "n5");
    keep_asking(all, leader, NEW_ID + 3, "n5", 3);
    assert_true(b.done == 1 && b.request.head.status == DKV_OK);
    assert_true(named(all, leader, "n5")->id == NEW_ID + 3);
}

static void test_a_joiner_that_has_died_is_not_let_in(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), lost = (leader + 1) % 3;
    struct asking a = {0};

    knock(all, leader, NEW_ID, "n4", "d:4");
    assert_int_equal(answer(all, leader, &a, MEMBER_ADD, "n4"), DKV_ENOENT);
    assert_string_equal(a.request.why, "node n4 has stopped asking to join");
    replicas_kill(all, lost);
    memcpy(a.request.old, all->members[lost].name, sizeof(a.request.old));
    knock(all, leader, NEW_ID, a.request.old, "d:4");
    assert_int_equal(answer(all, leader, &a, MEMBER_REPLACE, all->members[lost].name), DKV_ENOENT);
    assert_int_equal(all->nodes[leader].replica->peers_count, 3);
}

static void test_auto_join_skips_a_joiner_that_died_while_another_change_ran(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), slow = (leader + 1) % 3;
    struct asking a = {0};

    all->nodes[leader].replica->config.limits.auto_join = true;
    replicas_run(all, T_US);
    all->nodes[slow].is_disk_slow = true;
    ask(all, leader, &a, MEMBER_DEMOTE, all->members[(leader + 2) % 3].name);
    replicas_settle(all);
    knock(all, leader, NEW_ID, "n4", "d:4");
    replicas_run(all, 19 * T_US / 4);
    all->nodes[slow].is_disk_slow = false;
    replicas_run(all, TIMEOUT_US);
    assert_null(named(all, leader, "n4"));
}

static void test_two_running_joiners_with_one_name_are_told_apart_by_address(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct asking a = {0};

    for (int round = 0; round < 2; round++) {
        knock(all, leader, NEW_ID, "n4", "d:4");
        knock(all, leader, NEW_ID + 1, "n4", "e:5");
        ask(all, leader, &a, MEMBER_ADD, "n4");
        knock(all, leader, NEW_ID, "n4", "d:4");
        knock(all, leader, NEW_ID + 1, "n4", "e:5");
        assert_int_equal(a.done, 1);
        assert_int_equal(a.request.head.status, round == 0 ? DKV_EINVAL : DKV_OK);
        assert_true(round == 1 || strstr(a.request.why, "from d:4 and from e:5") != NULL);
        snprintf(a.request.peer, sizeof(a.request.peer), "e:5");
    }
    assert_true(named(all, leader, "n4")->id == NEW_ID + 1);
}

static void test_a_joiner_gets_the_address_that_it_gave_last(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct asking a = {0};

    knock(all, leader, NEW_ID, "n4", "typo:4");
    ask(all, leader, &a, MEMBER_ADD, "n4");
    knock(all, leader, NEW_ID, "n4", "d:4");
    assert_true(a.done == 1 && a.request.head.status == DKV_OK);
    assert_string_equal(named(all, leader, "n4")->address, "d:4");
}

static void test_a_replacement_that_loses_its_data_too_is_replaced(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), lost = (leader + 1) % 3;
    const char *name = all->members[lost].name;

    all->nodes[leader].replica->config.limits.auto_join = true;
    replicas_kill(all, lost);
    keep_asking(all, leader, NEW_ID, name, 1);
    keep_asking(all, leader, NEW_ID + 1, name, 2);
    assert_true(named(all, leader, name)->id == NEW_ID); /* it may still be starting */
    keep_asking(all, leader, NEW_ID + 1, name, 10);
    assert_null(replica_member(all->nodes[leader].replica, NEW_ID));
    assert_true(named(all, leader, name)->id == NEW_ID + 1);
    assert_true(named(all, leader, name)->replaces == REPLICA_ID(lost));
}

static void configure_addresses(struct replicas *all, uint32_t n, struct replica_config *config)
{
    (void)n;
    config->addresses = all->members;
    config->addresses_count = all->count;
}

static void test_a_replacement_does_not_get_the_configured_address_of_the_lost_member(void **state)
{
    struct replicas *all = *state;
    const char *name = all->members[2].name;
    uint32_t leader;

    all->adapt = configure_addresses;
    for (uint32_t n = 0; n < 3; n++)
        replicas_kill(all, n);
    replicas_start(all, 0);
    replicas_start(all, 1);
    leader = replicas_leader(all);
    all->nodes[leader].replica->config.limits.auto_join = true;
    keep_asking(all, leader, NEW_ID, name, 2);
    for (uint32_t n = 0; n < 2; n++) {
        assert_string_equal(named(all, n, name)->address, "d:4");
        assert_string_equal(named(all, n, name)->other_address, all->members[2].address);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DURABLE(test_of_two_joiners_with_one_name_the_one_that_still_asks_is_let_in),
        DURABLE(test_a_joiner_that_has_died_is_not_let_in),
        DURABLE(test_auto_join_skips_a_joiner_that_died_while_another_change_ran),
        DURABLE(test_two_running_joiners_with_one_name_are_told_apart_by_address),
        DURABLE(test_a_joiner_gets_the_address_that_it_gave_last),
        DURABLE(test_a_replacement_that_loses_its_data_too_is_replaced),
        DURABLE(test_a_replacement_does_not_get_the_configured_address_of_the_lost_member),
    };

    return cmocka_run_group_tests_name("replica/joiners", tests, NULL, NULL);
}
