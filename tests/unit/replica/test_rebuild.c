/* Content that is lost while the log and the vote are whole: it comes back from another node, and what
 * the log promises is kept meanwhile. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/log.h"
#include "replicas.h"

/* The log has been cut, so it cannot bring everything back. */
static void lose(struct replicas *all, uint32_t n)
{
    replicas_kill(all, n);
    replicas_lose_content(all, n);
    replicas_start(all, n);
}

static void test_a_follower_gets_its_content_back(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;
    struct client_read r;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    lose(all, n);
    assert_int_equal(replicas_view(all, n).content, VIEW_CONTENT_LOST);
    replicas_read(all, n, &r);
    (void)replicas_step(all);
    assert_int_equal(r.done, 1); /* at once: another node has it */
    assert_int_equal(r.barrier.head.status, DKV_EUNAVAIL);
    replicas_run(all, 10 * T_US);
    assert_int_equal(replicas_view(all, n).content, VIEW_CONTENT_THERE);
    assert_equal_states(all);
    replicas_fill(all, leader, "more", 5 * LOG_SIZE);
    replicas_run(all, T_US);
    assert_equal_states(all);
}

/* Writes need this node's disk, because the third is down; not its storage. */
static void test_entries_are_acknowledged_without_content(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3, third = (leader + 2) % 3;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    replicas_kill(all, third);
    all->drops[FRAME_SNAPSHOT_CHUNK] = true;
    lose(all, n);
    leader = replicas_leader(all);
    replicas_fill(all, leader, "more", LOG_SIZE / 2);
    assert_int_equal(replicas_view(all, n).content, VIEW_CONTENT_LOST);
    all->drops[FRAME_SNAPSHOT_CHUNK] = false;
    replicas_run(all, 30 * T_US);
    assert_int_equal(replicas_view(all, n).content, VIEW_CONTENT_THERE);
    replicas_start(all, third);
    replicas_run(all, 10 * T_US);
    assert_equal_states(all);
}

/* It has entries that the third node lacks, so that it alone can be elected: it leads until the other
 * one has them too. */
static void test_a_leader_without_content_gives_way(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3, behind = (leader + 2) % 3;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    replicas_cut(all, behind, true);
    replicas_fill(all, leader, "more", 3 * FILL_VALUE);
    replicas_kill(all, leader);
    replicas_kill(all, n);
    replicas_lose_content(all, n);
    replicas_cut(all, behind, false);
    replicas_start(all, n);
    replicas_run(all, 20 * T_US);
    assert_int_equal(replicas_view(all, behind).role, VIEW_ROLE_LEADER);
    assert_int_equal(replicas_view(all, n).content, VIEW_CONTENT_THERE);
    replicas_start(all, leader);
    replicas_run(all, 10 * T_US);
    assert_equal_states(all);
}

static void count_lines(void *ctx, enum log_level level, const char *line)
{
    unsigned *count = ctx;

    (void)level;
    count[0] += strstr(line, "event=storage.gives_way") != NULL;
    count[1] += strstr(line, "event=storage.nobody_has_content") != NULL;
}

/* It would need a snapshot first, which nobody can make. */
static void test_nobody_hands_over_to_a_node_that_cannot_follow(void **state)
{
    struct replicas *all = *state;
    uint32_t behind, leader = replicas_leave_one_behind(all, &behind), n = 3 - leader - behind;
    unsigned count[2] = {0, 0};

    replicas_kill(all, leader);
    replicas_kill(all, n);
    replicas_lose_content(all, leader);
    replicas_lose_content(all, n);
    for (uint32_t i = 0; i < 3; i++)
        replicas_start(all, i);
    log_capture(count_lines, count);
    replicas_run(all, 60 * T_US);
    log_capture(NULL, NULL);
    assert_int_equal(count[0], 0);
    assert_in_range(count[1], 1, 2);
}

