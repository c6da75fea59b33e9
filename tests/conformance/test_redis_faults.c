/* What a running store answers when its server goes, comes back with less, or is changed by others. */
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "redis_fixture.h"

#define DATA  "dkv:" CLUSTER ":n1:data"
#define ORDER "dkv:" CLUSTER ":n1:order"
#define OLD   "dkv:" CLUSTER ":n1:old"

static void fill(struct fixture *f)
{
    store_open(f);
    assert_int_equal(put(f, 1, "a", "1"), DKV_OK);
    assert_int_equal(put(f, 2, "b", "2"), DKV_OK);
    assert_int_equal(put(f, 3, "c", "3"), DKV_OK);
}

/* Everything has one answer until the store is opened again; it is empty then. */
static void expect_lost(struct fixture *f, int status)
{
    struct dkv_index index = {.index = 0};
    struct dkv_snapshot *snapshot;
    struct dkv_restore *restore;

    assert_int_equal(get(f, "a", NULL), status);
    assert_int_equal(get(f, "absent", NULL), status);
    assert_int_equal(list(f, 0), status);
    assert_int_equal(put(f, 99, "k", "v"), status);
    assert_int_equal(f->store->ops->applied(f->store, &index), status);
    assert_int_equal(f->store->ops->snapshot_open(f->store, &snapshot), status);
    assert_int_equal(f->store->ops->restore_open(f->store, 1, &restore), status);
    assert_int_equal(f->errors, 1);
    assert_true(explains(f, f->line));
}

static void expect_empty_after_opening(struct fixture *f)
{
    store_open(f);
    assert_int_equal(applied(f), 0);
    assert_int_equal(get(f, "a", NULL), DKV_ENOENT);
    assert_int_equal(put(f, 1, "a", "1"), DKV_OK);
    assert_int_equal(list(f, 1), DKV_OK);
}

static void a_closed_connection_is_not_noticed(void **state)
{
    struct fixture *f = *state;

    fill(f);
    for (uint64_t i = 4; i < 20; i++) {
        assert_true(server_say(f, "CLIENT KILL TYPE normal") > 0);
        assert_int_equal(get(f, "a", "1"), DKV_OK);
        assert_true(server_say(f, "CLIENT KILL TYPE normal") > 0);
        WAIT_FOR(f, put(f, i, "b", "3") == DKV_OK);
        assert_true(explains(f, NULL));
    }
    assert_int_equal(f->warnings + f->errors, 0);
}

static void away_and_back_with_everything(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "SAVE");
    server_kill(f);
    for (unsigned i = 0; i < 20; i++) {
        assert_int_equal(get(f, "a", NULL), DKV_EUNAVAIL);
        assert_int_equal(put(f, 4, "d", "4"), DKV_EUNAVAIL);
        assert_true(explains(f, "cannot be used: No such file"));
        turn(f);
    }
    server_start(f, NULL);
    WAIT_FOR(f, put(f, 4, "d", "4") == DKV_OK);
    WAIT_FOR(f, get(f, "a", "1") == DKV_OK);
    assert_int_equal(get(f, "absent", NULL), DKV_ENOENT);
    assert_int_equal(list(f, 4), DKV_OK);
    assert_true(explains(f, NULL));
}

/* Returns as soon as it is known; nobody may see an absent key before. */
static void wait_for_loss(struct fixture *f)
{
    int status;

    do {
        status = get(f, "a", NULL);
        if (status == DKV_ENOENT || status == DKV_OK)
            fail_msg("a key of the lost content is answered with %d", status);
        turn(f);
    } while (status != DKV_ELOST);
}

static void away_and_back_with_nothing(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_kill(f);
    server_start(f, NULL);
    wait_for_loss(f);
    expect_lost(f, DKV_ELOST);
    expect_empty_after_opening(f);
}

static void away_and_back_with_a_part(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "SAVE");
    assert_int_equal(put(f, 4, "c", "4"), DKV_OK);
    server_kill(f);
    server_start(f, NULL);
    wait_for_loss(f);
    expect_lost(f, DKV_ELOST);
    store_open(f);
    assert_int_equal(applied(f), 3);
    assert_int_equal(get(f, "c", "3"), DKV_OK);
    assert_int_equal(put(f, 4, "c", "4"), DKV_OK);
}

/* Another server takes over, with a copy from before this process had written. */
static void failed_over_to_an_older_copy(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "SAVE");
    store_open(f);
    assert_int_equal(put(f, 4, "d", "4"), DKV_OK);
    server_kill(f);
    server_start(f, NULL);
    WAIT_FOR(f, put(f, 5, "e", "5") == DKV_ELOST);
    expect_lost(f, DKV_ELOST);
    assert_true(explains(f, "older data"));
    store_open(f);
    assert_int_equal(applied(f), 3);
    assert_int_equal(put(f, 4, "d", "4"), DKV_OK);
    assert_int_equal(list(f, 4), DKV_OK);
}

