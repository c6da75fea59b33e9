/* Disks that are full: what is refused, what goes on, and who leads. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "fs_mem.h"
#include "replicas.h"

enum { STALL_US = 5 * T_US, HAND_OVER_US = 15 * 1000 * 1000 };

static void set_full(struct replicas *all, uint32_t n, bool is_full)
{
    fs_mem_set_capacity(all->nodes[n].fs, is_full ? 1 : 1u << 30);
}

static int put(struct replicas *all, uint32_t n, const char *key, size_t len)
{
    static char value[20001];
    struct client_write w;

    memset(value, 'x', len);
    value[len] = '\0';
    replicas_write(all, n, &w, key, value);
    replicas_run(all, T_US / 40);
    if (w.done == 0)
        replicas_run(all, 2 * TIMEOUT_US);
    assert_int_equal(w.done, 1);
    return w.write.head.status;
}

/* Writes until the leader's disk takes no more. */
static void fill(struct replicas *all, uint32_t leader)
{
    for (int i = 0; i < 400; i++) {
        int status = put(all, leader, "k", 20000);

        if (status == DKV_ENOSPC)
            return;
        assert_int_equal(status, DKV_OK);
    }
    fail_msg("the disk does not get full");
}

static uint64_t term_of(struct replicas *all, uint32_t n)
{
    return replicas_view(all, n).term;
}

static void test_a_full_disk_refuses_writes_and_nothing_else(void **state)
{
    struct replicas *all = *state;
    struct client_read r;
    uint32_t leader = replicas_leader(all);
    uint64_t term = term_of(all, leader);

    for (uint32_t n = 0; n < 3; n++)
        set_full(all, n, true);
    fill(all, leader);
    replicas_run(all, 5 * T_US);
    replicas_read(all, (leader + 1) % 3, &r);
    replicas_run(all, T_US / 4);
    assert_true(r.done == 1 && r.barrier.head.status == DKV_OK);
    assert_true(term_of(all, leader) == term);
    for (uint32_t n = 0; n < 3; n++)
        set_full(all, n, false);
    replicas_run(all, 5 * T_US);
    assert_int_equal(put(all, leader, "again", 1), DKV_OK);
}

/* Cannot cut its log, because nobody is told how far its storage is durable. */
static void test_a_full_leader_hands_over_to_who_has_space(void **state)
{
    struct replicas *all = *state;
    uint32_t old = replicas_leader(all), leader;

    set_full(all, old, true);
    all->nodes[old].is_sync_failing = true;
    fill(all, old);
    set_full(all, (old + 1) % 3, true); /* with spare segments; it does not say so yet */
    replicas_run(all, STALL_US + 4 * T_US);
    leader = replicas_leader(all);
    assert_int_not_equal(leader, old);
    assert_int_equal(put(all, leader, "after", 1), DKV_OK);
    assert_int_equal(put(all, old, "through", 1), DKV_OK);
}

static void test_where_all_are_full_nobody_hands_over(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    uint64_t term = term_of(all, leader);

    for (uint32_t n = 0; n < 3; n++) {
        set_full(all, n, true);
        all->nodes[n].is_sync_failing = true;
    }
    fill(all, leader);
    for (int i = 0; i < 20; i++)
        (void)put(all, leader, "k", 1000);
    replicas_run(all, STALL_US + 2 * HAND_OVER_US);
    assert_true(term_of(all, leader) == term);
    assert_int_equal(replicas_leader(all), leader);
}

static void set_followers_full(struct replicas *all, uint32_t leader, bool are_full)
{
    for (uint32_t n = 0; n < 3; n++) {
        if (n == leader)
            continue;
        set_full(all, n, are_full);
        all->nodes[n].is_sync_failing = are_full; /* so that they cannot cut their logs */
    }
}

/* What the leader can store alone would never be committed, and would take the room that the others
 * need to elect another. */
