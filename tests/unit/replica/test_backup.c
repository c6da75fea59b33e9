/* Backups of running replicas: for clients, and on a schedule. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "kv/files/backup_io.h"
#include "restores.h"

enum { KEYS = 30, INTERVAL_S = 5, KEEP = 2 };
#define SECOND_US  UINT64_C(1000000)
#define LEAP_DAY_S UINT64_C(1835481590) /* 2028-02-29T23:59:50Z */

static void test_a_backup_shows_one_revision_while_writes_go_on(void **state)
{
    struct replicas *all = *state;
    uint32_t leader = replicas_leader(all), n = (leader + 1) % 3;
    struct client_backup c = {0};
    struct buf file = {0};
    struct node_view before;
    unsigned pieces = 0;

    replicas_fill(all, leader, "old", KEYS * FILL_VALUE);
    replicas_run(all, T_US);
    before = replicas_view(all, n);
    for (; !c.request.is_last; pieces++) {
        size_t len = file.len;

        assert_int_equal(restores_read_piece(all, n, &c, &file), DKV_OK);
        assert_true(file.len - len < 6 * CHUNK);
        replicas_fill(all, leader, "later", (pieces + 1) * FILL_VALUE);
    }
    assert_true(pieces > 2);
    assert_int_equal(c.request.info.revision, before.applied_index);
    assert_int_equal(restores_run(all, n, &c, &file), DKV_OK);
    assert_int_equal(replicas_view(all, n).keys, KEYS);
    assert_int_equal(replicas_view(all, n).digest.low, before.digest.low);
    buf_fini(&file);
}

static void test_vanished_clients_lose_their_views(void **state)
{
    struct replicas *all = *state;
    const struct fake_store *store = all->nodes[0].store;
    struct client_backup clients[5] = {{.is_over = false}};
    struct buf file = {0};

    replicas_fill(all, replicas_leader(all), "old", KEYS * FILL_VALUE);
    for (size_t i = 0; i < 5; i++)
        assert_int_equal(restores_read_piece(all, 0, &clients[i], &file),
                         i < 4 ? DKV_OK : DKV_ENOMEM);
    assert_int_equal(store->snapshots - store->snapshots_closed, 4);

    /* One that keeps asking, but slowly, is no better. */
    replicas_run(all, 40 * SECOND_US);
    assert_int_equal(restores_read_piece(all, 0, &clients[0], &file), DKV_OK);
    replicas_run(all, 22 * SECOND_US);
    assert_int_equal(store->snapshots, store->snapshots_closed);
    assert_int_equal(restores_read_piece(all, 0, &clients[0], &file), BACKUP_EFAILED);
    buf_fini(&file);
}

static void test_a_damaged_storage_gives_no_complete_backup(void **state)
{
    struct replicas *all = *state;
    struct client_backup c = {0};
    struct buf file = {0};

    replicas_fill(all, replicas_leader(all), "old", 2 * FILL_VALUE);
    replicas_run(all, T_US);
    replicas_skip_checks(all, CHECK_CONTENT);
    all->nodes[0].may_be_damaged = true;
    fake_store_forget_one(all->nodes[0].store);
    assert_int_equal(restores_read_piece(all, 0, &c, &file), BACKUP_EFAILED);
    assert_int_equal(replicas_view(all, 0).health, VIEW_HEALTH_DAMAGED);
    buf_fini(&file);
}

static void schedule(struct replicas *all, uint32_t n, struct replica_config *config)
{
    (void)n;
    config->cluster_name = "demo";
    config->wall_clock_us = LEAP_DAY_S * SECOND_US + all->now_us;
    config->limits.backup_interval_us = INTERVAL_S * SECOND_US;
    config->limits.backup_keep = KEEP;
}

static void restart_with_schedule(struct replicas *all)
{
    all->adapt = schedule;
    replicas_kill(all, 0);
    replicas_start(all, 0);
    (void)replicas_leader(all);
}

static void create(struct fs *fs, const char *path)
{
    struct fs_file *file;

    assert_int_equal(fs->ops->open(fs, path, FS_WRITE | FS_CREATE, &file), DKV_OK);
    assert_int_equal(fs->ops->close(file), DKV_OK);
}

