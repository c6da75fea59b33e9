/* A node comes back without something that it had acknowledged (docs/internals/decisions/0023). */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "base/exit_codes.h"
#include "fs_mem.h"
#include "replicas.h"

static void put(struct replicas *all, uint32_t n, const char *key, const char *value)
{
    struct client_write w;

    replicas_write(all, n, &w, key, value);
    replicas_settle(all);
    assert_answer(&w, DKV_OK);
}

struct newest {
    char name[64];
};

static int note_newest(void *ctx, const char *name)
{
    struct newest *n = ctx;

    if (strstr(name, ".seg") != NULL && strcmp(name, n->name) > 0)
        snprintf(n->name, sizeof(n->name), "%s", name);
    return 0;
}

/* One bit of a value in the newest segment. */
static void rot(struct fs *fs, const char *value)
{
    struct newest n = {""};
    char path[80];
    size_t len = 0, value_len = strlen(value);
    uint8_t *bytes;

    assert_int_equal(fs->ops->list(fs, "wal", note_newest, &n), DKV_OK);
    snprintf(path, sizeof(path), "wal/%s", n.name);
    bytes = fs_mem_bytes(fs, path, &len);
    for (size_t i = 0; i + value_len <= len; i++) {
        if (memcmp(bytes + i, value, value_len) == 0) {
            bytes[i] ^= 1;
            return;
        }
    }
    fail_msg("%s is not there", value);
}

static bool has(const struct replicas *all, uint32_t n, const char *key)
{
    return fake_store_find(all->nodes[n].store, key, strlen(key)) != NULL;
}

/* The newest record rots before anything says that it was durable: it is taken for a torn write. */
static void test_who_lost_its_newest_entry_is_sent_it_again(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3;

    put(all, leader, "a", "first");
    replicas_run(all, T_US);
    put(all, leader, "last", "the-last-value"); /* time stands still: no durable mark yet */
    replicas_power_cut(all, other, FS_MEM_KEEP_ALL, 1);
    rot(all->nodes[other].fs, "the-last-value");
    replicas_start(all, other);
    (void)replicas_step(all);
    assert_true(replicas_view(all, other).is_recovering);
    replicas_run(all, 5 * T_US);
    assert_false(replicas_view(all, other).is_recovering);
    put(all, leader, "more", "value");
    replicas_run(all, T_US);
    assert_equal_states(all);
    assert_true(has(all, other, "klast"));
}

static void test_nobody_is_elected_without_an_entry_that_a_voter_has_lost(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3, third = (leader + 2) % 3;

    put(all, leader, "a", "first");
    replicas_run(all, T_US);
    replicas_kill(all, third);
    put(all, leader, "precious", "the-precious-value"); /* on the disks of two */
    replicas_power_cut(all, other, FS_MEM_KEEP_ALL, 1);
    rot(all->nodes[other].fs, "the-precious-value");
    replicas_kill(all, leader);
    replicas_start(all, other);
    replicas_start(all, third);
    replicas_run(all, 30 * T_US);
    for (uint32_t n = 0; n < 3; n++) /* only the third could tell, and it does not run */
        assert_true(all->nodes[n].replica == NULL ||
                    replicas_view(all, n).role != VIEW_ROLE_LEADER);
    replicas_start(all, leader);
    replicas_run(all, 10 * T_US);
    (void)replicas_leader(all);
    replicas_run(all, 2 * T_US);
    assert_equal_states(all);
    assert_true(has(all, other, "kprecious"));
    assert_false(replicas_view(all, other).is_recovering);
}

/* Two of three go on if the leader has what the other has lost. */
static void test_two_go_on_while_one_of_them_recovers(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3, third = (leader + 2) % 3;

    replicas_run(all, T_US);
    replicas_kill(all, third);
    put(all, leader, "precious", "the-precious-value");
    replicas_power_cut(all, other, FS_MEM_KEEP_ALL, 1);
    rot(all->nodes[other].fs, "the-precious-value");
    replicas_run(all, 5 * T_US); /* the leader gives up */
    replicas_start(all, other);
    replicas_run(all, 10 * T_US);
    leader = replicas_leader(all);
    put(all, leader, "more", "value");
    replicas_run(all, T_US);
    assert_true(has(all, other, "kprecious") && has(all, other, "kmore"));
    assert_false(replicas_view(all, other).is_recovering);
}

static void put_back_older_copy(struct replicas *all, uint32_t leader, uint32_t n)
{
    struct host_copy copy;

    put(all, leader, "a", "first");
    replicas_run(all, T_US);
    replicas_save(all, n, &copy);
    for (int i = 0; i < 5; i++)
        put(all, leader, "b", "second");
    put(all, leader, "precious", "value");
    replicas_run(all, T_US);
    replicas_kill(all, n);
    replicas_settle(all);
    replicas_put_back(all, n, &copy);
}

static void answered(struct request *request)
{
    (void)request;
}

