/* The archive's writer, and extractions of what it has written. */
/* It simulates hours, which take over a minute under a sanitizer. */
/* stages: gcc full:asan */
#include <stdlib.h>

#include "archive_world.h"
#include "kv/txn.h"
#include "replica/archive/stop.h"

static void assert_revisions(uint64_t last, unsigned count, uint64_t keys)
{
    for (unsigned i = 0; i < count; i++)
        assert_int_equal(keys_at(ARCHIVE_AT_REVISION, last - i), keys - i);
}

static void test_a_write_is_archived_after_the_interval(void **state)
{
    unsigned lists;

    (void)state;
    new_cluster();
    lists = bucket.calls[BUCKET_LIST];
    (void)write_keys(2);
    replicas_run(all, INTERVAL_US / 2);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 0);
    for (uint32_t n = 0; n < NODES; n++)
        assert_in_range(replicas_view(all, n).archive.lag_us, INTERVAL_US / 4, INTERVAL_US);
    replicas_run(all, INTERVAL_US / 2 + T_US / 4);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 2);
    for (uint32_t n = 0; n < NODES; n++)
        assert_int_equal(replicas_view(all, n).archive.lag_us, 0);
    /* The upload has looked for newer claims. */
    assert_int_equal(bucket.calls[BUCKET_LIST], lists + 1);
}

static void test_each_revision_and_time_can_be_extracted(void **state)
{
    uint64_t times[6], last = 0;

    (void)state;
    settings.base_interval_us = 3 * SECOND_US;
    new_cluster();
    for (unsigned i = 0; i < 6; i++) {
        times[i] = wall_us() - 1000;
        last = write_keys(5);
        replicas_run(all, SECOND_US + T_US);
    }
    (void)write_and_flush(0);
    assert_revisions(last, 30, 30);
    for (uint64_t i = 0; i < 6; i++)
        assert_int_equal(keys_at(ARCHIVE_AT_TIME, times[i]), 5 * i);
    assert_int_equal(keys_at(ARCHIVE_AT_TIME, wall_us()), 30);
    assert_int_equal(refused_at(ARCHIVE_AT_REVISION, last + 1, "ends before"), last);
    (void)refused_at(ARCHIVE_AT_TIME, 1, "does not reach back");
}

static void test_the_next_leader_has_the_backlog_of_an_outage(void **state)
{
    struct request_flush request;
    uint64_t last;

    (void)state;
    new_cluster();
    set_bucket_status(DKV_EPERM);
    last = write_keys(40);
    assert_int_equal(flush((replicas_leader(all) + 1) % NODES, &request), DKV_EUNAVAIL);
    assert_contains(request.why, "the bucket refuses");
    change_leader();
    assert_true(leader_view().lag_us > TIMEOUT_US);
    set_bucket_status(DKV_OK);
    (void)write_and_flush(1);
    assert_revisions(last, 40, 40);
    assert_int_equal(leader_view().gaps, 0);
    assert_string_equal(leader_view().error, "");
}

static void test_too_much_backlog_leaves_a_gap_and_a_new_base(void **state)
{
    uint64_t lost, lost_us;

    (void)state;
    settings.backlog_bytes_max = 4 * LOG_SIZE;
    new_cluster();
    set_bucket_status(DKV_EUNAVAIL);
    lost = write_keys(30);
    lost_us = wall_us();
    (void)write_keys(30);
    replicas_run(all, 5 * SECOND_US);
    assert_int_equal(leader_view().gaps, 1);
    set_bucket_status(DKV_OK);
    (void)write_and_flush(1);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 61);
    (void)refused_at(ARCHIVE_AT_REVISION, lost, "gap");
    (void)refused_at(ARCHIVE_AT_TIME, lost_us, "gap");
}

static void test_a_slow_base_after_a_gap_leaves_no_further_gap(void **state)
{
    struct host *leader;

    (void)state;
    settings.backlog_bytes_max = 4 * LOG_SIZE;
    new_cluster();
    all->catch_up_size = 1 << 24;
    restart_all();
    (void)write_and_flush(1);
    leader = &all->nodes[replicas_leader(all)];
    set_bucket_status(DKV_EUNAVAIL);
    for (int i = 0; i < 10 && leader_view().gaps == 0; i++) {
        (void)write_keys(30);
        replicas_run(all, 2 * SECOND_US);
    }
    leader->is_snapshot_slow = true;
    set_bucket_status(DKV_OK);
    replicas_run(all, 20 * SECOND_US);
    assert_non_null(leader->lasting);
    (void)write_keys(60);
    replicas_run(all, 2 * SECOND_US);
    leader->is_snapshot_slow = false;
    (void)write_and_flush(1);
    assert_int_equal(leader_view().gaps, 1);
}

