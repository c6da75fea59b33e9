/* A node whose snapshots are damaged gets what it lacks from the leader, and not all of the content. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "replica/snapshot/state.h"
#include "replicas.h"

#define CONTENT (20 * LOG_SIZE)
enum { WHOLE_FRAMES = CONTENT / CHUNK };

struct pair {
    uint32_t leader, n;
};

static void use_small_chunks(struct replicas *all, uint32_t n, struct replica_config *config)
{
    (void)all;
    (void)n;
    config->file_chunk_bytes = CHUNK;
}

static void make_snapshot(struct replicas *all, uint32_t n)
{
    all->nodes[n].replica->snapshots->file_wanted = true;
    replicas_run(all, 4 * T_US);
    assert_int_equal(replicas_view(all, n).snapshot_index, replicas_view(all, n).applied_index);
}

/* A follower is down, has no storage, and a wrong bit in each snapshot.  Its newest snapshot is newer than the
 * leader's. */
static struct pair damage(struct replicas *all)
{
    struct client_write w;
    struct pair p;

    all->adapt = use_small_chunks;
    for (uint32_t n = 0; n < all->count; n++) {
        replicas_kill(all, n);
        replicas_start(all, n);
    }
    p.leader = replicas_leader(all);
    p.n = (p.leader + 1) % 3;
    replicas_fill(all, p.leader, "k", CONTENT);
    make_snapshot(all, p.leader);
    replicas_write(all, p.leader, &w, "last", "1");
    replicas_run(all, T_US);
    make_snapshot(all, p.n);
    replicas_kill(all, p.n);
    host_rot_snapshots(&all->nodes[p.n], 300);
    return p;
}

/* Answers how many frames it took. */
static unsigned come_back(struct replicas *all, uint32_t n)
{
    unsigned before = all->sent[FRAME_SNAPSHOT_CHUNK];

    if (all->nodes[n].replica == NULL)
        replicas_start(all, n);
    replicas_run(all, 30 * T_US);
    assert_int_equal(replicas_view(all, n).content, VIEW_CONTENT_THERE);
    assert_equal_states(all);
    for (uint32_t i = 0; i < all->count; i++)
        assert_null(fs_mem_bytes(all->nodes[i].fs, SNAPSHOT_PATCH_TMP, &(size_t){0}));
    return all->sent[FRAME_SNAPSHOT_CHUNK] - before;
}

static void test_only_what_is_damaged_or_newer_is_sent(void **state)
{
    struct replicas *all = *state;
    struct pair p = damage(all);
    struct client_write w[2];

    replicas_write(all, p.leader, &w[0], "last", "2");
    replicas_write(all, p.leader, &w[1], "new", "1");
    replicas_run(all, T_US);
    assert_in_range(come_back(all, p.n), 1, WHOLE_FRAMES / 20);
    replicas_power_cut(all, p.n, FS_MEM_LOSE_ALL, 1);
    assert_int_equal(come_back(all, p.n), 0);
}

static void test_the_whole_file_follows_a_patch_that_fails(void **state)
{
    struct replicas *all = *state;
    struct pair p = damage(all);
    char path[SNAPSHOT_PATH_MAX];

    all->drops[FRAME_SNAPSHOT_CHUNK] = true;
    replicas_start(all, p.n);
    replicas_run(all, 3 * T_US);
    snapshot__path(path, &all->nodes[p.n].replica->snapshots->repair.summarized);
    fs_mem_rot(all->nodes[p.n].fs, path, CONTENT / 2, 1);
    all->drops[FRAME_SNAPSHOT_CHUNK] = false;
    assert_in_range(come_back(all, p.n), WHOLE_FRAMES, 2 * WHOLE_FRAMES);
}

static void test_a_leader_without_room_for_a_patch_sends_the_whole_file(void **state)
{
    struct replicas *all = *state;
    struct pair p = damage(all);
    struct fs *fs = all->nodes[p.leader].fs;

    make_snapshot(all, p.leader);
    fs_mem_set_capacity(fs, fs_mem_used(fs) + 500);
    assert_in_range(come_back(all, p.n), WHOLE_FRAMES, 2 * WHOLE_FRAMES);
}

