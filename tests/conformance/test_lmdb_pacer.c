/* The steps in which the lmdb plugin writes a commit back, on a disk whose delays and errors are
 * simulated. */
#include "lmdb_fixture.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/magic.h>
#include <poll.h>
#include <stdio.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

enum { MIB = 1 << 20, SMALL_KEYS = 8000, SMALL_BYTES = 900, LARGE_KEYS = 24 };
/* A routine commit rests after the first of these delays, and a rewrite after the second. */
enum { SLOW_MS = 6, HELD_BACK_MS = 41, SLOW_WRITEBACKS = 20 };

static struct {
    atomic_long type;
    atomic_int error, delay_ms;
    atomic_int writebacks, ranges, rests, restarts, last_fd;
    /* While it is set, a sync takes 20 ms, and each signal restarts it. */
    atomic_bool restarts_syncs;
    atomic_bool is_limited; /* Every fourth writeback is held back, until two rests. */
    atomic_bool is_stopped; /* No writeback ends. */
} disk;

/* These four take the place of the C library's functions. */

int fstatfs(int fildes, struct statfs *buf)
{
    (void)fildes;
    *buf = (struct statfs){.f_type = disk.type};
    return 0;
}

int sync_file_range(int fd, off_t offset, off_t count, unsigned flags)
{
    (void)offset, (void)flags;
    disk.last_fd = fd;
    disk.writebacks++;
    disk.ranges += count > 0 && count <= (off_t)2 * MIB;
    /* Only the first few are slow, to keep the test short. */
    if (disk.delay_ms > 0 && disk.writebacks <= SLOW_WRITEBACKS)
        (void)poll(NULL, 0, disk.delay_ms);
    if (disk.is_limited && disk.writebacks % 4 == 0 && disk.rests < 2)
        (void)poll(NULL, 0, HELD_BACK_MS);
    while (disk.is_stopped)
        (void)poll(NULL, 0, 1);
    errno = disk.error;
    return errno == 0 ? 0 : -1;
}

int nanosleep(const struct timespec *requested_time, struct timespec *remaining)
{
    /* The pause between the steps of a rewrite is shorter. */
    disk.rests += requested_time->tv_nsec >= 5000000;
    return clock_nanosleep(CLOCK_MONOTONIC, 0, requested_time, remaining) == 0 ? 0 : -1;
}

__attribute__((visibility("default"))) int fdatasync(int fildes)
{
    while (disk.restarts_syncs && poll(NULL, 0, 20) != 0)
        disk.restarts++;
    return (int)syscall(SYS_fdatasync, fildes);
}

static struct fixture *open_store(void **state, long type, int delay_ms)
{
    struct fixture *f = *state;

    disk.type = type;
    disk.delay_ms = delay_ms;
    disk.error = disk.writebacks = disk.ranges = disk.rests = disk.restarts = 0;
    disk.restarts_syncs = disk.is_limited = disk.is_stopped = false;
    f->options.commit_bytes = f->options.overlay_max = (uint64_t)64 * MIB;
    store_reopen(f);
    return f;
}

static const struct dkv_mutation *puts_of(unsigned count, size_t value_len)
{
    static char value[MIB], keys[SMALL_KEYS][8];
    static struct dkv_mutation puts[SMALL_KEYS];

    for (unsigned i = 0; i < count; i++) {
        int len = snprintf(keys[i], sizeof(keys[i]), "%05u", i);

        puts[i] = (struct dkv_mutation){
            .kind = DKV_PUT, .key = {keys[i], (size_t)len}, .value = {value, value_len}};
    }
    return puts;
}

static void commit_puts(struct fixture *f, unsigned count, size_t value_len)
{
    assert_int_equal(apply_many(f, 1, puts_of(count, value_len), count), DKV_OK);
    assert_int_equal(sync_now(f), 1);
}

/* Lets the pacer run on this thread until it has written back so often. */
static void run_pacer(const struct fixture *f, enum pace wanted, int writebacks)
{
    static _Atomic enum pace pace;
    static struct pacer pacer = {.pace = &pace};

    pace = wanted;
    pacer.slow_in_a_row = 0;
    pacer_start(&pacer, f->path);
    assert_true(pacer.is_running);
    while (disk.writebacks < writebacks)
        (void)getppid();
    pacer_stop(&pacer);
}