static void test_where_a_majority_is_full_writes_are_refused_and_all_else_goes_on(void **state)
{
    struct replicas *all = *state;
    uint32_t old = replicas_leader(all), leader;
    struct client_read r;
    char name[8];

    set_followers_full(all, old, true);
    fill(all, old);
    replicas_kill(all, old);
    leader = replicas_leader(all);
    replicas_read(all, leader, &r);
    replicas_run(all, T_US);
    assert_true(r.done == 1 && r.barrier.head.status == DKV_OK);
    assert_int_equal(put(all, leader, "k", 1), DKV_ENOSPC);
    snprintf(name, sizeof(name), "n%u", 3 - old - leader + 1);
    assert_non_null(strstr(replicas_view(all, leader).full_members, name));
    set_followers_full(all, old, false);
    replicas_run(all, 5 * T_US);
    assert_string_equal(replicas_view(all, leader).full_members, "");
    assert_int_equal(put(all, leader, "k", 1), DKV_OK);
}

/* The only frame that says so was on its way when the connection broke. */
static void test_that_there_is_space_again_is_told_after_a_lost_connection(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3;

    set_followers_full(all, leader, true);
    fill(all, leader);
    all->drops[FRAME_NODE_INFO] = true;
    set_full(all, other, false);
    all->nodes[other].is_sync_failing = false;
    replicas_run(all, 5 * T_US);
    all->drops[FRAME_NODE_INFO] = false;
    replica_peer_lost(all->nodes[other].replica, REPLICA_ID(leader));
    replica_peer_ready(all->nodes[other].replica, REPLICA_ID(leader));
    replicas_run(all, T_US);
    assert_int_equal(put(all, replicas_leader(all), "again", 1), DKV_OK);
}

/* It could store what nobody else can. */
static void test_nobody_hands_over_to_the_only_one_that_has_space(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    uint64_t term = term_of(all, leader);

    for (uint32_t n = 0; n < 3; n++) {
        set_full(all, n, n != (leader + 1) % 3);
        all->nodes[n].is_sync_failing = true;
    }
    fill(all, leader);
    replicas_run(all, STALL_US + 2 * HAND_OVER_US);
    assert_true(term_of(all, leader) == term);
    assert_int_equal(put(all, leader, "k", 1), DKV_ENOSPC);
}

static void assert_serves(struct replicas *all)
{
    uint32_t leader = replicas_leader(all);

    for (uint32_t n = 0; n < 3; n++) {
        struct client_read r;

        replicas_read(all, n, &r);
        replicas_run(all, T_US);
        assert_true(r.done == 1 && r.barrier.head.status == DKV_OK);
    }
    assert_int_equal(put(all, leader, "k", 1), DKV_ENOSPC);
}

static int delete_one(struct replicas *all, uint32_t n)
{
    struct client_write w;

    replicas_delete(all, n, &w, "k");
    replicas_run(all, T_US / 40);
    assert_int_equal(w.done, 1);
    return w.write.head.status;
}

/* And no log can be cut: what is kept in reserve has to do, however often they start. */
static void test_where_all_are_full_reads_and_deletes_go_on_after_restarts(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    int deletes = 0;

    for (uint32_t n = 0; n < 3; n++) {
        set_full(all, n, true);
        all->nodes[n].is_sync_failing = true;
    }
    fill(all, leader);
    for (int i = 0; i < 10; i++) {
        assert_int_equal(delete_one(all, (leader + 1) % 3), DKV_OK);
        assert_serves(all);
    }
    for (int round = 0; round < 10; round++) {
        for (uint32_t n = 0; n < 3; n++)
            replicas_kill(all, n);
        for (uint32_t n = 0; n < 3; n++)
            replicas_start(all, n);
        assert_serves(all);
        if (round == 0) {
            while (deletes < 1000 && delete_one(all, replicas_leader(all)) == DKV_OK)
                deletes++;
        }
    }
    for (uint32_t n = 0; n < 3; n++) {
        set_full(all, n, false);
        all->nodes[n].is_sync_failing = false;
    }
    replicas_run(all, 5 * T_US);
    assert_int_equal(put(all, replicas_leader(all), "again", 1), DKV_OK);
}

/* What it is sent while the others have space fills its last segment, and then waits; its vote is
 * needed all the same. */
