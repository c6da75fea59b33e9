/* Requests wait for the deletion of keys that have expired in a downtime, and for nothing else. */
/* stages: full:gcc asan */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

#include "downtime_fixture.h"
#include "replica/space.h"
#include "restores.h"

struct reader {
    struct request_barrier barrier;
    uint32_t node;
    bool is_done;
    uint64_t leases; /* that its node had when it passed */
};

static void on_read(struct request *request)
{
    struct reader *reader = container_of(request, struct reader, barrier.head);

    reader->is_done = true;
    reader->leases = all->nodes[reader->node].replica->state.leases;
}

static void ask_read(struct reader *reader, uint32_t n)
{
    *reader =
        (struct reader){.barrier.head = {.kind = REQUEST_BARRIER, .done = on_read}, .node = n};
    replica_ask(all->nodes[n].replica, &reader->barrier.head);
}

static void assert_read(const struct reader *reader, uint64_t leases)
{
    assert_true(reader->is_done);
    assert_int_equal(reader->barrier.head.status, DKV_OK);
    assert_int_equal(reader->leases, leases);
}

/* No time passes. */
static void assert_reads_at_once(uint32_t n, uint64_t leases)
{
    struct reader reader;

    ask_read(&reader, n);
    replicas_settle(all);
    assert_read(&reader, leases);
}

/* The write creates the key of OF_KEY, unless that exists. */
static void assert_first_requests_find(uint32_t running, uint64_t leases)
{
    struct reader readers[REPLICAS_MAX];
    struct client_write w;

    for (uint32_t n = 0; n < running; n++) {
        replicas_start(all, n);
        ask_read(&readers[n], n);
    }
    replicas_create(all, 0, &w, "k1", "again");
    (void)replicas_leader(all);
    replicas_run(all, MS(LATE_MS));
    for (uint32_t n = 0; n < running; n++)
        assert_read(&readers[n], leases);
    assert_answer(&w, DKV_OK);
    assert_int_equal(kv_result_outcome(&w.write.result), KV_OUTCOME_CREATED);
}

static void test_no_waiting_request_finds_a_key_that_has_ended_in_a_stop(void **state)
{
    uint32_t leader = begin(state);

    (void)put_key(leader);
    put_keys(leader, OF_LOCK, 1, true);
    stop_for(HOUR_MS);
    assert_first_requests_find(all->count, 1);
}

static void test_requests_do_not_wait_for_a_member_that_is_down(void **state)
{
    (void)put_key(begin_with_version_8(state));
    stop_for(HOUR_MS);
    assert_first_requests_find(2, 0);
}

static void test_requests_wait_briefly_for_a_deciding_clock(void **state)
{
    struct reader reader;
    uint32_t leader;

    (void)put_key(begin_with_version_8(state));
    stop_for(HOUR_MS);
    errors_ms[0] = -2 * HOUR_MS;
    ask_read(&reader, start(2));
    replicas_run(all, MS(SLACK_MS));
    assert_read(&reader, 2);

    stop_for(0);
    errors_ms[0] = 0;
    (void)put_key(start(3));
    stop_for(HOUR_MS);
    errors_ms[0] = -2 * HOUR_MS;
    leader = start(2);
    ask_read(&reader, leader);
    replicas_run(all, MS(LATE_MS));
    replicas_start(all, 2);
    replicas_run(all, MS(LATE_MS));
    assert_read(&reader, 0);
}

/* A machine without a battery continues from the time of its shutdown. */
static void test_a_clock_that_shows_a_part_of_the_stop_is_outvoted_too(void **state)
{
    struct reader reader;

    (void)put_key(begin_with_version_8(state));
    stop_for(HOUR_MS);
    errors_ms[0] = DOWN_MS - HOUR_MS;
    ask_read(&reader, start(2));
    replicas_run(all, MS(LATE_MS));
    replicas_start(all, 2);
    replicas_run(all, MS(LATE_MS));
    assert_read(&reader, 0);
}

static void test_the_earlier_clock_decides_if_no_third_comes(void **state)
{
    struct reader reader;

    (void)put_key(begin_with_version_8(state));
    stop_for(HOUR_MS);
    errors_ms[0] = -HOUR_MS / 2;
    ask_read(&reader, start(2));
    replicas_run(all, MS(SLACK_MS));
    assert_read(&reader, 0);
}

