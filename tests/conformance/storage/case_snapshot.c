/* Snapshots: views of one index, whatever is written meanwhile. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/mem.h"
#include "base/rng.h"
#include "db.h"
#include "timing.h"

enum { VIEWS = 100 };

struct view {
    struct dkv_snapshot *snapshot;
    uint64_t index;
};

static void expect_view(struct view *view)
{
    struct model got, want = {.index = 0};

    CHECK_EQ(view->snapshot->index, view->index);
    snapshot_collect(view->snapshot, &got);
    workload_advance(&want, suite.seed, view->index);
    model_expect_equal(&got, &want, "a snapshot that was open for long");
    model_clear(&got);
    model_clear(&want);
}

static void views_do_not_change(void)
{
    struct view views[VIEWS];
    size_t count = 0;
    struct model model = {.index = 0};
    struct rng rng;
    struct db db;

    rng_init(&rng, suite.seed);
    db_open(&db);
    do {
        db_run(&db, &model, suite.seed, count * 7 + 1);
        views[count] = (struct view){snapshot_open_another(&db), model.index};
    } while (views[count].snapshot != NULL && ++count < VIEWS);
    suite_note("%zu snapshots at once", count);
    CHECK(count > 0);
    db_run(&db, &model, suite.seed, VIEWS * 7 + 300);
    for (size_t left = count; left > 0; left--) {
        size_t at = rng_below(&rng, left);

        expect_view(&views[at]);
        views[at] = views[left - 1];
        db_run(&db, &model, suite.seed, model.index + 3);
    }
    db_expect_model(&db, &model);
    model_clear(&model);
    db_close(&db);
}

/* Deleted and put again, then deleted, all before anything had a chance to settle. */
static void views_see_a_key_come_and_go(void)
{
    static const char *const values[] = {"1", NULL, "3", NULL, NULL, "6"};
    enum { COUNT = sizeof(values) / sizeof(values[0]) };
    struct dkv_snapshot *snapshots[COUNT];
    struct model got;
    struct db db;

    db_open(&db);
    for (unsigned i = 0; i < COUNT; i++) {
        CHECK_STATUS(values[i] == NULL ? db_delete(&db, i + 1, "k")
                                       : db_put(&db, i + 1, "k", values[i]),
                     DKV_OK);
        snapshots[i] = i == 0 ? snapshot_open(&db) : snapshot_open_another(&db);
    }
    for (unsigned i = COUNT; i-- > 0;) {
        if (snapshots[i] == NULL)
            continue;
        snapshot_collect(snapshots[i], &got);
        CHECK_EQ(got.index, i + 1);
        CHECK_EQ(got.count, values[i] != NULL);
        CHECK(values[i] == NULL || slice_compare(got.pairs[0].value, slice_of(values[i])) == 0);
        model_clear(&got);
    }
    db_close(&db);
}

static void stable_views(void)
{
    views_see_a_key_come_and_go();
    db_forget();
    views_do_not_change();
}

static void index_of_view(void)
{
    struct model model = {.index = 0}, got;
    struct db db;

    db_open(&db);
    for (uint64_t i = 0; i < 60; i++) {
        struct dkv_snapshot *snapshot = snapshot_open(&db);

        CHECK_EQ(snapshot->index, db_applied(&db));
        if (i % 2 == 0)
            db_run(&db, &model, suite.seed, model.index + 1);
        snapshot_collect(snapshot, &got);
        CHECK_EQ(got.index, i % 2 == 0 ? model.index - 1 : model.index);
        model_clear(&got);
    }
    db_expect_model(&db, &model);
    model_clear(&model);
    db_close(&db);
}

/* Reads a snapshot on a thread of its own, as the daemon does. */
struct copier {
    pthread_t thread;
    struct dkv_snapshot *snapshot;
    struct model got;
};

static void *copy(void *context)
{
    struct copier *copier = context;

    snapshot_collect(copier->snapshot, &copier->got);
    return NULL;
}