static void test_the_schedule_keeps_the_newest_and_touches_no_other_file(void **state)
{
    struct replicas *all = *state;
    struct kv_backup_info info;
    struct dkv_error err = {0};
    char replaced[2 * BACKUP_PATH_MAX];
    struct backup_view view;

    restart_with_schedule(all);
    view = replicas_view(all, 0).backup;
    assert_int_equal(view.result, VIEW_BACKUP_OK);
    assert_non_null(strstr(view.file, "backup/demo-n1-20280229T2359"));
    (void)snprintf(replaced, sizeof(replaced), "%.*s.replaced.backup", (int)strcspn(view.file, "."),
                   view.file);
    create(all->nodes[0].fs, replaced);
    create(all->nodes[0].fs, "backup/demo-n1-20200101T000000Z-r1.backup");
    create(all->nodes[0].fs, "backup/demo-n1-20200101T000000Z-0123456789ab-r1.backup");
    create(all->nodes[0].fs, "backup/demo-n1-2-20200101T000000Z-r1.backup");
    replicas_run(all, (4 * INTERVAL_S + 1) * SECOND_US);
    assert_int_equal(restores_count_files(all, 0, "backup", "demo-n1-20280301T"), KEEP);
    assert_int_equal(restores_count_files(all, 0, "backup", ""), KEEP + 4);

    /* A restart goes on from the newest file. */
    view = replicas_view(all, 0).backup;
    restart_with_schedule(all);
    assert_string_equal(replicas_view(all, 0).backup.file, view.file);
    assert_int_equal(replicas_view(all, 0).backup.success_s, view.success_s);
    assert_int_equal(
        kv_backup_read_file(all->nodes[0].fs, view.file, 0, NULL, NULL, NULL, &info, &err), DKV_OK);
    assert_int_equal(info.time_s, view.success_s);
}

static void test_a_failed_backup_shows_and_removes_nothing(void **state)
{
    struct replicas *all = *state;
    struct backup_view good, view;

    restart_with_schedule(all);
    replicas_run(all, (INTERVAL_S + 1) * SECOND_US);
    good = replicas_view(all, 0).backup;
    fs_mem_set_capacity(all->nodes[0].fs, fs_mem_used(all->nodes[0].fs));
    replicas_run(all, INTERVAL_S * SECOND_US);
    view = replicas_view(all, 0).backup;
    assert_int_equal(view.result, VIEW_BACKUP_FAILED);
    assert_non_null(strstr(view.error, "save backup/demo-n1-"));
    assert_int_equal(view.success_s, good.success_s);
    assert_int_equal(restores_count_files(all, 0, "backup", ".backup"), KEEP);
    assert_int_equal(restores_count_files(all, 0, "backup", ".tmp"), 0);

    fs_mem_set_capacity(all->nodes[0].fs, UINT64_MAX);
    replicas_run(all, INTERVAL_S * SECOND_US);
    assert_int_equal(replicas_view(all, 0).backup.result, VIEW_BACKUP_OK);
    replicas_cut(all, 0, true);
    replicas_run(all, 2 * INTERVAL_S * SECOND_US);
    assert_non_null(strstr(replicas_view(all, 0).backup.error, "up to date"));
}

static void test_a_node_that_fetches_its_content_after_a_start_reports_no_failure(void **state)
{
    struct replicas *all = *state;
    uint32_t n;

    (void)replicas_leave_one_behind(all, &n);
    all->drops[FRAME_SNAPSHOT_CHUNK] = true;
    all->adapt = schedule;
    replicas_start(all, n);
    replicas_run(all, 3 * TIMEOUT_US);
    assert_int_equal(replicas_view(all, n).backup.result, VIEW_BACKUP_NONE);
    all->drops[FRAME_SNAPSHOT_CHUNK] = false;
    replicas_run(all, 10 * SECOND_US);
    assert_int_equal(replicas_view(all, n).backup.result, VIEW_BACKUP_OK);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        BOTH(test_a_backup_shows_one_revision_while_writes_go_on),
        ONE_DURABLE(test_vanished_clients_lose_their_views),
        DURABLE(test_a_damaged_storage_gives_no_complete_backup),
        ONE_DURABLE(test_the_schedule_keeps_the_newest_and_touches_no_other_file),
        DURABLE(test_a_failed_backup_shows_and_removes_nothing),
        DURABLE(test_a_node_that_fetches_its_content_after_a_start_reports_no_failure),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