/* Two without content would hand over to each other for ever. */
static void test_who_has_content_leads(void **state)
{
    struct replicas *all = *state;

    replicas_fill(all, replicas_leader(all), "k", 5 * LOG_SIZE);
    for (uint32_t n = 0; n < 3; n++) {
        uint32_t has_it = (n + 2) % 3;

        replicas_run(all, 2 * T_US);
        for (uint32_t i = 0; i < 3; i++)
            replicas_kill(all, i);
        for (uint32_t i = 0; i < 3; i++) {
            if (i == has_it)
                continue;
            replicas_lose_content(all, i);
            replicas_start(all, i);
        }
        replicas_run(all, 10 * T_US);
        replicas_start(all, has_it);
        replicas_run(all, 20 * T_US);
        assert_equal_states(all);
    }
}

static void test_a_start_without_content_can_be_interrupted(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    lose(all, n);
    for (uint64_t us = T_US / 40; us < 2 * T_US; us += T_US / 10) {
        replicas_run(all, us);
        replicas_power_cut(all, n, FS_MEM_LOSE_ALL, us);
        replicas_start(all, n);
    }
    replicas_run(all, 10 * T_US);
    assert_equal_states(all);
}

/* Which of its entries are committed a leader has to say: until then it shows nothing, rather than less
 * than before. */
static void test_a_lone_start_does_not_show_less_than_before(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;

    replicas_fill(all, leader, "k", LOG_SIZE / 4);
    for (uint32_t i = 0; i < 3; i++)
        replicas_kill(all, i);
    replicas_start(all, n);
    replicas_run(all, 10 * T_US);
    assert_int_equal(replicas_view(all, n).content,
                     all->is_in_memory ? VIEW_CONTENT_BEHIND : VIEW_CONTENT_THERE);
    replicas_start(all, leader);
    (void)replicas_leader(all);
    assert_int_equal(replicas_view(all, n).content, VIEW_CONTENT_THERE);
    replicas_start(all, (leader + 2) % 3);
}

/* One transfer is enough, however long it takes until the storage has room. */
static void test_a_storage_without_room_keeps_the_snapshot(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;
    unsigned sent;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    replicas_kill(all, n);
    replicas_lose_content(all, n);
    all->nodes[n].has_no_room = true;
    replicas_start(all, n);
    replicas_run(all, 10 * T_US);
    sent = all->sent[FRAME_SNAPSHOT_CHUNK];
    assert_true(sent > 0);
    replicas_run(all, 50 * T_US);
    assert_int_equal(all->sent[FRAME_SNAPSHOT_CHUNK], sent);
    all->nodes[n].has_no_room = false;
    replicas_run(all, 10 * T_US);
    assert_equal_states(all);
}

/* A restore may take minutes.  The node may be the only one with the newest entries
 * by then: it leads until another one has them, which has the content. */
static void test_a_node_that_restores_is_elected_if_nobody_else_can_be(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3, third = (leader + 2) % 3;
    struct client_write w;
    uint64_t keys;

    replicas_fill(all, leader, "k", LOG_SIZE);
    replicas_cut(all, n, true);
    replicas_fill(all, leader, "more", 10 * LOG_SIZE);
    all->nodes[n].is_storage_slow = true;
    replicas_cut(all, n, false);
    replicas_run(all, 10 * T_US);
    assert_true(replicas_view(all, n).is_restoring);
    replicas_cut(all, third, true);
    replicas_fill(all, leader, "newest", 3 * FILL_VALUE);
    keys = replicas_view(all, leader).keys;
    replicas_kill(all, leader);
    replicas_cut(all, third, false);
    replicas_run(all, 20 * T_US);
    assert_int_equal(replicas_view(all, third).role, VIEW_ROLE_LEADER);
    replicas_write(all, n, &w, "last", "v");
    replicas_run(all, T_US);
    assert_answer(&w, DKV_OK);
    assert_true(replicas_view(all, n).is_restoring);
    assert_int_equal(replicas_view(all, third).keys, keys + 1);
    all->nodes[n].is_storage_slow = false;
    replicas_start(all, leader);
    replicas_run(all, 20 * T_US);
    assert_equal_states(all);
}

