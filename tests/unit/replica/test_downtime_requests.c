/* No request overtakes the count of a downtime, and a read that meets no TTL does not wait for it. */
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
    bool is_done;
};

static void on_read(struct request *request)
{
    container_of(request, struct reader, barrier.head)->is_done = true;
}

/* A read wants the TTL clock once it has met a key with a TTL. */
static void ask_read(struct reader *reader, uint32_t n, bool wants_ttl_clock)
{
    *reader = (struct reader){.barrier = {.head = {.kind = REQUEST_BARRIER, .done = on_read},
                                          .wants_ttl_clock = wants_ttl_clock}};
    replica_ask(all->nodes[n].replica, &reader->barrier.head);
}

static void assert_passed(const struct reader *reader)
{
    assert_true(reader->is_done);
    assert_int_equal(reader->barrier.head.status, DKV_OK);
}

/* The keys are deleted, or the barrier tells the service to look for them. */
static void assert_finds_no_key(const struct reader *reader)
{
    const struct request_barrier *barrier = &reader->barrier;

    assert_passed(reader);
    assert_true(barrier->first_deadline_ms == UINT64_MAX ||
                barrier->first_deadline_ms < barrier->ttl_clock_ms ||
                (barrier->lacks_ttl_clock && !barrier->wants_ttl_clock));
}

/* No time passes. */
static void read_at_once(struct reader *reader, uint32_t n, bool wants_ttl_clock)
{
    ask_read(reader, n, wants_ttl_clock);
    replicas_settle(all);
    assert_passed(reader);
}

/* The write creates the key of OF_KEY, unless that exists. */
static void assert_first_requests_find_no_key(uint32_t running)
{
    struct reader readers[2 * REPLICAS_MAX];
    struct client_write w;

    for (uint32_t n = 0; n < running; n++) {
        if (all->nodes[n].replica == NULL)
            replicas_start(all, n);
        ask_read(&readers[n], n, false);
        ask_read(&readers[running + n], n, true);
    }
    replicas_create(all, 0, &w, "k1", "again");
    (void)replicas_leader(all);
    replicas_run(all, MS(SLACK_MS));
    for (uint32_t i = 0; i < 2 * running; i++)
        assert_finds_no_key(&readers[i]);
    assert_answer(&w, DKV_OK);
    assert_int_equal(kv_result_outcome(&w.write.result), KV_OUTCOME_CREATED);
}

static void test_no_waiting_request_finds_a_key_that_has_ended_in_a_stop(void **state)
{
    (void)put_key(begin(state));
    stop_for(HOUR_MS);
    assert_first_requests_find_no_key(all->count);
}

static void test_no_waiting_request_finds_a_key_that_has_ended_in_a_freeze(void **state)
{
    (void)put_key(begin(state));
    replicas_set_clock(all, all->now_us + MS(HOUR_MS));
    for (uint32_t n = 0; n < all->count; n++)
        (void)replica__now(all->nodes[n].replica);
    assert_first_requests_find_no_key(all->count);
}

static void test_requests_do_not_wait_for_a_member_that_is_down(void **state)
{
    struct reader reader;

    (void)put_key(begin(state));
    stop_for(HOUR_MS);
    read_at_once(&reader, start(2), true);
    assert_finds_no_key(&reader);
}

static void test_only_keys_with_a_ttl_wait_briefly_for_a_deciding_clock(void **state)
{
    struct reader plain, of_ttl;
    uint32_t leader;

    (void)put_key(begin(state));
    stop_for(HOUR_MS);
    errors_ms[0] = -HOUR_MS / 2;
    leader = start(2);
    ask_read(&of_ttl, leader, true);
    read_at_once(&plain, leader, false);
    assert_true(plain.barrier.lacks_ttl_clock && !of_ttl.is_done);
    replicas_run(all, MS(SLACK_MS));
    assert_finds_no_key(&of_ttl);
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
    struct reader reader;

    (void)put_key(begin(state));
    fill_logs(0);
    stop_for(HOUR_MS);
    read_at_once(&reader, start(1), true);
    assert_finds_no_key(&reader);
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
    assert_false(exists(all, leader, OF_KEY));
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
    struct reader reader;

    (void)put_key(leader);
    replicas_kill(all, leader);
    read_at_once(&reader, elect_with_slow_storage(), true);
    assert_true(reader.barrier.first_deadline_ms > reader.barrier.ttl_clock_ms);
}

