/* A rewrite of the lmdb plugin beside writes, snapshots, restores and a close. */
#include "lmdb_fixture.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

enum { KEYS = 1200, VALUE_BYTES = 5000, KEY_BYTES = 700, POLL_US = 1000 };

/* The index of each key's last put, with which its value begins; 0: it is absent. */
static uint64_t written[KEYS];

/* Each seventh key is a long one. */
static const char *key_of(unsigned number)
{
    static char key[KEY_BYTES];

    (void)snprintf(key, sizeof(key), "%04u%*s", number, number % 7 == 0 ? 600 : 0, "");
    return key;
}

static void change(struct fixture *f, unsigned number, bool deletes)
{
    uint64_t index = applied_now(f) + 1, value[VALUE_BYTES / sizeof(index)] = {index};

    written[number] = deletes ? 0 : index;
    assert_int_equal(deletes ? del(f, index, key_of(number))
                             : put(f, index, key_of(number), value, sizeof(value)),
                     DKV_OK);
}

static void fill(struct fixture *f)
{
    store_reopen(f);
    for (unsigned i = 0; i < KEYS; i++)
        change(f, i, i % 5 == 4);
}

static void assert_all_written(struct fixture *f)
{
    for (unsigned i = 0; i < KEYS; i++) {
        uint64_t index = 0;
        size_t len;

        assert_int_equal(get_from(f->reader, key_of(i), &index, sizeof(index), &len),
                         written[i] == 0 ? DKV_ENOENT : DKV_OK);
        assert_int_equal(index, written[i]);
    }
}

/* 0: there is no such file. */
static ino_t inode_of(const struct fixture *f, const char *name)
{
    struct stat file;
    char path[200];

    (void)snprintf(path, sizeof(path), "%s/%s", f->options.path, name);
    return stat(path, &file) == 0 ? file.st_ino : 0;
}

static int poll_rewrite(struct fixture *f, struct dkv_rewrite *rewrite)
{
    (void)usleep(POLL_US);
    return f->store->ops->rewrite(f->store, rewrite, &(struct dkv_error){0});
}

static void finish(struct fixture *f, struct dkv_rewrite *rewrite)
{
    while (poll_rewrite(f, rewrite) == DKV_PENDING)
        continue;
    assert_int_equal(poll_rewrite(f, rewrite), DKV_OK);
    assert_int_equal(inode_of(f, "rewrite"), 0);
}

/* Gives the snapshot for which the complete copy waits. */
static struct dkv_snapshot *copy_and_hold(struct fixture *f, struct dkv_rewrite *rewrite)
{
    struct dkv_snapshot *snapshot;

    fill(f);
    assert_int_equal(f->store->ops->snapshot_open(f->store, &snapshot), DKV_OK);
    while (rewrite->step < KEYS / 5 * 4)
        assert_int_equal(poll_rewrite(f, rewrite), DKV_PENDING);
    return snapshot;
}

static void test_writes_on_both_sides_of_the_copy_are_kept(void **state)
{
    struct fixture *f = *state;
    uint64_t seed = 1;

    f->options.commit_ops = 1;
    fill(f);
    for (unsigned round = 0; round < 3; round++) {
        struct dkv_rewrite rewrite = {.flags = DKV_REWRITE_PURGE};
        ino_t old = inode_of(f, "data.mdb");

        while (poll_rewrite(f, &rewrite) == DKV_PENDING) {
            seed = seed * 6364136223846793005u + 1;
            change(f, (unsigned)(seed >> 33) % KEYS, seed >> 62 == 0);
        }
        finish(f, &rewrite);
        assert_int_not_equal(inode_of(f, "data.mdb"), old);
        assert_all_written(f);
    }
    store_reopen(f);
    assert_all_written(f);
}

static void test_a_complete_copy_follows_commits_while_it_waits(void **state)
{
    struct fixture *f = *state;
    struct dkv_rewrite rewrite = {.flags = DKV_REWRITE_PURGE};
    struct dkv_snapshot *snapshot = copy_and_hold(f, &rewrite);
    uint64_t index;

    change(f, 0, true);
    change(f, KEYS - 1, false);
    index = sync_now(f);
    assert_int_equal(poll_rewrite(f, &rewrite), DKV_PENDING);
    f->store->ops->snapshot_close(snapshot);
    finish(f, &rewrite);
    store_reopen(f);
    assert_int_equal(applied_now(f), index);
    assert_all_written(f);
}

static void test_a_restore_cancels_it(void **state)
{
    struct fixture *f = *state;
    struct dkv_rewrite rewrite = {.flags = DKV_REWRITE_PURGE};
    struct dkv_snapshot *snapshot = copy_and_hold(f, &rewrite);
    struct dkv_restore *restore;

    assert_int_equal(f->store->ops->restore_open(f->store, 1, &restore), DKV_OK);
    assert_int_equal(inode_of(f, "rewrite"), 0);
    f->store->ops->snapshot_close(snapshot);
    assert_int_equal(f->store->ops->restore_commit(restore, &(struct dkv_op){0}), DKV_OK);
    assert_int_equal(poll_rewrite(f, &rewrite), DKV_ECANCELED);
    finish(f, &(struct dkv_rewrite){.flags = DKV_REWRITE_PURGE});
    assert_value(f, key_of(1), NULL);
}

static void test_a_close_leaves_no_copy(void **state)
{
    struct fixture *f = *state;
    struct dkv_rewrite rewrite = {.flags = DKV_REWRITE_PURGE};

    fill(f);
    while (poll_rewrite(f, &rewrite) == DKV_PENDING && rewrite.step == 0)
        continue;
    change(f, 1, false);
    store_shut(f);
    assert_int_equal(inode_of(f, "rewrite"), 0);
    store_reopen(f);
    assert_all_written(f);
}

#define T(name) cmocka_unit_test_setup_teardown(name, fixture_setup, fixture_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        T(test_writes_on_both_sides_of_the_copy_are_kept),
        T(test_a_complete_copy_follows_commits_while_it_waits),
        T(test_a_restore_cancels_it),
        T(test_a_close_leaves_no_copy),
    };

    return cmocka_run_group_tests_name("lmdb rewrites", tests, NULL, NULL);
}