static void copy_while_writing(void)
{
    uint64_t size = suite_amount(300);
    struct model model = {.index = 0}, want = {.index = 0};
    struct copier copier;
    struct db db;

    db_open(&db);
    db_run(&db, &model, suite.seed, size);
    copier.snapshot = snapshot_open(&db);
    CHECK_EQ((uint64_t)pthread_create(&copier.thread, NULL, copy, &copier), 0);
    db_run(&db, &model, suite.seed, 6 * size);
    (void)pthread_join(copier.thread, NULL);
    workload_advance(&want, suite.seed, size);
    model_expect_equal(&copier.got, &want, "a snapshot read while five times as much was written");
    db_restore(&db, &copier.got);
    db_expect_model(&db, &want);
    model_clear(&copier.got);
    model_clear(&want);
    model_clear(&model);
    db_close(&db);
}

/* How many of the batches there was time for: a store that is slow in itself gets fewer. */
static uint64_t fill_many(struct db *db, uint64_t batches)
{
    enum { AT_ONCE = 1000, ENOUGH_US = 3000000 };
    uint64_t begun = clock_now_us(), done = 0;
    struct dkv_mutation *batch = xcalloc(AT_ONCE, sizeof(*batch));
    char(*keys)[24] = xcalloc(AT_ONCE, sizeof(*keys));

    for (uint64_t b = 0; b < batches && clock_now_us() < begun + ENOUGH_US; b++) {
        for (size_t i = 0; i < AT_ONCE; i++) {
            (void)snprintf(keys[i], sizeof(keys[i]), "many-%012" PRIu64, b * AT_ONCE + i);
            batch[i] = (struct dkv_mutation){
                .kind = DKV_PUT, .key = slice_of(keys[i]), .value = slice_of("value")};
        }
        CHECK_STATUS(db_apply(db, b + 1, batch, AT_ONCE), DKV_OK);
        done++;
    }
    free(keys);
    free(batch);
    return done;
}

/* One of many is enough: a busy machine makes some slow, not all. */
static void open_quickly(struct db *db, uint64_t batches)
{
    uint64_t best = UINT64_MAX, bound_us = SUITE_SANITIZED ? 50000 : 5000;

    for (unsigned i = 0; i < 10 || (i < 50 && best > bound_us); i++) {
        uint64_t wait_us = timing_thread_wait_us(), started = clock_now_us(), took;
        struct dkv_snapshot *snapshot = snapshot_open(db);

        took = clock_now_us() - started;
        took = timing_excess(took, timing_excess(timing_thread_wait_us(), wait_us));
        best = took < best ? took : best;
        CHECK_STATUS(db_put(db, batches + 1 + i, "k", "v"), DKV_OK);
        snapshot_close(snapshot);
    }
    suite_note("%" PRIu64 " keys, a snapshot opens in %" PRIu64 " us", batches * 1000, best);
    CHECK(best <= bound_us);
}

/* Reads a snapshot to its end, and keeps nothing. */
struct skimmer {
    pthread_t thread;
    struct dkv_snapshot *snapshot;
    pthread_barrier_t measured; /* The thread stays until then, or its waits would be lost. */
};

static int skim_one(struct dkv_read *read, struct dkv_slice key, struct dkv_slice value)
{
    (void)read;
    (void)key;
    (void)value;
    return 0;
}

static void *skim(void *context)
{
    struct skimmer *skimmer = context;
    const struct dkv_storage_ops *ops = skimmer->snapshot->store->ops;
    struct dkv_snapshot_read read = {.read = {.emit = skim_one}, .bytes_max = 256 << 10};

    while (!read.end)
        CHECK_STATUS(ops->snapshot_read(skimmer->snapshot, &read), DKV_OK);
    (void)pthread_barrier_wait(&skimmer->measured);
    ops->snapshot_close(skimmer->snapshot);
    return NULL;
}

