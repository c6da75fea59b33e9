/* The verdict, and copies of a cluster that share its archive. */
/* stages: full:gcc asan */
#include <stdlib.h>

#include "archive_copies.h"
#include "base/rng.h"

#define HOUR_US (3600 * SECOND_US)

/* --- lost and damaged objects --- */

static void test_a_flush_repairs_the_loss_or_damage_of_any_object(void **state)
{
    struct request_flush request;

    for (size_t i = 0, count = 1; i < 2 * count; i++) {
        (void)archive_setup(state);
        new_cluster();
        for (unsigned keys = 0; keys < 3; keys++)
            (void)write_and_flush(1);
        count = bucket.count;
        if (i % 2 == 0)
            flip_bit(&bucket.objects[i / 2]);
        else
            remove_object(bucket.objects[i / 2].name);
        assert_int_equal(flush((uint32_t)i % NODES, &request), DKV_OK);
        assert_true(recovers(3));
        assert_answers(ARCHIVE_RECOVERABLE);
        (void)archive_teardown(state);
    }
}

static void test_an_idle_leader_asks_once_an_hour(void **state)
{
    uint64_t requests;

    (void)state;
    new_cluster();
    (void)write_and_flush(3);
    assert_answers(ARCHIVE_RECOVERABLE);
    requests = leader_view().requests;
    flip_bit(bucket_mem_find(&bucket, "/log/", 0));
    bucket.status[BUCKET_PUT] = DKV_EPERM;
    let_pass(HOUR_US - 10 * SECOND_US);
    /* It has only listed the claims. */
    assert_int_equal(leader_view().requests, requests + 3);
    let_pass(10 * SECOND_US);
    assert_answers(ARCHIVE_DAMAGED);
    bucket.status[BUCKET_PUT] = DKV_OK;
    let_pass(10 * SECOND_US);
    assert_answers(ARCHIVE_RECOVERABLE);
    assert_true(recovers(3));
}

static void test_a_flush_reads_only_what_is_new_of_a_long_chain(void **state)
{
    struct request_flush request;
    unsigned gets;

    (void)state;
    settings.object_bytes = 0;
    new_cluster();
    for (unsigned i = 0; i < 70; i++)
        (void)write_and_flush(1);
    assert_int_equal(flush(replicas_leader(all), &request), DKV_OK);
    gets = bucket.calls[BUCKET_GET];
    (void)write_keys(1);
    assert_int_equal(flush(replicas_leader(all), &request), DKV_OK);
    assert_int_equal(bucket.calls[BUCKET_GET], gets + 3);
    assert_int_equal(flush((replicas_leader(all) + 1) % NODES, &request), DKV_OK);
    assert_int_equal(bucket.calls[BUCKET_GET], gets + 5);
    remove_object(bucket_mem_find(&bucket, "/log/", 5)->name);
    assert_int_equal(flush(replicas_leader(all), &request), DKV_OK);
    assert_true(recovers(71));
}

static void test_a_flush_notices_a_truncated_object_in_a_long_chain(void **state)
{
    struct request_flush request;

    for (uint32_t i = 0; i < 4; i++) {
        (void)archive_setup(state);
        settings.object_bytes = 0;
        new_cluster();
        for (unsigned keys = 0; keys < 70; keys++)
            (void)write_and_flush(1);
        bucket_mem_find(&bucket, i < 2 ? "/log/" : "/base/", 0)->bytes.len--;
        assert_int_equal(flush((replicas_leader(all) + i % 2) % NODES, &request), DKV_OK);
        assert_true(recovers(70));
        (void)archive_teardown(state);
    }
}

static void test_a_follower_with_another_bucket_says_so(void **state)
{
    struct request_flush request;
    struct bucket_mem local;
    uint32_t follower;

    (void)state;
    new_cluster();
    follower = (replicas_leader(all) + 1) % NODES;
    bucket_mem_init(&local);
    settings.store = &local.store;
    cut_power(follower);
    replicas_run(all, 2 * SECOND_US);
    assert_int_equal(replicas_view(all, follower).archive.answer, ARCHIVE_NOT_SHARED);
    assert_int_equal(flush(follower, &request), DKV_EUNAVAIL);
    assert_int_equal(leader_view().gaps + local.count, 0);
    replicas_kill(all, follower);
}

