/* The history window by itself, fed as the machine feeds it. */
/* stages: main full:gcc asan tsan */
#include <malloc.h>
#include <pthread.h>
#include <sched.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "base/assert.h"
#include "base/blob.h"
#include "kv/machine/machine.h"
#include "history/past.h"

enum { LIMIT = 64 << 10, KEYS = 50 };

static struct history *history;
static struct kv_history_hooks hooks;
static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

static void lock(void *ctx)
{
    dkv_assert(pthread_mutex_lock(ctx) == 0);
}

static void unlock(void *ctx)
{
    dkv_assert(pthread_mutex_unlock(ctx) == 0);
}

static int setup(void **state)
{
    (void)state;
    history = history_new(&(struct history_config){
        .max_bytes = LIMIT, .lock = lock, .unlock = unlock, .ctx = &mutex});
    history_hooks(history, &hooks);
    hooks.reset(hooks.ctx, KEYS, KEYS);
    return 0;
}

static int teardown(void **state)
{
    (void)state;
    history_free(&history);
    return 0;
}

static struct history_status status(void)
{
    struct history_status now = history_get_status(history);

    return now;
}

/* Revision r replaces the key r % KEYS, so the old record is that of r - KEYS. */
static uint64_t append(size_t value_len)
{
    static const uint8_t value[2 * LIMIT];
    uint64_t revision = history_visible(history) + 1;
    uint8_t key = (uint8_t)(1 + revision % KEYS);
    struct kv_change change = {
        .revision = revision,
        .key = {&key, 1},
        .has_old = true,
        .has_new = true,
        .old_record = {.changes = 1, .create_revision = 1, .revision = revision - KEYS},
        .new_record = {
            .changes = 2, .create_revision = 1, .revision = revision, .value = {value, value_len}}};
    struct kv_changes_encoder encoder;

    assert_true(kv_changes_begin(&encoder, &change, 1));
    assert_true(kv_changes_encode(&encoder, &change, &(struct budget){0}));
    hooks.append(hooks.ctx, encoder.blob);
    blob_unref(encoder.blob);
    return revision;
}

static void write_many(unsigned count, size_t value_len)
{
    for (unsigned i = 0; i < count; i++)
        hooks.publish(hooks.ctx, append(value_len));
}

/* Follows the changes to the end, and checks that none is missing.  Adds up what their blobs take. */
static int follow(uint64_t *position, size_t *bytes)
{
    struct history_run run;

    do {
        int result = history_read(history, *position, &run);

        if (result != DKV_OK)
            return result;
        for (size_t i = 0; i < run.count; i++) {
            dkv_assert(kv_changes_first(run.blobs[i]) == ++*position);
            *bytes += malloc_usable_size(run.blobs[i]) + 2 * sizeof(size_t);
        }
        dkv_assert(run.through == *position);
        history_run_release(&run);
    } while (run.has_more);
    return DKV_OK;
}

static void test_the_limit_holds_for_real_memory(void **state)
{
    static const size_t sizes[] = {0, 100, 3000, 20000};

    (void)state;
    for (size_t i = 0; i < sizeof(sizes) / sizeof(sizes[0]); i++) {
        uint64_t position;
        size_t bytes = 0;

        for (int j = 0; j < 2000; j++) {
            write_many(1, sizes[i]);
            assert_true(status().bytes <= LIMIT);
        }
        position = status().floor;
        assert_int_equal(follow(&position, &bytes), DKV_OK);
        assert_int_equal(position, status().visible);
        assert_int_equal(status().changes, status().visible - status().floor);
        assert_in_range(bytes, LIMIT / 2, status().bytes);
        position = status().floor - 1;
        assert_int_equal(follow(&position, &bytes), HISTORY_ECOMPACTED);
    }
    write_many(2000, 0);
    history_set_max_bytes(history, LIMIT / 4);
    assert_in_range(status().bytes, LIMIT / 8, LIMIT / 4);
}

static void test_a_write_beyond_the_limit_can_be_followed(void **state)
{
    uint64_t position;
    size_t bytes = 0;

    (void)state;
    write_many(10, 0);
    position = status().visible;
    write_many(1, (size_t)2 * LIMIT);
    assert_int_equal(follow(&position, &bytes), DKV_OK);
    assert_int_equal(status().changes, 1);
    write_many(1, 0);
    assert_true(status().bytes <= LIMIT);
}

static void test_a_pin_doubles_the_window_at_most(void **state)
{
    struct history_pin pin;

    (void)state;
    history_pin(history, &pin, UINT64_MAX);
    assert_int_equal(pin.revision, KEYS);
    write_many(90, 1000);
    assert_true(status().floor == KEYS && status().bytes > LIMIT);
    history_unpin(history, &pin);
    assert_true(status().floor > KEYS && status().bytes <= LIMIT);

    history_pin(history, &pin, UINT64_MAX);
    for (int i = 0; i < 200; i++) {
        write_many(1, 1000);
        assert_true(status().bytes <= (size_t)2 * LIMIT);
    }
    assert_true(status().floor > pin.revision && status().bytes <= LIMIT);
    history_unpin(history, &pin);
}

