/* Who is a member, as the data directory keeps it and the configuration says it. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/error.h"
#include "base/exit_codes.h"
#include "base/mem.h"
#include "admission/identity.h"

static void set_members(struct identity *identity, const char *const *names, size_t count)
{
    memset(identity, 0, sizeof(*identity));
    strcpy(identity->dir.node_name, "n1");
    identity->members_count = count;
    for (size_t i = 0; i < count; i++) {
        snprintf(identity->members[i].name, sizeof(identity->members[i].name), "%s", names[i]);
        snprintf(identity->members[i].address, sizeof(identity->members[i].address), "h:%zu", i);
    }
}

static void test_members_stay_whatever_the_configuration_names(void **state)
{
    static const char *const now[] = {"n1", "n4", "n5"};
    struct identity identity;
    struct dkv_error err = {0};

    (void)state;
    set_members(&identity, now, 3);
    snprintf(identity.dir.members, sizeof(identity.dir.members), "n1=a:1, n2=b:2, n3=c:3");
    assert_int_equal(identity_adopt_members(&identity, "/d", &err), DKV_OK);
    assert_int_equal(identity.members_count, 3);
    assert_string_equal(identity.members[1].name, "n2");
    assert_string_equal(identity.members[0].address, "h:0");
    assert_string_equal(identity.members[1].address, "b:2");
    assert_true(identity.self == identity_node_id("n1"));
}

static void test_who_joined_has_another_id_for_each_data_directory(void **state)
{
    struct identity identity = {0};
    struct dkv_error err = {0};
    raft_id first;

    (void)state;
    strcpy(identity.dir.node_name, "n1");
    identity.dir.incarnation = 7;
    identity.dir.is_joining = true;
    assert_int_equal(identity_adopt_members(&identity, "/d", &err), DKV_OK);
    assert_true(identity.is_joining);
    assert_true(identity.members[1].is_learner);
    first = identity.self;
    assert_true(first != identity_node_id("n1"));
    identity.dir.incarnation = 8;
    assert_int_equal(identity_adopt_members(&identity, "/d", &err), DKV_OK);
    assert_true(identity.self != first);
}

static void test_ids_that_are_not_made_from_names_are_kept(void **state)
{
    struct replica_member members[2] = {{.id = 0x1f}, {.id = identity_node_id("n2")}};
    struct identity identity = {0};
    struct dkv_error err = {0};

    (void)state;
    strcpy(members[0].name, "n1");
    strcpy(members[0].address, "a:1");
    strcpy(members[1].name, "n2");
    strcpy(members[1].address, "b:2");
    assert_int_equal(identity_write_members(identity.dir.members, members, 2), DKV_OK);
    assert_string_equal(identity.dir.members, "n1=a:1#1f, n2=b:2");
    strcpy(identity.dir.node_name, "n1");
    identity.dir.joined_index = 9;
    assert_int_equal(identity_adopt_members(&identity, "/d", &err), DKV_OK);
    assert_false(identity.is_joining);
    assert_true(identity.self == 0x1f);
    assert_string_equal(identity.members[0].address, "a:1");
    assert_true(identity.members[0].is_learner);
    assert_false(identity.members[1].is_learner);
}

static void test_other_addresses_are_taken_over(void **state)
{
    static const char *const now[] = {"n1", "n2"};
    struct identity identity;
    struct dkv_error err = {0};

    (void)state;
    set_members(&identity, now, 2);
    snprintf(identity.dir.members, sizeof(identity.dir.members), "n2=b:2, n1=a:1");
    assert_int_equal(identity_adopt_members(&identity, "/d", &err), DKV_OK);
    assert_int_equal(identity.members_count, 2);
    assert_string_equal(identity.members[0].name, "n2");
    assert_string_equal(identity.members[0].address, "h:1");
}

static void test_a_list_that_has_a_name_twice_is_damaged(void **state)
{
    static const char *const now[] = {"n1", "n2"};
    struct identity identity;
    struct dkv_error err = {0};

    (void)state;
    set_members(&identity, now, 2);
    snprintf(identity.dir.members, sizeof(identity.dir.members), "n1=a:1, n2=b:2, n1=c:3");
    assert_int_equal(identity_adopt_members(&identity, "/d", &err), DKV_ECORRUPT);
}

static void test_a_node_can_join_while_another_replaces_what_it_was(void **state)
{
    const struct replica_member members[] = {
        {.id = 1, .name = "n2", .address = "b:2"},
        {.id = 2, .name = "n2", .address = "b:2", .replaces = 1},
        {.id = 3, .name = "n1", .address = "a:1"}};
    struct identity identity = {.dir.node_name = "n1"};
    struct dkv_error err = {0};

    (void)state;
    assert_int_equal(identity_write_members(identity.dir.members, members, 3), DKV_OK);
    assert_int_equal(identity_adopt_members(&identity, "/d", &err), DKV_OK);
    assert_true(identity.self == 3);
}

/* Each of these would make the file NODE of the next node that joins unreadable. */
static void test_a_joiner_has_a_proper_name_and_address(void **state)
{
    (void)state;
    assert_true(identity_is_valid("n-4.a", "[::1]:8300") &&
                identity_is_valid("n4", "n4-peer:8300"));
    assert_false(identity_is_valid("n4,n5", "a:1") || identity_is_valid("", "a:1"));
    assert_false(identity_is_valid("n4", "a,b:1") || identity_is_valid("n4", "a\nb:1"));
    assert_false(identity_is_valid("n4", "a#1:1") || identity_is_valid("n4", "[a,b]:1"));
    assert_false(identity_is_valid("n4", "[fe80::1%a,b]:1"));
    assert_true(identity_is_valid("n4", "[fe80::1%eth0.7]:1"));
}

static void test_a_joiner_takes_only_a_list_that_it_can_start_with(void **state)
{
    static const struct identity joiner = {.dir = {.node_name = "n4"}, .self = 0x7f};

    (void)state;
    assert_true(identity_is_among(&joiner, "n1=a:1, n4=d:4#7f"));
    assert_false(identity_is_among(&joiner, "n1=a:1"));
    assert_false(identity_is_among(&joiner, "n1=#5, n4=d:4#7f"));
    assert_false(identity_is_among(&joiner, "n1=a:1\n, n4=d:4#7f"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_members_stay_whatever_the_configuration_names),
        cmocka_unit_test(test_who_joined_has_another_id_for_each_data_directory),
        cmocka_unit_test(test_ids_that_are_not_made_from_names_are_kept),
        cmocka_unit_test(test_a_joiner_has_a_proper_name_and_address),
        cmocka_unit_test(test_a_joiner_takes_only_a_list_that_it_can_start_with),
        cmocka_unit_test(test_other_addresses_are_taken_over),
        cmocka_unit_test(test_a_list_that_has_a_name_twice_is_damaged),
        cmocka_unit_test(test_a_node_can_join_while_another_replaces_what_it_was),
    };

    return cmocka_run_group_tests_name("identity", tests, NULL, NULL);
}