static void test_who_is_full_to_the_last_byte_can_vote(void **state)
{
    struct replicas *all = *state;
    uint32_t old = replicas_leader(all), full = (old + 1) % 3, other = (old + 2) % 3;

    set_full(all, full, true);
    all->nodes[full].is_sync_failing = true;
    for (int i = 0; i < 60; i++)
        assert_int_equal(put(all, old, "k", 20000), DKV_OK);
    replicas_kill(all, old);
    assert_int_equal(replicas_leader(all), other);
    assert_int_equal(put(all, other, "k", 1), DKV_ENOSPC);
    set_full(all, full, false);
    all->nodes[full].is_sync_failing = false;
    replicas_run(all, 10 * T_US);
    assert_int_equal(put(all, other, "k", 1), DKV_OK);
}

/* The storage has what was committed without this disk, so the log begins anew at the start, and again
 * with the leader's snapshot; both wait for room. */
static void test_a_snapshot_comes_before_a_full_disk_has_caught_up(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), full = (leader + 1) % 3;
    struct host *node = &all->nodes[full];

    set_full(all, full, true);
    node->is_sync_failing = true;
    for (int i = 0; i < 60; i++)
        assert_int_equal(put(all, leader, "k", 20000), DKV_OK);
    fake_store_free(node->synced);
    node->synced = fake_store_copy(node->store);
    replicas_power_cut(all, full, FS_MEM_LOSE_ALL, 1);
    for (int i = 0; i < 60; i++)
        assert_int_equal(put(all, leader, "k", 20000), DKV_OK);
    replicas_run(all, 20 * T_US);
    fs_mem_set_capacity(node->fs, fs_mem_used(node->fs) + (100 << 10)); /* no segment, a snapshot */
    replicas_start(all, full);
    replicas_run(all, 10 * T_US);
    assert_true(replicas_view(all, full).is_restoring);
    set_full(all, full, false);
    node->is_sync_failing = false;
    replicas_run(all, 10 * T_US);
    assert_equal_states(all);
}

static void test_full_for_a_moment_is_no_reason(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    uint64_t term = term_of(all, leader);

    for (int i = 0; i < 5; i++) {
        struct client_write w;

        all->nodes[leader].is_storage_full = true;
        replicas_write(all, leader, &w, "k", "v");
        replicas_run(all, STALL_US / 2);
        all->nodes[leader].is_storage_full = false;
        replicas_run(all, 3 * T_US);
        assert_true(w.done == 1 && w.write.head.status == DKV_OK);
    }
    assert_true(term_of(all, leader) == term);
}

static int count_segment(void *ctx, const char *name)
{
    *(unsigned *)ctx += strstr(name, ".seg") != NULL;
    return 0;
}

static unsigned segments_of(struct replicas *all, uint32_t n)
{
    unsigned count = 0;

    assert_int_equal(all->nodes[n].fs->ops->list(all->nodes[n].fs, "wal", count_segment, &count),
                     DKV_OK);
    return count;
}

/* A cut that comes while one is under way is made when that is over, for Raft's log and the files
 * alike: on a full disk nothing else makes room. */
static void test_a_cut_waits_for_the_one_before(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct host *node = &all->nodes[leader];
    unsigned before;

    assert_int_equal(put(all, leader, "k", 20000), DKV_OK);
    node->is_background_slow = true;
    for (int i = 0; i < 20; i++) {
        assert_int_equal(put(all, leader, "k", 20000), DKV_OK);
        replicas_run(all, T_US / 2);
    }
    before = segments_of(all, leader);
    node->is_sync_failing = true; /* there is no other reason to cut any more */
    node->is_background_slow = false;
    replicas_run(all, 2 * T_US);
    assert_true(segments_of(all, leader) < before);
}

static int count_temporary(void *ctx, const char *name)
{
    *(unsigned *)ctx += strstr(name, ".tmp") != NULL;
    return 0;
}

