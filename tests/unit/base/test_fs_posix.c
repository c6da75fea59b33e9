#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/fd_remove.h"
#include "base/file.h"
#include "base/fs.h"

struct dir {
    char path[64];
    struct fs *fs;
};

static int setup(void **state)
{
    struct dir *d = calloc(1, sizeof(*d));

    snprintf(d->path, sizeof(d->path), "test_fs_posix.XXXXXX");
    if (mkdtemp(d->path) == NULL || fs_posix_open(d->path, &d->fs, NULL) != DKV_OK)
        return -1;
    *state = d;
    return 0;
}

static int remove_each(void *ctx, const char *name)
{
    struct fs *fs = ctx;

    return fs->ops->remove(fs, name);
}

static int teardown(void **state)
{
    struct dir *d = *state;
    int status = d->fs->ops->list(d->fs, ".", remove_each, d->fs);

    d->fs->ops->free(d->fs);
    if (rmdir(d->path) != 0)
        status = -1;
    free(d);
    return status;
}

static struct fs *fs_of(void **state)
{
    return ((struct dir *)*state)->fs;
}

static struct fs_file *must_open(struct fs *fs, const char *path, unsigned flags)
{
    struct fs_file *file = NULL;

    assert_int_equal(fs->ops->open(fs, path, flags, &file), DKV_OK);
    return file;
}

static void must_write(struct fs_file *file, const char *text, uint64_t offset)
{
    struct iovec iov = {.iov_base = (void *)(uintptr_t)text, .iov_len = strlen(text)};

    assert_int_equal(file->fs->ops->write(file, &iov, 1, offset), DKV_OK);
}

