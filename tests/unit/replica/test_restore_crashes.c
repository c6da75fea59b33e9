/* A restore with a power cut at every point: after each step of the world, and at each operation
 * of each disk. No storage ever shows a mixture, all nodes end with the old content or all with the
 * new, and the answer that the client got is true. RESTORE_SEEDS sets the number of random runs. */
/*
 * It repeats one scenario for each crash point or flipped bit, so --ci leaves out the sanitizers.
 */
/* stages: gcc full:asan */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdlib.h>

#include <cmocka.h>

#include "restores.h"

enum { OLD_KEYS = 3, NEW_KEYS = 12, ALL_NODES = 7, SEEDS = 150 };

struct trial {
    struct replicas *all;
    uint32_t leader;
    struct buf file;
    struct client_backup client;
};

static struct {
    unsigned old, new;
} endings;

/* Nodes are counted from the leader on. */
static uint32_t node_at(const struct trial *t, uint32_t place)
{
    return (t->leader + place) % t->all->count;
}

static void begin(struct trial *t, uint32_t count, bool is_in_memory, uint32_t coordinator)
{
    t->all = is_in_memory ? replicas_new_in_memory(count) : replicas_new(count);
    t->leader = replicas_leader(t->all);
    replicas_fill(t->all, t->leader, "old", OLD_KEYS * FILL_VALUE);
    replicas_run(t->all, T_US / 2);
    assert_int_equal(restores_count_keys(t->all, node_at(t, 1), "old"), OLD_KEYS);
    t->file = restores_make_file("new", NEW_KEYS, 400, NULL);
    restores_begin(t->all, node_at(t, coordinator), &t->client, &t->file, BACKUP_TOKENS_DEFAULT);
}

static bool step(struct trial *t)
{
    bool any = replicas_step(t->all);

    for (uint32_t n = 0; n < t->all->count; n++) {
        unsigned new;

        if (t->all->nodes[n].replica == NULL)
            continue;
        new = restores_count_keys(t->all, n, "new");
        assert_true(new == 0 || (new == NEW_KEYS &&restores_count_keys(t->all, n, "old") == 0));
    }
    return any;
}

static void run(struct trial *t, uint64_t us)
{
    for (uint64_t end = t->all->now_us + us; t->all->now_us < end;) {
        while (step(t))
            continue;
        replicas_set_clock(t->all, t->all->now_us + T_US / 8);
    }
}

static void cut_power(struct trial *t, unsigned places, uint64_t seed)
{
    for (uint32_t place = 0; place < t->all->count; place++) {
        if ((places >> place & 1) != 0)
            replicas_power_cut(t->all, node_at(t, place),
                               (enum fs_mem_crash_mode)(seed % FS_MEM_CRASH_MODES), seed);
    }
    /* Now and then the others go on without them for a while. */
    run(t, seed % 3 == 0 ? 4 * T_US : 0);
    for (uint32_t n = 0; n < t->all->count; n++) {
        if (t->all->nodes[n].replica == NULL)
            replicas_start(t->all, n);
    }
}

static bool is_settled(struct trial *t)
{
    for (uint32_t n = 0; n < t->all->count; n++) {
        if (replicas_view(t->all, n).applied_index != replicas_view(t->all, 0).applied_index ||
            restores_count_keys(t->all, n, "probe") == 0)
            return false;
    }
    return true;
}

/* A leader takes no write while it has a restore, so a write that all have shows that it is over. */
static void settle(struct trial *t)
{
    for (int i = 0; i == 0 || !is_settled(t); i++) {
        struct client_write probe;

        assert_true(i < 200);
        for (int k = 0; !t->client.is_over; k++) {
            assert_true(k < 200);
            run(t, T_US);
        }
        replicas_write(t->all, 0, &probe, "probe0", "");
        while (probe.done == 0)
            run(t, T_US / 4);
        run(t, T_US / 2);
    }
}

static void end(struct trial *t)
{
    int status;
    bool is_new;

    settle(t);
    status = t->client.request.head.status;
    is_new = restores_count_keys(t->all, 0, "new") != 0;
    assert_equal_states(t->all);
    assert_int_equal(restores_count_keys(t->all, 0, "old"), is_new ? 0 : OLD_KEYS);
    assert_true(status == DKV_EUNCERTAIN || is_new == (status == DKV_OK));
    if (status == DKV_OK)
        assert_int_equal(restores_replaced_keys(t->all, &t->client), OLD_KEYS);
    endings.new += is_new;
    endings.old += !is_new;
    replicas_free(t->all);
    buf_fini(&t->file);
}

