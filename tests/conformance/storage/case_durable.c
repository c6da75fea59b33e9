/* Stores that survive their process: closed, killed, out of space.
 *
 * A process that has had the store open never forks: its child would lack the threads that a library
 * starts once for the whole process.  So children also verify what a crash has left. */
#include <errno.h>
#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/rng.h"
#include "db.h"
#include "disk.h"
#include "suite_run.h"

enum stage { STARTED, OPENED, SYNCED, STAGES };

/* What a process that may be killed leaves behind.  The workload is made again from the seed. */
struct shared {
    _Atomic uint64_t begun;   /* stored before apply() or restore_commit() is called */
    _Atomic uint64_t durable; /* what sync() has promised */
    _Atomic bool is_restored;
    _Atomic enum stage stage; /* of the process that writes */
};

enum { RESTORED = 1000000, POLL_US = 500 };

static struct shared *shared_new(void)
{
    struct shared *shared =
        mmap(NULL, sizeof(*shared), PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);

    CHECK(shared != MAP_FAILED);
    return shared;
}

static pid_t child_start(void (*work)(struct shared *), struct shared *shared)
{
    pid_t pid = run_fork();

    CHECK(pid >= 0);
    if (pid == 0) {
        work(shared);
        _exit(0);
    }
    return pid;
}

static bool child_has_ended(pid_t pid)
{
    siginfo_t info = {0};

    CHECK(waitid(P_PID, (id_t)pid, &info, WEXITED | WNOHANG | WNOWAIT) == 0);
    return info.si_pid != 0;
}

/* True if it was killed.  Ends the case if the child has failed by itself. */
static bool child_wait(pid_t pid)
{
    int status;

    while (waitpid(pid, &status, 0) < 0)
        CHECK(errno == EINTR);
    if (WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL)
        return true;
    if (WIFSIGNALED(status))
        suite_fail(__FILE__, __LINE__, "killed by signal %d", WTERMSIG(status));
    if (WEXITSTATUS(status) != 0)
        suite_fail(__FILE__, __LINE__, "the child has failed");
    return false;
}

static void run_to_end(void (*work)(struct shared *), struct shared *shared)
{
    CHECK(!child_wait(child_start(work, shared)));
}

/* For a child that disk.c may kill, or that kills itself. */
static void run_to_crash(void (*work)(struct shared *), struct shared *shared)
{
    (void)child_wait(child_start(work, shared));
}

/* Kills the child some time after it has reached a stage.  False if it had ended by then. */
static bool run_killed(void (*work)(struct shared *), struct shared *shared, enum stage stage,
                       useconds_t delay_us)
{
    pid_t pid;

    shared->stage = STARTED;
    pid = child_start(work, shared);
    while (shared->stage < stage && !child_has_ended(pid))
        (void)usleep(POLL_US);
    (void)usleep(delay_us);
    (void)kill(pid, SIGKILL);
    return child_wait(pid);
}

static struct model model_at(uint64_t seed, uint64_t index)
{
    struct model model = {.index = 0};

    workload_advance(&model, seed, index);
    return model;
}

static void closed_and_opened(void)
{
    struct model model = {.index = 0};
    uint64_t durable = 0;
    struct db db;

    db_open(&db);
    for (unsigned i = 1; i <= 8; i++) {
        db_run(&db, &model, suite.seed, i * 20);
        if (i % 2 == 0) {
            CHECK_STATUS(db_sync(&db, &durable), DKV_OK);
            CHECK_EQ(durable, model.index);
        }
        db_reopen(&db);
        if (db_applied(&db) < model.index) { /* it need not sync when it is closed */
            CHECK(i % 2 == 1);
            CHECK(db_applied(&db) >= durable);
            model_clear(&model);
            model = model_at(suite.seed, db_applied(&db));
        }
        db_expect_model(&db, &model);
        durable = model.index;
    }
    model_clear(&model);
    db_close(&db);
}

static void apply_some(struct shared *shared, uint64_t batches)
{
    struct model model;
    uint64_t durable;
    struct db db;

    db_open(&db);
    model = model_at(suite.seed, db_applied(&db));
    shared->stage = OPENED;
    for (uint64_t last = model.index + batches; model.index < last;) {
        shared->begun = model.index + 1;
        db_run(&db, &model, suite.seed, model.index + 1);
        if (model.index % 10 == 0) {
            CHECK_STATUS(db_sync(&db, &durable), DKV_OK);
            CHECK(durable >= model.index);
            shared->durable = durable;
            shared->stage = SYNCED;
        }
    }
    db_close(&db);
}

