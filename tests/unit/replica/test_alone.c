/* Two of three are lost for good, and an operator lets the third go on alone. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "fs_mem.h"
#include "replicas.h"

/* What the data directories would say, for tests that run one after the other. */
static struct {
    raft_term alone_term[REPLICAS_MAX];
    struct replica_member joined[2]; /* the members that a node which joins is told of */
    uint32_t joiner; /* that node; 0: nobody joins, because the survivor is node 0 */
} dirs;

static void adapt(struct replicas *all, uint32_t n, struct replica_config *config)
{
    if (dirs.alone_term[n] != 0) /* The operator gives up what a majority has promised. */
        replicas_skip_checks(all, CHECK_HISTORY);
    config->alone_term = dirs.alone_term[n];
    if (n == 0 || n != dirs.joiner)
        return;
    config->members = dirs.joined;
    config->members_count = 2;
}

static void put(struct replicas *all, uint32_t n, const char *key)
{
    struct client_write w;

    replicas_write(all, n, &w, key, "value");
    replicas_run(all, T_US);
    assert_answer(&w, DKV_OK);
}

static bool has(const struct replicas *all, uint32_t n, const char *key)
{
    char stored[64];

    snprintf(stored, sizeof(stored), "k%s", key);
    return fake_store_find(all->nodes[n].store, stored, strlen(stored)) != NULL;
}

static bool leads(const struct replicas *all, uint32_t n)
{
    return replicas_view(all, n).role == VIEW_ROLE_LEADER;
}

/* Everybody has "a" and more than the log keeps, and node 0 is left.  Gives the term that the operator's answer
 * is written down with. */
static raft_term lose_two(struct replicas *all)
{
    uint32_t leader = replicas_leader(all);
    raft_term term;

    memset(&dirs, 0, sizeof(dirs));
    all->adapt = adapt;
    put(all, leader, "a");
    replicas_fill(all, leader, "fill", 2 * LOG_SIZE);
    put(all, leader, "b");
    replicas_run(all, 2 * T_US);
    replicas_kill(all, 1);
    replicas_kill(all, 2);
    replicas_run(all, 10 * T_US);
    assert_false(leads(all, 0));
    term = replicas_view(all, 0).term + 1;
    replicas_kill(all, 0);
    return term;
}

static void assert_alone_with_all(struct replicas *all)
{
    assert_true(leads(all, 0));
    assert_non_null(replica_member(all->nodes[0].replica, REPLICA_ID(0)));
    assert_null(replica_member_at(all->nodes[0].replica, 1));
    assert_true(has(all, 0, "a") && has(all, 0, "b"));
}

static void test_one_goes_on_with_all_that_it_has(void **state)
{
    struct replicas *all = *state;
    raft_term term = lose_two(all);

    replicas_start(all, 0); /* as if nobody had said anything */
    replicas_run(all, 20 * T_US);
    assert_false(leads(all, 0));
    replicas_kill(all, 0);

    dirs.alone_term[0] = term;
    replicas_start(all, 0);
    replicas_run(all, 2 * T_US);
    assert_alone_with_all(all);
    put(all, 0, "c");
    replicas_kill(all, 0);
    dirs.alone_term[0] = 0; /* the log says it from now on */
    replicas_start(all, 0);
    replicas_run(all, 2 * T_US);
    assert_alone_with_all(all);
    assert_true(has(all, 0, "c"));
}

/* At any moment of the first start alone. */
static void test_a_crash_in_between_changes_nothing(void **state)
{
    struct replicas *all = *state;
    raft_term term = lose_two(all);

    dirs.alone_term[0] = term;
    for (int steps = 0; steps < 12; steps++) {
        struct host_copy before;

        replicas_save(all, 0, &before);
        replicas_start(all, 0);
        for (int i = 0; i < steps; i++)
            (void)replicas_step(all);
        replicas_power_cut(all, 0, steps % 2 == 0 ? FS_MEM_KEEP_PREFIX : FS_MEM_KEEP_SOME, 7);
        replicas_start(all, 0);
        replicas_run(all, 2 * T_US);
        assert_alone_with_all(all);
        replicas_kill(all, 0);
        replicas_put_back(all, 0, &before);
    }
}

/* What is committed is applied before the log's disk has it. */
static void test_what_only_the_storage_has_is_kept(void **state)
{
    struct replicas *all = *state;
    struct host_copy older, newer, mixed;
    uint32_t leader = replicas_leader(all);

    memset(&dirs, 0, sizeof(dirs));
    all->adapt = adapt;
    put(all, leader, "a");
    replicas_run(all, 2 * T_US);
    replicas_save(all, 0, &older);
    put(all, leader, "b");
    replicas_run(all, 2 * T_US);
    dirs.alone_term[0] = replicas_view(all, 0).term + 1;
    for (uint32_t n = 1; n < 3; n++)
        replicas_kill(all, n);
    replicas_save(all, 0, &newer);
    replicas_kill(all, 0);
    mixed = (struct host_copy){.fs = older.fs, .store = newer.store};
    newer.fs->ops->free(newer.fs);
    fake_store_free(older.store);
    replicas_put_back(all, 0, &mixed);
    for (int starts = 0; starts < 2; starts++) {
        replicas_start(all, 0);
        replicas_run(all, 2 * T_US);
        assert_alone_with_all(all);
        put(all, 0, "c");
        replicas_kill(all, 0);
    }
}