/* The storage is at the first when the second comes, which is for a log that was away for too long. */
static void test_two_snapshots_may_come_in_a_row(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    lose(all, n);
    all->nodes[n].is_storage_slow = true;
    replicas_run(all, 10 * T_US);
    assert_false(replicas_view(all, n).is_restoring);
    replicas_cut(all, n, true);
    replicas_fill(all, leader, "more", 10 * LOG_SIZE);
    replicas_cut(all, n, false);
    replicas_run(all, 10 * T_US);
    assert_true(replicas_view(all, n).is_restoring);
    all->nodes[n].is_storage_slow = false;
    rng_init(&all->rng, 2);
    all->is_jittery = true; /* turns may come between the two */
    for (int i = 0; i < 100 && replicas_view(all, n).is_restoring; i++) {
        assert_int_equal(replicas_view(all, n).applied_index, 0);
        replicas_run(all, 1000);
    }
    all->is_jittery = false;
    replicas_run(all, 10 * T_US);
    assert_equal_states(all);
}

/* Both others restore, and one of them has to lead: a client hears that nobody can judge its write now, and
 * not that there are too many. */
static void test_a_leader_that_restores_takes_no_writes(void **state)
{
    struct replicas *all = *state;
    uint32_t old = replicas_leader(all), leader;
    struct client_write w;

    replicas_fill(all, old, "k", LOG_SIZE);
    for (uint32_t i = 1; i < 3; i++) {
        uint32_t n = (old + i) % 3;

        replicas_cut(all, n, true);
        replicas_fill(all, old, i == 1 ? "more" : "rest", 10 * LOG_SIZE);
        all->nodes[n].is_storage_slow = true;
        replicas_cut(all, n, false);
        replicas_run(all, 10 * T_US);
        assert_true(replicas_view(all, n).is_restoring);
    }
    replicas_kill(all, old);
    leader = replicas_leader(all);
    replicas_write(all, leader, &w, "last", "v");
    replicas_run(all, 2 * TIMEOUT_US);
    assert_answer(&w, DKV_EUNAVAIL);
    all->nodes[(old + 1) % 3].is_storage_slow = all->nodes[(old + 2) % 3].is_storage_slow = false;
    replicas_start(all, old);
    replicas_run(all, 20 * T_US);
    assert_equal_states(all);
}

/* The entries that meet it are in the leader's snapshot, and so is what is damaged. */
static void test_damage_that_is_being_replaced_is_no_reason_to_begin_anew(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;
    struct host *node = &all->nodes[n];
    struct client_write w;

    replicas_fill(all, leader, "k", LOG_SIZE / 2);
    node->is_storage_slow = true;
    replicas_write(all, leader, &w, "k1", "other");
    replicas_run(all, T_US);
    replicas_cut(all, n, true);
    replicas_fill(all, leader, "more", 10 * LOG_SIZE);
    replicas_cut(all, n, false);
    replicas_run(all, 10 * T_US);
    assert_true(replicas_view(all, n).is_restoring);
    replicas_cut(all, n, true); /* nobody is there who could help */
    replicas_run(all, 10 * T_US);
    node->store->fail_get = DKV_ECORRUPT;
    node->is_storage_slow = false;
    (void)replicas_step(all);
    node->store->fail_get = DKV_OK;
    replicas_run(all, T_US);
    replicas_cut(all, n, false);
    replicas_run(all, 10 * T_US);
    assert_equal_states(all);
}

/* When something is there to begin with. */
static void begin_anew(struct replicas *all, uint32_t n)
{
    replicas_run(all, 10 * T_US);
    replicas_begin_anew(all, n);
    all->nodes[n].may_be_damaged = false;
    replicas_run(all, 10 * T_US);
    assert_equal_states(all);
}

/* One bit in a key: the key is missing, and another one is there. */
static void test_damage_is_found_before_it_is_read(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;
    struct client_read r;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    replicas_kill(all, n);
    all->check_interval_us = 10 * T_US;
    replicas_start(all, n);
    replicas_run(all, T_US);
    assert_int_equal(replicas_view(all, n).check.result, VIEW_CHECK_OK);
    all->nodes[n].may_be_damaged = true;
    all->nodes[n].store->pairs[3].key[1] ^= 1;
    replicas_run(all, 5 * T_US);
    assert_false(all->nodes[n].is_damaged);
    replicas_run(all, 10 * T_US);
    replicas_read(all, n, &r); /* its answer could be wrong */
    (void)replicas_step(all);
    assert_int_equal(r.barrier.head.status, DKV_EUNAVAIL);
    begin_anew(all, n);
}

