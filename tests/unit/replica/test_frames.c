/* The table of frames decides what is sent, ignored and refused. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "net/hello.h"
#include "replica/internal.h"
#include "replicas.h"

enum { STRANGER = 999 };

static uint64_t refusals_of_empty(struct replicas *all, raft_id from, uint8_t type)
{
    struct replica *r = all->nodes[0].replica;
    uint64_t before = r->frames.refused;
    struct blob *payload = blob_try(0);

    replica_frame(r, from, type, payload);
    blob_unref(payload);
    return r->frames.refused - before;
}

static void test_unknown_and_invalid_frames_are_counted(void **state)
{
    static const uint8_t types[] = {
        0,           FRAME_HELLO,        FRAME_RAFT,       FRAME_NODE_INFO,
        FRAME_PURGE, FRAME_RESTORE_DROP, FRAME_TYPE_LIMIT, UINT8_MAX};

    for (size_t i = 0; i < sizeof(types); i++)
        assert_int_equal(refusals_of_empty(*state, REPLICA_ID(1), types[i]), 1);
    assert_int_equal(refusals_of_empty(*state, REPLICA_ID(1), FRAME_CHECKS_TERM), 0);
}

static void test_a_stranger_reaches_only_the_handlers_that_are_for_anybody(void **state)
{
    assert_int_equal(refusals_of_empty(*state, STRANGER, FRAME_RAFT), 1);
    assert_int_equal(refusals_of_empty(*state, STRANGER, FRAME_TIMING), 0);
    assert_int_equal(refusals_of_empty(*state, REPLICA_ID(0), FRAME_TIMING), 0);
}

static void test_a_new_frame_goes_only_to_members_whose_release_knows_it(void **state)
{
    static struct frame_kind kinds[FRAME_TYPE_LIMIT];
    struct replicas *all = *state;
    struct replica *r = all->nodes[0].replica;
    const struct buf payload = {.data = (uint8_t[1]){0}};

    memcpy(kinds, r->frames.kinds, sizeof(kinds));
    kinds[FRAME_CHECKS_TERM].first_release = NET_RELEASE;
    r->frames.kinds = kinds;
    assert_true(replica__send(r, REPLICA_ID(1), FRAME_CHECKS_TERM, &payload));
    replica_peer_release(r, REPLICA_ID(1), NET_RELEASE_MIN);
    assert_false(replica__send(r, REPLICA_ID(1), FRAME_CHECKS_TERM, &payload));
    replica_peer_release(r, REPLICA_ID(1), 0);
    assert_false(replica__send(r, REPLICA_ID(1), FRAME_CHECKS_TERM, &payload));
    kinds[FRAME_CHECKS_TERM].first_release = NET_RELEASE_MIN;
    assert_true(replica__send(r, REPLICA_ID(1), FRAME_CHECKS_TERM, &payload));
    assert_int_equal(all->sent[FRAME_CHECKS_TERM], 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DURABLE(test_unknown_and_invalid_frames_are_counted),
        DURABLE(test_a_stranger_reaches_only_the_handlers_that_are_for_anybody),
        DURABLE(test_a_new_frame_goes_only_to_members_whose_release_knows_it),
    };

    return cmocka_run_group_tests_name("replica/frames", tests, NULL, NULL);
}
