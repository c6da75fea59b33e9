/* A node whose snapshots are damaged gets the leader's. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "replica/snapshot/state.h"
#include "replicas.h"

#define CONTENT (4 * LOG_SIZE)
enum { WHOLE_FRAMES = CONTENT / CHUNK };

struct pair {
    uint32_t leader, n;
};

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
    return all->sent[FRAME_SNAPSHOT_CHUNK] - before;
}

static void test_the_whole_file_is_sent_once(void **state)
{
    struct replicas *all = *state;
    struct pair p = damage(all);
    struct client_write w[2];

    replicas_write(all, p.leader, &w[0], "last", "2");
    replicas_write(all, p.leader, &w[1], "new", "1");
    replicas_run(all, T_US);
    assert_in_range(come_back(all, p.n), WHOLE_FRAMES, 2 * WHOLE_FRAMES);
    replicas_power_cut(all, p.n, FS_MEM_LOSE_ALL, 1);
    assert_int_equal(come_back(all, p.n), 0);
}

static void test_a_leader_without_free_space_sends_the_file_that_it_has(void **state)
{
    struct replicas *all = *state;
    struct pair p = damage(all);
    struct fs *fs = all->nodes[p.leader].fs;

    fs_mem_set_capacity(fs, fs_mem_used(fs) + CONTENT / 2);
    assert_in_range(come_back(all, p.n), WHOLE_FRAMES, 2 * WHOLE_FRAMES);
    assert_int_equal(replicas_leader(all), p.leader);
    assert_false(replicas_view(all, p.leader).lacks_snapshot_space);
}

/* Its request has the index of its corrupted file, and a checksum for each of eight buckets of keys. */
static void test_the_leaders_file_may_be_damaged_too(void **state)
{
    struct replicas *all = *state;
    struct pair p = damage(all);
    char path[SNAPSHOT_PATH_MAX];

    make_snapshot(all, p.leader);
    snapshot__path(path, &all->nodes[p.leader].replica->snapshots->newest);
    fs_mem_rot(all->nodes[p.leader].fs, path, CONTENT / 2, 1);
    assert_in_range(come_back(all, p.n), 2 * WHOLE_FRAMES, 4 * WHOLE_FRAMES);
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
        BOTH(test_the_whole_file_is_sent_once),
        BOTH(test_a_leader_without_free_space_sends_the_file_that_it_has),
        BOTH(test_the_leaders_file_may_be_damaged_too),
        IN_MEMORY(test_the_power_may_fail_at_each_step),
    };

    return cmocka_run_group_tests_name("snapshot_repair", tests, NULL, NULL);
}