static void test_an_older_file_is_sent_if_no_newer_can_be_made(void **state)
{
    struct replicas *all = *state;
    struct pair p = damage(all);
    struct fs *fs = all->nodes[p.leader].fs;

    fs_mem_set_capacity(fs, fs_mem_used(fs) + CONTENT / 2);
    assert_in_range(come_back(all, p.n), WHOLE_FRAMES, 2 * WHOLE_FRAMES);
    assert_int_equal(replicas_leader(all), p.leader);
    assert_false(replicas_view(all, p.leader).lacks_snapshot_space);
}

static void test_the_whole_file_follows_a_patch_that_is_not_recognized(void **state)
{
    struct replicas *all = *state;
    struct pair p = damage(all);
    struct fs *fs;
    unsigned made;

    make_snapshot(all, p.leader);
    made = all->nodes[p.leader].store->snapshots;
    all->nodes[p.leader].replica->config.chunk_bytes = CHUNK / 8;
    all->drops[FRAME_SNAPSHOT_ACK] = true; /* the transfer stops after its first frames */
    replicas_start(all, p.n);
    replicas_run(all, 3 * T_US);
    fs = all->nodes[p.n].fs;
    fs_mem_rot(fs, SNAPSHOT_RECV_TMP, 20, 1);
    all->drops[FRAME_SNAPSHOT_ACK] = false;
    assert_in_range(come_back(all, p.n), 8 * WHOLE_FRAMES, 16 * WHOLE_FRAMES);
    assert_int_equal(all->nodes[p.leader].store->snapshots, made);
}

static void test_a_patch_is_not_repeated_often_while_its_answer_is_missing(void **state)
{
    struct replicas *all = *state;
    struct pair p = damage(all);

    all->drops[FRAME_SNAPSHOT_ACK] = true;
    assert_in_range(come_back(all, p.n), 1, WHOLE_FRAMES / 4);
}

static void test_the_leaders_file_may_be_damaged_too(void **state)
{
    struct replicas *all = *state;
    struct pair p = damage(all);
    char path[SNAPSHOT_PATH_MAX];

    make_snapshot(all, p.leader);
    snapshot__path(path, &all->nodes[p.leader].replica->snapshots->newest);
    fs_mem_rot(all->nodes[p.leader].fs, path, CONTENT / 2, 1);
    assert_in_range(come_back(all, p.n), 1, WHOLE_FRAMES / 20);
}

static void test_the_power_may_fail_at_each_step(void **state)
{
    bool is_cut = true;

    for (uint64_t step = 1; is_cut; step++) {
        struct replicas *all = *state;
        struct pair p = damage(all);
        struct host *h = &all->nodes[p.n];

        replicas_start(all, p.n);
        h->may_stop = true;
        fs_mem_power_off_at(h->fs, step);
        replicas_run(all, 5 * T_US);
        is_cut = fs_mem_is_off(h->fs);
        assert_true(is_cut || step > 10);
        replicas_power_cut(all, p.n, FS_MEM_TEAR, step);
        assert_in_range(come_back(all, p.n), 0, 2 * WHOLE_FRAMES);
        replicas_free(all);
        *state = replicas_new_in_memory(3);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(test_only_what_is_damaged_or_newer_is_sent),
        BOTH(test_the_whole_file_follows_a_patch_that_fails),
        BOTH(test_a_leader_without_room_for_a_patch_sends_the_whole_file),
        BOTH(test_an_older_file_is_sent_if_no_newer_can_be_made),
        BOTH(test_the_whole_file_follows_a_patch_that_is_not_recognized),
        BOTH(test_a_patch_is_not_repeated_often_while_its_answer_is_missing),
        BOTH(test_the_leaders_file_may_be_damaged_too),
        IN_MEMORY(test_the_power_may_fail_at_each_step),
    };

    return cmocka_run_group_tests_name("snapshot_repair", tests, NULL, NULL);
}