static void test_a_snapshot_that_finds_no_room_leaves_nothing(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3;
    struct fs *fs = all->nodes[other].fs;
    unsigned temporary = 0;

    replicas_kill(all, other);
    for (int i = 0; i < 40; i++) {
        char key[8] = {'k', (char)('a' + i % 26), (char)('a' + i / 26)};

        assert_int_equal(put(all, leader, key, 8000), DKV_OK);
        replicas_run(all, T_US);
    }
    replicas_start(all, other);
    all->drops[FRAME_SNAPSHOT_CHUNK] = true;
    replicas_run(all, T_US);
    set_full(all, other, true);
    all->drops[FRAME_SNAPSHOT_CHUNK] = false;
    replicas_run(all, 8 * T_US);
    assert_true(all->sent[FRAME_SNAPSHOT_CHUNK] > 0);
    assert_int_equal(fs->ops->list(fs, "snap", count_temporary, &temporary), DKV_OK);
    assert_int_equal(temporary, 0);
    set_full(all, other, false);
    replicas_run(all, 60 * T_US);
    assert_int_equal(replicas_view(all, other).keys, replicas_view(all, leader).keys);
}

static int erase(struct replicas *all, uint32_t n, const char *key)
{
    struct kv_command command = {.op = KV_OP_DELETE, .key = {key, strlen(key)}};
    struct client_write w;

    replicas_command(all, n, &w, &command);
    replicas_run(all, T_US / 40);
    assert_int_equal(w.done, 1);
    return w.write.head.status;
}

/* It has room for what is committed, and says when it has little left. */
static void test_a_full_storage_refuses_values_and_takes_deletions(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), other = (leader + 1) % 3;
    struct client_read r;

    assert_int_equal(put(all, leader, "old", 10), DKV_OK);
    for (uint32_t n = 0; n < 3; n++)
        all->nodes[n].refuses_values = true;
    assert_int_equal(put(all, leader, "last", 10), DKV_OK); /* which tells of it */
    assert_int_equal(put(all, leader, "new", 10), DKV_ENOSPC);
    assert_int_equal(put(all, other, "new", 10), DKV_ENOSPC);
    assert_string_equal(replicas_view(all, leader).full, "the fake is full");
    assert_int_equal(erase(all, other, "old"), DKV_OK);
    replicas_read(all, other, &r);
    replicas_run(all, T_US / 10);
    assert_int_equal(r.barrier.head.status, DKV_OK);
    for (uint32_t n = 0; n < 3; n++)
        all->nodes[n].refuses_values = false;
    replicas_run(all, 2 * 1000 * 1000); /* nothing is written meanwhile */
    assert_int_equal(put(all, leader, "new", 10), DKV_OK);
    assert_equal_states(all);
}

/* Their logs have a reserve for deletes.  That their storage cannot apply them yet is no reason to refuse:
 * the leader's can. */
static void test_deletes_go_on_where_the_others_cannot_apply(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);

    assert_int_equal(put(all, leader, "k", 10), DKV_OK);
    for (uint32_t i = 1; i < 3; i++)
        all->nodes[(leader + i) % 3].is_storage_full = true;
    fill(all, leader);
    assert_int_equal(erase(all, leader, "k"), DKV_OK);
    assert_int_equal(erase(all, (leader + 1) % 3, "k"), DKV_OK);
    for (uint32_t n = 0; n < 3; n++)
        all->nodes[n].is_storage_full = false;
    replicas_run(all, 5 * T_US);
    assert_int_equal(put(all, leader, "k", 10), DKV_OK);
    assert_equal_states(all);
}

/* It could not say what a delete did.  Another node can. */
static void test_deletes_wait_for_a_leader_that_can_apply_them(void **state)
{
    struct replicas *all = *state;
    uint32_t old = replicas_leader(all);
    struct kv_command command = {.op = KV_OP_DELETE, .key = {"k", 1}};
    struct client_write stuck, w;

    assert_int_equal(put(all, old, "k", 10), DKV_OK);
    all->nodes[old].is_storage_full = true;
    replicas_write(all, old, &stuck, "other", "v");
    replicas_run(all, T_US / 4);
    replicas_command(all, old, &w, &command);
    replicas_run(all, TIMEOUT_US);
    assert_answer(&w, DKV_OK);
    assert_int_not_equal(replicas_leader(all), old);
    all->nodes[old].is_storage_full = false;
    replicas_run(all, 5 * T_US);
    assert_equal_states(all);
}