static void remove_claims(void)
{
    while (bucket_mem_count(&bucket, ARCHIVE_CLAIMS) > 0)
        remove_object(ARCHIVE_CLAIMS);
}

static void test_old_timelines_need_not_be_readable(void **state)
{
    size_t old = 0;

    (void)state;
    settings.restore = ARCHIVE_RESTORE_IF_PRESENT;
    for (unsigned i = 0; i < 4; i++) {
        old = bucket.count;
        new_cluster();
        (void)write_and_flush(1);
    }
    for (size_t i = 0; i < old; i++)
        flip_bit(&bucket.objects[i]);
    assert_true(recovers(4));
    for (unsigned i = 0; i < 2; i++)
        remove_object(bucket_mem_find(&bucket, ARCHIVE_CLAIMS, 6)->name);
    assert_true(recovers(4));
    /* So release 0.4 has left its archives. */
    remove_claims();
    assert_true(recovers(4));
}

static void test_the_loss_of_a_whole_timeline_does_not_bring_back_its_parent(void **state)
{
    size_t old;

    (void)state;
    settings.restore = ARCHIVE_RESTORE_IF_PRESENT;
    new_cluster();
    old = bucket.count;
    new_cluster();
    (void)write_and_flush(1);
    for (size_t i = bucket.count; i > old; i--) {
        if (strstr(bucket.objects[i - 1].name, ARCHIVE_CLAIMS) == NULL)
            remove_object(bucket.objects[i - 1].name);
    }
    (void)refused_at(ARCHIVE_LATEST, 0, "no base");
}

/* --- copies --- */

static void test_restarts_and_failovers_need_no_hand_and_no_base(void **state)
{
    (void)state;
    new_cluster();
    for (unsigned i = 0; i < 3; i++) {
        change_leader();
        (void)write_and_flush(1);
        set_bucket_status(i == 0 ? DKV_OK : i == 1 ? DKV_EUNCERTAIN : DKV_EUNAVAIL);
        restart_all();
        set_bucket_status(DKV_OK);
        restart_all();
        (void)write_and_flush(1);
    }
    assert_answers(ARCHIVE_RECOVERABLE);
    assert_int_equal(bucket_mem_count(&bucket, "/done"), 1);
    assert_true(recovers(6));
}

static void test_a_moved_cluster_goes_on_and_its_old_place_stops(void **state)
{
    struct request_flush request;

    (void)state;
    new_cluster();
    (void)write_and_flush(2);
    assert_true(start_copy(CLONE, NULL));
    assert_int_equal(write_in_copy(1), DKV_OK);
    restart_all();
    (void)write_keys(4);
    assert_int_equal(flush(0, &request), DKV_EUNAVAIL);
    assert_answers(ARCHIVE_CONTESTED);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 3);

    assert_int_equal(take_over((replicas_leader(all) + 1) % NODES), DKV_OK);
    assert_answers(ARCHIVE_RECOVERABLE);
    assert_int_equal(write_in_copy(9), DKV_EUNAVAIL);
    assert_true(recovers(6));
}

static void test_a_copy_is_known_by_its_objects_if_its_claim_is_lost(void **state)
{
    struct request_flush request;

    (void)state;
    new_cluster();
    (void)write_and_flush(2);
    assert_true(start_copy(CLONE, NULL));
    assert_int_equal(write_in_copy(2), DKV_OK);
    bucket.status[BUCKET_LIST] = DKV_EUNAVAIL;
    restart_all();
    (void)write_keys(9);
    remove_object(bucket_mem_find(&bucket, ARCHIVE_CLAIMS, 2)->name);
    bucket.status[BUCKET_LIST] = DKV_OK;
    assert_int_equal(flush(0, &request), DKV_EUNAVAIL);
    assert_answers(ARCHIVE_CONTESTED);
    assert_int_equal(take_over(0), DKV_OK);
    assert_true(recovers(11));
}

static void write_one(void)
{
    (void)write_and_flush(1);
}

static void assert_copy_is_stopped(void)
{
    size_t count = bucket.count;

    assert_int_equal(write_in_copy(9), DKV_EUNAVAIL);
    swap_clusters();
    assert_answers(ARCHIVE_CONTESTED);
    swap_clusters();
    assert_int_equal(bucket.count, count);
}