/* The key that ends is the first in the table, which one round does not reach. */
static void test_requests_wait_for_the_ended_of_many_keys_and_the_others_age_too(void **state)
{
    enum { OTHERS = 9 * KV_EXPIRE_MAX };
    uint32_t leader = begin(state);
    uint64_t end_us;

    (void)put_key(leader);
    replicas_run(all, MS(DOWN_MS));
    for (uint64_t lease = FURTHER; lease < FURTHER + OTHERS; lease += PER_TXN)
        put_keys(leader, lease, PER_TXN, false);
    end_us = all->now_us + MS(TTL_MS);
    stop_for(TTL_MS - DOWN_MS / 2);
    assert_first_requests_find(all->count, OTHERS);
    assert_ends(all, replicas_leader(all), FURTHER, end_us, SLACK_MS);
}

static void fill_logs(uint32_t leader)
{
    static char value[20001];
    struct client_write w = {0};

    memset(value, 'x', sizeof(value) - 1);
    for (uint32_t n = 0; n < all->count; n++) {
        fs_mem_set_capacity(all->nodes[n].fs, 1);
        all->nodes[n].is_sync_failing = true;
    }
    for (int i = 0; w.write.head.status != DKV_ENOSPC; i++) {
        assert_true(i < 400);
        replicas_write(all, leader, &w, "large", value);
        replicas_settle(all);
    }
}

static void test_reads_go_on_while_the_log_has_no_room_for_a_delete(void **state)
{
    (void)put_key(begin(state));
    fill_logs(0);
    stop_for(HOUR_MS);
    assert_reads_at_once(start(1), 1);
    assert_true(replica__lacks_reserve(all->nodes[0].replica));
    fs_mem_set_capacity(all->nodes[0].fs, UINT64_MAX);
    assert_ends(all, 0, OF_KEY, all->now_us, SLACK_MS);
}

/* The outage is a partition, because a start would use up the reserve. */
static void test_a_full_log_spends_its_reserve_on_a_key_that_has_ended(void **state)
{
    uint32_t leader = begin(state);
    uint64_t end_us;

    (void)put_key(leader);
    replicas_run(all, MS(DOWN_MS));
    put_keys(leader, FURTHER, 1, false);
    end_us = all->now_us + MS(TTL_MS);
    fill_logs(leader);
    for (uint32_t n = 0; n < all->count; n++)
        replicas_cut(all, n, true);
    replicas_run(all, MS(TTL_MS - DOWN_MS + SLACK_MS));
    for (uint32_t n = 0; n < all->count; n++)
        replicas_cut(all, n, false);
    leader = replicas_leader(all);
    replicas_run(all, MS(LATE_MS));
    assert_true(replica__lacks_space(all->nodes[leader].replica));
    assert_false(replica__lacks_reserve(all->nodes[leader].replica));
    assert_reads_at_once(leader, 1);
    for (uint32_t n = 0; n < all->count; n++)
        fs_mem_set_capacity(all->nodes[n].fs, UINT64_MAX);
    assert_ends(all, leader, FURTHER, end_us, SLACK_MS);
}

/* Gives a follower of a leader that has committed its first entry, and cannot apply it. */
static uint32_t elect_with_slow_storage(void)
{
    uint32_t leader;

    for (uint32_t n = 0; n < all->count; n++)
        all->nodes[n].is_storage_slow = true;
    leader = replicas_leader(all);
    for (uint32_t n = 0; n < all->count; n++)
        all->nodes[n].is_storage_slow = n == leader;
    return all->nodes[(leader + 1) % 3].replica != NULL ? (leader + 1) % 3 : (leader + 2) % 3;
}

static void test_reads_do_not_wait_after_a_failover(void **state)
{
    uint32_t leader = begin(state);

    (void)put_key(leader);
    replicas_kill(all, leader);
    assert_reads_at_once(elect_with_slow_storage(), 1);
}

static void test_reads_do_not_wait_where_no_key_has_a_ttl(void **state)
{
    uint32_t leader = begin(state);

    grant(all, leader, GRANTED, TTL_MS);
    stop_for(HOUR_MS);
    for (uint32_t n = 0; n < all->count; n++)
        replicas_start(all, n);
    replicas_run(all, MS(LATE_MS));
    assert_reads_at_once(elect_with_slow_storage(), 1);
}

