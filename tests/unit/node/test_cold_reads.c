/* The decorator over a storage that sleeps for each record while it is slow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <event2/event.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/mem.h"
#include "kv/record.h"
#include "node/storage/cold_reads.h"

/* A key is one byte, from 1 to KEYS, and its value is the same byte. */
enum { KEYS = 200, LONG_WAIT_US = 25 * 1000, SHORT_WAIT_US = 500 };

struct fixture {
    struct dkv_store inner;
    pthread_t loop_thread;
    atomic_uint wait_us, waits_on_loop, damaged_key, scans;
    bool has_one_reader, answers_later;
    struct dkv_slice prefix;
    struct event_base *base;
    struct dkv_store *store;
    struct dkv_reader *reader;
};

struct slow_reader {
    struct dkv_reader base;
    struct event_base *loop;
};

static int slow_reader_open(struct dkv_store *store, struct event_base *loop,
                            struct dkv_reader **reader_out, struct dkv_error *err)
{
    struct slow_reader *reader;

    (void)err;
    if (((struct fixture *)store)->has_one_reader)
        return DKV_EUNAVAIL;
    reader = xmalloc(sizeof(*reader));
    *reader = (struct slow_reader){{.store = store}, loop};
    *reader_out = &reader->base;
    return DKV_OK;
}

static void slow_reader_close(struct dkv_reader *reader)
{
    free(reader);
}

static int slow_emit(struct fixture *f, struct dkv_read *read, uint8_t key)
{
    if (f->wait_us > 0) {
        f->waits_on_loop += pthread_equal(pthread_self(), f->loop_thread) != 0;
        clock_sleep_us(f->wait_us);
    }
    return read->emit(read, (struct dkv_slice){&key, 1}, (struct dkv_slice){&key, 1});
}

static void answer_absent(evutil_socket_t fd, short what, void *arg)
{
    struct dkv_op *op = arg;

    (void)fd;
    (void)what;
    op->done(op, DKV_ENOENT);
}

static int slow_get(struct dkv_reader *reader, struct dkv_get *get)
{
    struct fixture *f = (struct fixture *)reader->store;
    uint8_t key = *(const uint8_t *)get->key.data;

    if (key <= KEYS)
        return slow_emit(f, &get->read, key);
    if (!f->answers_later)
        return DKV_ENOENT;
    (void)event_base_once(((struct slow_reader *)reader)->loop, -1, EV_TIMEOUT, answer_absent, get,
                          NULL);
    return DKV_PENDING;
}

static int slow_scan(struct dkv_reader *reader, struct dkv_scan *scan)
{
    struct fixture *f = (struct fixture *)reader->store;
    unsigned after = scan->after.len > 0 ? *(const uint8_t *)scan->after.data : 0;

    f->scans++;
    for (unsigned key = after + 1; key <= KEYS; key++) {
        if (key == f->damaged_key)
            return DKV_ECORRUPT;
        if (slow_emit(f, &scan->read, (uint8_t)key) != 0 || key - after == scan->limit)
            break;
    }
    return DKV_OK;
}

static int slow_restore_open(struct dkv_store *store, uint64_t index,
                             struct dkv_restore **restore_out)
{
    (void)index;
    *restore_out = xcalloc(1, sizeof(**restore_out));
    (*restore_out)->store = store;
    return DKV_OK;
}

static int slow_restore_commit(struct dkv_restore *restore, struct dkv_op *op)
{
    (void)op;
    free(restore);
    return DKV_OK;
}

static int setup(void **state)
{
    static const struct dkv_storage_ops ops = {.reader_open = slow_reader_open,
                                               .reader_close = slow_reader_close,
                                               .get = slow_get,
                                               .scan = slow_scan,
                                               .restore_open = slow_restore_open,
                                               .restore_commit = slow_restore_commit};
    static const struct pressure unlimited;
    struct fixture *f = xcalloc(1, sizeof(*f));

    f->inner = (struct dkv_store){.ops = &ops, .caps = DKV_CAP_SCAN | DKV_CAP_ORDERED};
    f->loop_thread = pthread_self();
    f->base = event_base_new();
    f->store = cold_reads_wrap(&f->inner, &unlimited);
    *state = f;
    return f->store->ops->reader_open(f->store, f->base, &f->reader, NULL);
}