static void test_a_copy_that_is_known_for_one_writes_nothing(void **state)
{
    (void)state;
    new_cluster();
    (void)write_and_flush(2);
    assert_true(start_copy(CLONE, restart_all));
    assert_copy_is_stopped();
    assert_true(start_copy(CLONE, write_one));
    assert_copy_is_stopped();
    assert_true(start_copy(RECOVERED_ALONE, NULL));
    assert_copy_is_stopped();
    assert_true(recovers(3));
    (void)write_and_flush(1);
    assert_int_equal(bucket_mem_count(&bucket, "/done"), 1);

    swap_clusters();
    assert_int_equal(take_over(0), DKV_OK);
    swap_clusters();
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 12);
}

static void test_the_living_original_takes_the_archive_back(void **state)
{
    uint64_t first, lost;

    (void)state;
    new_cluster();
    first = write_and_flush(1);
    assert_true(start_copy(CLONE, NULL));
    assert_int_equal(write_in_copy(9), DKV_OK);
    lost = write_keys(1);
    (void)write_keys(1);
    replicas_run(all, INTERVAL_US + SECOND_US);
    assert_true(recovers(3));
    assert_copy_is_stopped();
    assert_int_equal(keys_at(ARCHIVE_AT_REVISION, first), 1);
    (void)refused_at(ARCHIVE_AT_REVISION, lost, "gap");

    assert_true(start_copy(BOOTSTRAPPED, NULL));
    assert_int_equal(write_in_copy(9), DKV_OK);
    (void)write_and_flush(0);
    assert_true(recovers(3));
    assert_copy_is_stopped();
    change_leader();
    (void)write_and_flush(1);
    assert_copy_is_stopped();
}

static void test_an_idle_original_takes_the_archive_back_within_15_minutes(void **state)
{
    static const enum copy_kind kinds[] = {CLONE, BOOTSTRAPPED};

    (void)state;
    new_cluster();
    (void)write_and_flush(1);
    for (size_t i = 0; i < 2; i++) {
        assert_true(start_copy(kinds[i], NULL));
        assert_int_equal(write_in_copy(9), DKV_OK);
        let_pass(HOUR_US / 4 + 10 * SECOND_US);
        assert_true(recovers(1));
    }
}

static void test_the_original_takes_the_archive_back_after_a_failover(void **state)
{
    (void)state;
    new_cluster();
    (void)write_and_flush(1);
    assert_true(start_copy(BOOTSTRAPPED, NULL));
    assert_int_equal(write_in_copy(9), DKV_OK);
    change_leader();
    assert_answers(ARCHIVE_RECOVERABLE);
    assert_true(recovers(1));
}

static void test_a_hot_copy_archives_only_if_the_original_is_gone(void **state)
{
    (void)state;
    new_cluster();
    (void)write_and_flush(1);
    for (int is_gone = 0; is_gone < 2; is_gone++) {
        assert_true(start_copy(HOT_COPY, NULL));
        assert_int_equal(write_in_copy(9), DKV_EUNAVAIL);
        let_pass(is_gone ? 0 : HOUR_US / 4 + SECOND_US);
        swap_clusters();
        let_pass(HOUR_US / 60 * 10);
        /* A short outage does not begin the wait again. */
        set_bucket_status(DKV_EUNAVAIL);
        replicas_run(all, 10 * SECOND_US);
        set_bucket_status(DKV_OK);
        let_pass(HOUR_US / 60 * 9 - 10 * SECOND_US);
        assert_true(recovers(1));
        let_pass(HOUR_US / 60 * 2);
        assert_answers(is_gone ? ARCHIVE_RECOVERABLE : ARCHIVE_CONTESTED);
        swap_clusters();
        assert_int_equal(keys_at(ARCHIVE_LATEST, 0), is_gone ? 10 : 1);
    }
    assert_int_equal(bucket_mem_count(&bucket, "-takeover"), 0);
}

static void test_an_original_that_starts_just_after_its_cold_copy_goes_on(void **state)
{
    (void)state;
    new_cluster();
    settings.has_moved = true;
    assert_true(start_copy(CLONE, NULL));
    settings.has_moved = false;
    restart_all();
    (void)write_and_flush(1);
    assert_copy_is_stopped();
}

static void test_a_takeover_ends_the_wait_of_a_hot_copy(void **state)
{
    (void)state;
    new_cluster();
    assert_true(start_copy(HOT_COPY, NULL));
    swap_clusters();
    assert_int_equal(take_over(0), DKV_OK);
    change_leader();
    assert_answers(ARCHIVE_RECOVERABLE);
}

