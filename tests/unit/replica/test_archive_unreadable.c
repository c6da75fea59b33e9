/* What a leader uploads when it cannot read an object that may be intact. */
#include "archive_world.h"

static void test_an_unreadable_object_stays_and_a_new_base_follows(void **state)
{
    static const int causes[] = {DKV_ENOTSUP, DKV_EPERM, DKV_EIO};

    (void)state;
    new_cluster();
    (void)write_and_flush(1);
    for (size_t i = 0; i < 2 * sizeof(causes) / sizeof(causes[0]); i++) {
        const char *kind = i % 2 == 0 ? "/done" : "/log/";
        size_t bases = bucket_mem_count(&bucket, "/done");
        uint64_t keys;

        (void)write_and_flush(1);
        keys = keys_at(ARCHIVE_LATEST, 0);
        bucket_mem_find(&bucket, kind, bucket_mem_count(&bucket, kind) - 1)->get_status =
            causes[i / 2];
        restart_all();
        (void)write_keys(1);
        replicas_run(all, 20 * SECOND_US);
        assert_int_equal(leader_view().answer, ARCHIVE_RECOVERABLE);
        assert_int_equal(keys_at(ARCHIVE_LATEST, 0), keys + 1);
        assert_int_equal(bucket_mem_count(&bucket, "/done"), bases + 1);
    }
}

static void test_a_claim_under_an_unknown_key_stops_the_next_leader(void **state)
{
    size_t count;

    (void)state;
    new_cluster();
    (void)write_and_flush(1);
    count = bucket.count;
    restart_all();
    replicas_run(all, SECOND_US);
    assert_int_equal(bucket.count, count + 1);
    bucket_mem_find(&bucket, ARCHIVE_CLAIMS, bucket_mem_count(&bucket, ARCHIVE_CLAIMS) - 1)
        ->get_status = ARCHIVE_EKEY;
    restart_all();
    (void)write_keys(1);
    replicas_run(all, 10 * SECOND_US);
    assert_int_equal(leader_view().answer, ARCHIVE_INACCESSIBLE);
    assert_int_equal(bucket.count, count + 1);
}

static void assert_writer_waits_for(size_t object)
{
    struct request_flush request;
    size_t bases = bucket_mem_count(&bucket, "/done");
    uint64_t keys = keys_at(ARCHIVE_LATEST, 0);
    unsigned changes;

    bucket.objects[object].get_status = ARCHIVE_EKEY;
    assert_int_equal(flush(replicas_leader(all), &request), DKV_EUNAVAIL);
    changes = bucket.calls[BUCKET_PUT] + bucket.calls[BUCKET_REMOVE];
    (void)write_keys(1);
    assert_int_equal(flush(replicas_leader(all), &request), DKV_EUNAVAIL);
    assert_int_equal(leader_view().answer, ARCHIVE_INACCESSIBLE);
    assert_int_equal(bucket.calls[BUCKET_PUT] + bucket.calls[BUCKET_REMOVE], changes);
    bucket.objects[object].get_status = DKV_OK;
    replicas_run(all, 10 * SECOND_US);
    assert_int_equal(leader_view().answer, ARCHIVE_RECOVERABLE);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), keys + 1);
    assert_int_equal(bucket_mem_count(&bucket, "/done"), bases);
}

static void test_a_leader_writes_nothing_while_any_object_has_an_unknown_key(void **state)
{
    struct archive_name base, name;

    (void)state;
    settings.object_bytes = 0;
    new_cluster();
    (void)write_and_flush(1);
    /* An older base that is readable must not hide the newest. */
    settings.base_interval_us = 20 * SECOND_US;
    restart_all();
    while (bucket_mem_count(&bucket, "/done") < 2)
        replicas_run(all, SECOND_US);
    settings.base_interval_us = 3600 * SECOND_US;
    restart_all();
    for (unsigned keys = 0; keys < 3; keys++)
        (void)write_and_flush(1);
    assert_true(archive_name_parse(bucket_mem_find(&bucket, "/done", 1)->name, &base));
    for (size_t i = 0, count = bucket.count; i < count; i++) {
        assert_true(archive_name_parse(bucket.objects[i].name, &name));
        if (name.kind == ARCHIVE_CLAIM || (name.index <= base.index && name.nonce != base.nonce))
            continue;
        assert_writer_waits_for(i);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(test_an_unreadable_object_stays_and_a_new_base_follows),
        TEST(test_a_claim_under_an_unknown_key_stops_the_next_leader),
        TEST(test_a_leader_writes_nothing_while_any_object_has_an_unknown_key),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