static void test_a_restore_ends_the_chain(void **state)
{
    struct buf file = restores_make_file("restored", 7, 10, NULL);
    struct client_backup restore;
    uint64_t before, before_us;

    (void)state;
    new_cluster();
    before = write_keys(3);
    before_us = wall_us() - 1000;
    assert_int_equal(restores_run(all, 0, &restore, &file), DKV_OK);
    replicas_run(all, T_US);
    assert_int_equal(keys_at(ARCHIVE_AT_REVISION, restore.request.revision), 7);
    assert_revisions(write_and_flush(2), 2, 9);
    assert_revisions(before, 3, 3);
    assert_int_equal(keys_at(ARCHIVE_AT_TIME, before_us), 3);
    assert_int_equal(refused_at(ARCHIVE_AT_REVISION, before + 2, "restore"), before);
    assert_int_equal(leader_view().gaps, 0);
    buf_fini(&file);
}

static void swap(struct buf *a, struct buf *b)
{
    struct buf kept = *a;

    *a = *b;
    *b = kept;
}

static void test_a_bad_object_is_named_with_the_last_good_revision(void **state)
{
    char name[ARCHIVE_NAME_MAX];
    uint64_t good;

    (void)state;
    new_cluster();
    good = write_and_flush(1);
    (void)write_and_flush(2);
    (void)write_and_flush(3);
    for (size_t i = 0; i < bucket.count; i++) {
        struct bucket_object *o = &bucket.objects[i],
                             *next = &bucket.objects[(i + 1) % bucket.count];

        if (strstr(o->name, ARCHIVE_CLAIMS) != NULL)
            continue;
        o->bytes.data[o->bytes.len / 2] ^= 1;
        (void)refused_at(ARCHIVE_LATEST, 0, o->name);
        o->bytes.data[o->bytes.len / 2] ^= 1;
        o->bytes.len--;
        (void)refused_at(ARCHIVE_AT_TIME, wall_us(), o->name);
        o->bytes.len++;
        swap(&o->bytes, &next->bytes);
        (void)refused_at(ARCHIVE_LATEST, 0, "renamed");
        swap(&o->bytes, &next->bytes);
    }
    (void)snprintf(name, sizeof(name), "%.70s", bucket_mem_find(&bucket, "/log/", 1)->name);
    remove_object(name);
    assert_int_equal(refused_at(ARCHIVE_LATEST, 0, name), good);
    change_leader();
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 6);
    remove_object(bucket_mem_find(&bucket, "/0000000000000000", 1)->name);
    assert_int_equal(refused_at(ARCHIVE_LATEST, 0, "/0000000000000000: it is missing"), good);
}

static void test_an_overlap_is_skipped_and_a_clone_is_exposed(void **state)
{
    struct archive_bucket access = {.store = &bucket.store};
    const struct bucket_object *segment;
    struct archive_name name;
    struct dkv_error err;
    struct buf copy = {0};

    (void)state;
    new_cluster();
    (void)write_and_flush(3);
    segment = bucket_mem_find(&bucket, "/log/", 0);
    assert_true(archive_name_parse(segment->name, &name));
    buf_add(&copy, segment->bytes.data, segment->bytes.len - sizeof(uint64_t));
    name.nonce++;
    assert_int_equal(archive_put(&access, &name, &copy, &err), DKV_OK);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 3);
    for (size_t i = 0; i < 2; i++) {
        struct buf *damaged = &bucket_mem_find(&bucket, "/log/", i)->bytes;

        damaged->len--;
        assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 3);
        assert_int_equal(keys_at(ARCHIVE_AT_TIME, wall_us()), 3);
        damaged->len++;
    }
    name.nonce++;
    copy.data[copy.len - 1] ^= 1;
    assert_int_equal(archive_put(&access, &name, &copy, &err), DKV_OK);
    (void)refused_at(ARCHIVE_LATEST, 0, "cloned");
    buf_fini(&copy);
}

