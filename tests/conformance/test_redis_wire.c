/* Connections that break at the worst moment, requests that arrive twice, answers that make no sense. */
#include <signal.h>
#include <string.h>

#include "redis_proxy.h"

static struct proxy *fill(struct fixture *f)
{
    struct proxy *proxy = proxy_start(f);

    store_open(f);
    assert_int_equal(put(f, 1, "a", "1"), DKV_OK);
    assert_int_equal(put(f, 2, "b", "2"), DKV_OK);
    return proxy;
}

static void finish(struct fixture *f, struct proxy *proxy)
{
    assert_int_equal(f->errors, 0);
    store_shut(f);
    proxy_stop(proxy);
}

static uint64_t repeated(struct fixture *f)
{
    return store_of(f->store)->stats.batches_repeated;
}

static void cut_before_the_script_ran(void **state)
{
    struct fixture *f = *state;
    struct proxy *proxy = fill(f);

    proxy_do(proxy, PROXY_CUT_BEFORE, "EVALSHA", NULL, 1);
    assert_int_equal(put(f, 3, "a", "3"), DKV_EUNCERTAIN);
    assert_int_equal(get(f, "a", "1"), DKV_OK);
    assert_int_equal(applied(f), 2);
    assert_int_equal(put(f, 3, "a", "3"), DKV_OK);
    assert_int_equal(repeated(f), 0);
    assert_int_equal(get(f, "a", "3"), DKV_OK);
    finish(f, proxy);
}

static void cut_after_the_script_ran(void **state)
{
    struct fixture *f = *state;
    struct dkv_mutation two[2] = {{.kind = DKV_DELETE, .key = {"a", 1}},
                                  {.kind = DKV_PUT, .key = {"c", 1}, .value = {"4", 1}}};
    struct proxy *proxy = fill(f);
    struct dkv_snapshot *snapshot;

    proxy_do(proxy, PROXY_CUT_AFTER, "EVALSHA", NULL, 1);
    assert_int_equal(put(f, 3, "a", "3"), DKV_EUNCERTAIN);
    assert_int_equal(f->store->ops->snapshot_open(f->store, &snapshot), DKV_EUNAVAIL);
    assert_int_equal(get(f, "a", "3"), DKV_OK);
    assert_int_equal(put(f, 3, "a", "3"), DKV_OK);
    assert_int_equal(repeated(f), 1);
    assert_int_equal(applied(f), 3);
    /* The next batch may also have more in it than the one that nobody answered. */
    proxy_do(proxy, PROXY_CUT_AFTER, "EVALSHA", NULL, 1);
    assert_int_equal(apply_many(f, 4, two, 1), DKV_EUNCERTAIN);
    assert_int_equal(apply_many(f, 5, two, 2), DKV_OK);
    assert_int_equal(get(f, "a", NULL), DKV_ENOENT);
    assert_int_equal(get(f, "c", "4"), DKV_OK);
    assert_int_equal(list(f, 2), DKV_OK);
    finish(f, proxy);
}

static void delivered_twice(void **state)
{
    struct fixture *f = *state;
    struct proxy *proxy = fill(f);

    proxy_do(proxy, PROXY_TWICE, "EVALSHA", NULL, 3);
    assert_int_equal(put(f, 3, "a", "3"), DKV_OK);
    assert_int_equal(del(f, 4, "b"), DKV_OK);
    assert_int_equal(put(f, 5, "c", "5"), DKV_OK);
    assert_int_equal(get(f, "a", "3"), DKV_OK);
    assert_int_equal(list(f, 2), DKV_OK);
    finish(f, proxy);
}

static void answers_that_make_no_sense(void **state)
{
    static const char *const answers[] = {"HTTP/1.1 200 OK\r\n",
                                          "+OK\r\n",
                                          ":7\r\n",
                                          "$-1\r\n",
                                          "*-1\r\n",
                                          "*0\r\n",
                                          "*1\r\n$1\r\nx\r\n",
                                          "*5\r\n:1\r\n:1\r\n:1\r\n:1\r\n:1\r\n",
                                          "$999999999999999999999\r\n"};
    struct fixture *f = *state;
    struct proxy *proxy = fill(f);
    uint64_t index = 2;

    for (size_t i = 0; i < sizeof(answers) / sizeof(answers[0]); i++) {
        int status;

        proxy_do(proxy, PROXY_SAY, "EVALSHA", answers[i], 1);
        assert_int_equal(get(f, "a", "1"), DKV_EUNAVAIL);
        WAIT_FOR(f, get(f, "a", "1") == DKV_OK);
        proxy_do(proxy, PROXY_SAY, "EVALSHA", answers[i], 1);
        status = put(f, ++index, "b", "2");
        assert_int_equal(status, DKV_EUNCERTAIN);
        WAIT_FOR(f, put(f, index, "b", "2") == DKV_OK);
        proxy_do(proxy, PROXY_SAY, "EVALSHA", answers[i], 1);
        assert_int_equal(list(f, 2), DKV_EUNAVAIL);
        WAIT_FOR(f, list(f, 2) == DKV_OK);
    }
    finish(f, proxy);
}

