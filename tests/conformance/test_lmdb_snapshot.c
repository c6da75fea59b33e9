/* Snapshots and restores of the lmdb plugin, on one thread; test_lmdb_threads has the others. */
#include "lmdb_fixture.h"

#include <dlfcn.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>

#include "format/readahead.h"

struct copy {
    struct dkv_snapshot_read read;
    struct fixture *target;
    struct dkv_restore *restore;
    size_t count;
};

static int copy_one(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct copy *copy = (struct copy *)read;
    struct dkv_mutation one = {.kind = DKV_PUT, .key = key, .value = value};
    struct dkv_restore_write write = {.puts = &one, .count = 1};

    copy->count++;
    assert_int_equal(copy->target->store->ops->restore_write(copy->restore, &write), DKV_OK);
    return 0;
}

static void snapshot_copy(struct dkv_snapshot *snapshot, struct fixture *target)
{
    struct copy copy = {.read = {.read = {.emit = copy_one}, .bytes_max = 1000}, .target = target};
    const struct dkv_storage_ops *ops = target->store->ops;
    struct dkv_op op = {0};

    assert_int_equal(ops->restore_open(target->store, snapshot->index, &copy.restore), DKV_OK);
    while (!copy.read.end)
        assert_int_equal(ops->snapshot_read(snapshot, &copy.read), DKV_OK);
    assert_int_equal(ops->restore_commit(copy.restore, &op), DKV_OK);
}

static void test_r_s17_a_snapshot_is_exact_while_writes_go_on(void **state)
{
    struct fixture *f = *state, *target;
    struct model model = {.seed = 77}, at_open;
    struct dkv_snapshot *snapshot;
    void *other;

    f->options.commit_ops = 100;
    (void)fixture_setup(&other);
    target = other;
    store_reopen(f);
    store_reopen(target);
    (void)put(target, 1, "old content", "x", 1);
    for (int round = 0; round < 5; round++) {
        for (int i = 0; i < 300 + round; i++)
            assert_int_equal(model_apply(f, &model), DKV_OK);
        at_open = model;
        assert_int_equal(f->store->ops->snapshot_open(f->store, &snapshot), DKV_OK);
        assert_int_equal(snapshot->index, model.index);
        for (int i = 0; i < 500; i++)
            assert_int_equal(model_apply(f, &model), DKV_OK);
        snapshot_copy(snapshot, target);
        f->store->ops->snapshot_close(snapshot);
        assert_int_equal(applied_now(target), at_open.index);
        assert_is_model(target, &at_open);
        assert_value(target, "old content", NULL);
        store_reopen(target);
        assert_int_equal(applied_now(target), at_open.index);
        assert_is_model(target, &at_open);
    }
    (void)fixture_teardown(&other);
}

struct count {
    struct dkv_snapshot_read read;
    size_t count;
};

static int count_one(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    (void)key;
    (void)value;
    ((struct count *)read)->count++;
    return 0;
}

/* One chunk, or all that is left. */
static size_t snapshot_count(struct dkv_snapshot *snapshot, size_t bytes_max, bool all)
{
    struct count count = {.read = {.read = {.emit = count_one}, .bytes_max = bytes_max}};

    do
        assert_int_equal(snapshot->store->ops->snapshot_read(snapshot, &count.read), DKV_OK);
    while (all && !count.read.end);
    return count.count;
}

static void test_snapshots_at_two_indexes_stand_side_by_side(void **state)
{
    struct fixture *f = *state;
    struct dkv_snapshot *empty, *one, *two;
    const struct dkv_storage_ops *ops;

    f->options.commit_ops = 2;
    store_reopen(f);
    ops = f->store->ops;
    assert_int_equal(ops->snapshot_open(f->store, &empty), DKV_OK);
    (void)put(f, 1, "a", "x", 1);
    assert_int_equal(ops->snapshot_open(f->store, &one), DKV_OK);
    (void)put(f, 2, "b", "x", 1);
    (void)del(f, 3, "a");
    (void)put(f, 4, "c", "x", 1);
    (void)put(f, 5, "d", "x", 1);
    (void)sync_now(f);
    assert_int_equal(ops->snapshot_open(f->store, &two), DKV_OK);
    (void)del(f, 6, "b");
    assert_int_equal(snapshot_count(two, 1, false), 1);
    assert_int_equal(snapshot_count(empty, 100, true), 0);
    assert_int_equal(snapshot_count(one, 100, true), 1);
    ops->snapshot_close(one);
    assert_int_equal(snapshot_count(two, 100, true), 2);
    ops->snapshot_close(two);
    ops->snapshot_close(empty);
    assert_int_equal(sync_now(f), 6);
}