/* What it pins takes room in the storage, and the restore needs it. */
static void test_a_check_lets_go_of_content_that_is_replaced(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;
    struct host *node = &all->nodes[n];

    replicas_fill(all, leader, "k", 4 * LOG_SIZE);
    replicas_run(all, 2 * T_US);
    replicas_kill(all, n);
    replicas_fill(all, leader, "more", 10 * LOG_SIZE);
    all->check_interval_us = 1000 * T_US;
    all->check_bytes = 1000;
    replicas_start(all, n);
    replicas_cut(all, n, true);
    replicas_run(all, T_US);
    assert_int_equal(replicas_view(all, n).check.result, VIEW_CHECK_RUNNING);
    assert_int_not_equal(node->store->snapshots_closed, node->store->snapshots);
    node->is_storage_slow = true;
    replicas_cut(all, n, false);
    replicas_run(all, 2 * T_US);
    assert_true(replicas_view(all, n).is_restoring);
    assert_int_equal(node->store->snapshots_closed, node->store->snapshots);
    node->is_storage_slow = false;
    replicas_run(all, 100 * T_US);
    assert_int_equal(replicas_view(all, n).check.result, VIEW_CHECK_OK);
    assert_equal_states(all);
}

/* The storage keeps no view for ever. */
static void test_much_content_is_checked_in_the_time_that_there_is(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    replicas_run(all, T_US);
    replicas_kill(all, n);
    all->check_interval_us = 1000 * T_US;
    all->check_bytes = 1000;
    replicas_start(all, n);
    all->nodes[n].store->snapshot_reads_max = 20;
    replicas_run(all, 100 * T_US);
    assert_int_equal(replicas_view(all, n).check.result, VIEW_CHECK_OK);
}

/* A key that seems to be missing may be there: who asks hears of neither. */
static void assert_shows_nothing(struct replicas *all, uint32_t n)
{
    struct client_read r;

    assert_int_equal(replicas_view(all, n).content, VIEW_CONTENT_LOST);
    replicas_read(all, n, &r);
    (void)replicas_step(all);
    assert_int_equal(r.done, 1);
    assert_int_equal(r.barrier.head.status, DKV_EUNAVAIL);
}

/* Better damaged than gone. */
static void test_the_last_content_is_kept_although_it_is_damaged(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all);
    struct client_write w;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    all->drops[FRAME_SNAPSHOT_WANTED] = true; /* The leader could rebuild from that snapshot. */
    for (uint32_t i = 1; i < 3; i++)
        lose(all, (leader + i) % 3);
    replicas_run(all, T_US);
    all->nodes[leader].may_be_damaged = true;
    replicas_create(all, leader, &w, "k1", "is there");
    (void)replicas_step(all);
    replica_storage_damaged(all->nodes[leader].replica, "a test");
    assert_answer(&w, DKV_EUNCERTAIN);
    assert_shows_nothing(all, leader);
    assert_false(all->nodes[leader].is_damaged);
    replicas_create(all, leader, &w, "k1", "is there");
    replicas_run(all, 2 * TIMEOUT_US);
    assert_true(w.done == 1 && w.write.head.status != DKV_OK);
    all->drops[FRAME_SNAPSHOT_WANTED] = false;
    replicas_run(all, 30 * T_US);
    begin_anew(all, leader);
}

/* The leader has the log alone, and no snapshot for the one that is behind: what that has is all there is. */
static void test_damaged_content_is_kept_while_the_leader_has_none(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3, behind = (leader + 2) % 3;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    replicas_cut(all, behind, true);
    replicas_fill(all, leader, "more", 5 * LOG_SIZE);
    replicas_kill(all, leader);
    replicas_kill(all, n);
    replicas_lose_content(all, n);
    replicas_cut(all, behind, false);
    replicas_start(all, n);
    replicas_run(all, 20 * T_US);
    assert_int_equal(replicas_view(all, n).role, VIEW_ROLE_LEADER);
    all->nodes[behind].may_be_damaged = true;
    replica_storage_damaged(all->nodes[behind].replica, "a test");
    assert_shows_nothing(all, behind);
    replicas_run(all, 5 * T_US);
    replicas_kill(all, behind);
    replicas_start(all, behind); /* which reads the same content */
    assert_shows_nothing(all, behind);
    replicas_run(all, 5 * T_US);
    assert_false(all->nodes[behind].is_damaged);
    replicas_start(all, leader);
    replicas_run(all, 20 * T_US);
    begin_anew(all, behind);
    replicas_kill(all, behind);
    replicas_start(all, behind);
    assert_int_equal(replicas_view(all, behind).content, VIEW_CONTENT_THERE);
}