static void assert_both_endings(void)
{
    print_message("# %u runs ended with the old content, and %u with the new\n", endings.old,
                  endings.new);
    assert_true(endings.old > 0 && endings.new > 0);
    endings.old = endings.new = 0;
}

static void cut_after_each_step(uint32_t count, bool is_in_memory, uint32_t coordinator,
                                unsigned places)
{
    bool is_at_work = true;

    for (uint64_t steps = 1; is_at_work; steps++) {
        struct trial t;

        begin(&t, count, is_in_memory, coordinator);
        for (uint64_t i = 0; i < steps; i++)
            is_at_work = step(&t);
        cut_power(&t, places, places == ALL_NODES ? steps * FS_MEM_CRASH_MODES : steps);
        end(&t);
    }
}

static void test_the_power_fails_after_each_step(void **state)
{
    (void)state;
    for (unsigned places = 1; places <= ALL_NODES; places++) {
        cut_after_each_step(3, places % 2 == 0, 0, places);
        cut_after_each_step(3, places % 2 == 1, 1, places);
    }
    assert_both_endings();
}

static void cut_at_each_operation(uint32_t count, bool is_in_memory, uint32_t place)
{
    bool was_reached = true;

    for (uint64_t nth = 1; was_reached; nth++) {
        struct trial t;
        struct host *victim;

        begin(&t, count, is_in_memory, 1);
        victim = &t.all->nodes[node_at(&t, place)];
        victim->may_stop = true;
        fs_mem_power_off_at(victim->fs, nth);
        while (!fs_mem_is_off(victim->fs) && step(&t))
            continue;
        was_reached = fs_mem_is_off(victim->fs);
        cut_power(&t, 1u << place, nth);
        end(&t);
    }
}

static void test_the_power_fails_at_each_operation_of_a_disk(void **state)
{
    (void)state;
    for (uint32_t place = 0; place < 3; place++)
        cut_at_each_operation(3, place == 1, place);
    cut_at_each_operation(1, false, 0);
    cut_at_each_operation(1, true, 0);
    assert_both_endings();
}

static void disturb(struct trial *t, struct rng *rng)
{
    uint32_t n = (uint32_t)rng_below(rng, 3);
    unsigned type = FRAME_RESTORE_CHUNK + (unsigned)rng_below(rng, 5);

    switch (rng_below(rng, 4)) {
    case 0:
        cut_power(t, 1 + (unsigned)rng_below(rng, ALL_NODES), rng_next(rng));
        break;
    case 1:
        replicas_cut(t->all, n, true);
        run(t, rng_below(rng, 40) * T_US);
        replicas_cut(t->all, n, false);
        break;
    case 2:
        t->all->drops[type] = true;
        run(t, rng_below(rng, 40) * T_US);
        t->all->drops[type] = false;
        break;
    default:
        t->all->doubles[type] = t->all->swaps[type] = true;
    }
}

static void test_random_faults_in_a_random_order_of_events(void **state)
{
    const char *text = getenv("RESTORE_SEEDS");
    uint64_t seeds = text == NULL ? SEEDS : strtoull(text, NULL, 10);

    (void)state;
    for (uint64_t seed = 1; seed <= seeds; seed++) {
        struct trial t;
        struct rng rng;

        rng_init(&rng, seed);
        begin(&t, 3, seed % 2 == 0, (uint32_t)(seed % 3));
        rng_init(&t.all->rng, seed);
        t.all->is_jittery = true;
        for (int fault = 0; fault < 3; fault++) {
            for (uint64_t i = rng_below(&rng, 50); i > 0; i--)
                (void)step(&t);
            disturb(&t, &rng);
        }
        end(&t);
    }
    assert_both_endings();
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_power_fails_after_each_step),
        cmocka_unit_test(test_the_power_fails_at_each_operation_of_a_disk),
        cmocka_unit_test(test_random_faults_in_a_random_order_of_events),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
