/* Snapshots and restores that others, or the memory of the server, get in the way of. */
#include <signal.h>
#include <stdio.h>
#include <string.h>

#include "redis_proxy.h"

#define KEYS "dkv:" CLUSTER ":n1:"

static void fill(struct fixture *f)
{
    store_open(f);
    assert_int_equal(put(f, 1, "a", "1"), DKV_OK);
    assert_int_equal(put(f, 2, "b", "2"), DKV_OK);
}

struct seen {
    struct dkv_snapshot_read read;
    char text[200];
};

static int see(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct seen *seen = (struct seen *)read;
    size_t len = strlen(seen->text);

    (void)snprintf(seen->text + len, sizeof(seen->text) - len, "%.*s=%.*s ", (int)key.len,
                   (const char *)key.data, (int)value.len, (const char *)value.data);
    return 0;
}

static struct dkv_snapshot *open_snapshot(struct fixture *f)
{
    struct dkv_snapshot *snapshot;

    assert_int_equal(f->store->ops->snapshot_open(f->store, &snapshot), DKV_OK);
    return snapshot;
}

/* Reads and closes it. */
static int read_snapshot(struct fixture *f, struct dkv_snapshot *snapshot, const char *text)
{
    struct seen seen = {.read = {.read = {.emit = see}, .bytes_max = 1}};
    int status;

    do {
        status = f->store->ops->snapshot_read(snapshot, &seen.read);
    } while (status == DKV_OK && !seen.read.end);
    f->store->ops->snapshot_close(snapshot);
    if (status == DKV_OK)
        assert_string_equal(seen.text, text);
    return status;
}

static void what_is_kept_is_exact_and_removed(void **state)
{
    struct fixture *f = *state;
    struct dkv_snapshot *snapshot, *second;

    fill(f);
    snapshot = open_snapshot(f);
    assert_int_equal(f->store->ops->snapshot_open(f->store, &second), DKV_EUNAVAIL);
    assert_int_equal(del(f, 3, "a"), DKV_OK);
    assert_int_equal(put(f, 4, "a", "new"), DKV_OK);
    assert_int_equal(put(f, 5, "between", "new"), DKV_OK);
    assert_int_equal(del(f, 6, "b"), DKV_OK);
    assert_int_equal(read_snapshot(f, snapshot, "a=1 b=2 "), DKV_OK);
    assert_int_equal(read_snapshot(f, open_snapshot(f), "a=new between=new "), DKV_OK);
    WAIT_FOR(f, server_say(f, "EXISTS " KEYS "old " KEYS "old-order") == 0);
}

static void what_is_kept_is_removed_by_others(void **state)
{
    struct fixture *f = *state;
    struct dkv_snapshot *snapshot;

    fill(f);
    snapshot = open_snapshot(f);
    assert_int_equal(put(f, 3, "a", "3"), DKV_OK);
    assert_int_equal(server_say(f, "DEL " KEYS "old"), 1);
    assert_int_equal(put(f, 4, "b", "4"), DKV_OK);
    assert_int_equal(read_snapshot(f, snapshot, ""), DKV_ECANCELED);
    snapshot = open_snapshot(f);
    assert_int_equal(put(f, 5, "a", "5"), DKV_OK);
    assert_int_equal(server_say(f, "HDEL " KEYS "old a"), 1);
    assert_int_equal(read_snapshot(f, snapshot, ""), DKV_ECANCELED);
    assert_int_equal(read_snapshot(f, open_snapshot(f), "a=5 b=4 "), DKV_OK);
    snapshot = open_snapshot(f);
    server_say(f, "FLUSHALL");
    assert_int_equal(read_snapshot(f, snapshot, ""), DKV_ELOST);
}

static void memory_is_more_important(void **state)
{
    struct fixture *f = *state;
    struct dkv_snapshot *snapshot;

    fill(f);
    snapshot = open_snapshot(f);
    assert_int_equal(put(f, 3, "a", "3"), DKV_OK);
    server_say(f, "CONFIG SET maxmemory 1000000");
    assert_int_equal(put(f, 4, "b", "4"), DKV_OK); /* takes no memory without the snapshot */
    assert_int_equal(read_snapshot(f, snapshot, ""), DKV_ECANCELED);
}

static void away_while_it_is_read(void **state)
{
    struct fixture *f = *state;
    struct dkv_snapshot *snapshot;
    uint64_t before = now_ms();

    fill(f);
    snapshot = open_snapshot(f);
    server_signal(f, SIGSTOP);
    assert_int_equal(read_snapshot(f, snapshot, ""), DKV_EUNAVAIL);
    assert_true(is_in_time(before, 30000));
    server_signal(f, SIGCONT);
    WAIT_FOR(f, put(f, 3, "c", "3") == DKV_OK);
    assert_int_equal(read_snapshot(f, open_snapshot(f), "a=1 b=2 c=3 "), DKV_OK);
}

/* --- restores --- */

static struct dkv_restore *begin_restore(struct fixture *f)
{
    struct dkv_mutation puts[2] = {{.kind = DKV_PUT, .key = {"x", 1}, .value = {"8", 1}},
                                   {.kind = DKV_PUT, .key = {"y", 1}, .value = {"9", 1}}};
    struct dkv_restore_write write = {.puts = puts, .count = 2};
    struct dkv_restore *restore;