static void a_server_that_hangs(void **state)
{
    struct fixture *f = *state;
    uint64_t before;

    fill(f);
    server_signal(f, SIGSTOP);
    before = now_ms();
    assert_int_equal(get_until(f, "a", before + 300), DKV_EUNAVAIL);
    assert_true(now_ms() >= before + 300);
    assert_true(is_in_time(before, 1300) || now_ms() > before + 5000 /* the machine hangs too */);
    assert_int_equal(put(f, 4, "d", "4"), DKV_EUNCERTAIN);
    assert_true(is_in_time(before, 30000));
    assert_int_equal(get(f, "a", NULL), DKV_EUNAVAIL);
    assert_true(explains(f, "no answer for 2000 ms"));
    server_signal(f, SIGCONT);
    /* Whether the batch that nobody answered took effect or not: it has it once. */
    WAIT_FOR(f, put(f, 4, "d", "4") == DKV_OK);
    assert_int_equal(applied(f), 4);
    WAIT_FOR(f, list(f, 4) == DKV_OK);
    assert_true(explains(f, NULL));
}

static void flushed(struct fixture *f, const char *command)
{
    server_say(f, command);
    assert_int_equal(get(f, "absent", NULL), DKV_ELOST);
    expect_lost(f, DKV_ELOST);
    f->errors = 0;
    expect_empty_after_opening(f);
    assert_int_equal(put(f, 2, "b", "1"), DKV_OK);
    server_say(f, command);
    assert_int_equal(put(f, 3, "b", "2"), DKV_ELOST);
    expect_lost(f, DKV_ELOST);
    f->errors = 0;
}

static void content_that_is_flushed(void **state)
{
    struct fixture *f = *state;

    fill(f);
    flushed(f, "FLUSHALL");
    fill(f);
    flushed(f, "FLUSHDB");
    fill(f);
    flushed(f, "DEL " DATA);
    fill(f);
    server_say(f, "SET " DATA " x");
    assert_int_equal(put(f, 4, "d", "4"), DKV_ELOST);
    expect_lost(f, DKV_ELOST);
    store_shut(f);
    expect_refusal(f, DKV_EINVAL, "belongs to somebody else");
    assert_int_equal(server_say(f, "DEL " DATA), 1);
    expect_empty_after_opening(f);
}

static void flushed_while_nobody_asks(void **state)
{
    struct fixture *f = *state;
    struct dkv_error why = {0};

    fill(f);
    server_say(f, "FLUSHALL");
    WAIT_FOR(f, explains(f, "the data is gone"));
    f->store->ops->explain(f->store, &why);
    assert_int_equal(why.status, DKV_ELOST);
    expect_lost(f, DKV_ELOST);
}

static void single_keys_that_go(void **state)
{
    struct fixture *f = *state;

    fill(f);
    assert_int_equal(server_say(f, "HDEL " DATA " a"), 1);
    expect_lost(f, DKV_ELOST);
    f->errors = 0;
    expect_empty_after_opening(f);
    assert_int_equal(server_say(f, "ZREM " ORDER " a"), 1);
    assert_int_equal(list(f, 0), DKV_ELOST);
    f->errors = 0;
    expect_empty_after_opening(f);
    assert_int_equal(server_say(f, "HSET " DATA " other x"), 1);
    assert_int_equal(put(f, 2, "b", "1"), DKV_ELOST);
}

static void a_value_that_is_changed(void **state)
{
    struct fixture *f = *state;
    struct dkv_error err = {0};

    fill(f);
    assert_int_equal(server_say(f, "HSET " DATA " a 1234567890"), 0);
    assert_int_equal(get(f, "b", "2"), DKV_OK);
    assert_int_equal(get(f, "a", NULL), DKV_ECORRUPT);
    expect_lost(f, DKV_ECORRUPT);
    store_shut(f);
    assert_int_equal(store_try_open(f, DKV_OPEN_ANEW, &err), DKV_OK);
    assert_int_equal(applied(f), 0);
    assert_int_equal(list(f, 0), DKV_OK);
}

static void forgotten_scripts(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "SCRIPT FLUSH");
    assert_int_equal(put(f, 4, "d", "4"), DKV_OK);
    server_say(f, "SCRIPT FLUSH");
    assert_int_equal(list(f, 4), DKV_OK);
    assert_int_equal(f->warnings, 0);
}