static void test_a_snapshot_closed_in_the_middle_lets_go(void **state)
{
    struct fixture *f = *state;
    struct model model = {.seed = 3};
    struct dkv_snapshot *snapshot;

    store_reopen(f);
    for (int i = 0; i < 200; i++) {
        assert_int_equal(model_apply(f, &model), DKV_OK);
        assert_int_equal(f->store->ops->snapshot_open(f->store, &snapshot), DKV_OK);
        (void)snapshot_count(snapshot, 100, false);
        f->store->ops->snapshot_close(snapshot);
    }
    assert_null(store_of(f->store)->snapshots);
    assert_is_model(f, &model);
}

static void test_an_old_snapshot_is_given_up(void **state)
{
    struct fixture *f = *state;
    struct dkv_snapshot *snapshot;
    struct copy copy = {.read = {.bytes_max = 1}};

    f->options.snapshot_max_ms = 1000;
    f->now_ms = 1000000;
    store_reopen(f);
    (void)put(f, 1, "a", "x", 1);
    assert_int_equal(f->store->ops->snapshot_open(f->store, &snapshot), DKV_OK);
    pthread_mutex_lock(&store_of(f->store)->lock);
    f->now_ms += 2000;
    snapshots_expire(store_of(f->store));
    pthread_mutex_unlock(&store_of(f->store)->lock);
    assert_int_equal(f->store->ops->snapshot_read(snapshot, &copy.read), DKV_ECANCELED);
    f->store->ops->snapshot_close(snapshot);
}

static void expire(struct fixture *f)
{
    pthread_mutex_lock(&store_of(f->store)->lock);
    snapshots_expire(store_of(f->store));
    pthread_mutex_unlock(&store_of(f->store)->lock);
}

static int read_on(struct dkv_snapshot *snapshot)
{
    struct count count = {.read = {.read = {.emit = count_one}, .bytes_max = 1}};

    return snapshot->store->ops->snapshot_read(snapshot, &count.read);
}

static struct dkv_snapshot *open_one(struct fixture *f, uint64_t index)
{
    struct dkv_snapshot *snapshot;

    (void)put(f, index, "a", "x", 1);
    (void)put(f, index + 1, "b", "x", 1);
    (void)put(f, index + 2, "c", "x", 1);
    assert_int_equal(f->store->ops->snapshot_open(f->store, &snapshot), DKV_OK);
    return snapshot;
}

/* As much content needs. */
static void test_a_snapshot_that_is_read_may_take_long(void **state)
{
    struct fixture *f = *state;
    struct dkv_snapshot *snapshot;

    f->options.snapshot_max_ms = 1000;
    f->now_ms = 1000000;
    store_reopen(f);
    snapshot = open_one(f, 1);
    for (int i = 0; i < 3; i++) {
        f->now_ms += 900;
        expire(f);
        assert_int_equal(read_on(snapshot), DKV_OK);
    }
    f->store->ops->snapshot_close(snapshot);
}

/* Its pages cannot be used again, and there is an end to how much that may cost. */
static void test_a_snapshot_that_does_harm_is_given_up(void **state)
{
    struct fixture *f = *state;
    struct dkv_snapshot *snapshot;

    store_reopen(f);
    snapshot = open_one(f, 1);
    (void)sync_now(f);
    expire(f);
    assert_int_equal(read_on(snapshot), DKV_OK);
    atomic_fetch_add(&store_of(f->store)->env.file_bytes, (uint64_t)2 << 30);
    expire(f);
    assert_int_equal(read_on(snapshot), DKV_ECANCELED);
    f->store->ops->snapshot_close(snapshot);

    snapshot = open_one(f, 4);
    pthread_mutex_lock(&store_of(f->store)->lock);
    store_of(f->store)->failure = DKV_ENOSPC; /* a commit has found no room */
    snapshots_expire(store_of(f->store));
    store_of(f->store)->failure = DKV_OK;
    pthread_mutex_unlock(&store_of(f->store)->lock);
    assert_int_equal(read_on(snapshot), DKV_ECANCELED);
    f->store->ops->snapshot_close(snapshot);
}

