/* The one list of members follows Raft's configuration. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/mem.h"
#include "replica/members/api.h"
#include "replicas.h"

static void add(struct raft_members *members, raft_id id, const char *name, const char *address)
{
    struct buf info = {0};

    buf_add_string(&info, name);
    buf_add_string(&info, address);
    assert_int_equal(raft_members_set(members, id, RAFT_MEMBER_VOTER, info.data, info.len), DKV_OK);
    buf_fini(&info);
}

static void test_the_list_is_that_of_the_configuration(void **state)
{
    struct replicas *all = replicas_new(3);
    struct replica *r = all->nodes[0].replica;

    (void)state;
    for (uint32_t i = 0; i < 3; i++) {
        assert_string_equal(replica_member(r, REPLICA_ID(i))->name, all->members[i].name);
        assert_string_equal(replica_member(r, REPLICA_ID(i))->address, all->members[i].address);
        assert_non_null(replica_member_at(r, i));
    }
    assert_null(replica_member_at(r, 3));
    assert_null(replica_member(r, 999));
    replicas_free(all);
}

static void test_a_second_replacement_keeps_the_address_of_the_first(void **state)
{
    struct replicas *all = replicas_new(3);
    struct replica *r = all->nodes[0].replica;

    (void)state;
    r->config.addresses = all->members;
    r->config.addresses_count = all->count;
    for (raft_id id = 998; id <= 999; id++) {
        struct raft_members *members = xcalloc(1, sizeof(*members));

        add(members, REPLICA_ID(0), "n1", "a:1");
        add(members, id, "n3", "new:3");
        replica__follow_members(r, members);
        assert_string_equal(replica_member(r, id)->address, "new:3");
        free(members);
    }
    replicas_free(all);
}

/* n3 goes and n4 comes: what n2 has told of itself is still known. */
static void test_who_stays_keeps_what_is_known(void **state)
{
    struct replicas *all = replicas_new(3);
    struct replica *r = all->nodes[0].replica;
    struct raft_members *members = xcalloc(1, sizeof(*members));
    uint64_t version = replica_members_version(r);

    (void)state;
    replica_peer_http(r, REPLICA_ID(1), "10.0.0.2:8500", "lmdb");
    add(members, REPLICA_ID(0), "n1", "a:1");
    add(members, REPLICA_ID(1), "n2", "a:2");
    add(members, 999, "n4", "a:4");
    replica__follow_members(r, members);
    assert_true(replica_members_version(r) > version);
    assert_null(replica_member(r, REPLICA_ID(2)));
    assert_string_equal(replica_member(r, 999)->address, "a:4");
    assert_string_equal(replica__peer(r, REPLICA_ID(1))->http, "10.0.0.2:8500");
    /* Told the same once more, nothing changes. */
    version = replica_members_version(r);
    replica__follow_members(r, members);
    assert_int_equal(replica_members_version(r), version);
    free(members);
    replicas_free(all);
}

static void test_a_hello_may_come_before_the_membership(void **state)
{
    struct replicas *all = replicas_new(3);
    struct replica *r = all->nodes[0].replica;
    struct raft_members *members = xcalloc(1, sizeof(*members));

    (void)state;
    for (raft_id id = 1000; id < 2000; id++)
        replica_peer_reads(r, id, 1);
    replica_peer_http(r, 999, "10.0.0.4:8500", "lmdb");
    replica_peer_etcd(r, 999, "http://10.0.0.4:2379");
    replica_peer_reads(r, 999, KV_COMMAND_VERSION);
    add(members, REPLICA_ID(0), "n1", "a:1");
    add(members, 999, "n4", "a:4");
    replica__follow_members(r, members);
    assert_string_equal(replica__peer(r, 999)->http, "10.0.0.4:8500");
    assert_string_equal(replica__peer(r, 999)->etcd, "http://10.0.0.4:2379");
    assert_int_equal(replica__peer(r, 999)->entry_version, KV_COMMAND_VERSION);
    free(members);
    replicas_free(all);
}

static void follow(struct replica *r, raft_id other)
{
    struct raft_members *members = xcalloc(1, sizeof(*members));

    add(members, REPLICA_ID(0), "n1", "a:1");
    add(members, other, "other", "a:4");
    replica__follow_members(r, members);
    free(members);
}

/* A node that replays the log passes through configurations that lack its leader. */
static void test_a_demand_for_tokens_may_come_before_the_membership(void **state)
{
    const struct relay_node_info info = {.demands_tokens = true, .tokens_revision = 7};
    struct replicas *all = replicas_new(3);
    struct replica *r = all->nodes[0].replica;
    struct buf bytes = {0};
    struct blob *payload;

    (void)state;
    relay_node_info_encode(&bytes, &info);
    payload = blob_try((uint32_t)bytes.len);
    memcpy(payload->bytes, bytes.data, bytes.len);
    replica_frame(r, 999, FRAME_NODE_INFO, payload);
    for (int i = 0; i < 2; i++) {
        follow(r, 998);
        assert_false(replica_members_demand_tokens(r));
        follow(r, 999);
        assert_true(replica_members_demand_tokens(r));
        assert_int_equal(replica_newest_tokens_revision(r), 7);
    }
    blob_unref(payload);
    buf_fini(&bytes);
    replicas_free(all);
}

static void test_only_a_new_learner_waits_for_the_leaders_report(void **state)
{
    struct replicas *all = replicas_new(3);
    uint32_t leader, follower;
    struct replica *r;

    (void)state;
    all->refuses[FRAME_NODE_INFO] = true;
    leader = replicas_leader(all);
    follower = (leader + 1) % 3;
    replicas_run(all, T_US);
    r = all->nodes[follower].replica;
    r->config.is_new_member = r->config.limits.follows_cluster = true;
    assert_false(replica_awaits_leaders_report(r));
    replica__peer(r, REPLICA_ID(follower))->member.is_learner = true;
    replica__peer(all->nodes[leader].replica, REPLICA_ID(follower))->member.is_learner = true;
    assert_true(replica_awaits_leaders_report(r));
    all->refuses[FRAME_NODE_INFO] = false;
    replicas_run(all, T_US / 2);
    assert_true(replica_member(r, REPLICA_ID(follower))->is_learner);
    assert_false(replica_awaits_leaders_report(r));
    replicas_free(all);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_list_is_that_of_the_configuration),
        cmocka_unit_test(test_a_second_replacement_keeps_the_address_of_the_first),
        cmocka_unit_test(test_who_stays_keeps_what_is_known),
        cmocka_unit_test(test_a_hello_may_come_before_the_membership),
        cmocka_unit_test(test_a_demand_for_tokens_may_come_before_the_membership),
        cmocka_unit_test(test_only_a_new_learner_waits_for_the_leaders_report),
    };

    return cmocka_run_group_tests_name("replica/members", tests, NULL, NULL);
}