    assert_int_equal(f->store->ops->restore_open(f->store, 1, &restore), DKV_OK);
    assert_int_equal(f->store->ops->restore_write(restore, &write), DKV_OK);
    return restore;
}

static int commit(struct fixture *f, struct dkv_restore *restore)
{
    struct dkv_op op = {.done = NULL};

    return f->store->ops->restore_commit(restore, &op);
}

static void a_restore_first_removes_what_an_earlier_process_has_kept(void **state)
{
    struct fixture *f = *state;
    struct dkv_restore *restore;

    fill(f);
    assert_int_equal(server_say(f, "HSET " KEYS "old a 0"), 1);
    assert_int_equal(server_say(f, "ZADD " KEYS "old-order 0 a"), 1);
    store_open(f);
    restore = begin_restore(f);
    assert_int_equal(server_say(f, "EXISTS " KEYS "old " KEYS "old-order"), 0);
    assert_int_equal(commit(f, restore), DKV_OK);
}

static void a_commit_whose_answer_is_lost(void **state)
{
    struct fixture *f = *state;
    struct proxy *proxy = proxy_start(f);
    struct dkv_restore *restore;

    fill(f);
    restore = begin_restore(f);
    proxy_do(proxy, PROXY_CUT_AFTER, "EVALSHA", NULL, 1);
    assert_int_equal(commit(f, restore), DKV_OK);
    assert_int_equal(applied(f), 1);
    assert_int_equal(get(f, "x", "8"), DKV_OK);
    assert_int_equal(get(f, "a", NULL), DKV_ENOENT);
    /* And one of which nobody finds out: both contents are right then, until it is made again. */
    restore = begin_restore(f);
    proxy_do(proxy, PROXY_CUT_AFTER, "EVALSHA", NULL, 100);
    assert_int_equal(commit(f, restore), DKV_EUNCERTAIN);
    proxy_do(proxy, PROXY_PASS, NULL, NULL, 0);
    assert_int_equal(get(f, "y", "9"), DKV_OK);
    assert_int_equal(commit(f, begin_restore(f)), DKV_OK);
    assert_int_equal(server_say(f, "EXISTS " KEYS "new " KEYS "new-order"), 0);
    assert_int_equal(put(f, 2, "z", "10"), DKV_OK);
    assert_int_equal(list(f, 3), DKV_OK);
    assert_int_equal(f->errors, 0);
    store_shut(f);
    proxy_stop(proxy);
}

/* The thread of a reader may stand still between the answer of Redis and its look at it. */
static void an_answer_from_between_two_restores(void **state)
{
    struct fixture *f = *state;
    struct redis_store *store;
    struct moment asked;
    struct meta answer;

    fill(f);
    store = store_of(f->store);
    asked = store_moment(store);
    assert_int_equal(commit(f, begin_restore(f)), DKV_OK);
    meta_write(&answer, store_moment(store), store->owner);
    assert_int_equal(commit(f, begin_restore(f)), DKV_OK);
    assert_int_equal(store_judge(store, asked, (struct dkv_slice){answer.text, answer.len}),
                     DKV_OK);
}

static void new_content_that_is_lost(void **state)
{
    struct fixture *f = *state;
    struct dkv_restore *restore;

    fill(f);
    restore = begin_restore(f);
    assert_int_equal(server_say(f, "HDEL " KEYS "new x"), 1);
    assert_int_equal(commit(f, restore), DKV_EUNAVAIL);
    assert_int_equal(get(f, "a", "1"), DKV_OK);
    restore = begin_restore(f);
    assert_int_equal(server_say(f, "DEL " KEYS "new " KEYS "new-order"), 2);
    assert_int_equal(commit(f, restore), DKV_EUNAVAIL);
    assert_int_equal(get(f, "a", "1"), DKV_OK);
    server_say(f, "SCRIPT FLUSH");
    assert_int_equal(commit(f, begin_restore(f)), DKV_OK);
    assert_int_equal(list(f, 2), DKV_OK);
}

static void no_memory_for_new_content(void **state)
{
    struct dkv_mutation puts[1] = {{.kind = DKV_PUT, .key = {"x", 1}, .value = {"8", 1}}};
    struct dkv_restore_write write = {.puts = puts, .count = 1};
    struct fixture *f = *state;
    struct dkv_restore *restore;

    fill(f);
    restore = begin_restore(f);
    server_say(f, "CONFIG SET maxmemory 1000000");
    assert_int_equal(f->store->ops->restore_write(restore, &write), DKV_ENOSPC);
    f->store->ops->restore_abort(restore);
    assert_int_equal(server_say(f, "EXISTS " KEYS "new " KEYS "new-order"), 0);
    assert_int_equal(get(f, "a", "1"), DKV_OK);
}

static int run(void)
{
#define TEST(function) cmocka_unit_test_setup_teardown(function, fixture_setup, fixture_teardown)
    const struct CMUnitTest tests[] = {
        TEST(what_is_kept_is_exact_and_removed),
        TEST(what_is_kept_is_removed_by_others),
        TEST(memory_is_more_important),
        TEST(away_while_it_is_read),
        TEST(a_commit_whose_answer_is_lost),
        TEST(new_content_that_is_lost),
        TEST(no_memory_for_new_content),
        TEST(an_answer_from_between_two_restores),
        TEST(a_restore_first_removes_what_an_earlier_process_has_kept),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

int main(void)
{
    return fixture_run(run);
}