static void work_apply(struct shared *shared)
{
    apply_some(shared, 300);
}

static void work_little(struct shared *shared)
{
    apply_some(shared, 60);
}

static struct model restored_model(void)
{
    struct model model = model_at(suite.seed + 1, 60);

    model.index = RESTORED;
    return model;
}

/* What is opened now is the state after one index, and not an older one than was promised. */
static void work_verify(struct shared *shared)
{
    struct model model;
    uint64_t applied;
    struct db db;

    db_open(&db);
    applied = db_applied(&db);
    if (applied != RESTORED && shared->is_restored)
        FAIL("it came back at index %" PRIu64 ", without a restore that it had committed", applied);
    if (applied != RESTORED && (applied < shared->durable || applied > shared->begun))
        FAIL("it came back at index %" PRIu64 ", but %" PRIu64 " was durable and %" PRIu64
             " the last one begun",
             applied, shared->durable, shared->begun);
    model = applied == RESTORED ? restored_model() : model_at(suite.seed, applied);
    db_expect_model(&db, &model);
    model_clear(&model);
    db_close(&db);
}

static uint64_t kills_wanted(void)
{
    if (suite.is_long)
        return 5000;
    if (SUITE_SANITIZED)
        return 8;
    return suite.is_slow || suite_is_decorated() ? 50 : 500;
}

static void killed_at_random(void)
{
    enum { LIVES = 25 }; /* then a new store: what is read again after a kill grows */
    uint64_t times = kills_wanted() < suite.kills_max ? kills_wanted() : suite.kills_max;
    struct shared *shared = shared_new();
    uint64_t kills = 0, highest = 0;
    struct rng rng;

    rng_init(&rng, suite.seed);
    for (uint64_t i = 0; i < times; i++) {
        enum stage stage;

        if (i % LIVES == 0) {
            db_forget();
            shared->begun = shared->durable = 0;
        }
        /* Timed from the start alone, all kills might hit a slow store before it writes. */
        stage = (enum stage)(i % STAGES);
        kills += run_killed(work_apply, shared, stage, (useconds_t)rng_below(&rng, 20000));
        run_to_end(work_verify, shared);
        highest = shared->durable > highest ? shared->durable : highest;
    }
    suite_note("killed %" PRIu64 " times in %" PRIu64 ", synced up to index %" PRIu64, kills, times,
               highest);
    CHECK(kills > 0);
    CHECK(highest > 0);
}

static uint64_t count_changes(void (*work)(struct shared *))
{
    db_forget();
    disk_count();
    run_to_crash(work, shared_new());
    if (disk_counted() == 0)
        suite_skip("it changes no file by a call that the suite sees");
    return disk_counted();
}

/* Calls `each` for some numbers from 1 to the count of file changes that `work` makes. */
static void at_points_of(void (*work)(struct shared *), void (*each)(uint64_t point))
{
    uint64_t points = count_changes(work), step;

    step = suite.is_long ? 1 : 1 + points / (SUITE_SANITIZED ? 12 : 60);
    suite_note("%" PRIu64 " changes of files, every %" PRIu64 ". is a point", points, step);
    for (uint64_t point = 1; point <= points; point += step) {
        disk_count();
        db_forget();
        each(point);
    }
    disk_count();
}

static void crash_and_verify(void (*work)(struct shared *))
{
    struct shared *shared = shared_new();

    run_to_crash(work, shared);
    disk_count();
    run_to_end(work_verify, shared);
    (void)munmap(shared, sizeof(*shared));
}

static void kill_apply_at(uint64_t point)
{
    disk_kill_at(point);
    crash_and_verify(work_little);
}

static void killed_at_each_point(void)
{
    at_points_of(work_little, kill_apply_at);
}

