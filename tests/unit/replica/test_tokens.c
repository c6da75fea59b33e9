/* What a token has let in is not done if this node may have missed that it was taken back. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "replicas.h"

/* The replica looks at it in its next turn. */
static void write_by_table(struct replicas *all, uint32_t n, struct client_write *w,
                           uint64_t revision)
{
    replicas_write(all, n, w, "k", "v");
    w->write.head.tokens_revision = revision;
}

static void expect_writes_to_wait_and_be_judged(struct replicas *all, uint32_t n)
{
    struct client_write old, fresh, without;

    replica_set_tokens_floor(all->nodes[n].replica, REPLICA_TOKENS_UNSURE);
    write_by_table(all, n, &without, 0);
    replicas_run(all, T_US / 4);
    assert_answer(&without, DKV_OK);
    write_by_table(all, n, &old, 6);
    write_by_table(all, n, &fresh, 7);
    write_by_table(all, n, &without, 0);
    replicas_run(all, T_US / 4);
    assert_int_equal(old.done + fresh.done + without.done, 0);
    replica_set_tokens_floor(all->nodes[n].replica, 7);
    replicas_run(all, T_US / 4);
    assert_answer(&old, REQUEST_EOUTDATED);
    assert_answer(&fresh, DKV_OK);
    assert_answer(&without, DKV_OK);
    assert_true(without.write.result.revision == fresh.write.result.revision + 1);
}

static void test_writes_wait_while_a_node_is_unsure(void **state)
{
    struct replicas *all = *state;

    expect_writes_to_wait_and_be_judged(all, (replicas_leader(all) + 1) % 3);
    expect_writes_to_wait_and_be_judged(all, replicas_leader(all));
}

static void test_a_write_does_not_wait_for_ever(void **state)
{
    struct replicas *all = *state;
    uint32_t follower = (replicas_leader(all) + 1) % 3;
    struct client_write w;

    replica_set_tokens_floor(all->nodes[follower].replica, REPLICA_TOKENS_UNSURE);
    write_by_table(all, follower, &w, 6);
    replicas_run(all, TIMEOUT_US + T_US);
    assert_answer(&w, DKV_EUNAVAIL);
    assert_int_equal(all->sent[FRAME_FORWARD], 0);
}

static void answered(struct request *request)
{
    (void)request;
}

static void test_a_change_of_members_waits_too(void **state)
{
    struct replicas *all = *state;
    struct replica *follower = all->nodes[(replicas_leader(all) + 1) % 3].replica;
    struct request_members change = {.head = {.kind = REQUEST_MEMBERS,
                                              .status = DKV_PENDING,
                                              .tokens_revision = 6,
                                              .done = answered},
                                     .action = MEMBER_LEAD};

    replica_set_tokens_floor(follower, REPLICA_TOKENS_UNSURE);
    replica_ask(follower, &change.head);
    replicas_run(all, T_US / 4);
    assert_int_equal(change.head.status, DKV_PENDING);
    replica_set_tokens_floor(follower, 7);
    replicas_run(all, T_US / 4);
    assert_int_equal(change.head.status, REQUEST_EOUTDATED);
    assert_int_equal(all->sent[FRAME_MEMBERS], 0);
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

#define WITH(test) cmocka_unit_test_setup_teardown(test, replicas_setup, replicas_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_writes_wait_while_a_node_is_unsure),
        WITH(test_a_write_does_not_wait_for_ever),
        WITH(test_a_change_of_members_waits_too),
        WITH(test_a_leader_passes_on_what_it_cannot_apply_itself),
    };

    return cmocka_run_group_tests_name("tokens", tests, NULL, NULL);
}