struct meanwhile {
    struct dkv_snapshot_read read;
    struct fixture *f;
};

static int expire_meanwhile(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    struct fixture *f = ((struct meanwhile *)read)->f;

    (void)key;
    (void)value;
    atomic_fetch_add(&store_of(f->store)->env.file_bytes, (uint64_t)2 << 30);
    expire(f);
    return 0;
}

/* Who reads without a pause lets go too. */
static void test_a_snapshot_is_given_up_while_it_is_read(void **state)
{
    struct fixture *f = *state;
    struct meanwhile meanwhile = {.read = {.read = {.emit = expire_meanwhile}, .bytes_max = 1},
                                  .f = f};
    struct dkv_snapshot *snapshot;

    store_reopen(f);
    snapshot = open_one(f, 1);
    (void)sync_now(f);
    assert_int_equal(f->store->ops->snapshot_read(snapshot, &meanwhile.read), DKV_OK);
    assert_int_equal(read_on(snapshot), DKV_ECANCELED);
    f->store->ops->snapshot_close(snapshot);
}

static void test_an_aborted_restore_leaves_the_old_content(void **state)
{
    struct fixture *f = *state;
    struct dkv_restore *restore, *second;
    struct dkv_mutation one = {.kind = DKV_PUT, .key = {"new", 3}, .value = {"y", 1}};
    struct dkv_restore_write write = {.puts = &one, .count = 1};
    struct dkv_op op = {0};

    store_reopen(f);
    (void)put(f, 9, "old", "x", 1);
    assert_int_equal(f->store->ops->restore_open(f->store, 5, &restore), DKV_OK);
    assert_int_equal(f->store->ops->restore_open(f->store, 5, &second), DKV_EUNAVAIL);
    assert_int_equal(f->store->ops->restore_write(restore, &write), DKV_OK);
    f->store->ops->restore_abort(restore);
    assert_value(f, "old", "x");
    assert_value(f, "new", NULL);
    assert_int_equal(f->store->ops->restore_open(f->store, 5, &restore), DKV_OK);
    assert_int_equal(f->store->ops->restore_write(restore, &write), DKV_OK);
    assert_value(f, "old", "x");
    assert_int_equal(f->store->ops->restore_commit(restore, &op), DKV_OK);
    assert_value(f, "old", NULL);
    assert_value(f, "new", "y");
    assert_int_equal(applied_now(f), 5);
    assert_int_equal(put(f, 6, "more", "z", 1), DKV_OK);
    store_reopen(f);
    assert_int_equal(applied_now(f), 6);
    assert_value(f, "new", "y");
    assert_value(f, "more", "z");
}

enum { COLD_KEYS = 1000, COLD_PAGES_MAX = 8192 };

static size_t cached_pages(const struct env *env)
{
    unsigned char pages[COLD_PAGES_MAX];
    size_t count = 0;

    assert_true(env->pages <= COLD_PAGES_MAX);
    assert_int_equal(mincore((void *)(uintptr_t)env->base, env->file_bytes, pages), 0);
    for (size_t i = 0; i < env->pages; i++)
        count += pages[i] & 1;
    return count;
}

