/* Large range deletes, which the leader counts and then answers at their commit. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/slice.h"
#include "kv/txn.h"
#include "replica/internal.h"
#include "replicas.h"

enum { BATCH = 100, TWO_STEPS = KV_CHANGE_KEYS_MAX + BATCH, THREE_SCANS = 1200 };

static const struct kv_range prefix = {.kind = KV_RANGE_PREFIX, .key = {"k", 1}};
static struct node_header headers[REPLICAS_MAX];

static void adapt(struct replicas *all, uint32_t n, struct replica_config *config)
{
    (void)all;
    headers[n].acknowledged = 0;
    config->header = &headers[n];
    config->large_delete_bytes = 1;
}

static void on_answer(struct request *request)
{
    container_of(request, struct client_write, write.head)->done++;
}

static void ask(struct replicas *all, uint32_t n, struct client_write *w,
                const struct kv_txn_op *ops, size_t count)
{
    const struct kv_txn txn = {.block = {.then_ops = ops, .then_count = count}};

    *w = (struct client_write){.write.head = {.kind = REQUEST_WRITE, .done = on_answer}};
    list_init(&w->write.head.link);
    assert_int_equal(kv_txn_encode(&txn, &w->write.command), DKV_OK);
    replica_ask(all->nodes[n].replica, &w->write.head);
}

static void ask_delete(struct replicas *all, uint32_t n, struct client_write *w,
                       struct kv_range range, uint32_t flags)
{
    ask(all, n, w, &(struct kv_txn_op){.kind = KV_TXN_DELETE, .flags = flags, .range = range}, 1);
}

static void await_answer(struct replicas *all, const struct client_write *w)
{
    while (w->done == 0) {
        if (!replicas_step(all))
            replicas_set_clock(all, all->now_us + 1000);
    }
}

static void expect(struct replicas *all, const struct client_write *w, unsigned outcome,
                   uint32_t deleted)
{
    await_answer(all, w);
    assert_answer(w, DKV_OK);
    assert_int_equal(kv_result_outcome(&w->write.result), outcome);
    assert_int_equal(kv_result_deleted(&w->write.result), deleted);
}

static void expect_keys(struct replicas *all, uint64_t keys)
{
    replicas_run(all, 5 * T_US);
    assert_equal_states(all);
    assert_int_equal(replicas_view(all, 0).keys, keys);
}

/* The keys are k00000, k00001 and so on.  Gives the leader. */
static uint32_t start_with(struct replicas *all, unsigned keys)
{
    struct kv_txn_op ops[BATCH];
    char names[BATCH][16];
    struct client_write w;
    uint32_t leader;

    all->adapt = adapt;
    all->log_size = 4 << 20;
    for (uint32_t n = 0; n < all->count; n++) {
        replicas_kill(all, n);
        replicas_start(all, n);
    }
    leader = replicas_leader(all);
    for (unsigned i = 0; i < keys; i++) {
        (void)snprintf(names[i % BATCH], sizeof(names[0]), "k%05u", i);
        ops[i % BATCH] =
            (struct kv_txn_op){.kind = KV_TXN_PUT, .range.key = slice_of(names[i % BATCH])};
        if (i % BATCH == BATCH - 1) {
            ask(all, leader, &w, ops, BATCH);
            expect(all, &w, KV_OUTCOME_SUCCEEDED, 0);
        }
    }
    replicas_run(all, T_US);
    return leader;
}

static void await_proposal(struct replicas *all, uint32_t leader)
{
    struct raft_status status;

    do {
        assert_true(replicas_step(all));
        raft_status(all->nodes[leader].replica->raft, &status);
    } while (status.last == status.commit);
}

static void test_the_answer_precedes_the_apply_and_outlasts_a_power_cut(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = start_with(all, TWO_STEPS), follower = (leader + 1) % 3;
    uint64_t before = kv_state_revision(&all->nodes[leader].replica->state);
    struct client_write w;
    struct client_read read;

    ask_delete(all, follower, &w, prefix, KV_DELETE_STEP);
    await_proposal(all, leader);
    for (uint32_t n = 0; n < 3; n++)
        all->nodes[n].is_storage_slow = true;
    expect(all, &w, KV_OUTCOME_SUCCEEDED, TWO_STEPS);
    assert_int_equal(w.write.result.revision, before + 2);
    assert_int_equal(headers[follower].acknowledged, before + 2);
    assert_true(replica_has_writes(all->nodes[follower].replica));
    replicas_read(all, leader, &read);
    replicas_run(all, T_US / 4);
    assert_int_equal(read.done, 0);
    for (uint32_t n = 0; n < 3; n++)
        replicas_power_cut(all, n, FS_MEM_LOSE_ALL, 1);
    for (uint32_t n = 0; n < 3; n++) {
        all->nodes[n].is_storage_slow = false;
        replicas_start(all, n);
    }
    expect_keys(all, 0);
}

/* The key lies before those that the first scan has counted. */
static void test_a_write_at_any_moment_leaves_the_count_exact(void **state)
{
    struct replicas *all = *state;

    for (unsigned steps = 0; steps < 8; steps++) {
        uint32_t leader = start_with(all, THREE_SCANS);
        struct client_write w, other;
        bool is_put_first;

        if (steps == 0)
            replicas_write(all, leader, &other, "k", "v");
        (void)replicas_step(all);
        ask_delete(all, leader, &w, prefix, KV_DELETE_STEP);
        for (unsigned i = 1; i < steps; i++)
            (void)replicas_step(all);
        if (steps > 0)
            replicas_write(all, leader, &other, "k", "v");
        replicas_run(all, T_US);
        is_put_first = other.write.result.revision < w.write.result.revision;
        expect(all, &w, KV_OUTCOME_SUCCEEDED, THREE_SCANS + is_put_first);
        expect_keys(all, !is_put_first);
        replicas_delete(all, leader, &other, "k");
        await_answer(all, &other);
    }
}