static int teardown(void **state)
{
    struct fixture *f = *state;

    if (f->reader != NULL)
        f->store->ops->reader_close(f->reader);
    cold_reads_stop(f->store);
    f->store->ops->close(f->store);
    event_base_free(f->base);
    free(f);
    return 0;
}

struct call {
    union {
        struct dkv_read read;
        struct dkv_get get;
        struct dkv_scan scan;
    };
    struct fixture *fixture;
    uint8_t key, last, stop_at;
    int status;
};

static int on_record(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct call *call = (struct call *)read;

    assert_true(pthread_equal(pthread_self(), call->fixture->loop_thread));
    assert_true(key.len == 1 && value.len == 1);
    call->last++;
    assert_memory_equal(key.data, &call->last, 1);
    assert_memory_equal(value.data, &call->last, 1);
    return call->last == call->stop_at;
}

static void on_done(struct dkv_op *op, int status)
{
    struct call *call = (struct call *)op;

    assert_int_equal(call->status, DKV_PENDING);
    call->status = status;
}

static int get(struct fixture *f, struct call *call, uint8_t key, uint64_t deadline_ms)
{
    *call = (struct call){.fixture = f, .key = key, .last = (uint8_t)(key - 1)};
    call->get = (struct dkv_get){{{.done = on_done, .deadline_ms = deadline_ms}, on_record},
                                 {&call->key, 1}};
    call->status = f->store->ops->get(f->reader, &call->get);
    return call->status;
}

static int scan(struct fixture *f, struct call *call, uint64_t limit, uint8_t stop_at)
{
    *call = (struct call){.fixture = f, .stop_at = stop_at};
    call->scan = (struct dkv_scan){
        .read = {{.done = on_done}, on_record}, .prefix = f->prefix, .limit = limit};
    call->status = f->store->ops->scan(f->reader, &call->scan);
    return call->status;
}

static int await(const struct call *call)
{
    while (call->status == DKV_PENDING)
        (void)event_base_loop(call->fixture->base, EVLOOP_ONCE);
    return call->status;
}

static void make_cold(struct fixture *f)
{
    struct call call;

    f->wait_us = LONG_WAIT_US;
    assert_int_equal(get(f, &call, 1, 0), DKV_OK);
    f->wait_us = SHORT_WAIT_US;
}

static void test_sleeping_between_reads_does_not_make_them_cold(void **state)
{
    struct call call;

    for (uint8_t key = 1; key <= 50; key++) {
        assert_int_equal(get(*state, &call, key, 0), DKV_OK);
        clock_sleep_us(SHORT_WAIT_US);
    }
}

static void test_gets_leave_the_loop_while_they_wait(void **state)
{
    struct fixture *f = *state;
    struct call calls[KEYS + 1];

    f->wait_us = SHORT_WAIT_US;
    for (unsigned key = 1; key <= KEYS + 1; key++)
        (void)get(f, &calls[key - 1], (uint8_t)key, 0);
    for (unsigned key = 1; key <= KEYS; key++) {
        assert_int_equal(await(&calls[key - 1]), DKV_OK);
        assert_int_equal(calls[key - 1].last, key);
    }
    assert_int_equal(await(&calls[KEYS]), DKV_ENOENT);
    assert_in_range(f->waits_on_loop, 1, KEYS / 10);

    f->wait_us = 0;
    for (int i = 0; get(f, calls, 1, 0) == DKV_PENDING; i++) {
        assert_int_equal(await(calls), DKV_OK);
        assert_true(i < 100000);
    }
}

static void test_a_scan_that_waits_goes_on_in_a_thread(void **state)
{
    struct fixture *f = *state;
    struct call call;

    f->wait_us = SHORT_WAIT_US;
    assert_int_equal(scan(f, &call, 0, 0), DKV_PENDING);
    assert_int_equal(await(&call), DKV_OK);
    assert_int_equal(call.last, KEYS);
    assert_in_range(f->waits_on_loop, 1, KEYS / 10);
}

