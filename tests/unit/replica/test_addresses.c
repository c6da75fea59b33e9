/* A voter gets a new address only if it answers there.  tests/sim/net.c says who answers where. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "replica/members/api.h"
#include "replicas.h"

static void ignore(struct request *request)
{
    (void)request;
}

/* To the port of node `listener`; there is no node 9. */
static struct request_members move(uint32_t n, const char *host, uint32_t listener)
{
    struct request_members q = {
        .head = {.kind = REQUEST_MEMBERS, .status = DKV_PENDING, .done = ignore},
        .action = MEMBER_ADD};
    struct replica_member member = host_member(n), there = host_member(listener);

    memcpy(q.name, member.name, sizeof(q.name));
    snprintf(q.peer, sizeof(q.peer), "%s%s", host, strrchr(there.address, ':'));
    return q;
}

static void assert_ends(struct replicas *all, uint32_t asked, struct request_members *q, int status)
{
    struct replica *r = all->nodes[asked].replica;

    replica_ask(r, &q->head);
    replicas_run(all, TIMEOUT_US + T_US);
    assert_int_equal(q->head.status, status);
    assert_int_equal(strcmp(replica__named(r, q->name)->logged_address, q->peer) == 0,
                     status == DKV_OK);
}

static void test_only_an_address_where_the_voter_answers_is_taken(void **state)
{
    struct replicas *all = *state;

    (void)replicas_leader(all);
    for (uint32_t n = 0; n < all->count; n++) {
        uint32_t other = (n + 1) % all->count;
        struct request_members nobody = move(n, "new", 9), another = move(n, "new", other);
        struct request_members private = move(n, "self", n), right = move(n, "new", n);

        assert_ends(all, other, &nobody, DKV_EINVAL);
        assert_non_null(strstr(nobody.why, "?force=yes"));
        assert_ends(all, other, &another, DKV_EINVAL);
        assert_ends(all, other, &private, DKV_EINVAL);
        assert_ends(all, other, &right, DKV_OK);
    }
}

static void test_a_change_can_be_forced_but_not_to_the_address_of_another(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3;
    struct request_members nobody = move(other, "new", 9), taken = move(other, "127.0.0.1", leader);

    nobody.is_forced = taken.is_forced = true;
    assert_ends(all, other, &nobody, DKV_OK);
    assert_ends(all, other, &taken, DKV_EINVAL);
    assert_non_null(strstr(taken.why, "is the address of node"));
}

static void test_an_address_goes_to_the_member_that_answers_there(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), first = (leader + 1) % 3, second = (leader + 2) % 3;
    struct request_members stale = move(first, "new", second), right = move(second, "new", second);

    stale.is_forced = true;
    assert_ends(all, leader, &stale, DKV_OK);
    assert_ends(all, leader, &right, DKV_OK);
}

static void test_a_request_waits_for_a_member_that_starts_and_for_other_probes(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), late = (leader + 1) % 3, third = (leader + 2) % 3;
    struct request_members first = move(late, "new", late), second = move(third, "new", 9);

    replicas_kill(all, late);
    replica_ask(all->nodes[leader].replica, &first.head);
    replica_ask(all->nodes[leader].replica, &second.head);
    replicas_run(all, 2 * T_US);
    assert_int_equal(first.head.status, DKV_PENDING);
    replicas_start(all, late);
    replicas_run(all, TIMEOUT_US);
    assert_int_equal(first.head.status, DKV_OK);
    assert_int_equal(second.head.status, DKV_EINVAL);
}

static void test_the_only_member_calls_itself(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct request_members nobody = move(leader, "new", 9), right = move(leader, "new", leader);

    assert_ends(all, leader, &nobody, DKV_EINVAL);
    assert_ends(all, leader, &right, DKV_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DURABLE(test_only_an_address_where_the_voter_answers_is_taken),
        DURABLE(test_a_change_can_be_forced_but_not_to_the_address_of_another),
        DURABLE(test_an_address_goes_to_the_member_that_answers_there),
        DURABLE(test_a_request_waits_for_a_member_that_starts_and_for_other_probes),
        ONE_DURABLE(test_the_only_member_calls_itself),
    };

    return cmocka_run_group_tests_name("replica/addresses", tests, NULL, NULL);
}
