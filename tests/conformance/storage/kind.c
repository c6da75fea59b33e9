/* What a storage plugin is checked with.
 *
 * The numbers are those of a longer list of what a replicated store needs.  Missing here is what one plugin
 * alone can't show, such as replicas that stay equal (tests/integration/backends.sh), and what only the
 * plugin's own tests know how to do, such as damage to its pages (tests/conformance/test_lmdb_damage.c). */
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "db.h"
#include "disk.h"
#include "suite_run.h"

extern const struct suite_case basic_cases[], scan_cases[], thread_cases[], async_cases[],
    durable_cases[], leak_cases[], snapshot_cases[], restore_cases[], summary_cases[], long_cases[],
    long_key_cases[], damage_cases[];

static const struct suite_case *const groups[] = {
    basic_cases,  scan_cases,     thread_cases,   async_cases,   durable_cases,
    damage_cases, leak_cases,     snapshot_cases, restore_cases, summary_cases,
    long_cases,   long_key_cases, NULL,
};

static uint64_t now_us(void)
{
    struct timespec now;

    (void)clock_gettime(CLOCK_MONOTONIC, &now);
    return (uint64_t)now.tv_sec * 1000000 + (uint64_t)now.tv_nsec / 1000;
}

static void probe(void)
{
    enum { WRITES = 50, SLOW_US = 400 };
    struct dkv_error err = {0};
    struct suite_probed probed;
    uint64_t started;
    struct db db;

    if (db_try_open(&db, &err) != DKV_OK) {
        suite_note("%s", err.text);
        _exit(RUN_FAILED);
    }
    started = now_us();
    for (uint64_t i = 1; i <= WRITES; i++)
        (void)db_put(&db, i, "k", "v");
    probed.is_slow = now_us() - started > WRITES * SLOW_US;
    probed.caps = db.store->caps;
    run_report(&probed, sizeof(probed));
    db_close(&db);
}

static const char *capability(uint32_t caps)
{
    return (caps & DKV_CAP_DURABLE) != 0    ? "DURABLE"
           : (caps & DKV_CAP_SCAN) != 0     ? "SCAN"
           : (caps & DKV_CAP_ORDERED) != 0  ? "ORDERED"
           : (caps & DKV_CAP_SNAPSHOT) != 0 ? "SNAPSHOT"
           : (caps & DKV_CAP_SUMMARY) != 0  ? "SUMMARY"
                                            : "ASYNC";
}

const struct suite_kind storage_kind = {
    .section = "storage", .groups = groups, .probe = probe, .capability = capability};