/* Nothing waits for so many elements, or takes memory for them. */
static void an_array_without_end(void **state)
{
    struct fixture *f = *state;
    struct proxy *proxy = fill(f);

    proxy_do(proxy, PROXY_SAY, "EVALSHA", "*100000000\r\n", 1);
    assert_int_equal(get(f, "a", "1"), DKV_EUNAVAIL);
    assert_true(explains(f, "is not Redis"));
    WAIT_FOR(f, get(f, "a", "1") == DKV_OK);
    finish(f, proxy);
}

static void reads_survive_a_cut(void **state)
{
    struct fixture *f = *state;
    struct proxy *proxy = fill(f);

    assert_int_equal(get(f, "a", "1"), DKV_OK);
    proxy_do(proxy, PROXY_CUT_BEFORE, "EVALSHA", NULL, 2);
    assert_int_equal(get(f, "a", "1"), DKV_OK);
    proxy_do(proxy, PROXY_CUT_AFTER, "EVALSHA", NULL, 2);
    assert_int_equal(get(f, "absent", NULL), DKV_ENOENT);
    proxy_do(proxy, PROXY_CUT_BEFORE, "EVALSHA", NULL, 1000);
    assert_true(explains(f, NULL));
    assert_int_equal(get(f, "a", "1"), DKV_EUNAVAIL);
    assert_true(explains(f, "ends connections"));
    assert_false(explains(f, "client-output-buffer-limit"));
    /* Nobody reads any more, and the home connection works. */
    WAIT_FOR(f, explains(f, NULL));
    finish(f, proxy);
}

/* done() may do anything, also close the reader that still has answers to hand out. */
struct closer {
    struct dkv_get get;
    struct fixture *f;
    unsigned *left;
    int status;
    bool closes;
};

static int take(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    (void)read;
    (void)key;
    (void)value;
    return 0;
}

static void on_done(struct dkv_op *op, int status)
{
    struct closer *closer = (struct closer *)op;

    closer->status = status;
    --*closer->left;
    if (closer->closes) {
        closer->f->store->ops->reader_close(closer->f->reader);
        assert_int_equal(*closer->left, 0);
    }
}

static void a_reader_is_closed_by_its_own_answer(void **state)
{
    struct fixture *f = *state;
    struct dkv_error err = {0};

    store_open(f);
    assert_int_equal(put(f, 1, "a", "1"), DKV_OK);
    /* The one that closes is found, absent, or waits for a server that hangs. */
    for (unsigned way = 0; way < 6; way++) {
        struct closer gets[5];
        unsigned left = 5;

        for (unsigned i = 0; i < 5; i++) {
            gets[i] = (struct closer){
                .get = {.read = {.op = {.done = on_done}, .emit = take},
                        .key = {(way + i) % 2 == 0 ? "a" : "absent", (way + i) % 2 == 0 ? 1 : 6}},
                .f = f,
                .left = &left,
                .closes = i == way / 2};
            assert_int_equal(f->store->ops->get(f->reader, &gets[i].get), DKV_PENDING);
        }
        while (left > 0)
            turn(f);
        assert_int_equal(gets[way / 2].status, (way + way / 2) % 2 == 0 ? DKV_OK : DKV_ENOENT);
        assert_int_equal(f->store->ops->reader_open(f->store, f->home, &f->reader, &err), DKV_OK);
    }
}

enum { LARGE_BYTES = 1 << 20, LARGE_KEYS = 4 };

static void put_large_values(struct fixture *f)
{
    static char value[LARGE_BYTES];

    memset(value, 'v', sizeof(value) - 1);
    for (unsigned i = 1; i <= LARGE_KEYS; i++)
        assert_int_equal(put(f, i, (char[]){(char)('0' + i), '\0'}, value), DKV_OK);
}

struct read_call {
    union {
        struct dkv_get get;
        struct dkv_scan scan;
    } as;
    struct fixture *writer; /* applies a batch when the first key arrives */
    unsigned emitted;
    int status;
};

