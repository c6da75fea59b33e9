/* The memory for a restore, and the space for a salvage. tests/integration/recovery/worst_day.py has
 * real disks and the limits of storages. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <ftw.h>

#include <cmocka.h>

#include "common/space.h"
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

static void test_the_limit_of_cgroup_v2(void **state)
{
    char root[] = "memory.XXXXXX";

    (void)state;
    assert_non_null(mkdtemp(root));
    assert_int_equal(memory_limit_bytes(root), 0);
    create(root, "proc/self/cgroup", "nonsense\n0::/a\\x2db/c:d/e\n");
    create(root, "proc/self/mountinfo",
           "short\n9 1 0:2 /a\\134x2db /my\\040groups rw shared:4 - cgroup2 none rw\n"
           "8 1 0:2 /a /other rw - cgroup2 none rw\n");
    create(root, "other/memory.max", "1\n");
    create(root, "my groups/c:d/e/memory.max", "max\n");
    assert_int_equal(memory_limit_bytes(root), 0);
    create(root, "my groups/memory.max", "5000\n");
    create(root, "my groups/c:d/memory.max", "6000\n");
    assert_int_equal(memory_limit_bytes(root), 5000);
    create(root, "my groups/c:d/e/memory.high", "4000\n");
    assert_int_equal(memory_limit_bytes(root), 4000);

    /* The process is in a namespace, and is then moved out of its root. */
    create(root, "proc/self/cgroup", "0::/\n");
    create(root, "proc/self/mountinfo", "9 1 0:2 / /sys/fs/cgroup ro - cgroup2 cgroup rw\n");
    create(root, "sys/fs/cgroup/memory.max", "3000\n");
    assert_int_equal(memory_limit_bytes(root), 3000);
    create(root, "proc/self/cgroup", "0::/../sibling\n");
    assert_int_equal(memory_limit_bytes(root), 0);
    assert_int_equal(nftw(root, remove_one, 8, FTW_DEPTH | FTW_PHYS), 0);
}

static void test_the_limit_of_cgroup_v1(void **state)
{
    char root[] = "memory.XXXXXX";

    (void)state;
    assert_non_null(mkdtemp(root));
    create(root, "proc/self/cgroup", "5:pids:/\n4:cpu,memory:/docker/id/dkv\n0::/\n");
    create(root, "proc/self/mountinfo",
           "9 1 0:2 /docker/id /cg ro - cgroup cgroup rw,cpu,memory\n");
    create(root, "cg/memory.limit_in_bytes", "9223372036854710272\n");
    assert_int_equal(memory_limit_bytes(root), 0);
    create(root, "cg/dkv/memory.limit_in_bytes", "5000\n");
    assert_int_equal(memory_limit_bytes(root), 5000);
    create(root, "cg/dkv/memory.stat", "rss 1\nhierarchical_memory_limit 4000\n");
    assert_int_equal(memory_limit_bytes(root), 4000);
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

/* These are the rows of docs/sizing.md. The history and the old reserve are freed, so neither counts. */
static void test_a_salvage_fits_on_each_recommended_disk(void **state)
{
    enum { MB = 1000 * 1000, LOG_BYTES = 240 << 20, EXT4_AVAILABLE_PERCENT = 92 };
    static const struct {
        uint64_t data_mb, disk_mb;
    } rows[] = {{100, 2000}, {2000, 20000}, {10000, 100000}};

    (void)state;
    for (size_t i = 0; i < sizeof(rows) / sizeof(rows[0]); i++) {
        uint64_t disk = rows[i].disk_mb * MB;
        struct kv_footprint content = {0};
        struct live_data live;
        struct space_need need;

        for (uint64_t bytes = 0; bytes < rows[i].data_mb * MB; bytes += 5000)
            kv_footprint_add(&content, 60, 5040);
        live = kv_footprint_live_data(&content);
        need = space_estimate(SPACE_SALVAGE, &live, disk);
        assert_in_range(need.data_dir_bytes + need.storage_bytes, live.stored_bytes,
                        disk / 100 * EXT4_AVAILABLE_PERCENT - live.stored_bytes - LOG_BYTES);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_the_tightest_limit_counts),
        cmocka_unit_test(test_the_limit_of_cgroup_v2),
        cmocka_unit_test(test_the_limit_of_cgroup_v1),
        cmocka_unit_test(test_a_volatile_storage_needs_memory),
        cmocka_unit_test(test_a_salvage_fits_on_each_recommended_disk),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
