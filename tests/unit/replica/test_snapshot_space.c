/* What a leader does whose snapshot runs out of space. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "fs_mem.h"
#include "replica/stats.h"
#include "replicas.h"

/* Writes need little, and a snapshot much.  Another node may have the room for it. */
static void test_a_leader_without_space_for_a_snapshot_hands_over(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;
    struct fs *fs = all->nodes[leader].fs;

    replicas_fill(all, leader, "a", LOG_SIZE / 2);
    replicas_cut(all, follower, true);
    replicas_fill(all, leader, "c", 6 * LOG_SIZE);
    replicas_run(all, T_US);
    fs_mem_set_capacity(fs, fs_mem_used(fs) + 100);
    replicas_cut(all, follower, false);
    for (int i = 0; i < 100 && !replicas_view(all, leader).lacks_snapshot_space; i++)
        replicas_run(all, T_US / 10);
    assert_true(replicas_view(all, leader).lacks_snapshot_space);
    assert_false(replicas_view(all, leader).is_disk_full);
    replicas_run(all, 20 * T_US);
    assert_int_not_equal(replicas_leader(all), leader);
    assert_equal_states(all);
    assert_false(replicas_view(all, leader).lacks_snapshot_space); /* nobody wants one */
}

static void measure_a_large_disk(void *ctx, struct replica_disk *disk_out)
{
    (void)ctx;
    *disk_out = (struct replica_disk){.available_bytes = UINT32_MAX};
}

static uint64_t report_no_storage_bytes(void *ctx)
{
    (void)ctx;
    return 0;
}

static bool report_no_files(void *ctx, uint64_t *spare_bytes_out)
{
    (void)ctx;
    *spare_bytes_out = 0;
    return false;
}

static void test_a_snapshot_that_exceeds_a_quota_is_reported(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;
    const struct replica *replica = all->nodes[leader].replica;
    struct fs *fs = all->nodes[leader].fs;

    all->ops.measure_disk = measure_a_large_disk;
    all->ops.storage_bytes = report_no_storage_bytes;
    all->ops.storage_has_files = report_no_files;
    replicas_cut(all, follower, true);
    replicas_fill(all, leader, "c", 6 * LOG_SIZE);
    replicas_run(all, T_US);
    assert_int_equal(replica_snapshot_shortage(replica).bytes, 0);
    fs_mem_set_capacity(fs, fs_mem_used(fs) + 100);
    replicas_cut(all, follower, false);
    for (int i = 0; i < 100 && !replicas_view(all, leader).lacks_snapshot_space; i++)
        replicas_run(all, T_US / 10);
    assert_int_not_equal(replica_snapshot_shortage(replica).bytes, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DURABLE(test_a_leader_without_space_for_a_snapshot_hands_over),
        DURABLE(test_a_snapshot_that_exceeds_a_quota_is_reported),
    };

    return cmocka_run_group_tests_name("space for snapshots", tests, NULL, NULL);
}