/* From 20 batches to a content of another kind. */
static void work_restore(struct shared *shared)
{
    struct model model = {.index = 0}, restored = restored_model();
    uint64_t durable;
    struct db db;

    db_open(&db);
    shared->begun = 20;
    db_run(&db, &model, suite.seed, 20);
    CHECK_STATUS(db_sync(&db, &durable), DKV_OK);
    shared->durable = durable;
    db_restore(&db, &restored);
    shared->is_restored = true;
    db_close(&db);
}

static void kill_restore_at(uint64_t point)
{
    disk_kill_at(point);
    crash_and_verify(work_restore);
}

static void restore_killed(void)
{
    at_points_of(work_restore, kill_restore_at);
}

/* Killed, and what was not synced is gone: all or some of it.  Point 0 is the end of the work. */
static void lose_power(void (*work)(struct shared *), uint64_t point, bool loses_all, uint64_t seed)
{
    struct shared *shared = shared_new();

    db_forget();
    if (!disk_record())
        suite_skip("no memory for a journal of what is written");
    disk_kill_at(point);
    run_to_crash(work, shared);
    disk_count();
    disk_lose(loses_all, seed);
    run_to_end(work_verify, shared);
    (void)munmap(shared, sizeof(*shared));
}

/* Closing could sync what restore_commit() has not. */
static void work_restore_only(struct shared *shared)
{
    struct model restored = restored_model();
    struct db db;

    db_open(&db);
    db_restore(&db, &restored);
    shared->is_restored = true;
    (void)kill(getpid(), SIGKILL);
}

/* Each round takes a random point of its own part of the work. */
static void lose_power_in(void (*work)(struct shared *), uint64_t rounds)
{
    uint64_t points = count_changes(work);
    struct rng rng;

    rng_init(&rng, suite.seed);
    lose_power(work, 0, true, 0);
    for (uint64_t round = 0; round < rounds; round++) {
        uint64_t point = 1 + (round * points + rng_below(&rng, points)) / rounds;

        lose_power(work, point, round % 2 == 0, rng_next(&rng));
    }
}

static void power_fails(void)
{
    uint64_t rounds = suite.is_long ? 250 : SUITE_SANITIZED ? 3 : 14;

    lose_power_in(work_restore_only, rounds);
    lose_power_in(work_restore, rounds);
    lose_power_in(work_little, 2 * rounds);
}

static void work_rewrite(struct shared *shared)
{
    struct model model = {.index = 0};
    uint64_t durable;
    struct db db;

    db_open(&db);
    for (unsigned i = 0; i < 2; i++) {
        shared->begun = model.index + 5;
        db_run(&db, &model, suite.seed, model.index + 5);
        CHECK_STATUS(db_sync(&db, &durable), DKV_OK);
        shared->durable = durable;
        if (db_try_rewrite(&db, &model, DKV_REWRITE_PURGE))
            shared->stage = SYNCED;
    }
    (void)kill(getpid(), SIGKILL);
}

static void power_fails_in_rewrite(void)
{
    struct shared *shared = shared_new();

    run_to_crash(work_rewrite, shared);
    if (shared->stage != SYNCED)
        suite_skip("it has no rewrite()");
    lose_power_in(work_rewrite, suite.is_long ? 250 : SUITE_SANITIZED ? 3 : 14);
}

static int failing_error;

/* Memory comes back by itself, as space does; a disk does not. */
static bool may_pass_by(void)
{
    return failing_error == ENOSPC || failing_error == ENOMEM;
}

/* A store whose writes keep failing may ask to be opened again. */
static bool is_refusal(int status)
{
    return status == DKV_EIO || status == DKV_ELOST;
}

static bool is_right_answer(int status)
{
    return is_refusal(status) || (status == DKV_ENOSPC && may_pass_by()) ||
           (status == DKV_ENOMEM && failing_error == ENOMEM);
}

static int expect_value(void *ctx, struct dkv_slice key, struct dkv_slice value)
{
    const struct model_pair *pair = model_find(ctx, key);

    CHECK(pair != NULL && slice_compare(pair->value, value) == 0);
    return 0;
}

/* A store that has failed may refuse to read, but what it gives is right. */
static void expect_right_or_refused(struct db *db, struct model *model)
{
    unsigned char bytes[MODEL_KEY_MAX];

    for (unsigned i = 0; i < WORKLOAD_KEYS; i += 2) {
        struct dkv_slice key = workload_key(i, bytes);
        int want = model_find(model, key) == NULL ? DKV_ENOENT : DKV_OK;
        int status = read_get(db->reader, db->home, key, expect_value, model);

        if (!is_refusal(status))
            CHECK_STATUS(status, want);
    }
}