static int compare_times(const void *a, const void *b)
{
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;

    return x < y ? -1 : x > y;
}

enum { PUTS_MAX = 5000 };

/* The times of single puts, in ascending order and up to p99.9. */
struct put_times {
    uint64_t us[PUTS_MAX];
    size_t count;
};

/* A store that is slow in itself makes fewer puts. */
static void time_puts(struct db *db, struct put_times *times_out)
{
    enum { PUTS_MIN = 20, ENOUGH_US = 1000000 };
    uint64_t index = db_applied(db), begun = clock_now_us();
    size_t count = 0;
    char key[32];

    for (; count < PUTS_MIN || (count < PUTS_MAX && clock_now_us() < begun + ENOUGH_US); count++) {
        uint64_t started;

        (void)snprintf(key, sizeof(key), "many-%012zu", count * 7);
        started = clock_now_us();
        CHECK_STATUS(db_put(db, ++index, key, "new"), DKV_OK);
        times_out->us[count] = clock_now_us() - started;
    }
    qsort(times_out->us, count, sizeof(times_out->us[0]), compare_times);
    times_out->count = count - count / 1000;
}

/* Returns how long all threads have waited for a processor meanwhile. */
static uint64_t time_puts_beside_snapshot(struct db *db, struct put_times *times_out)
{
    struct skimmer skimmer = {.snapshot = snapshot_open(db)};
    uint64_t wait_us = timing_process_wait_us();

    CHECK_INT(pthread_barrier_init(&skimmer.measured, NULL, 2), 0);
    CHECK_INT(pthread_create(&skimmer.thread, NULL, skim, &skimmer), 0);
    time_puts(db, times_out);
    wait_us = timing_excess(timing_process_wait_us(), wait_us);
    (void)pthread_barrier_wait(&skimmer.measured);
    (void)pthread_join(skimmer.thread, NULL);
    (void)pthread_barrier_destroy(&skimmer.measured);
    return wait_us;
}

/* Sums what puts beside a snapshot take beyond twice their usual p99.9, and returns the part that
 * waiting for a processor does not explain.  The p99.9 of a slow store is its one slowest put, so a
 * few outliers are free. */
static uint64_t measure_slowdown_us(struct db *db)
{
    enum { FLOOR_US = 200, OUTLIERS = 3 };
    struct put_times *times = xcalloc(1, sizeof(*times));
    uint64_t alone_us, limit_us, wait_us, delay_us = 0;

    time_puts(db, times);
    alone_us = times->us[times->count - 1];
    limit_us = 2 * (alone_us < FLOOR_US ? FLOOR_US : alone_us);
    wait_us = time_puts_beside_snapshot(db, times);
    for (size_t i = 0; i < times->count; i++)
        delay_us += timing_excess(times->us[i], limit_us);
    suite_note("p99.9 of apply %" PRIu64 " us alone, %" PRIu64 " us beside a snapshot; %" PRIu64
               " us of delay, %" PRIu64 " us without a processor",
               alone_us, times->us[times->count - 1], delay_us, wait_us);
    free(times);
    return timing_excess(delay_us, wait_us + OUTLIERS * limit_us);
}

/* One good try is enough, because a busy disk or server can spoil any. */
static void apply_is_not_slowed(struct db *db)
{
    enum { TRIES = 20, HOPELESS = 3, HOPELESS_US = 500000 };
    uint64_t slowdown_us = UINT64_MAX;

    for (unsigned i = 0, hopeless = 0; i < TRIES && slowdown_us > 0 && hopeless < HOPELESS; i++) {
        slowdown_us = measure_slowdown_us(db);
        hopeless += slowdown_us > HOPELESS_US;
    }
    CHECK(slowdown_us == 0 || SUITE_SANITIZED);
}

