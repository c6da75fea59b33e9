/* Which snapshot files stay: what a start needs is never removed for newer ones that it cannot use. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>

#include <cmocka.h>

#include "fs_mem.h"
#include "replica/snapshot/folder.h"

static void publish(struct fs *fs, raft_index index, raft_term term, raft_index keep_from)
{
    struct snapshot_file file = {index, term};
    struct fs_file *opened;

    assert_int_equal(fs->ops->open(fs, SNAPSHOT_RECV_TMP, FS_WRITE | FS_CREATE, &opened), DKV_OK);
    assert_int_equal(fs->ops->close(opened), DKV_OK);
    assert_int_equal(snapshot__publish(fs, SNAPSHOT_RECV_TMP, &file, keep_from), DKV_OK);
}

static bool is_there(struct fs *fs, raft_index index, raft_term term)
{
    struct snapshot_file file = {index, term};
    char path[SNAPSHOT_PATH_MAX];
    struct fs_file *opened;

    snapshot__path(path, &file);
    if (fs->ops->open(fs, path, FS_READ, &opened) != DKV_OK)
        return false;
    return fs->ops->close(opened) == DKV_OK;
}

static int setup(void **state)
{
    struct fs *fs = fs_mem_new();

    *state = fs;
    return fs->ops->mkdir(fs, SNAPSHOT_DIR);
}

static int teardown(void **state)
{
    struct fs *fs = *state;

    fs->ops->free(fs);
    return 0;
}

/* Those that were received are of no use before the log begins after them. */
static void test_what_a_start_needs_stays(void **state)
{
    struct fs *fs = *state;

    publish(fs, 10, 1, 0);
    publish(fs, 20, 2, 10);
    publish(fs, 30, 3, 10);
    publish(fs, 40, 4, 10);
    assert_true(is_there(fs, 10, 1));
    publish(fs, 50, 4, 40);
    assert_false(is_there(fs, 10, 1) || is_there(fs, 20, 2) || is_there(fs, 30, 3));
    assert_true(is_there(fs, 40, 4) && is_there(fs, 50, 4));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(test_what_a_start_needs_stays, setup, teardown),
    };

    return cmocka_run_group_tests_name("snapshot folder", tests, NULL, NULL);
}