static void no_memory(void **state)
{
    struct fixture *f = *state;
    struct dkv_mutation both[2] = {{.kind = DKV_PUT, .key = {"b", 1}, .value = {"3", 1}},
                                   {.kind = DKV_PUT, .key = {"new", 3}, .value = {"long", 4}}};

    fill(f);
    assert_null(f->store->ops->full(f->store));
    server_say(f, "SETRANGE ballast %d x", OVERSHOOT_BYTES + 1000000);
    server_say(f, "CONFIG SET maxmemory 1000000");
    WAIT_FOR(f, store_of(f->store)->stats.limit_bytes != 0);
    assert_int_equal(apply_many(f, 4, both, 2), DKV_ENOSPC);
    assert_non_null(strstr(f->store->ops->full(f->store), "maxmemory"));
    assert_int_equal(apply_many(f, 4, both, 2), DKV_ENOSPC);
    assert_true(explains(f, NULL)); /* full() has said it */
    /* Neither half of it is there, reads go on, and so does what takes no memory. */
    assert_int_equal(get(f, "b", "2"), DKV_OK);
    assert_int_equal(get(f, "new", NULL), DKV_ENOENT);
    assert_int_equal(del(f, 4, "a"), DKV_OK);
    assert_int_equal(put(f, 5, "b", "5"), DKV_OK);
    assert_int_equal(apply_many(f, 6, NULL, 0), DKV_OK);
    assert_int_equal(get(f, "a", NULL), DKV_ENOENT);
    server_say(f, "CONFIG SET maxmemory 0");
    assert_int_equal(apply_many(f, 7, both, 2), DKV_OK);
    WAIT_FOR(f, f->store->ops->full(f->store) == NULL);
    assert_int_equal(list(f, 3), DKV_OK);
}

static void full_before_the_end(void **state)
{
    static char value[1 << 20];
    struct fixture *f = *state;

    fill(f);
    server_say(f, "CONFIG SET maxmemory %lld", 40LL << 20);
    WAIT_FOR(f, store_of(f->store)->stats.limit_bytes != 0);
    memset(value, 'v', sizeof(value) - 1);
    for (uint64_t i = 4; f->store->ops->full(f->store) == NULL; i++) {
        char key[24];

        (void)snprintf(key, sizeof(key), "key%d", (int)i);
        assert_int_equal(put(f, i, key, value), DKV_OK);
        turn(f);
    }
    /* There is room for what the log has already. */
    assert_int_equal(put(f, 1000, "one more", "v"), DKV_OK);
}

static void a_server_that_became_a_replica(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "REPLICAOF 127.0.0.1 1");
    assert_int_equal(put(f, 4, "d", "4"), DKV_EUNAVAIL);
    assert_true(explains(f, "REPLICAOF NO ONE"));
    assert_int_equal(get(f, "a", NULL), DKV_EUNAVAIL);
    server_say(f, "REPLICAOF NO ONE");
    WAIT_FOR(f, put(f, 4, "d", "4") == DKV_OK);
    assert_true(explains(f, NULL));
    /* It is noticed before anybody writes, and so is its end. */
    server_say(f, "REPLICAOF 127.0.0.1 1");
    WAIT_FOR(f, explains(f, "REPLICAOF NO ONE"));
    server_say(f, "REPLICAOF NO ONE");
    WAIT_FOR(f, explains(f, NULL));
}

static void a_policy_that_became_dangerous(void **state)
{
    struct fixture *f = *state;

    fill(f);
    server_say(f, "CONFIG SET maxmemory-policy allkeys-random");
    WAIT_FOR(f, f->warnings == 1);
    assert_non_null(strstr(f->line, "set maxmemory-policy to noeviction"));
    server_say(f, "CONFIG SET maxmemory 1000000");
    /* The server throws everything away before it takes the next batch. */
    WAIT_FOR(f, put(f, 4, "d", "4") != DKV_OK);
    assert_int_equal(get(f, "a", NULL), DKV_ELOST);
}

static int run(void)
{
#define TEST(function) cmocka_unit_test_setup_teardown(function, fixture_setup, fixture_teardown)
    const struct CMUnitTest tests[] = {
        TEST(a_closed_connection_is_not_noticed),
        TEST(away_and_back_with_everything),
        TEST(away_and_back_with_nothing),
        TEST(away_and_back_with_a_part),
        TEST(failed_over_to_an_older_copy),
        TEST(a_server_that_hangs),
        TEST(content_that_is_flushed),
        TEST(flushed_while_nobody_asks),
        TEST(single_keys_that_go),
        TEST(a_value_that_is_changed),
        TEST(forgotten_scripts),
        TEST(no_memory),
        TEST(full_before_the_end),
        TEST(a_server_that_became_a_replica),
        TEST(a_policy_that_became_dangerous),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

int main(void)
{
    return fixture_run(run);
}