static void test_a_leader_whose_storage_is_full_hands_over(void **state)
{
    struct replicas *all = *state;
    uint32_t old = replicas_leader(all);

    all->nodes[old].refuses_values = true;
    assert_int_equal(put(all, old, "last", 10), DKV_OK); /* which tells of it */
    assert_int_equal(put(all, old, "new", 10), DKV_ENOSPC);
    replicas_run(all, STALL_US + 4 * T_US);
    assert_int_not_equal(replicas_leader(all), old);
    assert_int_equal(put(all, old, "new", 10), DKV_OK);
    all->nodes[old].refuses_values = false;
    replicas_run(all, 5 * T_US);
    assert_equal_states(all);
}

/* Or it would be theirs to find room for what only the leader has room for. */
static void test_values_are_refused_where_most_storages_are_full(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);

    for (uint32_t i = 1; i < 3; i++)
        all->nodes[(leader + i) % 3].refuses_values = true;
    assert_int_equal(put(all, leader, "last", 10), DKV_OK); /* which tells them */
    replicas_run(all, T_US);
    assert_int_equal(put(all, leader, "new", 10), DKV_ENOSPC);
    assert_int_equal(erase(all, leader, "last"), DKV_OK);
    for (uint32_t n = 0; n < 3; n++)
        all->nodes[n].refuses_values = false;
    replicas_run(all, 2 * 1000 * 1000);
    assert_int_equal(put(all, leader, "new", 10), DKV_OK);
}

static int put_tokens(struct replicas *all, uint32_t n)
{
    const struct kv_command command = {
        .op = KV_OP_PUT, .key = {KV_KEY_TOKENS, sizeof(KV_KEY_TOKENS) - 1}, .value = {"{}", 2}};
    struct client_write w;

    replicas_command(all, n, &w, &command);
    replicas_run(all, T_US);
    assert_int_equal(w.done, 1);
    return w.write.head.status;
}

/* Else who fills the store could keep his token for ever. */
static void test_a_token_can_be_taken_back_where_all_is_full(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);

    for (uint32_t n = 0; n < 3; n++)
        all->nodes[n].refuses_values = true;
    fill(all, leader);
    assert_int_equal(put_tokens(all, (leader + 1) % 3), DKV_OK);
    for (uint32_t n = 0; n < 3; n++) {
        all->nodes[n].refuses_values = false;
        set_full(all, n, true);
        all->nodes[n].is_sync_failing = true;
    }
    replicas_run(all, 2 * 1000 * 1000);
    fill(all, leader);
    assert_int_equal(put_tokens(all, leader), DKV_OK);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, replicas_setup, replicas_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_a_full_storage_refuses_values_and_takes_deletions),
        WITH(test_a_token_can_be_taken_back_where_all_is_full),
        WITH(test_deletes_go_on_where_the_others_cannot_apply),
        WITH(test_deletes_wait_for_a_leader_that_can_apply_them),
        WITH(test_a_leader_whose_storage_is_full_hands_over),
        WITH(test_values_are_refused_where_most_storages_are_full),
        WITH(test_a_full_disk_refuses_writes_and_nothing_else),
        WITH(test_a_full_leader_hands_over_to_who_has_space),
        WITH(test_a_cut_waits_for_the_one_before),
        WITH(test_a_snapshot_that_finds_no_room_leaves_nothing),
        WITH(test_where_all_are_full_nobody_hands_over),
        WITH(test_where_a_majority_is_full_writes_are_refused_and_all_else_goes_on),
        WITH(test_that_there_is_space_again_is_told_after_a_lost_connection),
        WITH(test_nobody_hands_over_to_the_only_one_that_has_space),
        WITH(test_who_is_full_to_the_last_byte_can_vote),
        WITH(test_where_all_are_full_reads_and_deletes_go_on_after_restarts),
        WITH(test_a_snapshot_comes_before_a_full_disk_has_caught_up),
        WITH(test_full_for_a_moment_is_no_reason),
    };

    return cmocka_run_group_tests_name("full", tests, NULL, NULL);
}
