/* Large snapshots and large runs of entries: what goes on meanwhile, and what bounds them. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/log.h"
#include "kv/compressed.h"
#include "replica/snapshot/state.h"
#include "replica/time/api.h"
#include "replicas.h"

enum { BLOCK = 4096, SEGMENT = 256 << 10 }; /* a write that comes alone takes a block of the log */

/* A large file takes minutes.  The log needs new segments meanwhile, and is cut. */
static void test_no_write_waits_for_a_snapshot_file(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);

    for (uint32_t n = 0; n < 3; n++)
        all->nodes[n].is_snapshot_slow = true;
    replicas_fill(all, leader, "k", 5 * SEGMENT / BLOCK * FILL_VALUE);
    for (uint32_t n = 0; n < 3; n++)
        assert_non_null(all->nodes[n].lasting);
    assert_int_equal(replicas_leader(all), leader);
}

static int count_file(void *ctx, const char *name)
{
    (void)name;
    (*(unsigned *)ctx)++;
    return 0;
}

static void test_no_stop_waits_for_a_snapshot_file(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), follower = (leader + 1) % 3;
    struct host *node = &all->nodes[follower];
    unsigned files = 0;

    node->is_background_slow = true;
    replicas_fill(all, leader, "k", LOG_SIZE);
    assert_false(list_is_empty(&node->e.waiting[ENV_QUEUE_SNAPSHOTS]));
    assert_true(replica_resign(node->replica));
    node->is_background_slow = false;
    replicas_fill(all, leader, "k", LOG_SIZE);
    assert_int_equal(node->fs->ops->list(node->fs, "snap", count_file, &files), DKV_OK);
    assert_int_equal(files, 0);
}

static void make_restore(struct replicas *all, uint32_t leader, uint32_t follower)
{
    replicas_kill(all, follower);
    replicas_fill(all, leader, "a", 5 * LOG_SIZE);
    replicas_start(all, follower);
    all->nodes[follower].is_storage_slow = true;
    replicas_run(all, 5 * T_US);
    assert_true(replicas_view(all, follower).is_restoring);
}

static void test_leadership_is_not_handed_to_who_restores(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3, third = (leader + 2) % 3;

    make_restore(all, leader, other);
    (void)replica_resign(all->nodes[leader].replica);
    replicas_run(all, T_US / 4);
    assert_int_equal(replicas_view(all, third).role, VIEW_ROLE_LEADER);
}

/* The snapshot is verified and on the follower's disk, and its log begins after it: with the leader's this
 * is a majority, and what both have must not get lost. */
static void test_a_follower_that_restores_takes_entries(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3, third = (leader + 2) % 3;

    make_restore(all, leader, other);
    replicas_kill(all, third);
    replicas_fill(all, leader, "b", 5 * LOG_SIZE);
    assert_true(replicas_view(all, other).is_restoring);
    replicas_power_cut(all, other, FS_MEM_KEEP_ALL, 1);
    replicas_kill(all, leader);
    replicas_start(all, other);
    replicas_start(all, third);
    assert_int_equal(replicas_leader(all), other);
    replicas_start(all, leader);
    replicas_run(all, 5 * T_US);
    assert_equal_states(all);
    assert_int_equal(replicas_view(all, other).keys, 2 * (5 * LOG_SIZE / FILL_VALUE));
}

/* The write was about to be applied when its leader lost the others, and the snapshot has its entry, or
 * another one: nobody will ever say which. */
static void test_a_write_that_a_snapshot_overtakes_is_answered_with_it(void **state)
{
    struct replicas *all = *state;
    uint32_t old = replicas_leader(all);
    struct client_write w;

    all->nodes[old].is_storage_away = true;
    replicas_write(all, old, &w, "k", "v");
    replicas_run(all, T_US / 20);
    replicas_cut(all, old, true);
    replicas_run(all, 3 * T_US);
    replicas_fill(all, replicas_leader(all), "a", 3 * LOG_SIZE);
    replicas_cut(all, old, false);
    for (int i = 0; i < 20 && !replicas_view(all, old).is_restoring; i++)
        replicas_run(all, T_US / 20);
    all->nodes[old].is_storage_away = false;
    for (int i = 0; i < 20 && replicas_view(all, old).is_restoring; i++)
        replicas_run(all, T_US / 20);
    assert_false(replicas_view(all, old).is_restoring);
    assert_true(all->now_us < w.write.head.deadline_us);
    assert_answer(&w, DKV_EUNCERTAIN);
}