static void test_a_diverged_leader_is_followed_by_a_new_base(void **state)
{
    struct host *leader;

    (void)state;
    settings.interval_us = 0;
    new_cluster();
    replicas_skip_checks(all, CHECK_CONTENT);
    leader = &all->nodes[replicas_leader(all)];
    all->drops[FRAME_DIGEST] = true;
    leader->will_diverge = leader->may_be_damaged = true;
    (void)write_and_flush(1);
    (void)refused_at(ARCHIVE_LATEST, 0, "diverged");
    all->drops[FRAME_DIGEST] = false;
    replicas_run_and_renew(all, 15 * SECOND_US);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 1);
}

static void test_a_flush_notices_an_emptied_bucket(void **state)
{
    struct request_flush request;

    (void)state;
    new_cluster();
    (void)write_and_flush(2);
    bucket_mem_clear(&bucket);
    (void)write_keys(1);
    assert_int_equal(flush(0, &request), DKV_EUNAVAIL);
    assert_contains(request.why, "is empty now");
    assert_int_equal(bucket_mem_count(&bucket, ""), 0);
    assert_int_equal(take_over(0), DKV_OK);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 3);
}

static void write_for(unsigned seconds)
{
    for (unsigned i = 0; i < seconds; i++) {
        (void)write_keys(1);
        replicas_run(all, SECOND_US);
    }
}

static void test_retention_keeps_its_period_and_other_timelines(void **state)
{
    char other[ARCHIVE_ID_TEXT_SIZE];
    uint64_t first;

    (void)state;
    settings.base_interval_us = 2 * SECOND_US;
    settings.retain_us = 3 * SECOND_US;
    new_cluster();
    first_timeline(other);
    settings.restore = ARCHIVE_RESTORE_REQUIRED;
    new_cluster();
    bucket.status[BUCKET_REMOVE] = DKV_EPERM;
    first = write_keys(1);
    write_for(7);
    assert_true(bucket.calls[BUCKET_REMOVE] > 0);
    assert_string_equal(leader_view().error, "");
    assert_int_equal(keys_at(ARCHIVE_AT_REVISION, first), 1);
    bucket.status[BUCKET_REMOVE] = DKV_OK;
    for (int i = 0; i < 4; i++) {
        write_for(1);
        assert_true(keys_at(ARCHIVE_AT_TIME, wall_us() - settings.retain_us) > 1);
    }
    (void)refused_at(ARCHIVE_AT_REVISION, first, "");
    /* These are its two claims, and the part and the `done` of its base. */
    assert_int_equal(bucket_mem_count(&bucket, other), 4);
    assert_in_range(bucket_mem_count(&bucket, "/done"), 3, 5);
}

#define YEAR_US (INT64_C(365) * 86400 * 1000000)

static void test_retention_outlasts_a_wrong_clock(void **state)
{
    static const int years[] = {1, 0, -1, 0, 1, 2, 3, 4, -20, 5};
    struct bucket_object oldest;
    uint64_t first;

    (void)state;
    settings.base_interval_us = 10 * SECOND_US;
    settings.retain_us = 60 * SECOND_US;
    new_cluster();
    oldest = *bucket_mem_find(&bucket, "/done", 0);
    clock_may_jump = true;
    restart_all();
    first = write_and_flush(1);
    for (size_t i = 0; i < sizeof(years) / sizeof(years[0]); i++) {
        clock_error_us = years[i] * YEAR_US;
        if (i % 3 == 1)
            change_leader();
        else if (i % 3 == 2)
            restart_all();
        write_for(2);
    }
    assert_true(bucket_mem_count(&bucket, "/done") > 10);
    assert_string_equal(bucket_mem_find(&bucket, "/done", 0)->name, oldest.name);
    assert_int_equal(keys_at(ARCHIVE_AT_REVISION, first), 1);

    /* The bases from the future expire too, and no node runs for as long as the retention. */
    clock_error_us = 0;
    for (int i = 0; i < 6; i++) {
        restart_all();
        write_for(15);
    }
    (void)refused_at(ARCHIVE_AT_REVISION, first, "");
    assert_in_range(bucket_mem_count(&bucket, "/done"), 6, 10);
}