static void test_a_cold_scan_ends_at_its_limit_or_when_asked(void **state)
{
    static const uint8_t ends[] = {1, 15, 16, 17, 80, 81};
    struct call limited, stopped;

    make_cold(*state);
    for (size_t i = 0; i < sizeof(ends); i++) {
        assert_int_equal(scan(*state, &limited, ends[i], 0), DKV_PENDING);
        assert_int_equal(scan(*state, &stopped, 0, ends[i]), DKV_PENDING);
        assert_int_equal(await(&limited), DKV_OK);
        assert_int_equal(await(&stopped), DKV_OK);
        assert_int_equal(limited.last, ends[i]);
        assert_int_equal(stopped.last, ends[i]);
    }
}

static void test_a_scan_of_own_keys_is_never_split(void **state)
{
    static const uint8_t own = KV_SPACE_OWN;
    struct fixture *f = *state;
    struct call call;

    f->prefix = (struct dkv_slice){&own, 1};
    f->wait_us = SHORT_WAIT_US;
    assert_int_equal(scan(f, &call, 100, 0), DKV_OK);
    assert_int_equal(scan(f, &call, 100, 0), DKV_PENDING);
    assert_int_equal(await(&call), DKV_OK);
    assert_int_equal(call.last, 100);
    assert_int_equal(f->scans, 2);
}

static void test_damage_and_deadlines_fail_a_cold_read(void **state)
{
    struct fixture *f = *state;
    struct call call;

    make_cold(f);
    f->damaged_key = 30;
    assert_int_equal(scan(f, &call, 0, 0), DKV_PENDING);
    assert_int_equal(await(&call), DKV_ECORRUPT);
    assert_int_equal(get(f, &call, 1, clock_now_us() / 1000), DKV_PENDING);
    assert_int_equal(await(&call), DKV_EUNAVAIL);
}

static void test_a_scan_does_not_span_a_restore(void **state)
{
    struct fixture *f = *state;
    struct dkv_restore *restore;
    struct call call;

    f->wait_us = SHORT_WAIT_US;
    assert_int_equal(scan(f, &call, 0, 0), DKV_PENDING);
    assert_int_equal(f->store->ops->restore_open(f->store, 1, &restore), DKV_OK);
    assert_int_equal(f->store->ops->restore_commit(restore, NULL), DKV_OK);
    assert_int_equal(await(&call), DKV_EUNAVAIL);
}

static void test_closing_cancels_what_is_pending(void **state)
{
    struct fixture *f = *state;
    struct call calls[KEYS];

    make_cold(f);
    for (size_t i = 0; i < KEYS; i++)
        assert_int_equal(get(f, &calls[i], 1, 0), DKV_PENDING);
    f->store->ops->reader_close(f->reader);
    f->reader = NULL;
    for (size_t i = 0; i < KEYS; i++)
        assert_int_equal(calls[i].status, DKV_ECANCELED);
}

static void test_a_storage_that_answers_later_is_left_to_itself(void **state)
{
    struct fixture *f = *state;
    struct call call;

    f->answers_later = true;
    make_cold(f);
    assert_int_equal(get(f, &call, KEYS + 1, 0), DKV_PENDING);
    assert_int_equal(await(&call), DKV_ENOENT);
    assert_int_equal(get(f, &call, 1, 0), DKV_OK);
}

static void test_reads_stay_direct_if_no_thread_gets_a_reader(void **state)
{
    struct fixture *f = *state;
    struct call call;

    f->has_one_reader = true;
    make_cold(f);
    assert_int_equal(get(f, &call, 1, 0), DKV_OK);
    assert_int_equal(scan(f, &call, 30, 0), DKV_OK);
    assert_int_equal(call.last, 30);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_sleeping_between_reads_does_not_make_them_cold),
        WITH(test_gets_leave_the_loop_while_they_wait),
        WITH(test_a_scan_that_waits_goes_on_in_a_thread),
        WITH(test_a_cold_scan_ends_at_its_limit_or_when_asked),
        WITH(test_a_scan_of_own_keys_is_never_split),
        WITH(test_damage_and_deadlines_fail_a_cold_read),
        WITH(test_a_scan_does_not_span_a_restore),
        WITH(test_closing_cancels_what_is_pending),
        WITH(test_a_storage_that_answers_later_is_left_to_itself),
        WITH(test_reads_stay_direct_if_no_thread_gets_a_reader),
    };

    return cmocka_run_group_tests_name("node/cold_reads", tests, NULL, NULL);
}
