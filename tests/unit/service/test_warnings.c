/* Each rule warns of its own cause, from its threshold on. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

#include "service/warnings.h"

static struct node_view view;
static struct node_stats stats;
static struct warning_facts facts;

static int reset(void **state)
{
    (void)state;
    view = (struct node_view){.name = "n3", .archive.is_on = true};
    stats = (struct node_stats){0};
    facts = (struct warning_facts){.view = &view, .stats = &stats};
    return 0;
}

static void assert_none(void)
{
    assert_int_equal(service_list_warnings(&facts).count, 0);
}

/* The node is well again afterwards. */
static void assert_only(const char *kind, const char *part)
{
    struct warning_list list = service_list_warnings(&facts);

    assert_int_equal(list.count, 1);
    assert_string_equal(list.items[0].member, "n3");
    assert_string_equal(list.items[0].kind, kind);
    if (strstr(list.items[0].text, part) == NULL)
        fail_msg("%s lacks: %s", list.items[0].text, part);
    warning_list_fini(&list);
    (void)reset(NULL);
}

#define SET_TEXT(field, text) memcpy(field, text, sizeof(text))

static void test_resources_warn_above_80_percent(void **state)
{
    (void)state;
    stats.system = (struct system_stats){
        .disk_bytes = 1000, .disk_available_bytes = 200, .open_fds = 80, .max_fds = 100};
    facts.storage.bytes = 1 << 30;
    assert_none();
    stats.system.disk_available_bytes = 190;
    assert_only("disk_almost_full", "The disk of n3 is 81% full; 190 B are left.");
    facts.storage = (struct storage_size){.bytes = 900 << 20, .limit_bytes = 1 << 30};
    assert_only("storage_almost_full", "900 MiB of at most 1.0 GiB");
    stats.system = (struct system_stats){.open_fds = 81, .max_fds = 100};
    assert_only("descriptors_low", "81 of its 100");
}

static void test_a_snapshot_that_cannot_fit_names_the_missing_space(void **state)
{
    struct warning_list list;

    (void)state;
    stats.snapshot_shortage.bytes = (20 << 20) + 1;
    assert_only("snapshot_lacks_space", "n3 lacks 21 MiB of disk space for a snapshot");
    stats.snapshot_shortage = (struct snapshot_shortage){.bytes = 1, .is_incoming = true};
    assert_only("snapshot_lacks_space", "1 MiB of disk space for the leader's snapshot");
    stats.snapshot_shortage.bytes = 1;
    facts.storage = (struct storage_size){.bytes = 10 << 20, .total_bytes = 40 << 20};
    assert_only("snapshot_lacks_space", "`etcdctl defrag` would return 30 MiB");
    view.is_restoring = true;
    stats.snapshot_shortage.bytes = 1;
    list = service_list_warnings(&facts);
    assert_int_equal(list.count, 1);
    assert_null(strstr(list.items[0].text, "defrag"));
    warning_list_fini(&list);
}

static void test_a_backup_is_old_after_two_intervals(void **state)
{
    (void)state;
    view.backup = (struct backup_view){.success_s = 1, .age_s = 7200};
    assert_none();
    view.backup.interval_s = 3600;
    assert_none();
    view.backup.age_s++;
    assert_only("backup_too_old", "is 2h old, although one is due every 1h");
    view.backup.interval_s = 3600;
    assert_none();
    stats.uptime_s = 7201;
    assert_only("backup_too_old", "no backup yet");
}

static void test_slowness_has_its_cause_in_the_kind(void **state)
{
    static const char *const kinds[] = {[SLOW_DISK] = "slow_disk",
                                        [SLOW_CPU] = "slow_cpu",
                                        [SLOW_NETWORK] = "slow_network",
                                        [SLOW_STORAGE] = "slow_storage"};

    (void)state;
    for (int cause = SLOW_DISK; cause <= SLOW_STORAGE; cause++) {
        stats.replica.slow_cause = (enum slow_cause)cause;
        SET_TEXT(stats.replica.slow_why, "it takes 3 s");
        assert_only(kinds[cause], "n3 is slow: it takes 3 s.");
    }
}