/* As GET /cluster of the leader shows it. */
static bool shows_recovery(struct replicas *all, uint32_t leader, uint32_t n)
{
    struct request_cluster query = {
        .head = {.kind = REQUEST_CLUSTER, .done = answered, .status = DKV_ECANCELED}};

    replica_ask(all->nodes[leader].replica, &query.head);
    if (!replicas_step(all))
        replicas_set_clock(all, all->now_us + T_US / 40);
    for (uint32_t i = 0; i < query.view.members_count; i++) {
        if (strcmp(query.view.members[i].name, all->members[n].name) == 0)
            return query.view.members[i].is_recovering;
    }
    return false;
}

static void test_an_older_copy_that_is_put_back_is_found_out(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3;
    bool is_shown = false;

    put_back_older_copy(all, leader, other);
    replicas_start(all, other);
    (void)replicas_step(all);
    assert_true(replicas_view(all, other).is_recovering);
    for (int i = 0; i < 10000 && !is_shown; i++)
        is_shown = shows_recovery(all, leader, other);
    assert_true(is_shown);
    replicas_run(all, 5 * T_US);
    assert_false(replicas_view(all, other).is_recovering);
    assert_equal_states(all);
}

/* Two of three have lost a write, and nobody remembers that they had it. */
static void test_who_alone_has_a_committed_entry_ends_and_keeps_it(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), last = (leader + 2) % 3;
    struct host_copy copies[3];

    put(all, leader, "a", "v");
    replicas_run(all, T_US);
    for (uint32_t n = 0; n < 3; n++) {
        if (n != last)
            replicas_save(all, n, &copies[n]);
    }
    put(all, leader, "lost", "v");
    replicas_run(all, T_US);
    replicas_skip_checks(all, CHECK_HISTORY); /* A majority will forget a committed entry. */
    for (uint32_t n = 0; n < 3; n++)
        replicas_kill(all, n);
    for (uint32_t n = 0; n < 3; n++) {
        memset(all->nodes[n].remembers, 0, sizeof(all->nodes[n].remembers));
        if (n == last)
            continue;
        replicas_put_back(all, n, &copies[n]);
        replicas_start(all, n);
    }
    put(all, replicas_leader(all), "b", "v");
    put(all, replicas_leader(all), "c", "v");
    all->nodes[last].may_stop = true;
    replicas_start(all, last);
    replicas_run(all, 5 * T_US);
    assert_int_equal(all->nodes[last].e.exit_code, EXIT_CODE_DAMAGE);
    assert_non_null(strstr(all->nodes[last].e.why, "Keep this data directory"));
    assert_true(has(all, last, "klost"));
}

/* The leader that knew it is gone: the third node was told, and remembers. */
static void test_what_an_older_copy_lacks_is_remembered_by_all(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3, third = (leader + 2) % 3;

    put_back_older_copy(all, leader, other);
    replicas_kill(all, leader);
    replicas_kill(all, third);
    replicas_start(all, third);
    replicas_start(all, other);
    replicas_run(all, 30 * T_US);
    assert_true(replicas_view(all, other).is_recovering);
    assert_true(replicas_view(all, other).role != VIEW_ROLE_LEADER);
    assert_true(replicas_view(all, third).role != VIEW_ROLE_LEADER);
    replicas_start(all, leader);
    replicas_run(all, 10 * T_US);
    (void)replicas_leader(all);
    replicas_run(all, 2 * T_US);
    assert_equal_states(all);
    assert_true(has(all, other, "kprecious"));
}

/* The power fails everywhere, in the middle of a write. */
static void test_a_cluster_with_torn_ends_starts_by_itself(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct client_write w;

    put(all, leader, "a", "first");
    replicas_run(all, T_US);
    replicas_write(all, leader, &w, "b", "the-torn-value");
    replicas_settle(all);
    replicas_skip_checks(all, CHECK_HISTORY); /* The tear is forged after the entry is committed. */
    for (uint32_t n = 0; n < 3; n++) {
        replicas_power_cut(all, n, FS_MEM_KEEP_ALL, 1);
        rot(all->nodes[n].fs, "the-torn-value");
    }
    for (uint32_t n = 0; n < 3; n++)
        replicas_start(all, n);
    (void)replicas_step(all);
    for (uint32_t n = 0; n < 3; n++)
        assert_true(replicas_view(all, n).is_recovering);
    (void)replicas_leader(all);
    replicas_run(all, 5 * T_US);
    for (uint32_t n = 0; n < 3; n++)
        assert_false(replicas_view(all, n).is_recovering);
    put(all, replicas_leader(all), "c", "third");
    replicas_run(all, T_US);
    assert_equal_states(all);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, replicas_setup, replicas_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_who_lost_its_newest_entry_is_sent_it_again),
        WITH(test_nobody_is_elected_without_an_entry_that_a_voter_has_lost),
        WITH(test_two_go_on_while_one_of_them_recovers),
        WITH(test_an_older_copy_that_is_put_back_is_found_out),
        WITH(test_what_an_older_copy_lacks_is_remembered_by_all),
        WITH(test_who_alone_has_a_committed_entry_ends_and_keeps_it),
        WITH(test_a_cluster_with_torn_ends_starts_by_itself),
    };

    return cmocka_run_group_tests_name("lost", tests, NULL, NULL);
}