static void allow_to_keep(struct replicas *all, uint64_t bytes)
{
    const struct replica_limits limits = {.request_timeout_us = TIMEOUT_US,
                                          .log_bytes_max = LOG_SIZE,
                                          .log_keep_bytes = LOG_SIZE / 4,
                                          .log_catch_up_bytes = bytes,
                                          .key_max = 500,
                                          .value_max = 64 << 10};

    all->catch_up_size = bytes;
    for (uint32_t n = 0; n < all->count; n++) {
        if (all->nodes[n].replica != NULL)
            replica_set_limits(all->nodes[n].replica, &limits);
    }
}

/* However long a large snapshot takes: the file, the way, the storage. */
static void test_one_snapshot_and_then_the_log(void **state)
{
    struct replicas *all = *state;
    uint32_t follower, leader = replicas_leave_one_behind(all, &follower);

    allow_to_keep(all, 1 << 24);
    all->nodes[leader].is_snapshot_slow = true;
    replicas_start(all, follower);
    all->nodes[follower].is_storage_slow = true;
    replicas_fill(all, leader, "b", 5 * LOG_SIZE);
    all->nodes[leader].is_snapshot_slow = false;
    all->drops[FRAME_SNAPSHOT_CHUNK] = true;
    replicas_fill(all, leader, "w", 5 * LOG_SIZE);
    all->drops[FRAME_SNAPSHOT_CHUNK] = false;
    for (int i = 0; i < 100 && !replicas_view(all, follower).is_restoring; i++)
        replicas_fill(all, leader, "c", FILL_VALUE);
    assert_true(replicas_view(all, follower).is_restoring);
    memset(all->sent, 0, sizeof(all->sent));
    replicas_fill(all, leader, "d", 5 * LOG_SIZE);
    all->nodes[follower].is_storage_slow = false;
    replicas_fill(all, leader, "e", 5 * LOG_SIZE);
    replicas_run(all, T_US);
    assert_equal_states(all);
    assert_int_equal(all->sent[FRAME_SNAPSHOT_CHUNK], 0);
}

static void test_the_leader_waits_for_a_long_check(void **state)
{
    struct replicas *all = *state;
    uint32_t follower, leader = replicas_leave_one_behind(all, &follower);
    uint64_t index, sent, total, started_us;

    allow_to_keep(all, 1 << 24);
    replicas_start(all, follower);
    all->nodes[follower].is_snapshot_slow = true;
    for (int i = 0; !all->nodes[follower].replica->snapshots->receiver.is_finishing; i++) {
        assert_true(i < 100000);
        if (!replicas_step(all))
            replicas_set_clock(all, all->now_us + T_US / 40);
    }
    all->nodes[follower].is_background_slow = true;
    index = replicas_view(all, leader).snapshot_index;
    for (int i = 0; i < 80; i++) {
        replicas_fill(all, leader, "b", LOG_SIZE / 4);
        replicas_run(all, 1000 * 1000);
    }
    assert_true(snapshot__progress(replica__peer(all->nodes[leader].replica, REPLICA_ID(follower)),
                                   &sent, &total, &started_us));
    assert_true(all->now_us - started_us >= UINT64_C(80) * 1000 * 1000);
    all->nodes[follower].is_background_slow = false;
    replicas_run(all, 20 * T_US);
    assert_equal_states(all);
    assert_int_equal(replicas_view(all, follower).snapshot_index, index);
}

static unsigned count_snapshots(const struct replicas *all)
{
    unsigned files = 0;

    for (uint32_t n = 0; n < all->count; n++) {
        struct fs *fs = all->nodes[n].fs;

        assert_int_equal(fs->ops->list(fs, "snap", count_file, &files), DKV_OK);
    }
    return files;
}

static void test_a_file_goes_when_the_log_has_passed_it(void **state)
{
    struct replicas *all = *state;
    uint32_t follower, leader = replicas_leave_one_behind(all, &follower);

    replicas_start(all, follower);
    replicas_run(all, 5 * T_US);
    assert_int_equal(count_snapshots(all), 2);
    replicas_fill(all, leader, "b", 5 * LOG_SIZE);
    replicas_run(all, 5 * T_US);
    assert_int_equal(count_snapshots(all), 0);
    replicas_power_cut(all, follower, FS_MEM_KEEP_ALL, 1);
    replicas_start(all, follower);
    replicas_run(all, 5 * T_US);
    assert_equal_states(all);
}

static int add_segment(void *ctx, const char *name)
{
    *(uint64_t *)ctx += strstr(name, ".seg") != NULL ? SEGMENT : 0;
    return 0;
}

static void count_given_up(void *ctx, enum log_level level, const char *line)
{
    (void)level;
    *(unsigned *)ctx += strstr(line, "event=snapshot.log_given_up") != NULL;
}