static void test_a_lease_that_ends_during_the_count_is_not_missed(void **state)
{
    const struct kv_txn_op leased[] = {{.kind = KV_TXN_GRANT, .lease = 7, .ttl_ms = 300},
                                       {.kind = KV_TXN_PUT, .lease = 7, .range.key = {"k", 1}}};
    struct replicas *all = *state;
    uint32_t leader = start_with(all, BATCH);
    struct client_write w;

    ask(all, leader, &w, leased, 2);
    expect(all, &w, KV_OUTCOME_SUCCEEDED, 0);
    all->nodes[leader].is_storage_slow = true;
    ask_delete(all, leader, &w, prefix, KV_DELETE_STEP);
    replicas_run(all, TIMEOUT_US / 5);
    all->nodes[leader].is_storage_slow = false;
    expect(all, &w, KV_OUTCOME_SUCCEEDED, BATCH);
}

static void test_steps_take_turns_with_other_writes_and_a_txn_keeps_its_limit(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = start_with(all, TWO_STEPS);
    struct client_write w, other;

    ask_delete(all, leader, &w, prefix, 0);
    expect(all, &w, KV_OUTCOME_TOO_MANY, 0);
    ask_delete(all, leader, &w, prefix, KV_DELETE_STEP);
    (void)replicas_step(all);
    replicas_write(all, leader, &other, "other", "v");
    expect(all, &w, KV_OUTCOME_PARTIAL, KV_CHANGE_KEYS_MAX);
    expect_keys(all, BATCH + 1);
}

static void test_the_count_keeps_the_bounds_of_a_range(void **state)
{
    static const struct {
        struct dkv_slice key, end;
        uint32_t deleted;
    } cases[] = {{{"k00010", 6}, {"k00020", 6}, 10},  {{"k00030\0", 7}, {"k00033", 6}, 2},
                 {{"k00100", 6}, {"k00612", 6}, 512}, {{"k011", 4}, {"", 0}, 100},
                 {{"\0", 1}, {"k00002", 6}, 2},       {{"", 0}, {"", 0}, 574}};
    struct replicas *all = *state;
    uint32_t leader = start_with(all, THREE_SCANS), left = THREE_SCANS;
    struct client_write w;

    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        ask_delete(all, leader, &w, (struct kv_range){KV_RANGE_BETWEEN, cases[i].key, cases[i].end},
                   0);
        expect(all, &w, KV_OUTCOME_SUCCEEDED, cases[i].deleted);
        assert_int_equal(headers[leader].acknowledged, w.write.result.revision);
        left -= cases[i].deleted;
        expect_keys(all, left);
    }
}

static void test_steps_that_another_leader_replaces_are_not_acknowledged(void **state)
{
    struct replicas *all = *state;
    uint32_t old = start_with(all, BATCH);
    struct client_write w;

    replicas_cut(all, old, true);
    ask_delete(all, old, &w, prefix, KV_DELETE_STEP);
    await_proposal(all, old);
    assert_int_not_equal(replicas_leader(all), old);
    replicas_cut(all, old, false);
    expect_keys(all, BATCH);
    assert_answer(&w, DKV_EUNCERTAIN);
    assert_int_equal(headers[old].acknowledged, 0);
}

static void expect_answer_after_apply(struct replicas *all, uint32_t leader)
{
    struct client_write w;

    ask_delete(all, leader, &w, prefix, KV_DELETE_STEP);
    await_proposal(all, leader);
    all->nodes[leader].is_storage_slow = true;
    replicas_run(all, T_US / 4);
    assert_int_equal(w.done, 0);
    all->nodes[leader].is_storage_slow = false;
    expect(all, &w, KV_OUTCOME_SUCCEEDED, BATCH);
}

static void test_a_cluster_with_release_0_4_applies_first(void **state)
{
    struct replicas *all = *state;

    all->nodes[2].entry_version = KV_COMMAND_VERSION_4;
    expect_answer_after_apply(all, start_with(all, BATCH));
}

static void test_a_full_storage_applies_first(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = start_with(all, BATCH);
    struct client_write w;

    for (uint32_t n = 0; n < 3; n++)
        all->nodes[n].refuses_values = true;
    replicas_delete(all, leader, &w, "absent");
    replicas_run(all, T_US);
    expect_answer_after_apply(all, replicas_leader(all));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        DURABLE(test_the_answer_precedes_the_apply_and_outlasts_a_power_cut),
        DURABLE(test_a_write_at_any_moment_leaves_the_count_exact),
        DURABLE(test_a_lease_that_ends_during_the_count_is_not_missed),
        ONE_DURABLE(test_steps_take_turns_with_other_writes_and_a_txn_keeps_its_limit),
        ONE_DURABLE(test_the_count_keeps_the_bounds_of_a_range),
        DURABLE(test_steps_that_another_leader_replaces_are_not_acknowledged),
        DURABLE(test_a_cluster_with_release_0_4_applies_first),
        DURABLE(test_a_full_storage_applies_first),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
