/* A cluster that is founded from a backup, with a power cut at each point on the way. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "replica/identity/identity.h"
#include "restores.h"

enum { KEYS = 6, NODES = 3, ALL = 7 };

static struct buf file;
static unsigned holders; /* a bit for each node that has the file */

static int read_file(void *ctx, uint64_t offset, size_t len, struct buf *to, struct dkv_error *err)
{
    (void)ctx, (void)err;
    buf_add(to, file.data + offset, file.len - offset < len ? file.len - offset : len);
    return DKV_OK;
}

static void configure(struct replicas *all, uint32_t n, struct replica_config *config)
{
    (void)all;
    if ((holders >> n & 1) != 0)
        config->backup_host =
            (struct backup_host){.read_founding = read_file, .founding_name = "file"};
}

static void greet_all(struct replicas *all)
{
    for (uint32_t from = 0; from < NODES; from++) {
        struct cluster_claim claim;

        replica_claim(all->nodes[from].replica, &claim);
        for (uint32_t i = 1; i < NODES; i++)
            replica_peer_claims(all->nodes[(from + i) % NODES].replica, REPLICA_ID(from), &claim);
    }
}

static void cut_power(struct replicas *all, unsigned nodes, unsigned seed)
{
    for (uint32_t n = 0; n < NODES; n++) {
        if ((nodes >> n & 1) == 0)
            continue;
        replicas_power_cut(all, n, (enum fs_mem_crash_mode)(seed % FS_MEM_CRASH_MODES), seed);
        replicas_start(all, n);
    }
    greet_all(all);
}

/* Returns whether all nodes serve. */
static bool run(struct replicas *all, unsigned steps)
{
    unsigned serving = 0;

    for (unsigned i = 0; i < steps && serving < NODES; i++) {
        if (!replicas_step(all))
            replicas_set_clock(all, all->now_us + T_US / 8);
        serving = 0;
        for (uint32_t n = 0; n < NODES; n++) {
            if (replicas_view(all, n).content != VIEW_CONTENT_THERE)
                continue;
            assert_int_equal(restores_count_keys(all, n, "key"), KEYS);
            serving++;
        }
    }
    return serving == NODES;
}

/* Returns whether the cluster was founded before the power cut. */
static bool found(bool is_in_memory, unsigned steps, unsigned victims)
{
    struct replicas *all = is_in_memory ? replicas_new_in_memory(NODES) : replicas_new(NODES);
    bool was_founded;

    all->adapt = configure;
    cut_power(all, ALL, 0);
    was_founded = run(all, steps);
    cut_power(all, victims, steps);
    assert_true(run(all, 10000));
    replicas_fill(all, replicas_leader(all), "later", FILL_VALUE);
    cut_power(all, ALL, steps);
    replicas_run(all, 10 * T_US);
    assert_equal_states(all);
    assert_int_equal(restores_count_keys(all, 0, "later"), 1);
    replicas_free(all);
    return was_founded;
}

static void test_no_power_cut_shows_an_empty_store_or_restores_twice(void **state)
{
    (void)state;
    holders = ALL;
    for (unsigned i = 0; !found(i % 2 == 0, i / 2, i % ALL + 1); i++)
        assert_true(i < 2000);
}

static void test_the_leader_need_not_have_the_file(void **state)
{
    (void)state;
    for (holders = 1; holders < ALL; holders++)
        assert_true(found(false, 10000, 0));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_no_power_cut_shows_an_empty_store_or_restores_twice),
        cmocka_unit_test(test_the_leader_need_not_have_the_file),
    };
    int failed;

    file = restores_make_file("key", KEYS, 400, NULL);
    failed = cmocka_run_group_tests(tests, NULL, NULL);
    buf_fini(&file);
    return failed;
}