static void test_the_log_that_is_kept_for_others_has_a_limit(void **state)
{
    struct replicas *all = *state;
    uint32_t follower, leader = replicas_leave_one_behind(all, &follower);
    struct fs *fs = all->nodes[leader].fs;
    uint64_t bytes = 0;
    unsigned given_up = 0;

    allow_to_keep(all, 4 * SEGMENT);
    all->drops[FRAME_SNAPSHOT_CHUNK] = true;
    replicas_start(all, follower);
    log_capture(count_given_up, &given_up);
    replicas_fill(all, leader, "b",
                  3 * SEGMENT / (2 * BLOCK) * FILL_VALUE); /* and a mark for each */
    assert_int_equal(fs->ops->list(fs, "wal", add_segment, &bytes), DKV_OK);
    assert_in_range(bytes, 3 * SEGMENT, 5 * SEGMENT);
    bytes = 0;
    replicas_fill(all, leader, "c", 3 * SEGMENT / (2 * BLOCK) * FILL_VALUE);
    log_capture(NULL, NULL);
    assert_true(given_up > 0);
    /* The first compaction takes the excess, and the next one what has become useless by that. */
    replicas_run(all, 3 * T_US);
    assert_int_equal(fs->ops->list(fs, "wal", add_segment, &bytes), DKV_OK);
    assert_in_range(bytes, SEGMENT, 4 * SEGMENT);
    all->drops[FRAME_SNAPSHOT_CHUNK] = false;
    replicas_run(all, 40 * T_US);
    assert_equal_states(all);
}

static size_t longest_run;

static void measure_run(void *ctx, struct apply_job *job)
{
    if (job->kind == APPLY_ENTRIES && job->batch.count > longest_run)
        longest_run = job->batch.count;
    host_apply(ctx, job);
}

static void propose_as_release_0_5(struct replica *leader, struct dkv_slice value)
{
    struct compressor c = {0};
    struct blob *command =
        kv_command_encode(&(struct kv_command){.op = KV_OP_PUT, .key = {"k", 1}, .value = value});

    assert_true(compressor_run(&c, (struct dkv_slice){command->bytes, command->len}));
    blob_unref(command);
    command = kv_command_encode_payload((enum kv_op)KV_OP_COMPRESSED,
                                        (struct dkv_slice){c.frame.data, c.frame.len});
    kv_command_require_version(command, KV_COMMAND_VERSION_5);
    assert_int_not_equal(replica__propose_command(leader, command), 0);
    compressor_fini(&c);
}

static void test_a_run_is_limited_by_its_decompressed_size(void **state)
{
    enum { VALUE = 60000, FITTING = (4 << 20) / VALUE };
    static char text[VALUE + 1];
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct host *slow = &all->nodes[(leader + 1) % 3];

    rng_init(&all->rng, 1);
    for (size_t i = 0; i < VALUE; i++)
        text[i] = (char)('a' + (i < 3000 ? rng_below(&all->rng, 16) : 0));
    all->ops.apply = measure_run;
    slow->is_storage_slow = true;
    for (int i = 0; i < 3 * FITTING / 2; i++) {
        propose_as_release_0_5(all->nodes[leader].replica, (struct dkv_slice){text, VALUE});
        replicas_run(all, T_US / 100);
    }
    replicas_run(all, T_US);
    slow->is_storage_slow = false;
    replicas_run(all, T_US);
    assert_equal_states(all);
    assert_in_range(longest_run, FITTING, FITTING + 1);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        /* First, because an event that comes often is left out of the log. */
        DURABLE(test_the_log_that_is_kept_for_others_has_a_limit),
        IN_MEMORY(test_the_log_that_is_kept_for_others_has_a_limit),
        IN_MEMORY(test_no_write_waits_for_a_snapshot_file),
        IN_MEMORY(test_no_stop_waits_for_a_snapshot_file),
        IN_MEMORY(test_leadership_is_not_handed_to_who_restores),
        DURABLE(test_a_follower_that_restores_takes_entries),
        IN_MEMORY(test_a_follower_that_restores_takes_entries),
        DURABLE(test_a_write_that_a_snapshot_overtakes_is_answered_with_it),
        DURABLE(test_the_leader_waits_for_a_long_check),
        DURABLE(test_a_file_goes_when_the_log_has_passed_it),
        DURABLE(test_one_snapshot_and_then_the_log),
        IN_MEMORY(test_one_snapshot_and_then_the_log),
        DURABLE(test_a_run_is_limited_by_its_decompressed_size),
    };

    return cmocka_run_group_tests_name("large snapshots", tests, NULL, NULL);
}