static void test_the_heir_of_a_leader_whose_storage_hangs_ends_the_key(void **state)
{
    struct reader reader;
    uint32_t follower;

    (void)put_key(begin(state));
    stop_for(HOUR_MS);
    for (uint32_t n = 0; n < all->count; n++)
        replicas_start(all, n);
    follower = elect_with_slow_storage();
    ask_read(&reader, follower);
    replicas_run(all, MS(DOWN_MS));
    assert_true(reader.is_done && (reader.barrier.head.status != DKV_OK || reader.leases == 0));
    assert_reads_at_once(follower, 0);
}

static void save(uint32_t n, struct buf *file)
{
    struct client_backup c = {0};

    while (!c.request.is_last)
        assert_int_equal(restores_read_piece(all, n, &c, file), DKV_OK);
}

/* The cluster then has no lease, and the file is an hour old. */
static uint32_t save_key(void **state, struct buf *file)
{
    uint32_t leader = begin(state);

    (void)put_key(leader);
    save(leader, file);
    stop_for(HOUR_MS);
    return start(all->count);
}

static void test_no_read_finds_a_key_that_has_ended_in_a_backup(void **state)
{
    struct reader readers[REPLICAS_MAX] = {0};
    struct buf file = {0};
    uint32_t leader = save_key(state, &file);
    struct client_backup c;

    restores_begin(all, leader, &c, &file, BACKUP_TOKENS_DEFAULT);
    for (uint64_t end_us = all->now_us + MS(SLACK_MS); all->now_us < end_us;) {
        for (uint32_t n = 0; n < all->count; n++) {
            if (readers[n].is_done)
                assert_read(&readers[n], 0);
            if (readers[n].is_done || readers[n].barrier.head.done == NULL)
                ask_read(&readers[n], n);
        }
        if (!replicas_step(all) || c.is_over)
            replicas_set_clock(all, all->now_us + MS(5));
    }
    replicas_settle(all);
    assert_true(c.is_over);
    assert_int_equal(c.request.head.status, DKV_OK);
    for (uint32_t n = 0; n < all->count; n++)
        assert_read(&readers[n], 0);
    buf_fini(&file);
}

/* The read is confirmed before the restore, and the leader's snapshot overtakes its index. */
static void test_a_read_is_asked_again_if_its_node_has_passed_a_restore(void **state)
{
    struct buf file = {0};
    uint32_t leader = save_key(state, &file), follower = (leader + 1) % 3;
    struct client_backup c;
    struct client_write w;
    struct reader reader;
    raft_index index;

    all->nodes[follower].replica->config.limits.request_timeout_us = MS(TTL_MS);
    all->nodes[follower].is_storage_slow = true;
    for (int i = 0; i < 2; i++) {
        replicas_write(all, leader, &w, "plain", "value");
        replicas_settle(all);
    }
    ask_read(&reader, follower);
    replicas_settle(all);
    index = reader.barrier.index;
    replicas_cut(all, follower, true);
    replicas_fill(all, leader, "fill", 6 * LOG_SIZE);
    assert_int_equal(restores_run(all, leader, &c, &file), DKV_OK);
    replicas_cut(all, follower, false);
    replicas_run(all, MS(SLACK_MS));
    assert_false(reader.is_done);
    all->nodes[follower].is_storage_slow = false;
    replicas_run(all, MS(SLACK_MS));
    assert_read(&reader, 0);
    assert_true(reader.barrier.revision > all->nodes[leader].replica->state.base);
    assert_true(reader.barrier.index > index);
    buf_fini(&file);
}

/* Gives a follower that has loaded the file. */
static uint32_t restore_with_slow_leader(uint32_t leader, struct client_backup *c,
                                         const struct buf *file)
{
    uint32_t follower = (leader + 1) % 3;

    restores_begin(all, follower, c, file, BACKUP_TOKENS_DEFAULT);
    while (all->nodes[leader].replica->state.index == commit_of(all, leader)) {
        if (!replicas_step(all))
            replicas_set_clock(all, all->now_us + MS(5));
    }
    all->nodes[leader].is_storage_slow = true;
    replicas_run(all, MS(LATE_MS));
    assert_true(all->nodes[follower].replica->state.base > all->nodes[leader].replica->state.base);
    return follower;
}

static void test_the_next_leader_counts_the_age_of_a_backup(void **state)
{
    struct buf file = {0};
    uint32_t leader = save_key(state, &file);
    struct client_backup c;
    struct reader reader;

    ask_read(&reader, restore_with_slow_leader(leader, &c, &file));
    replicas_kill(all, leader);
    replicas_run(all, MS(SLACK_MS));
    assert_read(&reader, 0);
    buf_fini(&file);
}