static void evict(const struct env *env)
{
    int fd;

    assert_int_equal(mdb_env_get_fd(env->mdb, &fd), 0);
    assert_int_equal(madvise((void *)(uintptr_t)env->base, env->file_bytes, MADV_DONTNEED), 0);
    assert_int_equal(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    if (cached_pages(env) > env->pages / 2)
        skip(); /* This file system has nothing but the page cache. */
}

/* The file only counts as large. One of its values has a megabyte. */
static const struct env *open_large_and_cold(struct fixture *f)
{
    static char value[1 << 20];
    struct env *env;
    uint64_t file_bytes;
    char key[16];

    store_reopen(f);
    for (unsigned i = 1; i <= COLD_KEYS; i++) {
        (void)snprintf(key, sizeof(key), "%04u", i);
        assert_int_equal(put(f, i, key, value, i == 1 ? sizeof(value) : 5000), DKV_OK);
    }
    store_reopen(f);
    env = &store_of(f->store)->env;
    assert_false(readahead_is_manual(env));
    file_bytes = atomic_exchange(&env->file_bytes, (uint64_t)1 << 30);
    readahead_update(env);
    env->file_bytes = file_bytes;
    evict(env);
    return env;
}

static void test_a_get_in_a_large_file_reads_only_its_pages(void **state)
{
    struct fixture *f = *state;
    const struct env *env = open_large_and_cold(f);
    size_t before = cached_pages(env), len;
    char byte;

    assert_int_equal(get_from(f->reader, "0500", &byte, 1, &len), DKV_OK);
    assert_in_range(cached_pages(env), 0, before + 16);
}

static long major_faults(void)
{
    struct rusage usage;

    assert_int_equal(getrusage(RUSAGE_THREAD, &usage), 0);
    return usage.ru_majflt;
}

/* A fault on a page that was announced is a minor one, unless it has to wait for the disk. */
static long major_faults_of_snapshot(const struct fixture *f)
{
    struct count rows = {.read = {.read.emit = count_one, .bytes_max = SIZE_MAX}};
    struct dkv_snapshot *snapshot;
    long before = major_faults();

    assert_int_equal(f->store->ops->snapshot_open(f->store, &snapshot), DKV_OK);
    assert_int_equal(f->store->ops->snapshot_read(snapshot, &rows.read), DKV_OK);
    f->store->ops->snapshot_close(snapshot);
    assert_int_equal(rows.count, COLD_KEYS);
    return major_faults() - before;
}

static void test_a_snapshot_of_a_large_file_reads_ahead(void **state)
{
    (void)open_large_and_cold(*state);
    assert_in_range(major_faults_of_snapshot(*state), 0, COLD_KEYS / 5);
}

static _Thread_local off_t announced_bytes;

/* The plugin calls this one instead of libc's. */
int posix_fadvise(int fd, off_t offset, off_t len, int advise)
{
    int (*real)(int, off_t, off_t, int);

    *(void **)&real =
        dlsym(RTLD_NEXT, sizeof(off_t) > sizeof(long) ? "posix_fadvise64" : "posix_fadvise");
    if (advise == POSIX_FADV_WILLNEED)
        announced_bytes += len;
    return real(fd, offset, len, advise);
}

/* The value of a megabyte is always announced. */
static void read_until_little_is_announced(const struct fixture *f)
{
    int snapshots = 0;

    do {
        assert_true(snapshots++ < 1000);
        announced_bytes = 0;
        (void)major_faults_of_snapshot(f);
    } while (announced_bytes > 1100 << 10);
}

static void test_a_walk_announces_pages_only_while_some_are_missing(void **state)
{
    const struct env *env = open_large_and_cold(*state);

    read_until_little_is_announced(*state);
    evict(env);
    assert_in_range(major_faults_of_snapshot(*state), 0, COLD_KEYS / 5);
}

static void test_a_get_always_announces_its_value(void **state)
{
    struct fixture *f = *state;
    size_t len;
    char byte;

    (void)open_large_and_cold(f);
    read_until_little_is_announced(f);
    announced_bytes = 0;
    assert_int_equal(get_from(f->reader, "0500", &byte, 1, &len), DKV_OK);
    assert_true((size_t)announced_bytes >= len);
}

#define T(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_r_s17_a_snapshot_is_exact_while_writes_go_on),
        T(test_snapshots_at_two_indexes_stand_side_by_side),
        T(test_a_snapshot_closed_in_the_middle_lets_go),
        T(test_an_old_snapshot_is_given_up),
        T(test_a_snapshot_that_is_read_may_take_long),
        T(test_a_snapshot_that_does_harm_is_given_up),
        T(test_a_snapshot_is_given_up_while_it_is_read),
        T(test_a_get_in_a_large_file_reads_only_its_pages),
        T(test_a_snapshot_of_a_large_file_reads_ahead),
        T(test_a_walk_announces_pages_only_while_some_are_missing),
        T(test_a_get_always_announces_its_value),
        T(test_an_aborted_restore_leaves_the_old_content),
    };

    return cmocka_run_group_tests_name("lmdb snapshots", tests, NULL, NULL);
}