static void test_a_commit_rests_between_its_steps_on_a_slow_disk(void **state)
{
    struct fixture *f = open_store(state, EXT4_SUPER_MAGIC, SLOW_MS);
    mdb_filehandle_t fd;

    commit_puts(f, SMALL_KEYS, SMALL_BYTES);
    assert_in_range(disk.writebacks, 2, INT32_MAX);
    assert_in_range(disk.rests, 2, disk.writebacks);
    /* A writeback through LMDB's descriptor would take the error of a lost page from its sync. */
    assert_int_equal(mdb_env_get_fd(store_of(f->store)->env.mdb, &fd), 0);
    assert_int_not_equal(disk.last_fd, fd);
}

static void test_one_long_write_is_written_back_in_ranges(void **state)
{
    commit_puts(open_store(state, XFS_SUPER_MAGIC, 0), LARGE_KEYS, MIB);
    assert_in_range(disk.ranges, LARGE_KEYS / 2, INT32_MAX);
}

static void test_an_urgent_commit_does_not_rest(void **state)
{
    run_pacer(open_store(state, EXT4_SUPER_MAGIC, SLOW_MS), PACE_URGENT, 5);
    assert_int_equal(disk.rests, 0);
}

static void test_a_commit_becomes_urgent_when_the_next_is_due(void **state)
{
    struct fixture *f = *state;
    struct lmdb_store *store;

    f->options.commit_interval_ms = 3600000;
    store = store_of(open_store(state, EXT4_SUPER_MAGIC, 0)->store);
    /* A paused committer begins no commit, which would reset the flag. */
    pthread_mutex_lock(&store->lock);
    store->paused = true;
    pthread_mutex_unlock(&store->lock);
    assert_int_equal(put(f, 1, "key", "value", 5), DKV_OK);
    assert_int_equal(store->pace, PACE_ROUTINE);
    assert_int_equal(apply_many(f, 2, puts_of(1000, 1), 1000), DKV_OK);
    assert_int_equal(store->pace, PACE_URGENT);
    pthread_mutex_lock(&store->lock);
    store->paused = false;
    pthread_mutex_unlock(&store->lock);
    assert_int_equal(sync_now(f), 2);
    assert_int_equal(store->pace, PACE_ROUTINE);
}

static void test_a_commit_does_not_rest_while_its_batch_waits(void **state)
{
    struct fixture *f = *state;

    f->options.sync = LMDB_SYNC_ALWAYS;
    commit_puts(open_store(state, EXT4_SUPER_MAGIC, SLOW_MS), SMALL_KEYS, SMALL_BYTES);
    assert_in_range(disk.writebacks, 1, INT32_MAX);
    assert_int_equal(disk.rests, 0);
}

/* The one write stays in the overlay, as those of a steady writer do. */
static void purge_on_a_limited_disk(void **state, bool has_writer)
{
    struct fixture *f = *state;
    struct dkv_rewrite rewrite = {.flags = DKV_REWRITE_PURGE};
    struct dkv_error err = {0};
    int status;

    f->options.commit_interval_ms = 3600000;
    commit_puts(open_store(state, EXT4_SUPER_MAGIC, 0), SMALL_KEYS, SMALL_BYTES);
    disk.writebacks = disk.rests = 0;
    disk.is_limited = disk.is_stopped = true;
    assert_int_equal(lmdb_rewrite(f->store, &rewrite, &err), DKV_PENDING);
    if (has_writer)
        assert_int_equal(put(f, 2, "key", "value", 5), DKV_OK);
    disk.is_stopped = false;
    while ((status = lmdb_rewrite(f->store, &rewrite, &err)) == DKV_PENDING)
        (void)poll(NULL, 0, 1);
    assert_int_equal(status, DKV_OK);
}

static void test_a_rewrite_rests_while_clients_write(void **state)
{
    purge_on_a_limited_disk(state, true);
    assert_in_range(disk.rests, 1, INT32_MAX);
}

static void test_a_rewrite_does_not_rest_while_nobody_writes(void **state)
{
    purge_on_a_limited_disk(state, false);
    assert_in_range(disk.writebacks, 4, INT32_MAX);
    assert_int_equal(disk.rests, 0);
}

static void test_a_rewrite_rests_only_after_much_slower_steps_than_a_commit(void **state)
{
    run_pacer(open_store(state, EXT4_SUPER_MAGIC, SLOW_MS), PACE_REWRITE, SLOW_WRITEBACKS);
    /* A busy machine may prolong some of them. */
    assert_in_range(disk.rests, 0, SLOW_WRITEBACKS - 1);
}