static void test_reads_do_not_wait_for_the_leader_to_load_a_backup_without_ttls(void **state)
{
    uint32_t leader = begin(state);
    struct buf file = {0};
    struct client_backup c;

    grant(all, leader, GRANTED, TTL_MS);
    save(leader, &file);
    replicas_run(all, MS(DOWN_MS));
    assert_reads_at_once(restore_with_slow_leader(leader, &c, &file), 1);
    all->nodes[leader].is_storage_slow = false;
    assert_int_equal(restores_await(all, &c), DKV_OK);
    buf_fini(&file);
}

static void test_reads_wait_only_so_long_for_a_leader_that_cannot_load_a_backup(void **state)
{
    struct buf file = {0};
    struct client_backup c;
    uint32_t leader = save_key(state, &file);
    uint32_t follower = restore_with_slow_leader(leader, &c, &file);
    struct reader reader;

    ask_read(&reader, follower);
    replicas_run(all, MS(LATE_MS));
    assert_false(reader.is_done);
    replicas_run(all, MS(2 * DOWN_MS));
    assert_reads_at_once(follower, 1);
    all->nodes[leader].is_storage_slow = false;
    replicas_run(all, MS(SLACK_MS));
    assert_reads_at_once(follower, 0);
    buf_fini(&file);
}

/* Its first entry takes a third of the TTL to be applied. */
static void test_the_time_until_a_leader_serves_counts_too(void **state)
{
    uint64_t end_us = put_key(begin(state));

    stop_for(DOWN_MS);
    replicas_start(all, 0);
    all->nodes[0].is_storage_slow = true;
    replicas_run(all, MS(TTL_MS / 3));
    all->nodes[0].is_storage_slow = false;
    assert_ends(all, 0, OF_KEY, end_us, SLACK_MS);
}

/* --- the lock that a restore runs under --- */

static void copy_record(uint32_t n, const void *key, size_t len, struct buf *to)
{
    const struct fake_pair *pair = fake_store_find(all->nodes[n].store, key, len);

    assert_non_null(pair);
    buf_add(to, pair->value, pair->value_len);
}

/* The file is an hour old, its clock is behind, and the lock has a fifth of its TTL left. */
static uint32_t begin_restore_under_lock(void **state, struct client_backup *c, struct buf *file)
{
    uint32_t leader = save_key(state, file), n = (leader + 1) % all->count;
    uint8_t lease_key[1 + KV_LEASE_KEY_BYTES] = {KV_SPACE_OWN};

    grant(all, leader, GRANTED, 2 * HOUR_MS);
    replicas_run(all, MS(DOWN_MS));
    put_keys(leader, OF_LOCK, 1, true);
    replicas_run(all, MS(TTL_MS * 4 / 5));
    restores_begin(all, n, c, file, BACKUP_TOKENS_KEEP);
    c->request.keeps_locks = true;
    (void)kv_lease_key(lease_key + 1, OF_LOCK);
    buf_add_text(&c->request.lock.key, "k2");
    copy_record(n, "kk2", 3, &c->request.lock.record);
    copy_record(n, lease_key, sizeof(lease_key), &c->request.lock.lease_record);
    return leader;
}

/* Returns until when the holder may rely on the lock. */
static uint64_t renew_lock_for(uint64_t ms)
{
    uint64_t asked_us = 0;

    for (uint32_t i = 0; i < ms / (TTL_MS / 4); i++) {
        struct client_renewal renewal;

        replicas_run(all, MS(TTL_MS / 4));
        asked_us = all->now_us;
        ask_renewal(all, i % all->count, &renewal, OF_LOCK);
        replicas_run(all, MS(2 * LATE_MS));
        assert_int_equal(status_of(&renewal), DKV_OK);
        assert_int_equal(renew(all, i % all->count, GRANTED), REQUEST_ERESTORING);
    }
    return asked_us + MS(TTL_MS);
}