static void make_file(struct fs *fs, const char *path, const char *text)
{
    struct fs_file *file = must_open(fs, path, FS_WRITE | FS_CREATE);

    must_write(file, text, 0);
    assert_int_equal(fs->ops->sync(file), DKV_OK);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

static void must_hold(struct fs *fs, const char *path, const char *text)
{
    struct fs_file *file = must_open(fs, path, FS_READ);
    char bytes[64] = "";
    size_t len;

    assert_int_equal(fs->ops->read(file, bytes, sizeof(bytes) - 1, 0, &len), DKV_OK);
    assert_int_equal(len, strlen(text));
    assert_string_equal(bytes, text);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

static void a_read_is_short_only_at_the_end_of_the_file(void **state)
{
    struct fs *fs = fs_of(state);
    struct fs_file *file;
    char bytes[16];
    size_t len = 99;

    make_file(fs, "f", "0123456789");
    file = must_open(fs, "f", FS_READ);
    assert_int_equal(fs->ops->read(file, bytes, 4, 3, &len), DKV_OK);
    assert_int_equal(len, 4);
    assert_memory_equal(bytes, "3456", 4);
    assert_int_equal(fs->ops->read(file, bytes, sizeof(bytes), 8, &len), DKV_OK);
    assert_int_equal(len, 2);
    assert_int_equal(fs->ops->read(file, bytes, sizeof(bytes), 1000, &len), DKV_OK);
    assert_int_equal(len, 0);
    assert_int_equal(fs->ops->read(file, bytes, sizeof(bytes), UINT64_MAX, &len), DKV_EINVAL);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

static void more_pieces_than_the_kernel_takes_are_written_in_order(void **state)
{
    struct fs *fs = fs_of(state);
    struct fs_file *file = must_open(fs, "f", FS_READ | FS_WRITE | FS_CREATE);
    static struct iovec iov[5000];
    static char bytes[10000], back[10000];
    size_t len;

    for (size_t i = 0; i < 5000; i++) {
        bytes[i * 2] = (char)('a' + i % 26);
        bytes[i * 2 + 1] = (char)('a' + i / 26 % 26);
        iov[i] = (struct iovec){bytes + i * 2, i % 7 == 0 ? 0 : 2};
    }
    assert_int_equal(fs->ops->write(file, iov, 5000, 100), DKV_OK);
    assert_int_equal(fs->ops->read(file, back, sizeof(back), 100, &len), DKV_OK);
    for (size_t i = 0, at = 0; i < 5000; at += iov[i].iov_len, i++)
        assert_memory_equal(back + at, iov[i].iov_base, iov[i].iov_len);
    assert_int_equal(len, (5000 - 715) * 2);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

static void zeros_and_synced_bytes_are_where_they_were_written(void **state)
{
    struct fs *fs = fs_of(state);
    struct fs_file *file = must_open(fs, "f", FS_READ | FS_WRITE | FS_CREATE);
    char text[] = "abcdef", back[10001];
    struct iovec iov[2] = {{text, 3}, {text + 3, 3}};
    size_t len;

    memset(back, 'x', sizeof(back));
    assert_int_equal(fs->ops->write(file, &(struct iovec){back, sizeof(back)}, 1, 0), DKV_OK);
    assert_int_equal(fs->ops->write_zeros(file, 9000, 1000), DKV_OK);
    assert_int_equal(fs->ops->write_sync(file, iov, 2, 5000), DKV_OK);
    assert_int_equal(fs->ops->read(file, back, sizeof(back), 0, &len), DKV_OK);
    assert_int_equal(len, 10001);
    assert_memory_equal(back + 998, "xx\0\0", 4);
    assert_memory_equal(back + 4998, "\0\0abcdef\0\0", 10);
    assert_memory_equal(back + 9998, "\0\0x", 3);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

/* Whole blocks bypass the page cache, which must not keep what was there before. */
static void synced_blocks_and_cached_bytes_replace_each_other(void **state)
{
    struct fs *fs = fs_of(state);
    struct fs_file *file = must_open(fs, "f", FS_READ | FS_WRITE | FS_CREATE);
    static char a[5000], b[3192], back[3 * 4096];
    const struct iovec iov[2] = {{a, sizeof(a)}, {b, sizeof(b)}};
    size_t len;

    memset(a, 'a', sizeof(a));
    memset(b, 'b', sizeof(b));
    must_write(file, "xxxx", 4094);
    assert_int_equal(fs->ops->write_sync(file, iov, 2, 4096), DKV_OK);
    must_write(file, "y", sizeof(back) - 1);
    assert_int_equal(fs->ops->read(file, back, sizeof(back), 0, &len), DKV_OK);
    assert_int_equal(len, sizeof(back));
    assert_memory_equal(back + 4094, "xxaa", 4);
    assert_memory_equal(back + 4096 + 4999, "ab", 2);
    assert_memory_equal(back + sizeof(back) - 2, "by", 2);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

static size_t pages_in_memory(int fd, size_t len)
{
    static unsigned char pages[1024];
    void *at = mmap(NULL, len, PROT_READ, MAP_SHARED, fd, 0);
    size_t count = 0, all = len / (size_t)sysconf(_SC_PAGESIZE);

    assert_true(at != MAP_FAILED && all <= sizeof(pages));
    assert_int_equal(mincore(at, len, pages), 0);
    for (size_t i = 0; i < all; i++)
        count += pages[i] & 1;
    (void)munmap(at, len);
    return count;
}

/* Megabytes of zeros that nobody reads would cost time on the way there, and push out what is read. */
static void zeros_do_not_go_through_the_page_cache(void **state)
{
    const struct dir *d = *state;
    enum { LEN = 3 << 20 };
    struct fs_file *file = must_open(d->fs, "f", FS_READ | FS_WRITE | FS_CREATE);
    char path[80], x[] = "x", back[100];
    size_t len;
    int fd;

    assert_int_equal(d->fs->ops->allocate(file, LEN), DKV_OK);
    assert_int_equal(d->fs->ops->write_zeros(file, LEN, 0), DKV_OK);
    assert_int_equal(d->fs->ops->sync(file), DKV_OK);
    snprintf(path, sizeof(path), "%s/f", d->path);
    fd = open(path, O_RDONLY | O_DIRECT);
    if (fd < 0) {
        assert_int_equal(d->fs->ops->close(file), DKV_OK);
        skip(); /* this file system has nothing but the page cache */
    }
    assert_int_equal(pages_in_memory(fd, LEN), 0);
    close(fd);
    assert_int_equal(d->fs->ops->write(file, &(struct iovec){x, 1}, 1, 50), DKV_OK);
    assert_int_equal(d->fs->ops->read(file, back, sizeof(back), 0, &len), DKV_OK);
    assert_memory_equal(back + 49, "\0x\0", 3);
    assert_int_equal(d->fs->ops->close(file), DKV_OK);
}

/* A limit on the file's size makes the kernel write a part only, and then refuse. */
static void a_short_write_goes_on_and_a_refused_one_is_an_error(void **state)
{
    struct fs *fs = fs_of(state);
    struct fs_file *file = must_open(fs, "f", FS_READ | FS_WRITE | FS_CREATE);
    char first[60], second[60];
    struct iovec iov[2] = {{first, sizeof(first)}, {second, sizeof(second)}};
    struct rlimit limit, before;
    uint64_t size = 0;

    memset(first, '1', sizeof(first));
    memset(second, '2', sizeof(second));
    signal(SIGXFSZ, SIG_IGN);
    assert_int_equal(getrlimit(RLIMIT_FSIZE, &before), 0);
    limit = before;
    limit.rlim_cur = 100;
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &limit), 0);
    assert_int_equal(fs->ops->write(file, iov, 2, 0), DKV_ETOOBIG);
    assert_int_equal(setrlimit(RLIMIT_FSIZE, &before), 0);
    assert_int_equal(fs->ops->size(file, &size), DKV_OK);
    assert_int_equal(size, 100);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

static void a_full_disk_is_told(void **state)
{
    struct fs_file *file;
    struct fs *fs;
    char byte[] = "x";

    (void)state;
    if (access("/dev/full", W_OK) != 0)
        skip();
    assert_int_equal(fs_posix_open("/dev", &fs, NULL), DKV_OK);
    file = must_open(fs, "full", FS_WRITE);
    assert_int_equal(fs->ops->write(file, &(struct iovec){byte, 1}, 1, 0), DKV_ENOSPC);
    assert_int_equal(fs->ops->close(file), DKV_OK);
    fs->ops->free(fs);
}

static void direct_reads_give_the_same_bytes_at_any_offset(void **state)
{
    struct fs *fs = fs_of(state);
    struct fs_file *file = must_open(fs, "f", FS_WRITE | FS_CREATE);
    size_t size = (3u << 20) + 777, len;
    uint8_t *bytes = malloc(size), *back = malloc(size + 10);
    const size_t cases[][2] = {{0, size},           {1, 10},         {4095, 2},
                               {4096, 4096},        {size - 5, 100}, {size, 1},
                               {(1u << 20) - 1, 2}, {777, 2u << 20}, {size + 10000, 10}};

    for (size_t i = 0; i < size; i++)
        bytes[i] = (uint8_t)(i * 31 + i / 4096);
    assert_int_equal(fs->ops->write(file, &(struct iovec){bytes, size}, 1, 0), DKV_OK);
    assert_int_equal(fs->ops->sync(file), DKV_OK);
    assert_int_equal(fs->ops->close(file), DKV_OK);
    file = must_open(fs, "f", FS_READ | FS_DIRECT);
    for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
        size_t offset = cases[i][0], left = offset < size ? size - offset : 0;
        size_t want = cases[i][1] < left ? cases[i][1] : left;

        assert_int_equal(fs->ops->read(file, back, cases[i][1], offset, &len), DKV_OK);
        assert_int_equal(len, want);
        if (want > 0)
            assert_memory_equal(back, bytes + offset, want);
    }
    assert_int_equal(fs->ops->close(file), DKV_OK);
    free(bytes);
    free(back);
}

static void long_direct_writes_join_their_cached_neighbours(void **state)
{
    enum { MIB = 1 << 20, SIZE = 7 * MIB };
    const size_t ends[] = {100, MIB / 4, MIB / 2, MIB + 1, 3 * MIB + 4096, 4 * (size_t)MIB};
    struct fs *fs = fs_of(state);
    struct fs_file *file = must_open(fs, "f", FS_READ | FS_WRITE | FS_CREATE | FS_DIRECT);
    uint8_t *bytes = malloc(SIZE), *back = malloc(SIZE + 1);
    struct iovec pieces[2];
    size_t at = 0, len;

    for (size_t i = 0; i < SIZE; i++)
        bytes[i] = (uint8_t)(i % 251);
    for (size_t i = 0; i < sizeof(ends) / sizeof(ends[0]); at = ends[i++])
        assert_int_equal(fs->ops->write(file, &(struct iovec){bytes + at, ends[i] - at}, 1, at),
                         DKV_OK);
    pieces[0] = (struct iovec){bytes + at, MIB + 7};
    pieces[1] = (struct iovec){bytes + at + MIB + 7, SIZE - at - MIB - 7};
    assert_int_equal(fs->ops->write_sync(file, pieces, 2, at), DKV_OK);
    assert_int_equal(fs->ops->read(file, back, SIZE + 1, 0, &len), DKV_OK);
    assert_int_equal(len, SIZE);
    assert_int_equal(memcmp(back, bytes, SIZE), 0);
    assert_int_equal(fs->ops->close(file), DKV_OK);
    free(bytes);
    free(back);
}

static void creating_what_exists_is_refused_and_modes_are_private(void **state)
{
    struct dir *d = *state;
    struct fs *fs = d->fs;
    struct fs_file *file;
    char path[128];
    struct stat st;

    make_file(fs, "f", "x");
    assert_int_equal(fs->ops->open(fs, "f", FS_WRITE | FS_CREATE, &file), DKV_EINVAL);
    assert_int_equal(fs->ops->open(fs, "none", FS_READ, &file), DKV_ENOENT);
    snprintf(path, sizeof(path), "%s/f", d->path);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0600);
    assert_int_equal(fs->ops->mkdir(fs, "d"), DKV_OK);
    assert_int_equal(fs->ops->mkdir(fs, "d"), DKV_OK);
    assert_int_equal(fs->ops->mkdir(fs, "f"), DKV_EINVAL);
    snprintf(path, sizeof(path), "%s/d", d->path);
    assert_int_equal(stat(path, &st), 0);
    assert_int_equal(st.st_mode & 07777, 0700);
}

static void paths_stay_inside_the_root(void **state)
{
    static const char *const bad[] = {"../f", "/tmp", "d/../../f", "", "..", "d/.."};
    struct dir *d = *state;
    struct fs *fs = d->fs;
    struct fs_file *file;
    char path[128];

    for (size_t i = 0; i < sizeof(bad) / sizeof(bad[0]); i++) {
        assert_int_equal(fs->ops->open(fs, bad[i], FS_READ, &file), DKV_EINVAL);
        assert_int_equal(fs->ops->remove(fs, bad[i]), DKV_EINVAL);
        assert_int_equal(fs->ops->mkdir(fs, bad[i]), DKV_EINVAL);
        assert_int_equal(fs->ops->rename(fs, "f", bad[i]), DKV_EINVAL);
        assert_int_equal(fs->ops->rename(fs, bad[i], "f"), DKV_EINVAL);
        assert_int_equal(fs->ops->link(fs, "f", bad[i]), DKV_EINVAL);
        assert_int_equal(fs->ops->sync_dir(fs, bad[i]), DKV_EINVAL);
    }
    snprintf(path, sizeof(path), "%s/sneaky", d->path);
    assert_int_equal(symlink("/etc/passwd", path), 0);
    assert_int_equal(fs->ops->open(fs, "sneaky", FS_READ, &file), DKV_EINVAL);
    make_file(fs, "..f", "two dots may start a name");
}

static void names_are_renamed_linked_listed_and_removed(void **state)
{
    struct fs *fs = fs_of(state);

    assert_int_equal(fs->ops->mkdir(fs, "d"), DKV_OK);
    make_file(fs, "a", "one");
    make_file(fs, "b", "two");
    assert_int_equal(fs->ops->rename(fs, "a", "b"), DKV_OK);
    must_hold(fs, "b", "one");
    assert_int_equal(fs->ops->link(fs, "b", "d/c"), DKV_OK);
    must_hold(fs, "d/c", "one");
    assert_int_equal(fs->ops->link(fs, "b", "d/c"), DKV_EINVAL);
    assert_int_equal(fs->ops->sync_dir(fs, "."), DKV_OK);
    assert_int_equal(fs->ops->sync_dir(fs, "d"), DKV_OK);
    assert_int_equal(fs->ops->remove(fs, "d"), DKV_EINVAL);
    assert_int_equal(fs->ops->remove(fs, "d/c"), DKV_OK);
    assert_int_equal(fs->ops->remove(fs, "d"), DKV_OK);
    assert_int_equal(fs->ops->remove(fs, "d"), DKV_ENOENT);
    assert_int_equal(fs->ops->list(fs, "none", remove_each, fs), DKV_ENOENT);
}

static int stop_at_first(void *ctx, const char *name)
{
    (void)name;
    ++*(int *)ctx;
    return -77;
}

static void a_listing_stops_where_it_is_told(void **state)
{
    struct fs *fs = fs_of(state);
    int count = 0;

    make_file(fs, "a", "");
    make_file(fs, "b", "");
    assert_int_equal(fs->ops->list(fs, ".", stop_at_first, &count), -77);
    assert_int_equal(count, 1);
}

static void files_are_allocated_and_measured(void **state)
{
    struct fs *fs = fs_of(state);
    struct fs_file *file = must_open(fs, "f", FS_WRITE | FS_CREATE);
    uint64_t size = 99;

    assert_int_equal(fs->ops->size(file, &size), DKV_OK);
    assert_int_equal(size, 0);
    assert_int_equal(fs->ops->allocate(file, 0), DKV_OK);
    assert_int_equal(fs->ops->allocate(file, 1 << 20), DKV_OK);
    assert_int_equal(fs->ops->size(file, &size), DKV_OK);
    assert_int_equal(size, 1 << 20);
    assert_int_equal(fs->ops->allocate(file, UINT64_MAX), DKV_EINVAL);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

/* Only a least time is expected, which a busy machine cannot spoil. */
static void a_bulk_file_pauses_while_another_is_synced(void **state)
{
    static char step[256 << 10];
    struct fs *fs = fs_of(state);
    struct fs_file *log = must_open(fs, "log", FS_WRITE | FS_CREATE);
    struct fs_file *bulk = must_open(fs, "bulk", FS_READ | FS_WRITE | FS_CREATE | FS_BULK);
    uint64_t begun_us, synced_us, ended_us;
    size_t got;

    begun_us = clock_now_us();
    assert_int_equal(fs->ops->write_sync(log, &(struct iovec){step, 1}, 1, 0), DKV_OK);
    synced_us = clock_now_us();
    for (int i = 0; i < 10; i++)
        assert_int_equal(fs->ops->read(bulk, step, sizeof(step), 0, &got), DKV_OK);
    ended_us = clock_now_us();
    if (ended_us - begun_us < 100000) /* after that the log counts as idle */
        assert_true(ended_us - synced_us >= 10000);
    assert_int_equal(fs->ops->close(bulk), DKV_OK);
    assert_int_equal(fs->ops->close(log), DKV_OK);
}

static void a_log_that_turns_to_whole_syncs_stays_busy(void **state)
{
    struct fs *fs = fs_of(state);
    struct fs_file *log = must_open(fs, "log", FS_WRITE | FS_CREATE);
    struct fs_file *bulk = must_open(fs, "bulk", FS_WRITE | FS_CREATE | FS_BULK);
    uint64_t begun_us;
    int status = 0;

    assert_int_equal(fs->ops->write_sync(log, &(struct iovec){&status, 1}, 1, 0), DKV_OK);
    clock_sleep_us(150000);
    begun_us = clock_now_us();
    assert_int_equal(fs->ops->sync(log), DKV_OK);
    status = fs->ops->write_behind(bulk);
    if (clock_now_us() - begun_us < 100000) /* After that, the log counts as idle. */
        assert_int_equal(status, DKV_ENOTSUP);
    file_close(bulk);
    file_close(log);
}

/* A descriptor with O_PATH shows the size without being a user of the file. */
static off_t size_after_removal(int root, const char *name, int flags)
{
    int fd = openat(root, name, flags);
    struct stat st;

    assert_int_equal(fd_remove_gradually(root, name), 0);
    assert_int_equal(fd_remove_gradually(root, name), -1);
    assert_int_equal(fstat(fd, &st), 0);
    close(fd);
    return st.st_size;
}

static void a_large_file_is_shrunk_only_if_nobody_else_has_it(void **state)
{
    enum { SIZE = 260 << 20 };
    int root = open(((struct dir *)*state)->path, O_RDONLY | O_DIRECTORY);
    bool has_leases = false;

    fd_remove_allow_pauses();
    for (int i = 0; i < 2; i++) {
        int fd = openat(root, i == 0 ? "read" : "linked", O_WRONLY | O_CREAT, 0600);

        assert_int_equal(ftruncate(fd, SIZE), 0);
        has_leases = fcntl(fd, F_SETLEASE, F_WRLCK) == 0;
        close(fd);
    }
    assert_int_equal(linkat(root, "linked", root, "last", 0), 0);
    assert_int_equal(size_after_removal(root, "read", O_RDONLY), SIZE);
    assert_int_equal(size_after_removal(root, "linked", O_PATH), SIZE);
    assert_int_equal(size_after_removal(root, "last", O_PATH) < SIZE / 16, has_leases);
    close(root);
}

static void a_lull_of_the_log_frees_no_large_file_at_once(void **state)
{
    enum { SIZE = 260 << 20 };
    struct fs *fs = fs_of(state);
    struct fs_file *log = must_open(fs, "log", FS_WRITE | FS_CREATE);
    int root = open(((struct dir *)*state)->path, O_RDONLY | O_DIRECTORY);
    int fd = openat(root, "large", O_WRONLY | O_CREAT, 0600);
    bool has_leases = fcntl(fd, F_SETLEASE, F_WRLCK) == 0;
    uint64_t begun_us = clock_now_us();
    struct stat st;

    fd_remove_allow_pauses();
    assert_int_equal(ftruncate(fd, SIZE), 0);
    close(fd);
    fd = openat(root, "large", O_PATH);
    assert_int_equal(fs->ops->write_sync(log, &(struct iovec){&root, 1}, 1, 0), DKV_OK);
    clock_sleep_us(150000);
    assert_int_equal(fs->ops->remove(fs, "large"), DKV_OK);
    assert_int_equal(fstat(fd, &st), 0);
    if (clock_now_us() - begun_us < 10000000) /* After that, the log counts as idle. */
        assert_int_equal(st.st_size < SIZE / 16, has_leases);
    file_close(log);
    close(fd);
    close(root);
}

static void a_root_that_is_missing_is_named_in_the_error(void **state)
{
    struct dkv_error err;
    struct fs *fs;

    (void)state;
    assert_int_equal(fs_posix_open("no/such/root", &fs, &err), DKV_ENOENT);
    assert_non_null(strstr(err.text, "no/such/root"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(a_read_is_short_only_at_the_end_of_the_file),
        TEST(more_pieces_than_the_kernel_takes_are_written_in_order),
        TEST(zeros_do_not_go_through_the_page_cache),
        TEST(zeros_and_synced_bytes_are_where_they_were_written),
        TEST(synced_blocks_and_cached_bytes_replace_each_other),
        TEST(a_short_write_goes_on_and_a_refused_one_is_an_error),
        TEST(a_full_disk_is_told),
        TEST(direct_reads_give_the_same_bytes_at_any_offset),
        TEST(long_direct_writes_join_their_cached_neighbours),
        TEST(creating_what_exists_is_refused_and_modes_are_private),
        TEST(paths_stay_inside_the_root),
        TEST(names_are_renamed_linked_listed_and_removed),
        TEST(a_listing_stops_where_it_is_told),
        TEST(files_are_allocated_and_measured),
        TEST(a_bulk_file_pauses_while_another_is_synced),
        TEST(a_large_file_is_shrunk_only_if_nobody_else_has_it),
        TEST(a_log_that_turns_to_whole_syncs_stays_busy),
        TEST(a_lull_of_the_log_frees_no_large_file_at_once),
        TEST(a_root_that_is_missing_is_named_in_the_error),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
