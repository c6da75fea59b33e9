/* The memory for a restore. tests/integration/worst_day.py has disks and the limits of storages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <ftw.h>

#include <cmocka.h>

#include "os/free_memory.h"
#include "node/storage/restore_room.h"
#include "replica/request_backup.h"

static void create(const char *root, const char *name, const char *text)
{
    char path[256];
    FILE *file;

    (void)snprintf(path, sizeof(path), "%s/%s", root, name);
    for (char *at = strchr(path, '/'); at != NULL; at = strchr(at + 1, '/')) {
        *at = '\0';
        (void)mkdir(path, 0700);
        *at = '/';
    }
    file = fopen(path, "we");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
}

static int remove_one(const char *path, const struct stat *facts, int type, struct FTW *walk)
{
    (void)facts, (void)type, (void)walk;
    return remove(path);
}

static void test_the_tightest_limit_counts(void **state)
{
    char root[] = "memory.XXXXXX";

    (void)state;
    assert_non_null(mkdtemp(root));
    assert_int_equal(free_memory_bytes(root), UINT64_MAX);
    create(root, "proc/meminfo", "MemFree: 1 kB\nMemAvailable:   8 kB\n");
    create(root, "proc/self/cgroup", "4:memory:/hidden\n0::/pod/dkv\n");
    create(root, "sys/fs/cgroup/pod/dkv/memory.max", "max\n");
    create(root, "sys/fs/cgroup/pod/dkv/memory.stat", "anon 100\n");
    assert_int_equal(free_memory_bytes(root), 8192);
    create(root, "sys/fs/cgroup/pod/memory.max", "5000\n");
    create(root, "sys/fs/cgroup/pod/memory.stat", "anon 1000\nfile 3900\nactive_anon 7\n");
    assert_int_equal(free_memory_bytes(root), 4000);
    create(root, "sys/fs/cgroup/memory/memory.limit_in_bytes", "900\n");
    create(root, "sys/fs/cgroup/memory/memory.stat", "rss 1\ntotal_rss 1000\n");
    assert_int_equal(free_memory_bytes(root), 0);
    assert_int_equal(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void test_a_volatile_storage_needs_memory(void **state)
{
    const struct dkv_storage_ops ops = {0};
    struct dkv_store store = {.ops = &ops};
    const struct restore_room room = {.store = &store, .data_dir = "."};
    struct kv_footprint content = {0};
    struct dkv_error err = {0};

    (void)state;
    kv_footprint_add(&content, 10, 1000);
    assert_int_equal(restore_room_check(&room, &content, 0, &err), DKV_OK);
    kv_footprint_add(&content, 10, UINT64_C(1) << 50);
    assert_int_equal(restore_room_check(&room, &content, 0, &err), BACKUP_ELIMITS);
    assert_non_null(strstr(err.text, "MiB of memory"));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_tightest_limit_counts),
        cmocka_unit_test(test_a_volatile_storage_needs_memory),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
