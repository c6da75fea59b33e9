/* The lmdb plugin where its map has no room left. */
/* stages: full:gcc asan tsan */
#include "lmdb_fixture.h"

#include <pthread.h>
#include <semaphore.h>
#include <time.h>
#include <unistd.h>

/* One who reads a snapshot and takes its time over the first key.  A snapshot that nobody reads is given up as
 * soon as a commit finds no room, and then there is room at once. */
struct slow_reader {
    struct dkv_snapshot_read read;
    struct dkv_snapshot *snapshot;
    pthread_t thread;
    sem_t has_begun, may_end;
};

static int take_time(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct slow_reader *reader = (struct slow_reader *)read;

    (void)key;
    (void)value;
    (void)sem_post(&reader->has_begun);
    while (sem_wait(&reader->may_end) != 0)
        continue;
    return 1;
}

static void *read_slowly(void *arg)
{
    struct slow_reader *reader = arg;

    (void)reader->snapshot->store->ops->snapshot_read(reader->snapshot, &reader->read);
    return NULL;
}

static void slow_reader_begin(struct slow_reader *reader, struct fixture *f)
{
    *reader = (struct slow_reader){.read.read.emit = take_time, .read.bytes_max = 1};
    (void)sem_init(&reader->has_begun, 0, 0);
    (void)sem_init(&reader->may_end, 0, 0);
    assert_int_equal(f->store->ops->snapshot_open(f->store, &reader->snapshot), DKV_OK);
    assert_int_equal(pthread_create(&reader->thread, NULL, read_slowly, reader), 0);
    while (sem_wait(&reader->has_begun) != 0)
        continue;
}

static void slow_reader_end(struct slow_reader *reader)
{
    (void)sem_post(&reader->may_end);
    (void)pthread_join(reader->thread, NULL);
    reader->snapshot->store->ops->snapshot_close(reader->snapshot);
    (void)sem_destroy(&reader->has_begun);
    (void)sem_destroy(&reader->may_end);
}

static void check_a_full_map(struct fixture *f)
{
    struct slow_reader reader;
    static char value[8192];
    uint64_t index = 1, refused;
    char name[16];
    int status = DKV_OK;
    time_t deadline = time(NULL) + 120;

    f->options.map_size = 4 << 20;
    f->options.overlay_max = 1 << 20;
    f->options.commit_ops = 10;
    store_reopen(f);
    (void)put(f, 1, "kept", "here", 4);
    (void)sync_now(f);
    slow_reader_begin(&reader, f);
    while (status == DKV_OK && time(NULL) < deadline) {
        index++;
        (void)snprintf(name, sizeof(name), "n%03llu", (unsigned long long)(index % 100));
        memset(value, (int)(index % 256), sizeof(value));
        status = put(f, index, name, value, sizeof(value));
        if (index % 100 == 0)
            usleep(1000);
    }
    assert_int_equal(status, DKV_ENOSPC);
    refused = index;
    assert_int_equal(applied_now(f), refused - 1);
    assert_value(f, "kept", "here");
    assert_true(f->errors_logged > 0);
    slow_reader_end(&reader);
    for (int i = 0; i < 120000 && status == DKV_ENOSPC; i++) {
        status = put(f, refused, "after", "space", 5);
        usleep(1000);
    }
    assert_int_equal(status, DKV_OK);
    /* Pages that a commit frees are LMDB's to use only two commits later. */
    status = DKV_ENOSPC;
    for (int i = 0; i < 120000 && status == DKV_ENOSPC; i++) {
        status = sync_status(f, &index);
        usleep(1000);
    }
    assert_int_equal(status, DKV_OK);
    assert_int_equal(index, refused);
    store_reopen(f);
    assert_int_equal(applied_now(f), refused);
    assert_value(f, "after", "space");
    assert_value(f, "kept", "here");
}

static void test_a_full_map_refuses_writes_serves_reads_and_recovers(void **state)
{
    check_a_full_map(*state);
}

/* What is refused was not applied, although a commit has to fail before anybody knows. */
static void test_a_full_map_does_so_too_when_each_write_is_synced(void **state)
{
    struct fixture *f = *state;

    f->options.sync = LMDB_SYNC_ALWAYS;
    check_a_full_map(f);
}

static void settle(struct fixture *f)
{
    uint64_t index;
    int status = DKV_ENOSPC;

    for (int i = 0; i < 60000 && status == DKV_ENOSPC; i++) {
        status = sync_status(f, &index);
        usleep(1000);
    }
    assert_int_equal(status, DKV_OK);
}

/* Puts values until a commit finds no room, and so many more as the overlay takes if it is to be filled. */
static uint64_t fill(struct fixture *f, bool fills_overlay)
{
    static char value[60000];
    uint64_t index = 0;
    char name[16];

    f->options.map_size = 1 << 20;
    f->options.overlay_max = 4 << 20;
    store_reopen(f);
    for (int status = DKV_OK; status == DKV_OK && (fills_overlay || f->errors_logged == 0);) {
        (void)snprintf(name, sizeof(name), "n%05llu", (unsigned long long)index + 1);
        status = put(f, index + 1, name, value, sizeof(value));
        index += status == DKV_OK;
        assert_true(index < 20000);
    }
    assert_true(f->errors_logged > 0);
    return index;
}

static void check_that_deletes_make_room(struct fixture *f, bool fills_overlay)
{
    uint64_t last = fill(f, fills_overlay), index = last;
    char name[16];

    assert_non_null(f->store->ops->full(f->store));
    for (uint64_t i = 1; i <= last; i++) {
        (void)snprintf(name, sizeof(name), "n%05llu", (unsigned long long)i);
        assert_int_equal(del(f, ++index, name), DKV_OK);
    }
    settle(f);
    for (int i = 0; i < 60000 && f->store->ops->full(f->store) != NULL; i++)
        usleep(1000);
    assert_null(f->store->ops->full(f->store));
    assert_int_equal(put(f, ++index, "after", "space", 5), DKV_OK);
    settle(f);
    store_reopen(f);
    assert_int_equal(applied_now(f), index);
    assert_value(f, "after", "space");
    assert_value(f, "n00001", NULL);
}

/* The commit that found no room holds values, and the deletes come after it. */
static void test_deletes_help_a_commit_that_did_not_fit(void **state)
{
    check_that_deletes_make_room(*state, false);
}

static void test_deletes_are_taken_where_the_overlay_is_full_too(void **state)
{
    check_that_deletes_make_room(*state, true);
}

#define T(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_a_full_map_refuses_writes_serves_reads_and_recovers),
        T(test_a_full_map_does_so_too_when_each_write_is_synced),
        T(test_deletes_help_a_commit_that_did_not_fit),
        T(test_deletes_are_taken_where_the_overlay_is_full_too),
    };

    return cmocka_run_group_tests_name("lmdb/full", tests, NULL, NULL);
}