static void snapshot_of_many(void)
{
    uint64_t batches = suite_amount(suite_is_decorated() ? 100 : 1000);
    struct db db;

    db_open(&db);
    batches = fill_many(&db, batches);
    open_quickly(&db, batches);
    apply_is_not_slowed(&db);
    db_close(&db);
}

static void abandoned(struct db *db, struct model *model, unsigned times)
{
    for (unsigned i = 0; i < times; i++) {
        struct dkv_snapshot *snapshot = snapshot_open(db);
        struct model part = {.index = 0};
        int status;

        db_run_synced(db, model, suite.seed, model->index + 2);
        if (i % 3 != 0) {
            (void)snapshot_step(snapshot, i % 2 == 0 ? 1 : 20000, &part, &status);
            CHECK_STATUS(status, DKV_OK);
        }
        snapshot_close(snapshot);
        model_clear(&part);
    }
}

static void left_in_the_middle(void)
{
    struct model model = {.index = 0};
    uint64_t before;
    struct db db;

    db_open(&db);
    db_run(&db, &model, suite.seed, 200);
    abandoned(&db, &model, 100);
    before = memory_kb();
    abandoned(&db, &model, 400);
    if (!SUITE_SANITIZED && memory_kb() > before + 16384)
        suite_fail(__FILE__, __LINE__,
                   "400 abandoned snapshots took memory from %" PRIu64 " to %" PRIu64 " KiB",
                   before, memory_kb());
    db_expect_model(&db, &model);
    model_clear(&model);
    db_close(&db);
}

/* Memory and files. */
static uint64_t space_kb(void)
{
    return disk_kb(suite.folder) + (SUITE_SANITIZED ? 0 : memory_kb());
}

/* Returns the microseconds that it took, less the waits.  It ends early when that is too long. */
static uint64_t write_for_a_while(struct db *db, struct model *model, uint64_t batches,
                                  uint64_t (*wait_us)(void), uint64_t too_long_us)
{
    uint64_t waited_us = wait_us(), started = clock_now_us(), took = 0;

    for (uint64_t done = 0; done < batches && took < too_long_us; done += 20) {
        db_run(db, model, suite.seed, model->index + 20);
        took = clock_now_us() - started;
        took = timing_excess(took, timing_excess(wait_us(), waited_us));
    }
    return took;
}

/* Some time in which a store with a limit for the age of snapshots reaches it. */
static void write_past_the_limit(struct db *db, struct model *model)
{
    enum { LIMIT_US = 1500000 };
    uint64_t until = clock_now_us() + LIMIT_US;

    while (clock_now_us() < until)
        db_run(db, model, suite.seed, model->index + 20);
}

/* Either all of the view, or DKV_ECANCELED, and then what it held is not held any more.  The writer
 * never stops. */