static void test_a_kept_lock_is_renewed_throughout_a_long_restore(void **state)
{
    struct buf file = {0};
    struct client_backup c;
    uint32_t leader = begin_restore_under_lock(state, &c, &file);
    uint64_t end_us;

    all->nodes[leader].is_snapshot_slow = true;
    (void)renew_lock_for(TTL_MS);
    for (uint32_t n = 0; n < all->count; n++)
        all->nodes[n].is_storage_slow = true;
    all->nodes[leader].is_snapshot_slow = false;
    end_us = renew_lock_for(TTL_MS);
    assert_false(c.is_over);
    for (uint32_t n = 0; n < all->count; n++)
        all->nodes[n].is_storage_slow = false;
    assert_int_equal(restores_await(all, &c), DKV_OK);
    replicas_run(all, MS(SLACK_MS));
    assert_equal_states(all);
    assert_false(exists(all, leader, OF_KEY) || exists(all, leader, GRANTED));
    assert_ends(all, leader, OF_LOCK, end_us, SLACK_MS);
    kv_kept_lock_fini(&c.request.lock);
    buf_fini(&file);
}

static void test_the_next_leader_honours_a_renewal_in_a_restore_that_fails(void **state)
{
    struct buf file = {0};
    struct client_backup c;
    uint32_t leader = begin_restore_under_lock(state, &c, &file);
    struct client_renewal renewal;
    uint64_t end_us;

    all->nodes[leader].is_snapshot_slow = true;
    end_us = renew_lock_for(TTL_MS);
    replicas_cut(all, leader, true);
    ask_renewal(all, leader, &renewal, OF_LOCK);
    assert_int_equal(restores_await(all, &c), BACKUP_EREFUSED);
    assert_ends(all, (leader + 1) % 3, OF_LOCK, end_us, TTL_MS / 2);
    assert_int_not_equal(status_of(&renewal), DKV_OK);
    all->nodes[leader].is_snapshot_slow = false;
    replicas_settle(all);
    kv_kept_lock_fini(&c.request.lock);
    buf_fini(&file);
}

static void test_a_restore_brings_back_no_lock_that_has_ended_meanwhile(void **state)
{
    struct buf file = {0};
    struct client_backup c;
    uint32_t leader = begin_restore_under_lock(state, &c, &file);

    c.request.keeps_locks = false;
    all->drops[FRAME_RESTORE_ORDER] = true;
    assert_int_equal(run_op(all, leader, revoke_of(OF_LOCK)), DKV_OK);
    put_keys(leader, OF_LOCK, 1, true);
    all->drops[FRAME_RESTORE_ORDER] = false;
    assert_int_equal(restores_await(all, &c), DKV_ENOENT);
    assert_non_null(strstr(c.request.why, "has ended meanwhile"));
    kv_kept_lock_fini(&c.request.lock);
    buf_fini(&file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(test_no_waiting_request_finds_a_key_that_has_ended_in_a_stop),
        ONE_BOTH(test_no_waiting_request_finds_a_key_that_has_ended_in_a_stop),
        DURABLE(test_requests_do_not_wait_for_a_member_that_is_down),
        DURABLE(test_requests_wait_briefly_for_a_deciding_clock),
        DURABLE(test_a_clock_that_shows_a_part_of_the_stop_is_outvoted_too),
        DURABLE(test_the_earlier_clock_decides_if_no_third_comes),
        DURABLE(test_requests_wait_for_the_ended_of_many_keys_and_the_others_age_too),
        ONE_DURABLE(test_reads_go_on_while_the_log_has_no_room_for_a_delete),
        DURABLE(test_a_full_log_spends_its_reserve_on_a_key_that_has_ended),
        DURABLE(test_reads_do_not_wait_after_a_failover),
        DURABLE(test_reads_do_not_wait_where_no_key_has_a_ttl),
        DURABLE(test_the_heir_of_a_leader_whose_storage_hangs_ends_the_key),
        DURABLE(test_no_read_finds_a_key_that_has_ended_in_a_backup),
        ONE_DURABLE(test_no_read_finds_a_key_that_has_ended_in_a_backup),
        DURABLE(test_a_read_is_asked_again_if_its_node_has_passed_a_restore),
        DURABLE(test_the_next_leader_counts_the_age_of_a_backup),
        DURABLE(test_reads_do_not_wait_for_the_leader_to_load_a_backup_without_ttls),
        DURABLE(test_reads_wait_only_so_long_for_a_leader_that_cannot_load_a_backup),
        ONE_DURABLE(test_the_time_until_a_leader_serves_counts_too),
        DURABLE(test_a_kept_lock_is_renewed_throughout_a_long_restore),
        ONE_DURABLE(test_a_kept_lock_is_renewed_throughout_a_long_restore),
        DURABLE(test_the_next_leader_honours_a_renewal_in_a_restore_that_fails),
        DURABLE(test_a_restore_brings_back_no_lock_that_has_ended_meanwhile),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
