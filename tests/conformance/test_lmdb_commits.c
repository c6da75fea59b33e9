/* Large commits of the lmdb plugin, and their limit. */
#include "lmdb_fixture.h"

#include <fcntl.h>
#include <malloc.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "schedule.h"

enum { KEYS = 4000, KEY_BYTES = 600, VALUE_MAX = 6000, MIB = 1 << 20 };

static char keys[KEYS][KEY_BYTES], bytes[2 * VALUE_MAX];
static struct dkv_mutation newest[KEYS], batch[KEYS];

static struct fixture *open_store(void **state)
{
    struct fixture *f = *state;
    unsigned seed = 1;

    for (size_t i = 0; i < sizeof(bytes); i++)
        bytes[i] = (char)rand_r(&seed);
    for (unsigned i = 0; i < KEYS; i++) {
        int len = snprintf(keys[i], KEY_BYTES, "%05u%*s", i, i % 16 == 0 ? 550 : 40, "");

        newest[i] = (struct dkv_mutation){.kind = DKV_DELETE, .key = {keys[i], (size_t)len}};
    }
    f->options.commit_bytes = f->options.overlay_max = (uint64_t)16 * MIB;
    store_reopen(f);
    return f;
}

/* Changes most keys, and deletes scattered ones and a range. */
static int apply_round(struct fixture *f, unsigned round)
{
    unsigned seed = round, range = (unsigned)rand_r(&seed) % KEYS;
    size_t count = 0;

    for (unsigned i = 0; i < KEYS; i++) {
        bool deletes = (i >= range && i < range + KEYS / 8) || rand_r(&seed) % 4 == 0;
        size_t len = (size_t)rand_r(&seed) % (i % 3 == 0 ? VALUE_MAX : 1000);

        if (!deletes && rand_r(&seed) % 4 == 0)
            continue;
        newest[i].kind = deletes ? DKV_DELETE : DKV_PUT;
        newest[i].value = (struct dkv_slice){bytes + rand_r(&seed) % VALUE_MAX, len};
        batch[count++] = newest[i];
    }
    return apply_many(f, round, batch, count);
}

static void commit_rounds(struct fixture *f, unsigned first, unsigned last)
{
    for (unsigned round = first; round <= last; round++) {
        assert_int_equal(apply_round(f, round), DKV_OK);
        assert_int_equal(sync_now(f), round);
    }
}

static void assert_reopens_with_newest(struct fixture *f)
{
    char value[VALUE_MAX];
    size_t len;

    store_reopen(f);
    for (unsigned i = 0; i < KEYS; i++) {
        int status = get_from(f->reader, keys[i], value, sizeof(value), &len);

        assert_int_equal(status, newest[i].kind == DKV_PUT ? DKV_OK : DKV_ENOENT);
        if (status == DKV_OK) {
            assert_int_equal(len, newest[i].value.len);
            assert_memory_equal(value, newest[i].value.data, len);
        }
    }
}

static void test_puts_and_deletes_survive_a_restart(void **state)
{
    struct fixture *f = open_store(state);

    for (unsigned round = 1; round <= 10; round++) {
        commit_rounds(f, round, round);
        assert_reopens_with_newest(f);
    }
}

static void test_a_commit_reads_evicted_pages_again(void **state)
{
    struct fixture *f = open_store(state);
    struct env *env = &store_of(f->store)->env;
    mdb_filehandle_t fd;

    commit_rounds(f, 1, 1);
    atomic_store(&env->is_large, true);
    assert_int_equal(madvise((void *)(uintptr_t)env->base, env->map_bytes, MADV_RANDOM), 0);
    assert_int_equal(mdb_env_get_fd(env->mdb, &fd), 0);
    assert_int_equal(posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED), 0);
    commit_rounds(f, 2, 2);
    assert_reopens_with_newest(f);
}

/* 0 where the allocator does not tell, as under a sanitizer. */
static size_t heap_bytes(void)
{
#if defined(__GLIBC__) && __GLIBC_MINOR__ >= 33
    return mallinfo2().uordblks + mallinfo2().hblkhd;
#else
    return 0;
#endif
}

enum { TREE_KEYS = 24000, TREE_BATCH = 500, SCATTERED = 7919 };

/* Gives a batch of a tree with two rows in each leaf. */
static const struct dkv_mutation *tree_batch(unsigned first, unsigned stride, size_t len)
{
    for (unsigned i = 0; i < TREE_BATCH; i++) {
        (void)snprintf(keys[i], KEY_BYTES, "%05u", (first + i) * stride % TREE_KEYS);
        batch[i] =
            (struct dkv_mutation){.kind = DKV_PUT, .key = {keys[i], 5}, .value = {bytes, len}};
    }
    return batch;
}