/* Goes on until something fails; what can be read is right all the time. */
static void work_until_failure(struct shared *shared)
{
    struct model model = {.index = 0};
    struct dkv_error err = {0};
    int status = DKV_OK;
    struct db db;

    if (db_try_open(&db, &err) != DKV_OK) {
        CHECK(err.status < 0 && err.text[0] != '\0');
        return;
    }
    CHECK_STATUS(db.store->ops->reader_open(db.store, db.home, &db.reader, &err), DKV_OK);
    for (uint64_t i = 1; i <= 60 && status == DKV_OK; i++) {
        uint64_t durable;
        struct batch batch;

        workload_batch(suite.seed, i, &batch);
        shared->begun = i;
        status = db_apply(&db, i, batch.mutations, batch.count);
        if (status == DKV_OK)
            model_apply(&model, i, batch.mutations, batch.count);
        batch_free(&batch);
        if (status == DKV_OK && i % 10 == 0 && (status = db_sync(&db, &durable)) == DKV_OK)
            shared->durable = durable;
    }
    if (status != DKV_OK && !is_right_answer(status))
        suite_fail(__FILE__, __LINE__, "with errno %d it says \"%s\"", failing_error,
                   suite_status_text(status));
    expect_right_or_refused(&db, &model);
    if (may_pass_by() && status != DKV_OK)
        disk_count(); /* the cause is gone; how it closes is its own affair */
    db_close(&db);
}

static void fail_from(uint64_t point)
{
    disk_fail_from(point, failing_error);
    crash_and_verify(work_until_failure);
}

static void disk_fails(void)
{
    static const int errors[] = {ENOSPC, EIO, ENOMEM};

    for (size_t i = 0; i < 3; i++) {
        failing_error = errors[i];
        at_points_of(work_until_failure, fail_from);
    }
}

static void work_second(struct shared *shared)
{
    struct dkv_error err = {0};
    struct db db;

    while (shared->stage != OPENED)
        (void)usleep(POLL_US);
    if (db_try_open(&db, &err) == DKV_OK)
        suite_fail(__FILE__, __LINE__, "a second process could open the store");
    CHECK(err.text[0] != '\0');
}

static void locks(void)
{
    struct shared *shared = shared_new();
    struct dkv_error err = {0};
    struct db db, second;
    pid_t other;

    while (!run_killed(work_apply, shared, OPENED, 0))
        continue;
    shared->stage = STARTED;
    other = child_start(work_second, shared);
    db_open(&db); /* what the killed one has left does not matter */
    if (db_try_open(&second, &err) == DKV_OK)
        suite_fail(__FILE__, __LINE__, "the store could be opened twice");
    shared->stage = OPENED;
    CHECK(!child_wait(other));
    CHECK_STATUS(db_put(&db, 1000000, "k", "v"), DKV_OK); /* and took no harm */
    db_expect(&db, "k", "v");
    db_close(&db);
    db_open(&db);
    db_close(&db);
}

const struct suite_case durable_cases[] = {
    {30, "what is synced is there after closing and opening", closed_and_opened, DKV_CAP_DURABLE},
    {31, "killed at random moments it is a prefix, and not below what was durable",
     killed_at_random, DKV_CAP_DURABLE},
    {32, "killed at a change of a file it is a prefix, and not below what was durable",
     killed_at_each_point, DKV_CAP_DURABLE},
    {33, "when power fails it is a prefix, and not below what was durable", power_fails,
     DKV_CAP_DURABLE},
    {37, "when changes of files fail it answers so, stays a prefix and opens again", disk_fails,
     DKV_CAP_DURABLE},
    {39, "a killed process does not keep the store locked, a living one does", locks,
     DKV_CAP_DURABLE},
    {47, "killed in a restore it has the old content or the new", restore_killed, DKV_CAP_DURABLE},
    {72, "when power fails in a rewrite it keeps what was durable", power_fails_in_rewrite,
     DKV_CAP_DURABLE | DKV_CAP_SNAPSHOT},
    {0, NULL, NULL, 0},
};
