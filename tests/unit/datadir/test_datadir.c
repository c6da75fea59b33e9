/* A data directory that is new: what has to be on disk before it counts as used.  And one that is damaged. */
#include <errno.h>
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <cmocka.h>

#include "datadir/datadir.h"
#include "fs_mem.h"

static struct {
    char parent[64], path[80], format[96];
    bool was_synced, was_used_before;
} seen;

/* In place of libc's, for all that is linked into this program. */
int fsync(int fd)
{
    struct stat synced, parent;

    if (fstat(fd, &synced) == 0 && stat(seen.parent, &parent) == 0 &&
        synced.st_ino == parent.st_ino && synced.st_dev == parent.st_dev) {
        seen.was_synced = true;
        seen.was_used_before = access(seen.format, F_OK) == 0;
    }
    return (int)syscall(SYS_fsync, fd);
}

static void test_a_new_directory_is_in_its_parent_before_it_counts_as_used(void **state)
{
    struct datadir_identity identity = {.node_name = "n1", .cluster_name = "c", .incarnation = 7};
    struct dkv_error err = {0};
    struct datadir *dir;
    char command[128];

    (void)state;
    (void)snprintf(seen.parent, sizeof(seen.parent), "./datadir-test-XXXXXX");
    assert_non_null(mkdtemp(seen.parent));
    (void)snprintf(seen.path, sizeof(seen.path), "%s/n1", seen.parent);
    (void)snprintf(seen.format, sizeof(seen.format), "%s/FORMAT", seen.path);
    if (datadir_open(seen.path, true, &identity, &dir, &err) != DKV_OK)
        fail_msg("%s", err.text);
    assert_int_equal(access(seen.format, F_OK), 0);
    assert_true(seen.was_synced);
    assert_false(seen.was_used_before);
    datadir_close(&dir);
    (void)snprintf(command, sizeof(command), "rm -rf '%s'", seen.parent);
    assert_int_equal(system(command), 0);
}

/* The next calls of F_OFD_SETLK fail with this error, unless it is 0. */
static int lock_error;

/* In place of libc's, as fsync is. */
int fcntl(int fd, int cmd, ...)
{
    va_list arguments;
    void *argument;

    if (cmd == F_OFD_SETLK && lock_error != 0) {
        errno = lock_error;
        return -1;
    }
    va_start(arguments, cmd);
    argument = va_arg(arguments, void *);
    va_end(arguments);
    return (int)syscall(SYS_fcntl, fd, cmd, argument);
}

static void test_only_a_held_lock_is_blamed_on_another_dkvd(void **state)
{
    struct datadir_identity identity = {.node_name = "n1", .cluster_name = "c", .incarnation = 7};
    struct dkv_error err = {0};
    struct datadir *first, *second;
    char path[] = "./datadir-test-XXXXXX", command[128];

    (void)state;
    assert_non_null(mkdtemp(path));
    assert_int_equal(datadir_open(path, true, &identity, &first, &err), DKV_OK);
    assert_int_equal(datadir_open(path, true, &identity, &second, &err), DKV_EUNAVAIL);
    assert_non_null(strstr(err.text, "is used by another dkvd"));
    datadir_close(&first);

    lock_error = ENOLCK;
    assert_int_equal(datadir_open(path, true, &identity, &second, &err), DKV_EUNAVAIL);
    lock_error = 0;
    assert_non_null(strstr(err.text, strerror(ENOLCK)));
    assert_null(strstr(err.text, "another dkvd"));
    (void)snprintf(command, sizeof(command), "rm -rf '%s'", path);
    assert_int_equal(system(command), 0);
}

static void write_node(struct fs *fs, const char *text, size_t len)
{
    struct iovec iov = {.iov_base = (void *)(uintptr_t)text, .iov_len = len};
    struct fs_file *file;

    (void)fs->ops->remove(fs, "NODE");
    assert_int_equal(fs->ops->open(fs, "NODE", FS_WRITE | FS_CREATE, &file), DKV_OK);
    assert_int_equal(fs->ops->write(file, &iov, 1, 0), DKV_OK);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

/* What is left of it could be another node's. */
static void test_a_damaged_identity_is_refused(void **state)
{
    static const char good[] = "# Who\nnode = n1\nincarnation = a7\ncluster = c\n"
                               "cluster_id = 00112233445566778899aabbccddeeff\nmembers = n1=a:1\n";
    static const char *const bad[] = {
        "cluster_id = 0011\n", "cluster_id = 00112233445566778899aabbccddeeffee\n",
        "cluster_id = 0011223344556677 899aabbccddeeff\n", "incarnation = 7x\n",
        /* Too long a name. */
        "node = n0123456789012345678901234567890123456789012345678901234567890123\n"};
    struct datadir_identity found;
    struct fs *fs = fs_mem_new();
    char text[400];

    (void)state;
    write_node(fs, good, strlen(good));
    assert_int_equal(datadir_read_identity(fs, &found), DKV_OK);
    assert_int_equal(found.cluster_id[15], 0xff);
    write_node(fs, good, sizeof(good)); /* a block that was lost often comes back as zeros */
    assert_int_equal(datadir_read_identity(fs, &found), DKV_ECORRUPT);
    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        (void)snprintf(text, sizeof(text), "%s%s", good, bad[i]);
        write_node(fs, text, strlen(text));
        assert_int_equal(datadir_read_identity(fs, &found), DKV_ECORRUPT);
    }
    fs->ops->free(fs);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_new_directory_is_in_its_parent_before_it_counts_as_used),
        cmocka_unit_test(test_only_a_held_lock_is_blamed_on_another_dkvd),
        cmocka_unit_test(test_a_damaged_identity_is_refused),
    };

    return cmocka_run_group_tests_name("datadir", tests, NULL, NULL);
}
