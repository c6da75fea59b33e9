/* Transactions of the lmdb plugin that are large enough to be written in steps. */
#include "lmdb_fixture.h"

#include <errno.h>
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
static atomic_int steps, step_error;

/* This takes the place of the C library's function. */
int sync_file_range(int fd, off64_t offset, off64_t count, unsigned flags)
{
    (void)fd, (void)offset, (void)count, (void)flags;
    steps++;
    errno = atomic_exchange(&step_error, 0);
    return errno == 0 ? 0 : -1;
}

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

static void test_puts_and_deletes_are_written_in_steps(void **state)
{
    struct fixture *f = open_store(state);

    for (unsigned round = 1; round <= 10; round++) {
        steps = 0;
        commit_rounds(f, round, round);
        assert_in_range(steps, 8, 50);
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

static void test_commits_leave_little_on_the_heap(void **state)
{
    struct fixture *f = open_store(state);
    size_t before = heap_bytes();

    if (before == 0)
        skip();
    commit_rounds(f, 1, 5);
    assert_in_range(heap_bytes(), 0, before + (size_t)2 * MIB);
}

static void test_a_crash_between_steps_leaves_the_last_commit(void **state)
{
    struct fixture *f = open_store(state);
    int status;
    pid_t child;

    commit_rounds(f, 1, 3);
    store_shut(f);
    child = fork();
    if (child == 0) {
        (void)setenv("DKV_LMDB_CRASH_AT", "spilled:8", 1);
        store_reopen(f);
        commit_rounds(f, 4, 4);
        _exit(0);
    }
    assert_int_equal(waitpid(child, &status, 0), child);
    assert_true(WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);
    assert_reopens_with_newest(f);
    assert_int_equal(applied_now(f), 3);
}

static void test_a_failed_step_fails_the_commit_unless_the_call_is_missing(void **state)
{
    struct fixture *f = open_store(state);
    uint64_t index;

    step_error = ENOSYS;
    commit_rounds(f, 1, 1);
    step_error = EIO;
    assert_int_equal(apply_round(f, 2), DKV_OK);
    assert_int_equal(sync_status(f, &index), DKV_EIO);
    store_reopen(f);
    assert_int_equal(applied_now(f), 1);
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

static void test_steps_are_spread_only_while_writes_go_on_and_have_room(void **state)
{
    static struct generation committing = {.born_ms = 21000, .written_ms = 31000}, current;
    static struct lmdb_store store = {
        .committing = &committing, .current = &current, .commit_limit = MIB, .env.limit = MIB};

    (void)state;
    assert_int_equal(schedule_step_ms(&store, 31000, 1, 2), 0);
    current.count = 1;
    current.written_ms = 33490;
    assert_int_equal(schedule_step_ms(&store, 31000, 1, 2), 33500);
    assert_int_equal(schedule_step_ms(&store, 31000, 2, 2), 33590);
    current.bytes = MIB - MIB / 4;
    assert_int_equal(schedule_step_ms(&store, 31000, 1, 2), 0);
    current.bytes = 0;
    store.rewrite.is_running = true;
    assert_int_equal(schedule_step_ms(&store, 31000, 1, 2), 0);
    store.rewrite.phase = REWRITE_INSTALL;
    assert_int_equal(schedule_step_ms(&store, 31000, 1, 2), 0);
    /* The schedule asks only whether a view is open. */
    store.snapshots = (void *)&current;
    assert_int_equal(schedule_step_ms(&store, 31000, 1, 2), 33500);
    store.rewrite.is_running = false;
    store.stop = true;
    assert_int_equal(schedule_step_ms(&store, 31000, 1, 2), 0);
}

#define T(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_puts_and_deletes_are_written_in_steps),
        T(test_a_commit_reads_evicted_pages_again),
        T(test_commits_leave_little_on_the_heap),
        T(test_a_crash_between_steps_leaves_the_last_commit),
        T(test_a_failed_step_fails_the_commit_unless_the_call_is_missing),
        T(test_a_restore_fills_its_pages),
        cmocka_unit_test(test_steps_are_spread_only_while_writes_go_on_and_have_room),
    };

    return cmocka_run_group_tests_name("lmdb/spill", tests, NULL, NULL);
}
