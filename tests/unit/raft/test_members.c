/* The members as bytes, in the log and in snapshots. */
#include "tests/unit/raft/lone.h"

#include <string.h>

static void test_members_survive_encoding_and_damage_is_noticed(void **state)
{
    static struct raft_members m, back;
    uint8_t bytes[2048], cut[2048];
    size_t size;

    (void)state;
    raft_members_set(&m, 7, RAFT_MEMBER_VOTER, "seven", 5);
    raft_members_set(&m, 3, RAFT_MEMBER_OUTGOING | RAFT_MEMBER_LEARNER, NULL, 0);
    raft_members_set(&m, 9, RAFT_MEMBER_LEARNER, "nine!", 5);
    size = raft_members_encode(&m, bytes);
    assert_int_equal(size, raft_members_size(&m));
    assert_int_equal(raft_members_decode(bytes, size, &back), DKV_OK);
    assert_true(raft_members_equal(&m, &back));
    assert_int_equal(back.member[0].id, 3);
    for (size_t len = 0; len < size; len++) {
        memcpy(cut, bytes, len);
        assert_int_equal(raft_members_decode(cut, len, &back), DKV_ECORRUPT);
    }
    assert_int_equal(raft_members_decode(bytes, size + 1, &back), DKV_ECORRUPT);
    bytes[0] = 2; /* it lacks the context */
    assert_int_equal(raft_members_decode(bytes, size, &back), DKV_ECORRUPT);
    bytes[0] = 3;
    assert_int_equal(raft_members_decode(bytes, size, &back), DKV_ENOTSUP);
    bytes[0] = 1;
    bytes[12] = 64; /* flags */
    assert_int_equal(raft_members_decode(bytes, size, &back), DKV_ECORRUPT);
    assert_int_equal(raft_members_set(&m, 0, RAFT_MEMBER_VOTER, NULL, 0), DKV_EINVAL);
    assert_int_equal(raft_members_set(&m, 1, 5, NULL, 0), DKV_EINVAL);
    assert_int_equal(raft_members_set(&m, 1, 1, bytes, 513), DKV_ETOOBIG);
}

static void test_the_context_survives_encoding_and_every_change(void **state)
{
    static struct raft_members m, back, joint;
    static uint8_t bytes[RAFT_MEMBERS_BYTES_MAX];
    const struct raft_change changes[] = {{.id = 2, .to = RAFT_CHANGE_VOTER},
                                          {.id = 3, .to = RAFT_CHANGE_VOTER}};
    size_t size;

    (void)state;
    raft_members_set(&m, 1, RAFT_MEMBER_VOTER, NULL, 0);
    m.context_len = 3;
    memcpy(m.context, "abc", 3);
    size = raft_members_encode(&m, bytes);
    assert_int_equal(size, raft_members_size(&m));
    assert_int_equal(bytes[0], 2);
    for (size_t len = 0; len < size; len++)
        assert_int_equal(raft_members_decode(bytes, len, &back), DKV_ECORRUPT);
    assert_int_equal(raft_members_decode(bytes, size, &back), DKV_OK);
    assert_true(raft_members_equal(&m, &back));
    back.context[2] = 'd';
    assert_false(raft_members_equal(&m, &back));
    assert_int_equal(raft_members_change(&m, changes, 2, &joint), DKV_OK);
    assert_true(raft_members_is_joint(&joint));
    raft_members_leave(&joint, &back);
    assert_int_equal(back.context_len, 3);
    assert_memory_equal(back.context, "abc", 3);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_context_survives_encoding_and_every_change),
        cmocka_unit_test(test_members_survive_encoding_and_damage_is_noticed),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