static int count_key(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct read_call *call = (struct read_call *)read;

    (void)key;
    (void)value;
    if (call->emitted++ == 0 && call->writer != NULL)
        assert_int_equal(put(call->writer, LARGE_KEYS + 1, "4", "changed"), DKV_OK);
    return 0;
}

static void note_status(struct dkv_op *op, int status)
{
    ((struct read_call *)op)->status = status;
}

static void a_write_between_two_pages_ends_the_list(void **state)
{
    struct fixture *f = *state;
    struct event_base *loop = event_base_new();
    struct read_call call = {.as.scan.read = {.op.done = note_status, .emit = count_key},
                             .writer = f};
    struct dkv_error err = {0};
    struct dkv_reader *reader;

    store_open(f);
    put_large_values(f);
    assert_int_equal(f->store->ops->reader_open(f->store, loop, &reader, &err), DKV_OK);
    call.status = f->store->ops->scan(reader, &call.as.scan);
    while (call.status == DKV_PENDING)
        assert_int_equal(event_base_loop(loop, EVLOOP_ONCE), 0);
    f->store->ops->reader_close(reader);
    event_base_free(loop);
    assert_int_equal(call.status, DKV_EUNAVAIL);
    assert_in_range(call.emitted, 1, LARGE_KEYS - 1);
    assert_int_equal(list(f, LARGE_KEYS), DKV_OK);
}

/* Redis drops a client whose unread replies pass the limit, which these reads would many times. */
static void reads_in_flight_are_limited_by_bytes(void **state)
{
    enum { CALLS = 40 };
    struct fixture *f = *state;
    struct read_call calls[CALLS];

    store_open(f);
    put_large_values(f);
    server_say(f, "CONFIG SET client-output-buffer-limit %s", "normal 8mb 0 0");
    for (unsigned i = 0; i < CALLS; i++) {
        struct dkv_read read = {.op.done = note_status, .emit = count_key};

        calls[i] = (struct read_call){.as.get = {.read = read, .key = {&"1234"[i / 10], 1}}};
        if (i % 4 == 0)
            calls[i].as.scan = (struct dkv_scan){.read = read, .limit = 2};
        calls[i].status = i % 4 == 0 ? f->store->ops->scan(f->reader, &calls[i].as.scan)
                                     : f->store->ops->get(f->reader, &calls[i].as.get);
    }
    for (unsigned i = 0; i < CALLS; i++) {
        WAIT_FOR(f, calls[i].status != DKV_PENDING);
        assert_int_equal(calls[i].status, DKV_OK);
        assert_int_equal(calls[i].emitted, i % 4 == 0 ? 2 : 1);
    }
    assert_int_equal(store_of(f->store)->stats.reads_repeated, 0);
    /* What follows a large value is judged like any other read. */
    assert_int_equal(get(f, "absent", NULL), DKV_ENOENT);
    assert_int_equal(get(f, "1", NULL), DKV_OK);
    assert_int_equal(server_say(f, "HDEL dkv:" CLUSTER ":n1:data 2"), 1);
    assert_int_equal(get(f, "2", NULL), DKV_ELOST);
}

static void a_read_in_the_backlog_keeps_its_deadline(void **state)
{
    struct fixture *f = *state;
    struct read_call first = {
        .as.get = {.read = {.op.done = note_status, .emit = count_key}, .key = {"a", 1}}};

    f->options.timeout_ms = 600000;
    store_open(f);
    server_signal(f, SIGSTOP);
    first.status = f->store->ops->get(f->reader, &first.as.get);
    turn(f);
    assert_int_equal(get_until(f, "b", now_ms() + 1), DKV_EUNAVAIL);
    assert_int_equal(first.status, DKV_PENDING);
    server_signal(f, SIGCONT);
    WAIT_FOR(f, first.status == DKV_ENOENT);
}

static int run(void)
{
#define TEST(function) cmocka_unit_test_setup_teardown(function, fixture_setup, fixture_teardown)
    const struct CMUnitTest tests[] = {
        TEST(cut_before_the_script_ran),
        TEST(cut_after_the_script_ran),
        TEST(delivered_twice),
        TEST(answers_that_make_no_sense),
        TEST(an_array_without_end),
        TEST(reads_survive_a_cut),
        TEST(a_reader_is_closed_by_its_own_answer),
        TEST(a_write_between_two_pages_ends_the_list),
        TEST(reads_in_flight_are_limited_by_bytes),
        TEST(a_read_in_the_backlog_keeps_its_deadline),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}

int main(void)
{
    return fixture_run(run);
}
