/* Whatever a power cut leaves on the disk: the node starts, and has all that it had promised.
 *
 * CRASH_IMAGES=N tries N states at each change of the disk, instead of a few. */
/*
 * It repeats one scenario for each crash point or flipped bit, so --ci leaves out the sanitizers.
 */
/* stages: gcc full:asan */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "replicas.h"
#include "tests/unit/replica/witness.h"

/* Of states at each change; a sanitizer takes ten times as long. */
enum { SEGMENT = 64 << 10, MOST = POINTS_STEP == 1 ? 24 : 5, WRITES = 24 };

static unsigned states_at_each_change(void)
{
    const char *text = getenv("CRASH_IMAGES");

    return text == NULL ? MOST : (unsigned)strtoul(text, NULL, 10);
}

/* Its disk is empty again, and the witness sees its first start. */
static struct witness *watch(struct replicas *all, uint32_t n, unsigned most)
{
    struct witness *w;

    all->segment_size = SEGMENT;
    all->is_jittery = true;
    rng_init(&all->rng, 5);
    replicas_kill(all, n);
    all->nodes[n].fs->ops->free(all->nodes[n].fs);
    all->nodes[n].fs = fs_mem_new();
    w = witness_new(all, n, most);
    witness_start_node(w);
    return w;
}

static unsigned images_of_all;

static void judge(const struct witness *w, const char *name)
{
    const struct witness_counts *c = witness_counts(w);

    print_message(
        "# %s: %u images, %u starts with what had to be there, %u bad; %u cut off an end, %u "
        "contents compared, %u equal; ",
        name, c->images, c->starts, c->bad, c->torn, c->contents, c->equal);
    print_message(
        "ops: %u create, %u write, %u sync, %u and write, %u size, %u rename, %u link, %u remove, "
        "%u mkdir, %u sync_dir\n",
        c->ops[0], c->ops[1], c->ops[2], c->ops[3], c->ops[4], c->ops[5], c->ops[6], c->ops[7],
        c->ops[8], c->ops[9]);
    images_of_all += c->images;
    if (c->bad > 0)
        fail_msg("%u bad images; the first: %s", c->bad, witness_first_bad(w));
}

/* Some go to disk together, some while others are being written. */
static void write_many(struct replicas *all, uint32_t n, const char *prefix)
{
    static char value[5000];
    struct client_write w[WRITES];
    char key[16];

    for (int i = 0; i < WRITES; i++) {
        size_t len = (size_t)(i * 797) % sizeof(value);

        memset(value, 'm', sizeof(value));
        value[len] = '\0';
        (void)snprintf(key, sizeof(key), "%s%d", prefix, i);
        replicas_write(all, n, &w[i], key, value);
        for (int steps = i % 4; steps > 0; steps--)
            (void)replicas_step(all);
    }
    replicas_run(all, T_US / 20);
    for (int i = 0; i < WRITES; i++)
        assert_answer(&w[i], DKV_OK);
}

static void write_and_restart(struct replicas *all, struct witness *w)
{
    (void)replicas_leader(all);
    for (int i = 0; i < 4; i++) {
        char prefix[] = {'k', (char)('a' + i), '\0'};

        replicas_fill(all, 0, prefix, LOG_SIZE);
        write_many(all, 0, prefix);
        for (int starts = 0; starts < 2; starts++) {
            replicas_kill(all, 0);
            witness_start_node(w);
            (void)replicas_leader(all);
        }
    }
}

static void test_a_node_that_is_alone(void **state)
{
    struct replicas *all = *state;
    struct witness *w = watch(all, 0, states_at_each_change());

    write_and_restart(all, w);
    judge(w, "alone");
    witness_free(w);
}

/* A disk that forgets what it was told to sync: the witness sees that. */
static void test_a_sync_that_is_forgotten_is_seen(void **state)
{
    static const enum fs_mem_op syncs[] = {FS_MEM_SYNC, FS_MEM_SYNC_RANGE, FS_MEM_SYNC_DIR};

    (void)state;
    for (size_t i = 0; i < sizeof(syncs) / sizeof(syncs[0]); i++) {
        struct replicas *all = replicas_new_in_memory(1);
        struct witness *w = watch(all, 0, 4);

        replicas_skip_checks(all, CHECK_DISKS);
        fs_mem_forget(all->nodes[0].fs, syncs[i]);
        write_and_restart(all, w);
        print_message("# %u bad: %s\n", witness_counts(w)->bad, witness_first_bad(w));
        assert_true(witness_counts(w)->bad > 0);
        witness_free(w);
        replicas_free(all);
    }
}

static void make_leader(struct replicas *all, uint32_t n)
{
    for (int i = 0; i < 20; i++) {
        uint32_t leader = replicas_leader(all);

        if (leader == n)
            return;
        replicas_cut(all, leader, true);
        (void)replicas_leader(all);
        replicas_cut(all, leader, false);
        replicas_run(all, 2 * T_US);
    }
    fail_msg("node %u does not lead", n);
}

/* What it writes while it is cut off is replaced by the next leader. */
static void write_in_vain(struct replicas *all, uint32_t n)
{
    struct client_write w[5];
    uint32_t leader;

    make_leader(all, n);
    replicas_cut(all, n, true);
    for (int i = 0; i < 5; i++) {
        replicas_write(all, n, &w[i], "in", "vain");
        replicas_run(all, T_US / 20);
    }
    leader = replicas_leader(all);
    assert_int_not_equal(leader, n);
    replicas_fill(all, leader, "v", 3 * FILL_VALUE);
    replicas_cut(all, n, false);
    replicas_run(all, 4 * T_US);
    for (int i = 0; i < 5; i++)
        assert_int_equal(w[i].done, 1);
}

static void fall_behind(struct replicas *all, uint32_t n, const char *prefix)
{
    uint32_t leader;

    replicas_cut(all, n, true);
    leader = replicas_leader(all);
    replicas_fill(all, leader, prefix, 5 * LOG_SIZE);
    replicas_cut(all, n, false);
    memset(all->sent, 0, sizeof(all->sent));
    replicas_run(all, 8 * T_US);
    assert_true(all->sent[FRAME_SNAPSHOT_CHUNK] > 0);
}

static void test_one_of_three(void **state)
{
    struct replicas *all = *state;
    struct witness *w = watch(all, 0, states_at_each_change());

    for (int i = 0; i < 2; i++) {
        char prefix[] = {'k', (char)('a' + i), '\0'};

        replicas_fill(all, replicas_leader(all), prefix, LOG_SIZE);
        write_many(all, replicas_leader(all), prefix);
        write_in_vain(all, 0);
        fall_behind(all, 0, prefix);
        write_in_vain(all, 0);
        replicas_kill(all, 0);
        witness_start_node(w);
    }
    judge(w, all->is_in_memory ? "one of three, storage in memory" : "one of three");
    witness_free(w);
}

static void test_there_were_many(void **state)
{
    (void)state;
    print_message("# %u crash images, 0 bad\n", images_of_all);
    if (POINTS_STEP == 1 && states_at_each_change() >= MOST)
        assert_true(images_of_all >= 20000);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        ONE_BOTH(test_a_node_that_is_alone),
        BOTH(test_one_of_three),
        cmocka_unit_test(test_there_were_many),
        cmocka_unit_test(test_a_sync_that_is_forgotten_is_seen),
    };

    return cmocka_run_group_tests_name("crash images", tests, NULL, NULL);
}