/* Its result would differ from that of the others. */
static void test_a_write_that_meets_damage_is_not_applied(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;
    raft_index before;
    struct client_write w;

    replicas_fill(all, leader, "k", 5 * LOG_SIZE);
    before = replicas_view(all, n).applied_index;
    all->nodes[n].may_be_damaged = true;
    all->nodes[n].store->fail_get = DKV_ECORRUPT;
    replicas_write(all, leader, &w, "k1", "other");
    replicas_run(all, T_US);
    assert_answer(&w, DKV_OK);
    assert_int_equal(replicas_view(all, n).applied_index, before);
    begin_anew(all, n);
}

static int restore_open_damaged(struct dkv_store *store, uint64_t index,
                                struct dkv_restore **restore_out)
{
    (void)store;
    (void)index;
    (void)restore_out;
    return DKV_ECORRUPT;
}

static void damage_restores(struct host *node)
{
    static struct dkv_storage_ops ops;

    ops = *node->store->base.ops;
    ops.restore_open = restore_open_damaged;
    node->store->base.ops = &ops;
    node->may_be_damaged = true;
}

static void test_damage_that_a_restore_meets_is_repaired(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;

    replicas_fill(all, leader, "k", LOG_SIZE);
    replicas_cut(all, n, true);
    replicas_fill(all, leader, "more", 10 * LOG_SIZE);
    damage_restores(&all->nodes[n]);
    replicas_cut(all, n, false);
    begin_anew(all, n);
    lose(all, n);
    damage_restores(&all->nodes[n]);
    begin_anew(all, n);
}

/* What is sent to others has to be right. */
static void test_a_snapshot_of_damaged_content_is_not_made(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;

    replicas_fill(all, leader, "k", LOG_SIZE / 2);
    all->nodes[n].may_be_damaged = true;
    all->nodes[n].store->pairs[1].value[40] ^= 1;
    replicas_fill(all, leader, "more", LOG_SIZE);
    begin_anew(all, n);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(test_a_follower_gets_its_content_back),
        BOTH(test_entries_are_acknowledged_without_content),
        BOTH(test_a_leader_without_content_gives_way),
        BOTH(test_who_has_content_leads),
        BOTH(test_nobody_hands_over_to_a_node_that_cannot_follow),
        BOTH(test_a_start_without_content_can_be_interrupted),
        BOTH(test_a_storage_without_room_keeps_the_snapshot),
        BOTH(test_a_node_that_restores_is_elected_if_nobody_else_can_be),
        BOTH(test_two_snapshots_may_come_in_a_row),
        BOTH(test_a_leader_that_restores_takes_no_writes),
        BOTH(test_damage_that_is_being_replaced_is_no_reason_to_begin_anew),
        BOTH(test_damage_is_found_before_it_is_read),
        DURABLE(test_a_check_lets_go_of_content_that_is_replaced),
        DURABLE(test_much_content_is_checked_in_the_time_that_there_is),
        DURABLE(test_the_last_content_is_kept_although_it_is_damaged),
        DURABLE(test_damaged_content_is_kept_while_the_leader_has_none),
        BOTH(test_a_write_that_meets_damage_is_not_applied),
        DURABLE(test_damage_that_a_restore_meets_is_repaired),
        IN_MEMORY(test_a_snapshot_of_damaged_content_is_not_made),
        BOTH(test_a_lone_start_does_not_show_less_than_before),
    };

    return cmocka_run_group_tests_name("rebuild", tests, NULL, NULL);
}