static void test_old_claims_are_deleted_and_an_old_copy_stays_stopped(void **state)
{
    (void)state;
    settings.base_interval_us = 5 * SECOND_US;
    settings.retain_us = HOUR_US;
    new_cluster();
    assert_true(start_copy(HOT_COPY, NULL));
    for (unsigned i = 0; i < 16; i++)
        change_leader();
    (void)write_and_flush(1);
    replicas_run(all, 6 * SECOND_US);
    assert_int_equal(bucket_mem_count(&bucket, ARCHIVE_CLAIMS), 8);
    assert_copy_is_stopped();
    assert_true(recovers(1));
}

static void test_a_cluster_that_was_cut_off_leaves_the_archive_to_its_successor(void **state)
{
    (void)state;
    new_cluster();
    (void)write_and_flush(1);
    set_bucket_status(DKV_EUNAVAIL);
    (void)write_keys(1);
    replicas_run(all, 10 * SECOND_US);
    set_bucket_status(DKV_OK);
    assert_true(start_copy(BOOTSTRAPPED, NULL));
    assert_int_equal(write_in_copy(5), DKV_OK);
    replicas_run(all, 20 * SECOND_US);
    assert_answers(ARCHIVE_CONTESTED);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 6);
}

static void test_an_empty_cluster_does_not_replace_what_the_archive_has(void **state)
{
    (void)state;
    new_cluster();
    (void)write_and_flush(2);
    for (int has_claims = 1; has_claims >= 0; has_claims--) {
        new_nodes();
        (void)replicas_leader(all);
        assert_answers(ARCHIVE_UNRELATED);
        (void)write_keys(1);
        restart_all();
        assert_answers(ARCHIVE_UNRELATED);
        assert_true(recovers(2));
        remove_claims();
    }
    assert_int_equal(take_over(0), DKV_OK);
    assert_int_equal(keys_at(ARCHIVE_LATEST, 0), 1);
}

/* --- all at once --- */

enum { SEEDS = 64, SEEDS_FULL = 500, STEPS = 20 };

static struct {
    struct rng rng;
    unsigned seed;
    unsigned written, flushed; /* keys of the original */
    bool copy_serves;
    bool loses_answers;
    unsigned yes_count, no_count;
} mix;

static unsigned below(size_t bound)
{
    return (unsigned)rng_below(&mix.rng, bound);
}

static void before_call(struct bucket_mem *b, enum bucket_call call)
{
    b->status[call] = DKV_OK;
    if (mix.loses_answers && below(12) == 0)
        b->status[call] = below(2) == 0 ? DKV_EUNCERTAIN : DKV_EUNAVAIL;
}

/* A flush asks for the verdict, so either a recovery is right, or the node says that it is not. */
static bool judge(void)
{
    struct request_flush request;
    uint32_t node = below(NODES);

    (void)replicas_leader(all);
    if (flush(node, &request) != DKV_OK) {
        mix.no_count++;
        if (!mix.loses_answers && replicas_view(all, node).archive.answer == ARCHIVE_RECOVERABLE &&
            !recovers(mix.flushed))
            fail_msg("seed %u: a flush has failed, and the verdict is a wrong yes", mix.seed);
        return false;
    }
    mix.yes_count++;
    mix.flushed = mix.written;
    if (!recovers(mix.flushed))
        fail_msg("seed %u: a recovery lacks some of %u flushed keys", mix.seed, mix.flushed);
    return true;
}

static void write_some(void)
{
    unsigned count = 1 + below(4);

    (void)write_keys(count);
    mix.written += count;
    replicas_run(all, below(2) * (INTERVAL_US + T_US));
}

/* The newer objects are those that a recovery needs. */
static void harm_object(void)
{
    bool loses_answers = mix.loses_answers;
    struct bucket_object *object;

    if (bucket.count == 0)
        return;
    object = &bucket.objects[bucket.count - 1 - below(1 + below(bucket.count))];
    mix.loses_answers = false;
    object->is_damaged = true;
    if (below(2) == 0)
        remove_object(object->name);
    else
        object->bytes.data[below(object->bytes.len)] ^= (uint8_t)(1 << below(8));
    mix.loses_answers = loses_answers;
}