static void test_the_heir_of_a_leader_whose_storage_hangs_ends_the_key(void **state)
{
    struct reader reader;
    uint32_t follower;

    (void)put_key(begin(state));
    stop_for(HOUR_MS);
    for (uint32_t n = 0; n < all->count; n++)
        replicas_start(all, n);
    replicas_run(all, MS(LATE_MS));
    follower = elect_with_slow_storage();
    read_at_once(&reader, follower, false);
    assert_finds_no_key(&reader);
    replicas_run(all, MS(DOWN_MS));
    assert_false(exists(all, follower, OF_KEY));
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
                assert_finds_no_key(&readers[n]);
            if (readers[n].is_done || readers[n].barrier.head.done == NULL)
                ask_read(&readers[n], n, false);
        }
        if (!replicas_step(all) || c.is_over)
            replicas_set_clock(all, all->now_us + MS(5));
    }
    replicas_settle(all);
    assert_true(c.is_over);
    assert_int_equal(c.request.head.status, DKV_OK);
    for (uint32_t n = 0; n < all->count; n++)
        assert_finds_no_key(&readers[n]);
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
    uint32_t follower = restore_with_slow_leader(leader, &c, &file);
    struct reader reader;

    read_at_once(&reader, follower, false);
    assert_true(reader.barrier.lacks_ttl_clock);
    stop_for(0);
    (void)start(all->count);
    assert_false(exists(all, follower, OF_KEY));
    buf_fini(&file);
}

/* The cluster has lost its majority long before the backup is saved. */
static void test_a_stale_backup_ages_from_when_its_state_was_current(void **state)
{
    uint32_t leader = begin(state);
    uint64_t end_us = put_key(leader);
    struct buf file = {0};
    struct client_backup c;

    replicas_cut(all, leader, true);
    replicas_run(all, MS(DOWN_MS));
    save(leader, &file);
    replicas_cut(all, leader, false);
    replicas_run(all, MS(SLACK_MS));
    leader = replicas_leader(all);
    assert_int_equal(restores_run(all, leader, &c, &file), DKV_OK);
    assert_ends(all, leader, OF_KEY, end_us, EXACT_MS);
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
        DURABLE(test_no_waiting_request_finds_a_key_that_has_ended_in_a_freeze),
        ONE_DURABLE(test_no_waiting_request_finds_a_key_that_has_ended_in_a_freeze),
        DURABLE(test_requests_do_not_wait_for_a_member_that_is_down),
        DURABLE(test_only_keys_with_a_ttl_wait_briefly_for_a_deciding_clock),
        ONE_DURABLE(test_reads_go_on_while_the_log_has_no_room_for_a_delete),
        DURABLE(test_a_full_log_spends_its_reserve_on_a_key_that_has_ended),
        DURABLE(test_reads_do_not_wait_after_a_failover),
        DURABLE(test_the_heir_of_a_leader_whose_storage_hangs_ends_the_key),
        DURABLE(test_no_read_finds_a_key_that_has_ended_in_a_backup),
        ONE_DURABLE(test_no_read_finds_a_key_that_has_ended_in_a_backup),
        DURABLE(test_the_next_leader_counts_the_age_of_a_backup),
        DURABLE(test_a_stale_backup_ages_from_when_its_state_was_current),
        ONE_DURABLE(test_the_time_until_a_leader_serves_counts_too),
        DURABLE(test_a_kept_lock_is_renewed_throughout_a_long_restore),
        ONE_DURABLE(test_a_kept_lock_is_renewed_throughout_a_long_restore),
        DURABLE(test_the_next_leader_honours_a_renewal_in_a_restore_that_fails),
        DURABLE(test_a_restore_brings_back_no_lock_that_has_ended_meanwhile),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