static void test_failures_of_backup_and_archive(void **state)
{
    (void)state;
    view.backup = (struct backup_view){.result = VIEW_BACKUP_FAILED, .error = "a\n\xff"};
    assert_only("backup_failing", "has failed: a??");
    view.backup = (struct backup_view){.result = VIEW_BACKUP_FAILED, .is_dir_missing = true};
    assert_only("backup_dir_missing", "cannot save backups");
    SET_TEXT(view.archive.error, "denied");
    assert_only("archive_failing", "denied");
    view.archive.lag_us = 60000000;
    assert_none();
    view.archive.lag_us++;
    assert_only("archive_behind", "over a minute");
    view.archive.answer = ARCHIVE_CONTESTED;
    assert_only("archive_unrecoverable", "takeover");
}

static void test_failures_of_the_node(void **state)
{
    (void)state;
    view.conflict = (struct conflict_view){.exists = true, .is_fenced = true, .node = "x"};
    assert_only("two_clusters", "docs/recovery.md");
    view.digest_check = VIEW_DIGEST_UNDECIDED;
    assert_only("digest_differs", "The digest of n3");
    SET_TEXT(view.full, "raise map_size");
    assert_only("storage_full", "raise map_size");
    SET_TEXT(view.purge_pending, "it waits");
    assert_only("purge_pending", "it waits");
    facts.history.shortage = HISTORY_SHORT_OF_DISK;
    assert_only("history_too_short", "Free space");
    stats.unwritable_file = "PEERS";
    stats.unwritable_why = "no space";
    assert_only("state_file_failing", "PEERS: no space");
    stats.corrupted_file = "URLS";
    assert_only("state_file_corrupted", "URLS");
    strcpy(stats.full_pools, " Of 9 watches");
    assert_only("pool_full", "of n3. Of 9 watches");
    view.leases = stats.deadlines_max = 10;
    assert_only("leases_low", "cluster.max_deadlines");
    facts.tokens_bytes_max = 500 << 10;
    facts.tokens_bytes = 400 << 10;
    assert_none();
    facts.tokens_bytes++;
    assert_only("token_table_almost_full", "take 400 KiB of at most 500 KiB");
    stats.is_root_token_revoked = true;
    assert_only("root_token_retired", "n3 has a retired root token");
    facts.certificate_expires_s = 86400;
    assert_only("certificate_expiring", "expires at 1970-01-02");
}

static void check_hidden(const char *kind, const char *text, const char *wanted)
{
    struct warning_list list = {0};

    warning_list_add(&list, "n3", kind, text);
    service_warning_hide_clients(&list.items[0]);
    assert_string_equal(list.items[0].text, wanted);
    warning_list_fini(&list);
}

/* The texts are those that a member of 0.7 sends. */
static void test_clients_can_be_hidden(void **state)
{
    static const char of_node[] = "The certificate of node \"n3\" was revoked; renew it.";

    (void)state;
    check_hidden(
        "pool_full",
        "Clients have reached a limit of n3. Of 8 watches (etcd.max_watches), 192.0.2.7 as "
        "payroll holds the most: 8.",
        "Clients have reached a limit of n3. An administrator can see which.");
    check_hidden("certificate_expiring",
                 "The certificate of client \"payroll\" expires at 2027-01-01T00:00:00Z; give it a "
                 "new one, or revoke it.",
                 "The certificate of a client expires soon, or has expired. An administrator can "
                 "see which.");
    check_hidden("certificate_expiring", of_node, of_node);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_clients_can_be_hidden),
        cmocka_unit_test_setup(test_resources_warn_above_80_percent, reset),
        cmocka_unit_test_setup(test_a_snapshot_that_cannot_fit_names_the_missing_space, reset),
        cmocka_unit_test_setup(test_a_backup_is_old_after_two_intervals, reset),
        cmocka_unit_test_setup(test_slowness_has_its_cause_in_the_kind, reset),
        cmocka_unit_test_setup(test_failures_of_backup_and_archive, reset),
        cmocka_unit_test_setup(test_failures_of_the_node, reset),
    };

    return cmocka_run_group_tests_name("service/warnings", tests, NULL, NULL);
}