static void take_step(void)
{
    static void (*const meanwhile[])(void) = {NULL, NULL, write_some, change_leader};
    unsigned choice = below(16);

    if (choice < 4)
        write_some();
    else if (choice < 7)
        (void)judge();
    else if (choice < 9)
        harm_object();
    else if (choice < 11 && !mix.copy_serves)
        mix.copy_serves = start_copy(below(COPY_KINDS), meanwhile[below(4)]);
    else if (choice < 12 && mix.copy_serves)
        (void)write_in_copy(1 + below(6));
    else if (choice < 13)
        clock_error_us = ((int64_t)below(61) - 30) * 24 * (int64_t)HOUR_US;
    else if (choice < 14)
        (below(2) == 0 ? restart_all : change_leader)();
    else if (choice < 15)
        mix.loses_answers = !mix.loses_answers;
    else
        mix.copy_serves = false;
}

static void run_mix(void **state)
{
    (void)archive_setup(state);
    rng_init(&mix.rng, mix.seed);
    mix.written = mix.flushed = 0;
    mix.copy_serves = mix.loses_answers = false;
    settings.base_interval_us = (below(2) == 0 ? 5 : 86400) * SECOND_US;
    clock_may_jump = true;
    settings.retain_us = below(2) * 10 * SECOND_US;
    new_cluster();
    bucket.before_call = before_call;
    for (unsigned i = 0; i < STEPS; i++)
        take_step();
    mix.loses_answers = false;
    /* Whatever has happened, a new base or one command mends it. */
    for (unsigned i = 0; !judge(); i++) {
        if (i == 5)
            fail_msg("seed %u: it does not heal: %s", mix.seed, leader_view().error);
        if (leader_view().answer == ARCHIVE_CONTESTED)
            (void)take_over(below(NODES));
    }
    if (mix.copy_serves)
        (void)write_in_copy(9);
    write_some();
    (void)judge();
    (void)copies_teardown(state);
}

static void test_a_recovery_is_right_or_the_verdict_has_said_no(void **state)
{
    unsigned seeds = getenv("TEST_FULL") != NULL ? SEEDS_FULL : SEEDS;

    for (mix.seed = 1; mix.seed <= seeds; mix.seed++)
        run_mix(state);
    print_message("%u flushes have succeeded, and %u failed\n", mix.yes_count, mix.no_count);
    assert_true(mix.no_count > 0);
}

#define VERDICT_TEST(test) cmocka_unit_test_setup_teardown(test, archive_setup, copies_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        VERDICT_TEST(test_a_flush_repairs_the_loss_or_damage_of_any_object),
        VERDICT_TEST(test_an_idle_leader_asks_once_an_hour),
        VERDICT_TEST(test_a_flush_reads_only_what_is_new_of_a_long_chain),
        VERDICT_TEST(test_a_flush_notices_a_truncated_object_in_a_long_chain),
        VERDICT_TEST(test_a_follower_with_another_bucket_says_so),
        VERDICT_TEST(test_old_timelines_need_not_be_readable),
        VERDICT_TEST(test_the_loss_of_a_whole_timeline_does_not_bring_back_its_parent),
        VERDICT_TEST(test_restarts_and_failovers_need_no_hand_and_no_base),
        VERDICT_TEST(test_a_moved_cluster_goes_on_and_its_old_place_stops),
        VERDICT_TEST(test_a_copy_is_known_by_its_objects_if_its_claim_is_lost),
        VERDICT_TEST(test_a_copy_that_is_known_for_one_writes_nothing),
        VERDICT_TEST(test_the_living_original_takes_the_archive_back),
        VERDICT_TEST(test_an_idle_original_takes_the_archive_back_within_15_minutes),
        VERDICT_TEST(test_the_original_takes_the_archive_back_after_a_failover),
        VERDICT_TEST(test_a_hot_copy_archives_only_if_the_original_is_gone),
        VERDICT_TEST(test_an_original_that_starts_just_after_its_cold_copy_goes_on),
        VERDICT_TEST(test_a_takeover_ends_the_wait_of_a_hot_copy),
        VERDICT_TEST(test_old_claims_are_deleted_and_an_old_copy_stays_stopped),
        VERDICT_TEST(test_a_cluster_that_was_cut_off_leaves_the_archive_to_its_successor),
        VERDICT_TEST(test_an_empty_cluster_does_not_replace_what_the_archive_has),
        VERDICT_TEST(test_a_recovery_is_right_or_the_verdict_has_said_no),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