static void restore_tree(struct dkv_restore *restore, unsigned stride, size_t len)
{
    for (unsigned i = 0; i < TREE_KEYS; i += TREE_BATCH) {
        struct dkv_restore_write write = {.puts = tree_batch(i, stride, len), .count = TREE_BATCH};

        assert_int_equal(lmdb_restore_write(restore, &write), DKV_OK);
    }
}

/* The leaves have 47 MiB.  LMDB keeps the pages of its largest commit, so the heap shows that. */
static void test_scattered_writes_take_a_bounded_heap(void **state)
{
    struct fixture *f = *state;
    struct dkv_restore *restore;
    size_t before = heap_bytes();

    if (before == 0)
        skip();
    f->options.commit_bytes = f->options.overlay_max = (uint64_t)8 * MIB;
    store_reopen(f);
    assert_int_equal(lmdb_restore_open(f->store, 1, &restore), DKV_OK);
    restore_tree(restore, 1, 1500);
    restore_tree(restore, SCATTERED, 1);
    assert_int_equal(lmdb_restore_commit(restore, NULL), DKV_OK);
    assert_in_range(heap_bytes(), 0, before + (size_t)28 * MIB);
    for (unsigned i = 0; i < TREE_KEYS; i += TREE_BATCH)
        assert_int_equal(apply_many(f, 2 + i, tree_batch(i, SCATTERED, 2), TREE_BATCH), DKV_OK);
    (void)sync_now(f);
    assert_in_range(heap_bytes(), 0, before + (size_t)28 * MIB);
}

static void test_a_crash_within_a_commit_leaves_the_last_commit(void **state)
{
    struct fixture *f = open_store(state);
    int status;
    pid_t child;

    commit_rounds(f, 1, 3);
    store_shut(f);
    child = fork();
    if (child == 0) {
        (void)setenv("DKV_LMDB_CRASH_AT", "written:2000", 1);
        store_reopen(f);
        commit_rounds(f, 4, 4);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    assert_reopens_with_newest(f);
    assert_int_equal(applied_now(f), 3);
}

static void restore_range(struct dkv_restore *restore, size_t from, size_t to)
{
    struct dkv_restore_write write = {.puts = newest + from, .count = to - from};

    assert_int_equal(lmdb_restore_write(restore, &write), DKV_OK);
}

/* Two rows fit into a page.  The second transaction has keys before and past the end. */
static void test_a_restore_fills_its_pages(void **state)
{
    struct fixture *f = open_store(state);
    struct dkv_restore *restore;

    for (unsigned i = 0; i < KEYS; i++) {
        newest[i].kind = DKV_PUT;
        newest[i].value = (struct dkv_slice){bytes + i, 1500};
    }
    assert_int_equal(lmdb_restore_open(f->store, 1, &restore), DKV_OK);
    restore_range(restore, 10, 3000);
    restore_range(restore, 0, 10);
    restore_range(restore, 3000, KEYS);
    assert_int_equal(lmdb_restore_commit(restore, NULL), DKV_OK);
    assert_in_range(env_used_bytes(&store_of(f->store)->env), KEYS * 1500, KEYS * 2500);
    assert_reopens_with_newest(f);
}

static void test_a_commit_admits_keys_by_the_pages_that_they_may_copy(void **state)
{
    static struct generation committing = {.used = 8000}, current;
    static struct lmdb_store store = {.committing = &committing,
                                      .current = &current,
                                      .options.overlay_max = 24 << 20,
                                      .env = {.page_size = PAGE_BYTES, .file_bytes = 1 << 30}};

    (void)state;
    assert_true(schedule_admits(&store, 100000));
    current.used = 8000;
    assert_true(schedule_admits(&store, 1000));
    assert_false(schedule_admits(&store, 2000));
    store.failure = DKV_ENOSPC;
    assert_true(schedule_admits(&store, 9000));
    assert_false(schedule_admits(&store, 10000));
    store.env.file_bytes = 30 << 20;
    assert_true(schedule_admits(&store, 100000));
}

#define T(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_puts_and_deletes_survive_a_restart),
        T(test_a_commit_reads_evicted_pages_again),
        T(test_scattered_writes_take_a_bounded_heap),
        T(test_a_crash_within_a_commit_leaves_the_last_commit),
        T(test_a_restore_fills_its_pages),
        cmocka_unit_test(test_a_commit_admits_keys_by_the_pages_that_they_may_copy),
    };

    return cmocka_run_group_tests_name("lmdb/commits", tests, NULL, NULL);
}