static void test_only_published_changes_are_followed(void **state)
{
    uint64_t version = history_version(history), revision = append(0);
    struct history_run run;

    (void)state;
    assert_int_equal(history_read(history, KEYS, &run), DKV_OK);
    assert_true(run.count == 0 && run.through == KEYS && history_version(history) == version);
    hooks.publish(hooks.ctx, revision + 5);
    assert_true(history_version(history) > version);
    assert_int_equal(history_read(history, KEYS, &run), DKV_OK);
    assert_true(run.count == 1 && run.through == revision + 5 && !run.has_more);
    history_run_release(&run);
    assert_int_equal(history_read(history, 1000, &run), DKV_OK);
    assert_true(run.count == 0 && run.through == 1000);
}

static void test_no_read_spans_a_replacement(void **state)
{
    const struct history_keys keys = {.first = {"\1", 1}, .last = {"\xff", 1}};
    struct history_past *past;
    uint64_t epoch, later;

    (void)state;
    write_many(5, 0);
    assert_int_equal(history_prepare(history, KEYS + 3, &epoch), DKV_OK);
    hooks.close(hooks.ctx);
    assert_int_equal(history_prepare(history, KEYS + 3, &later), HISTORY_EREPLACED);
    hooks.reset(hooks.ctx, KEYS + 2, KEYS + 9);
    assert_true(status().bytes == 0 && status().floor == KEYS + 2);
    assert_int_equal(history_past_open(history, KEYS + 3, epoch, &keys, &past), HISTORY_EREPLACED);
    assert_int_equal(history_prepare(history, KEYS + 1, &later), HISTORY_ECOMPACTED);
    assert_int_equal(history_prepare(history, KEYS + 3, &later), DKV_OK);
}

static void test_indexes_are_built_in_steps_and_once(void **state)
{
    unsigned steps = 0;

    (void)state;
    history_set_max_bytes(history, 8 << 20);
    write_many(20000, 0);
    while (history_build_indexes(history, KEYS, status().visible))
        steps++;
    assert_in_range(steps, 2, 10);
    assert_false(history_build_indexes(history, KEYS, status().visible));
}

/* Each key's first change after the revision comes within KEYS revisions. */
static bool check_past(uint64_t revision)
{
    const struct history_keys keys = {.first = {"\1", 1}, .last = {"\xff", 1}};
    struct history_past *past;
    struct kv_change change;
    uint64_t epoch;
    unsigned count = 0;

    if (history_prepare(history, revision, &epoch) != DKV_OK ||
        history_past_open(history, revision, epoch, &keys, &past) != DKV_OK)
        return false;
    while (history_past_next(past, &change)) {
        dkv_assert(*(const uint8_t *)change.key.data == ++count);
        dkv_assert(change.revision > revision && change.old_record.revision <= revision);
    }
    history_past_close(&past);
    dkv_assert(count == KEYS);
    return true;
}

static void *read_beside(void *arg)
{
    atomic_int *readers = arg;

    for (unsigned reads = 0; reads < 200; (void)sched_yield()) {
        struct history_pin pin;
        size_t bytes = 0;
        uint64_t position;

        history_pin(history, &pin, history_visible(history) - (uint64_t)4 * KEYS);
        position = pin.revision;
        reads += check_past(pin.revision);
        (void)follow(&position, &bytes);
        history_unpin(history, &pin);
    }
    atomic_fetch_sub(readers, 1);
    return NULL;
}

static void test_threads_read_beside_the_writer(void **state)
{
    atomic_int readers = 2;
    pthread_t threads[2];

    (void)state;
    write_many(4 * KEYS, 0);
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(pthread_create(&threads[i], NULL, read_beside, &readers), 0);
    while (atomic_load(&readers) > 0) {
        write_many(20, 0);
        (void)sched_yield();
    }
    for (size_t i = 0; i < 2; i++)
        assert_int_equal(pthread_join(threads[i], NULL), 0);
    assert_true(status().bytes <= LIMIT);
}

#define WITH(test) cmocka_unit_test_setup_teardown(test, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        WITH(test_the_limit_holds_for_real_memory),
        WITH(test_a_write_beyond_the_limit_can_be_followed),
        WITH(test_a_pin_doubles_the_window_at_most),
        WITH(test_only_published_changes_are_followed),
        WITH(test_no_read_spans_a_replacement),
        WITH(test_indexes_are_built_in_steps_and_once),
        WITH(test_threads_read_beside_the_writer),
    };

    return cmocka_run_group_tests_name("replica/history", tests, NULL, NULL);
}