static void nobody_reads(void)
{
    enum { SLACK_KB = 24576, SLOWER = 10, FLOOR_US = 100000, TRIES = 3 };
    unsigned tries = 0;
    uint64_t batches = suite_amount(1500), before_kb, after_kb;
    uint64_t alone_us, beside_us, too_long_us;
    struct model model = {.index = 0}, want = {.index = 0}, got;
    struct dkv_snapshot *snapshot;
    struct db db;
    int status;

    db_open(&db);
    /* The waits of several threads overlap, so their sum would make the limit too strict. */
    alone_us = write_for_a_while(&db, &model, batches, timing_thread_wait_us, UINT64_MAX);
    too_long_us = SLOWER * (alone_us < FLOOR_US ? FLOOR_US : alone_us);
    snapshot = snapshot_open(&db);
    got = (struct model){.index = snapshot->index};
    (void)snapshot_step(snapshot, 1, &got, &status);
    CHECK_STATUS(status, DKV_OK);
    write_past_the_limit(&db, &model);
    /* A busy disk or server can spoil a try. */
    do {
        before_kb = space_kb();
        beside_us = write_for_a_while(&db, &model, batches, timing_process_wait_us, too_long_us);
        after_kb = space_kb();
    } while (beside_us >= too_long_us && ++tries < TRIES);
    while (snapshot_step(snapshot, 4096, &got, &status))
        continue;
    snapshot_close(snapshot);
    suite_note("a snapshot that nobody reads %s",
               status == DKV_ECANCELED ? "is given up" : "is kept");
    CHECK(beside_us < too_long_us);
    if (status == DKV_OK) {
        model_sort(&got);
        workload_advance(&want, suite.seed, got.index);
        model_expect_equal(&got, &want, "a snapshot that nobody read for a while");
        /* What it held is used again.  A storage that reserves space in steps may take one more. */
        for (int round = 0; round == 0 || (round < 3 && after_kb >= before_kb + SLACK_KB);
             round++) {
            before_kb = space_kb();
            db_run_synced(&db, &model, suite.seed, model.index + 2 * batches);
            after_kb = space_kb();
        }
    } else {
        CHECK_STATUS(status, DKV_ECANCELED);
    }
    suite_note("%" PRIu64 " batches take %" PRIu64 " us alone, %" PRIu64
               " us beside it; then space goes from %" PRIu64 " to %" PRIu64 " KiB",
               batches, alone_us, beside_us, before_kb, after_kb);
    CHECK(after_kb < before_kb + SLACK_KB);
    db_expect_model(&db, &model);
    model_clear(&got);
    model_clear(&want);
    model_clear(&model);
    db_close(&db);
}

static void two_at_once(void)
{
    struct model model = {.index = 0}, parts[2] = {{.index = 0}}, want[2] = {{.index = 0}};
    struct dkv_snapshot *snapshots[2];
    bool is_more[2] = {true, true};
    struct db db;
    int status;

    db_open(&db);
    for (unsigned i = 0; i < 2; i++) {
        db_run(&db, &model, suite.seed, 50 * (i + 1));
        workload_advance(&want[i], suite.seed, model.index);
        snapshots[i] = i == 0 ? snapshot_open(&db) : snapshot_open_another(&db);
        if (snapshots[i] == NULL)
            suite_skip("the store allows one snapshot at a time");
        parts[i].index = snapshots[i]->index;
    }
    while (is_more[0] || is_more[1]) {
        for (unsigned i = 0; i < 2; i++) {
            if (!is_more[i])
                continue;
            is_more[i] = snapshot_step(snapshots[i], 500 * (i + 1), &parts[i], &status);
            CHECK_STATUS(status, DKV_OK);
        }
        db_run(&db, &model, suite.seed, model.index + 1);
    }
    for (unsigned i = 0; i < 2; i++) {
        snapshot_close(snapshots[i]);
        model_sort(&parts[i]);
        model_expect_equal(&parts[i], &want[i], "one of two snapshots at once");
        model_clear(&parts[i]);
        model_clear(&want[i]);
    }
    model_clear(&model);
    db_close(&db);
}

const struct suite_case snapshot_cases[] = {
    {22, "a snapshot never changes, a hundred at once, closed in any order", stable_views,
     DKV_CAP_SNAPSHOT},
    {23, "a snapshot's index is that of its content", index_of_view, DKV_CAP_SNAPSHOT},
    {41, "a snapshot read on another thread while five times as much is written is exact",
     copy_while_writing, DKV_CAP_SNAPSHOT},
    {42, "a snapshot of a million keys opens within 5 ms, and reading it does not slow apply",
     snapshot_of_many, DKV_CAP_SNAPSHOT},
    {43, "a snapshot closed in the middle gives back what it held", left_in_the_middle,
     DKV_CAP_SNAPSHOT},
    {44, "a snapshot that nobody reads does not stop the writer, nor take space without end",
     nobody_reads, DKV_CAP_SNAPSHOT},
    {45, "two snapshots are read at once", two_at_once, DKV_CAP_SNAPSHOT},
    {0, NULL, NULL, 0},
};