static void test_without_its_content_it_does_not_begin(void **state)
{
    struct replicas *all = *state;
    struct dkv_error err = {0};

    dirs.alone_term[0] = lose_two(all);
    replicas_lose_content(all, 0);
    assert_int_equal(replicas_try_start(all, 0, &err), 70);
    assert_non_null(strstr(err.text, "the data is incomplete"));
}

/* Storage in memory, so the file is the only copy.  The power goes a little later at each start. */
static void assert_keeps_its_snapshot(struct replicas *all)
{
    for (int steps = 0; steps < 12; steps++) {
        replicas_start(all, 0);
        for (int i = 0; i < steps; i++)
            (void)replicas_step(all);
        replicas_power_cut(all, 0, FS_MEM_KEEP_SOME, 7);
    }
    replicas_start(all, 0);
    replicas_run(all, 2 * T_US);
    put(all, 0, "c");
    assert_true(has(all, 0, "a"));
}

static void test_a_log_without_its_base_follows_the_snapshot(void **state)
{
    struct replicas *all = *state;

    dirs.alone_term[0] = lose_two(all);
    assert_int_equal(all->nodes[0].fs->ops->remove(all->nodes[0].fs, "wal/base"), DKV_OK);
    assert_keeps_its_snapshot(all);
    assert_true(has(all, 0, "b"));
}

static int corrupt_superheaders(void *fs, const char *name)
{
    char path[64];

    if (strstr(name, ".seg") == NULL)
        return 0;
    snprintf(path, sizeof(path), "wal/%s", name);
    fs_mem_rot(fs, path, 0, 1);
    fs_mem_rot(fs, path, 4096, 1);
    return 0;
}

/* No segment is intact, so the log ends before the snapshot. */
static void test_a_snapshot_behind_a_damaged_log_is_used(void **state)
{
    struct replicas *all = *state;
    struct fs *fs = all->nodes[0].fs;

    dirs.alone_term[0] = lose_two(all);
    assert_int_equal(fs->ops->remove(fs, "wal/base"), DKV_OK);
    assert_int_equal(fs->ops->list(fs, "wal", corrupt_superheaders, fs), DKV_OK);
    assert_keeps_its_snapshot(all);
}

/* --- others join --- */

static void let_in_done(struct request *request)
{
    (void)request;
}

static bool votes(const struct replicas *all, uint32_t n)
{
    const struct replica_member *m = replica_member(all->nodes[0].replica, REPLICA_ID(n));

    return m != NULL && !m->is_learner;
}

/* With an empty disk. */
static void join(struct replicas *all, uint32_t n)
{
    struct host_copy empty = {.fs = fs_mem_new(), .store = fake_store_new()};
    struct request_members q = {
        .head = {.kind = REQUEST_MEMBERS, .status = DKV_PENDING, .done = let_in_done},
        .action = MEMBER_ADD};

    replicas_put_back(all, n, &empty);
    all->nodes[n].has_log = false;
    for (uint32_t i = 0; i < REPLICAS_MAX; i++)
        all->nodes[i].remembers[n] = all->nodes[n].remembers[i] = (struct replica_acknowledged){0};
    dirs.joiner = n;
    dirs.joined[0] = all->members[0];
    dirs.joined[1] = all->members[n];
    dirs.joined[1].is_learner = true;
    replicas_start(all, n);
    memcpy(q.name, all->members[n].name, sizeof(q.name));
    replica_wants_to_join(all->nodes[0].replica, &all->members[n]);
    replica_ask(all->nodes[0].replica, &q.head);
    for (int i = 0; i < 40 && !votes(all, n); i++)
        replicas_run(all, T_US);
    assert_int_equal(q.head.status, DKV_OK);
    assert_true(votes(all, n));
}

static void test_others_join_and_stay(void **state)
{
    struct replicas *all = *state;

    dirs.alone_term[0] = lose_two(all);
    replicas_start(all, 0);
    replicas_run(all, 2 * T_US);
    join(all, 1);
    join(all, 2);
    put(all, replicas_leader(all), "c");
    replicas_run(all, 2 * T_US);
    assert_equal_states(all);

    /* What the operator said once is not done twice, even if the data directory still has it. */
    replicas_kill(all, 0);
    put(all, replicas_leader(all), "d");
    replicas_start(all, 0);
    replicas_run(all, 5 * T_US);
    assert_non_null(replica_member_at(all->nodes[0].replica, 2));
    assert_equal_states(all);
    assert_true(has(all, 0, "a") && has(all, 0, "d"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(test_one_goes_on_with_all_that_it_has),
        BOTH(test_a_crash_in_between_changes_nothing),
        DURABLE(test_what_only_the_storage_has_is_kept),
        BOTH(test_without_its_content_it_does_not_begin),
        IN_MEMORY(test_a_log_without_its_base_follows_the_snapshot),
        IN_MEMORY(test_a_snapshot_behind_a_damaged_log_is_used),
        BOTH(test_others_join_and_stay),
    };

    return cmocka_run_group_tests_name("replica/alone", tests, NULL, NULL);
}
