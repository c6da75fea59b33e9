/* What a storage plugin is checked with.
 *
 * The numbers are those of a longer list of what a replicated store needs.  Missing here is what one plugin
 * alone can't show, such as replicas that stay equal (tests/integration/storage/backends.sh), and what only the
 * plugin's own tests know how to do, such as damage to its pages (tests/conformance/test_lmdb_damage.c). */
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "db.h"
#include "disk.h"
#include "suite_run.h"

extern const struct suite_case basic_cases[], scan_cases[], thread_cases[], async_cases[],
    durable_cases[], leak_cases[], snapshot_cases[], restore_cases[], summary_cases[], long_cases[],
    long_key_cases[], damage_cases[], rewrite_cases[];

static const struct suite_case *const groups[] = {
    basic_cases,  scan_cases,     thread_cases,   async_cases,   durable_cases,
    damage_cases, leak_cases,     snapshot_cases, restore_cases, summary_cases,
    long_cases,   long_key_cases, rewrite_cases,  NULL,
};

/* A slow store gets less work, which finds fewer faults.  So one stall must not decide that. */
static bool is_slow(struct db *db)
{
    enum { TRIES = 5, WRITES = 50, BUDGET_US = 20000 };
    uint64_t index = 0;

    for (unsigned i = 0; i < TRIES; i++) {
        uint64_t until_us = clock_now_us() + BUDGET_US;

        for (unsigned done = 0; clock_now_us() <= until_us; done++) {
            if (done == WRITES)
                return false;
            (void)db_put(db, ++index, "k", "v");
        }
    }
    return true;
}

static void probe(void)
{
    struct dkv_error err = {0};
    struct suite_probed probed;
    struct db db;

    if (db_try_open(&db, &err) != DKV_OK) {
        suite_note("%s", err.text);
        _exit(RUN_FAILED);
    }
    probed.is_slow = is_slow(&db);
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

const struct suite_kind storage_kind = {.section = "storage",
                                        .groups = groups,
                                        .probe = probe,
                                        .stall_seconds = 60,
                                        .capability = capability};
