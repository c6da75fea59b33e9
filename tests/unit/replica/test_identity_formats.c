/* The cluster identity in the log and in the file IDENTITY, intact and damaged. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "datadir/identity_file.h"
#include "fs_mem.h"
#include "replica/identity/record.h"

static const struct cluster_identity older = {.id = {1}, .founded_us = 1};
static const struct cluster_identity younger = {.id = {2}, .founded_us = UINT64_MAX / 2};

static void test_a_damaged_record_is_refused(void **state)
{
    static struct cluster_record record, got;
    struct buf bytes = {0};

    (void)state;
    record = (struct cluster_record){.identity = younger,
                                     .is_confirmed = true,
                                     .fences_lifted = 7,
                                     .fence = {.is_set = true, .rival = older, .node = "n9"}};
    cluster_record_add_former(&record, "n2", "h:2", true);
    cluster_record_encode(&bytes, &record);
    assert_true(cluster_record_decode(bytes.data, bytes.len, &got));
    assert_true(got.is_confirmed && got.fence.is_set && got.fences_lifted == 7);
    assert_true(cluster_identity_equal(&got.identity, &younger) &&
                cluster_identity_equal(&got.fence.rival, &older));
    assert_string_equal(got.former[0].address, "h:2");
    for (size_t len = 1; len < bytes.len; len++) {
        assert_false(cluster_record_decode(bytes.data, len, &got));
        assert_false(cluster_identity_is_set(&got.identity) || got.fence.is_set);
    }
    for (size_t bit = 0; bit < 8 * bytes.len; bit++) {
        bool is_read;

        bytes.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        is_read = cluster_record_decode(bytes.data, bytes.len, &got);
        assert_int_equal(is_read, cluster_identity_is_set(&got.identity));
        assert_true(got.former_count <= FORMER_MEMBERS_MAX);
        bytes.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
    }
    buf_fini(&bytes);
}

static void test_a_record_keeps_the_newest_former_members(void **state)
{
    static struct cluster_record record, got;
    char name[MEMBER_NAME_MAX], address[MEMBER_ADDRESS_MAX];
    struct buf bytes = {0};

    (void)state;
    record.identity = older;
    (void)snprintf(address, sizeof(address), "%0200d:1", 0);
    for (int i = 0; i < 2 * FORMER_MEMBERS_MAX; i++) {
        (void)snprintf(name, sizeof(name), "n%d", i);
        cluster_record_add_former(&record, name, address, false);
    }
    assert_int_equal(record.former_count, FORMER_MEMBERS_MAX);
    cluster_record_encode(&bytes, &record);
    assert_true(cluster_record_decode(bytes.data, bytes.len, &got));
    assert_in_range(got.former_count, 1, FORMER_MEMBERS_MAX - 1);
    assert_string_equal(got.former[got.former_count - 1].name, name);
    buf_fini(&bytes);
}

static void test_a_damaged_identity_file_is_refused(void **state)
{
    struct fs *fs = fs_mem_new();
    struct cluster_identity got;
    size_t len = 0;

    (void)state;
    assert_int_equal(identity_file_read(fs, &got), DKV_OK);
    assert_false(cluster_identity_is_set(&got));
    assert_int_equal(identity_file_write(fs, &younger), DKV_OK);
    assert_non_null(fs_mem_bytes(fs, "IDENTITY", &len));
    for (size_t bit = 0; bit < 8 * len; bit++) {
        fs_mem_rot(fs, "IDENTITY", bit / 8, (uint8_t)(1u << bit % 8));
        assert_int_equal(identity_file_read(fs, &got), DKV_ECORRUPT);
        assert_false(cluster_identity_is_set(&got));
        fs_mem_rot(fs, "IDENTITY", bit / 8, (uint8_t)(1u << bit % 8));
    }
    assert_int_equal(identity_file_read(fs, &got), DKV_OK);
    assert_true(cluster_identity_equal(&got, &younger) && got.founded_us == younger.founded_us);
    fs->ops->free(fs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_damaged_record_is_refused),
        cmocka_unit_test(test_a_record_keeps_the_newest_former_members),
        cmocka_unit_test(test_a_damaged_identity_file_is_refused),
    };

    return cmocka_run_group_tests_name("identity formats", tests, NULL, NULL);
}