static void test_nothing_is_deleted_before_a_base_was_read_back(void **state)
{
    (void)state;
    settings.base_interval_us = settings.retain_us = SECOND_US;
    new_cluster();
    bucket.status[BUCKET_GET] = DKV_EPERM;
    write_for(4);
    assert_int_equal(bucket.calls[BUCKET_REMOVE], 0);
    assert_int_equal(leader_view().answer, ARCHIVE_UNAVAILABLE);
    assert_int_equal(leader_view().gaps, 0);
    write_for(1);
    assert_true(keys_at(ARCHIVE_LATEST, 0) >= 3);
    bucket.status[BUCKET_GET] = DKV_OK;
    write_for(10);
    assert_true(bucket.calls[BUCKET_REMOVE] > 0);
}

static void test_a_stopping_leader_flushes(void **state)
{
    struct replica *leader;

    (void)state;
    new_cluster();
    (void)write_keys(2);
    leader = all->nodes[replicas_leader(all)].replica;
    (void)replica_resign(leader);
    assert_true(replica_is_flushing(leader));
    replicas_settle(all);
    assert_false(replica_is_flushing(leader));
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 2);
}

static void test_a_leader_without_a_quorum_uploads_the_rest(void **state)
{
    uint32_t leader;

    (void)state;
    new_cluster();
    (void)write_keys(2);
    leader = replicas_leader(all);
    for (uint32_t i = 1; i < NODES; i++)
        replicas_kill(all, (leader + i) % NODES);
    replicas_run(all, INTERVAL_US + T_US);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 2);
}

enum { DISK_BYTES = 3 << 20 };

static uint64_t free_disk_bytes(void *host)
{
    return DISK_BYTES - fs_mem_used(((const struct host *)host)->fs);
}

static void test_the_backlog_does_not_fill_the_disk(void **state)
{
    (void)state;
    new_cluster();
    set_bucket_status(DKV_EUNAVAIL);
    all->ops.free_disk_bytes = free_disk_bytes;
    for (uint32_t n = 0; n < NODES; n++)
        fs_mem_set_capacity(all->nodes[n].fs, DISK_BYTES);
    (void)write_keys(700);
    set_bucket_status(DKV_OK);
    (void)write_and_flush(1);
    assert_int_equal(leader_view().gaps, 1);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 701);
}

static void take_only_the_claim(struct bucket_mem *full, enum bucket_call call)
{
    (void)call;
    full->status[BUCKET_PUT] = full->count > 0 ? DKV_ENOSPC : DKV_OK;
}

static void test_a_waiting_base_makes_room_for_a_full_storage(void **state)
{
    uint32_t leader;

    (void)state;
    new_nodes();
    bucket.before_call = take_only_the_claim;
    leader = replicas_leader(all);
    replicas_run(all, SECOND_US);
    assert_int_equal(restores_count_files(all, leader, "restore", "archive"), 1);
    for (uint32_t n = 0; n < NODES; n++)
        all->nodes[n].refuses_values = true;
    (void)write_keys(1);
    for (unsigned i = 0; restores_count_files(all, leader, "restore", "archive") > 0; i++) {
        assert_true(i < 100);
        replicas_run(all, SECOND_US / 10);
    }

    /* A storage at its own size limit still gets a base. */
    bucket.before_call = NULL;
    bucket.status[BUCKET_PUT] = DKV_OK;
    replicas_run(all, 10 * SECOND_US);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 1);
}

static void test_the_planner_passes_a_base_that_is_damaged(void **state)
{
    size_t bases;
    uint64_t last;

    (void)state;
    settings.base_interval_us = 2 * SECOND_US;
    new_cluster();
    (void)write_and_flush(20);
    replicas_run(all, 3 * SECOND_US);
    last = write_and_flush(1);
    bases = bucket_mem_count(&bucket, "/base/");
    assert_true(bases > 3);
    /* The first two objects are the oldest base. */
    for (size_t i = bases; i > 2; i--) {
        struct bucket_object *object = bucket_mem_find(&bucket, "/base/", i - 1);

        flip_bit(object);
        assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 21);
        assert_int_equal(keys_at(ARCHIVE_AT_REVISION, last), 21);
        assert_int_equal(keys_at(ARCHIVE_AT_TIME, wall_us()), 21);
        flip_bit(object);
        if (strstr(object->name, "/done") == NULL)
            remove_object(object->name);
        assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 21);
    }
}