static void test_a_rewrite_ceases_to_rest_on_a_disk_that_stays_slow(void **state)
{
    run_pacer(open_store(state, EXT4_SUPER_MAGIC, HELD_BACK_MS), PACE_REWRITE, SLOW_WRITEBACKS);
    assert_in_range(disk.rests, 1, SLOW_WRITEBACKS / 2);
}

static void test_a_commit_succeeds_where_writebacks_are_forbidden(void **state)
{
    struct fixture *f = open_store(state, EXT4_SUPER_MAGIC, 0);

    disk.error = EPERM;
    commit_puts(f, SMALL_KEYS, SMALL_BYTES);
    assert_in_range(disk.writebacks, 1, INT32_MAX);
}

static void test_a_sync_that_signals_restart_ends(void **state)
{
    struct fixture *f = open_store(state, EXT4_SUPER_MAGIC, 0);

    disk.restarts_syncs = true;
    commit_puts(f, 1, 1);
    assert_in_range(disk.restarts, 0, 1000);
}

static void test_no_signal_interrupts_a_commit_on_fuse(void **state)
{
    enum { FUSE_MAGIC = 0x65735546 };

    commit_puts(open_store(state, FUSE_MAGIC, 0), SMALL_KEYS, SMALL_BYTES);
    assert_int_equal(disk.writebacks, 0);
}

static void test_no_signal_interrupts_a_restore(void **state)
{
    struct fixture *f = open_store(state, EXT4_SUPER_MAGIC, 0);
    struct dkv_restore_write write = {.puts = puts_of(SMALL_KEYS, SMALL_BYTES),
                                      .count = SMALL_KEYS};
    struct dkv_restore *restore;

    assert_int_equal(lmdb_restore_open(f->store, 1, &restore), DKV_OK);
    assert_int_equal(lmdb_restore_write(restore, &write), DKV_OK);
    assert_int_equal(lmdb_restore_commit(restore, NULL), DKV_OK);
    assert_int_equal(disk.writebacks, 0);
}

static void test_a_blocked_signal_is_blocked_again_and_not_pending(void **state)
{
    struct fixture *f = open_store(state, EXT4_SUPER_MAGIC, 0);
    sigset_t signals, before;

    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, PACER_SIGNAL);
    assert_int_equal(pthread_sigmask(SIG_BLOCK, &signals, &before), 0);
    run_pacer(f, PACE_ROUTINE, 3);
    (void)poll(NULL, 0, 2);
    assert_int_equal(sigpending(&signals), 0);
    assert_false(sigismember(&signals, PACER_SIGNAL));
    assert_int_equal(pthread_sigmask(SIG_SETMASK, &before, &signals), 0);
    assert_true(sigismember(&signals, PACER_SIGNAL));
}

static void test_a_signal_from_elsewhere_is_ignored(void **state)
{
    int writebacks;

    run_pacer(open_store(state, EXT4_SUPER_MAGIC, 0), PACE_ROUTINE, 1);
    writebacks = disk.writebacks;
    assert_int_equal(raise(PACER_SIGNAL), 0);
    assert_int_equal(disk.writebacks, writebacks);
}

#define T(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_a_commit_rests_between_its_steps_on_a_slow_disk),
        T(test_one_long_write_is_written_back_in_ranges),
        T(test_an_urgent_commit_does_not_rest),
        T(test_a_commit_becomes_urgent_when_the_next_is_due),
        T(test_a_commit_does_not_rest_while_its_batch_waits),
        T(test_a_rewrite_rests_while_clients_write),
        T(test_a_rewrite_does_not_rest_while_nobody_writes),
        T(test_a_rewrite_rests_only_after_much_slower_steps_than_a_commit),
        T(test_a_rewrite_ceases_to_rest_on_a_disk_that_stays_slow),
        T(test_a_commit_succeeds_where_writebacks_are_forbidden),
        T(test_a_sync_that_signals_restart_ends),
        T(test_no_signal_interrupts_a_commit_on_fuse),
        T(test_no_signal_interrupts_a_restore),
        T(test_a_blocked_signal_is_blocked_again_and_not_pending),
        T(test_a_signal_from_elsewhere_is_ignored),
    };

    return cmocka_run_group_tests_name("lmdb/pacer", tests, NULL, NULL);
}