/* No node restarts, so each remembers what it has read. */
static void depose_leader(void)
{
    uint32_t old = replicas_leader(all);

    replicas_cut(all, old, true);
    replicas_run(all, 5 * T_US);
    replicas_cut(all, old, false);
    replicas_run(all, 2 * SECOND_US);
}

static void test_each_new_leader_reads_all_of_a_long_chain(void **state)
{
    (void)state;
    settings.object_bytes = 0;
    new_cluster();
    for (unsigned i = 0; i < 20; i++)
        (void)write_and_flush(1);
    for (unsigned i = 0; i < 2 * NODES; i++)
        depose_leader();
    flip_bit(bucket_mem_find(&bucket, "/log/", 5));
    depose_leader();
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 20);
}

/* A whole day takes over ten minutes under a sanitizer. */
#ifdef DKV_SANITIZED
#define FULL_HOURS 3
#else
#define FULL_HOURS 23
#endif

/* The rest of the 400 is for the daily base, and for the verdicts of the followers. */
static void test_an_idle_cluster_with_a_lease_makes_under_400_requests_a_day(void **state)
{
    struct kv_txn_op grant = {.kind = KV_TXN_GRANT, .lease = 1, .ttl_ms = 100000000};
    struct request_write write = {.head = {.kind = REQUEST_WRITE, .done = on_answered}};
    struct request_flush request;
    uint64_t requests, hours = getenv("TEST_FULL") != NULL ? FULL_HOURS : 2;
    size_t segments;

    (void)state;
    settings.object_bytes = 0;
    new_cluster();
    assert_int_equal(kv_txn_encode(&(struct kv_txn){.block = {.then_ops = &grant, .then_count = 1}},
                                   &write.command),
                     DKV_OK);
    replica_ask(all->nodes[replicas_leader(all)].replica, &write.head);
    /* A shorter chain is read again each hour, but only for the first hours after a base. */
    for (unsigned i = 0; i < 8; i++)
        (void)write_and_flush(1);
    /* The leader reads those writes back now. */
    assert_int_equal(flush(replicas_leader(all), &request), DKV_OK);
    requests = leader_view().requests;
    segments = bucket_mem_count(&bucket, "/log/");
    for (uint64_t end_us = all->now_us + hours * 3670 * SECOND_US; all->now_us < end_us;) {
        replicas_set_clock(all, all->now_us + T_US / 2);
        replicas_settle(all);
    }
    segments = bucket_mem_count(&bucket, "/log/") - segments;
    /* Each segment is deleted in the end. */
    requests = (leader_view().requests - requests + segments) * 24 / hours;
    print_message("%u requests a day\n", (unsigned)requests);
    assert_in_range(requests, 1, 340);
    assert_int_equal(segments, hours);
    assert_int_equal(leader_view().lag_us, 0);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_a_write_is_archived_after_the_interval),
        TEST(test_each_revision_and_time_can_be_extracted),
        TEST(test_the_next_leader_has_the_backlog_of_an_outage),
        TEST(test_a_slow_base_after_a_gap_leaves_no_further_gap),
        TEST(test_too_much_backlog_leaves_a_gap_and_a_new_base),
        TEST(test_a_restore_ends_the_chain),
        TEST(test_a_bad_object_is_named_with_the_last_good_revision),
        TEST(test_an_overlap_is_skipped_and_a_clone_is_exposed),
        TEST(test_a_diverged_leader_is_followed_by_a_new_base),
        TEST(test_a_flush_notices_an_emptied_bucket),
        TEST(test_retention_keeps_its_period_and_other_timelines),
        TEST(test_retention_outlasts_a_wrong_clock),
        TEST(test_nothing_is_deleted_before_a_base_was_read_back),
        TEST(test_a_stopping_leader_flushes),
        TEST(test_a_leader_without_a_quorum_uploads_the_rest),
        TEST(test_the_backlog_does_not_fill_the_disk),
        TEST(test_a_waiting_base_makes_room_for_a_full_storage),
        TEST(test_the_planner_passes_a_base_that_is_damaged),
        TEST(test_each_new_leader_reads_all_of_a_long_chain),
        TEST(test_an_idle_cluster_with_a_lease_makes_under_400_requests_a_day),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
