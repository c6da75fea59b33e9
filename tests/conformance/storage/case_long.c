/* What takes many calls to show itself: any order of them, and a store that is written again and again. */
#include <inttypes.h>

#include "base/rng.h"
#include "db.h"

enum { HELD = 3 };

/* The store under test, and what it must hold. */
struct play {
    struct db db;
    struct rng rng;
    struct model now;    /* `synced` with the workload's next batches */
    struct model synced; /* what can't be lost any more */
    struct held {
        struct dkv_snapshot *snapshot;
        struct model want, got;
        bool may_end; /* a restore has replaced its content */
    } held[HELD];
};

static struct model copy_of(const struct model *model)
{
    struct model copy = {.index = model->index};

    for (size_t i = 0; i < model->count; i++)
        model_append(&copy, model->pairs[i].key, model->pairs[i].value);
    return copy;
}

static void replace(struct model *model, struct model by)
{
    model_clear(model);
    *model = by;
}

static void apply_some(struct play *p)
{
    db_run(&p->db, &p->now, suite.seed, p->now.index + 1 + rng_below(&p->rng, 5));
}

static void apply_again(struct play *p)
{
    struct batch batch;

    workload_batch(suite.seed + 1, rng_below(&p->rng, p->now.index + 1), &batch);
    CHECK_STATUS(db_apply(&p->db, batch.index, batch.mutations, batch.count), DKV_OK);
    batch_free(&batch);
}

static void get_one(struct play *p)
{
    unsigned char bytes[MODEL_KEY_MAX];
    struct dkv_slice key = workload_key((unsigned)rng_below(&p->rng, WORKLOAD_KEYS), bytes);
    const struct model_pair *pair = model_find(&p->now, key);

    db_expect_pair(&p->db, key, pair == NULL ? NULL : &pair->value);
}

static void scan_some(struct play *p)
{
    unsigned char prefix[MODEL_KEY_MAX], after[MODEL_KEY_MAX];
    struct scan_range range = {.limit = 0};

    if ((suite.caps & DKV_CAP_ORDERED) != 0) {
        range.prefix = workload_key((unsigned)rng_below(&p->rng, WORKLOAD_KEYS), prefix);
        range.prefix.len = rng_below(&p->rng, 3) % range.prefix.len;
        range.after = workload_key((unsigned)rng_below(&p->rng, WORKLOAD_KEYS), after);
        range.limit = rng_below(&p->rng, 100);
    }
    if ((suite.caps & DKV_CAP_SCAN) != 0)
        db_expect_range(&p->db, &p->now, &range, rng_below(&p->rng, 50));
}

static void another_reader(struct play *p)
{
    struct dkv_reader *first = p->db.reader;
    struct dkv_error err = {0};

    CHECK_STATUS(p->db.store->ops->reader_open(p->db.store, p->db.home, &p->db.reader, &err),
                 DKV_OK);
    get_one(p);
    scan_some(p);
    p->db.store->ops->reader_close(p->db.reader);
    p->db.reader = first;
}

static void sync_it(struct play *p)
{
    uint64_t durable;

    if ((suite.caps & DKV_CAP_DURABLE) == 0)
        return;
    CHECK_STATUS(db_sync(&p->db, &durable), DKV_OK);
    CHECK(durable >= p->synced.index && durable <= p->now.index);
    if (durable == p->now.index)
        replace(&p->synced, copy_of(&p->now));
}

static void close_held(struct held *held)
{
    if (held->snapshot != NULL)
        snapshot_close(held->snapshot);
    model_clear(&held->want);
    model_clear(&held->got);
    *held = (struct held){.snapshot = NULL};
}

static void close_all_held(struct play *p)
{
    for (unsigned i = 0; i < HELD; i++)
        close_held(&p->held[i]);
}

/* At all that the store has.  A store may have one snapshot at a time only, and the look takes one. */
static void look(struct play *p)
{
    close_all_held(p);
    db_expect_model(&p->db, &p->now);
}

/* Opens a snapshot, or reads more of one that is open. */
static void use_snapshot(struct play *p)
{
    struct held *held = &p->held[rng_below(&p->rng, HELD)];
    int status;

    if ((suite.caps & DKV_CAP_SNAPSHOT) == 0)
        return;
    if (held->snapshot == NULL) {
        held->snapshot = snapshot_open_another(&p->db);
        if (held->snapshot != NULL)
            held->want = copy_of(&p->now);
        return;
    }
    if (snapshot_step(held->snapshot, 1 + rng_below(&p->rng, 60000), &held->got, &status)) {
        if (rng_below(&p->rng, 30) == 0)
            close_held(held);
        return;
    }
    if (status != DKV_ECANCELED || !held->may_end) {
        CHECK_STATUS(status, DKV_OK);
        held->got.index = held->snapshot->index;
        model_sort(&held->got);
        model_expect_equal(&held->got, &held->want, "a snapshot");
    }
    close_held(held);
}

/* To an index before or after the present one; half of them are given up. */
static void restore_other(struct play *p)
{
    struct model next = {.index = 0};
    struct dkv_restore *restore;

    workload_advance(&next, suite.seed + 1 + rng_below(&p->rng, 5), rng_below(&p->rng, 40));
    next.index = 1 + rng_below(&p->rng, p->now.index + 100);
    restore = restore_open(&p->db, next.index);
    restore_pairs(restore, &next, 0, next.count / 2);
    get_one(p);
    use_snapshot(p);
    restore_pairs(restore, &next, next.count / 2, next.count);
    if (rng_below(&p->rng, 2) == 0) {
        restore_abort(restore);
        model_clear(&next);
        return;
    }
    CHECK_STATUS(restore_commit(restore), DKV_OK);
    replace(&p->synced, copy_of(&next));
    replace(&p->now, next);
    for (unsigned i = 0; i < HELD; i++)
        p->held[i].may_end = true;
}

/* What was not synced may be lost, from its end on.  A store that is not durable gets its content again,
 * as from the daemon. */
static void open_again(struct play *p)
{
    uint64_t index;

    close_all_held(p);
    db_reopen(&p->db);
    if ((suite.caps & DKV_CAP_DURABLE) == 0) {
        db_restore(&p->db, &p->now);
        return;
    }
    index = db_applied(&p->db);
    CHECK(index >= p->synced.index && index <= p->now.index);
    replace(&p->now, copy_of(&p->synced));
    workload_advance(&p->now, suite.seed, index);
}

static const struct move {
    const char *name;
    void (*make)(struct play *p);
    unsigned often;
} moves[] = {
    {"apply", apply_some, 40},      {"apply again", apply_again, 5}, {"get", get_one, 20},
    {"scan", scan_some, 12},        {"reader", another_reader, 4},   {"sync", sync_it, 8},
    {"snapshot", use_snapshot, 25}, {"restore", restore_other, 2},   {"open again", open_again, 1},
};
enum { MOVES = sizeof(moves) / sizeof(moves[0]) };

static const struct move *any_move(struct rng *rng)
{
    uint64_t all = 0, dice;
    unsigned at = 0;

    for (unsigned i = 0; i < MOVES; i++)
        all += moves[i].often;
    for (dice = rng_below(rng, all); dice >= moves[at].often; at++)
        dice -= moves[at].often;
    return &moves[at];
}

static void any_order_of_calls(void)
{
    enum { USUAL = 8000, LOOK = 200 };
    uint64_t count = suite_amount(USUAL);
    struct play p = {.now = {.index = 0}};

    rng_init(&p.rng, suite.seed);
    db_open(&p.db);
    for (uint64_t i = 1; i <= count; i++) {
        const struct move *move = any_move(&p.rng);

        suite_trail(move->name);
        move->make(&p);
        if (i % LOOK == 0 || i == count)
            look(&p);
    }
    suite_note("%" PRIu64 " calls in a random order, now at index %" PRIu64, count, p.now.index);
    model_clear(&p.now);
    model_clear(&p.synced);
    db_close(&p.db);
}

/* --- the same amount of data, for a long time --- */

/* Snapshots come and go meanwhile, as in the daemon. */
static void churn(struct db *db, struct model *model, uint64_t batches)
{
    enum { BETWEEN = 100 };

    for (uint64_t end = model->index + batches; model->index < end;) {
        struct dkv_snapshot *snapshot = NULL;

        if ((suite.caps & DKV_CAP_SNAPSHOT) != 0)
            snapshot = snapshot_open(db);
        db_run_synced(db, model, suite.seed, model->index + BETWEEN);
        if (snapshot != NULL)
            snapshot_close(snapshot);
    }
}

static void size_stays(void)
{
    enum { USUAL = 20000, SLACK_KB = 8192 };
    uint64_t batches = suite_amount(USUAL), memory, disk;
    struct model model = {.index = 0};
    struct db db;

    db_open(&db);
    churn(&db, &model, batches / 10);
    memory = memory_kb();
    disk = disk_kb(suite.folder);
    churn(&db, &model, batches - batches / 10);
    suite_note("memory from %" PRIu64 " to %" PRIu64 " KiB, disk from %" PRIu64 " to %" PRIu64
               " KiB",
               memory, memory_kb(), disk, disk_kb(suite.folder));
    CHECK(SUITE_SANITIZED || memory_kb() < memory * 8 / 5 + SLACK_KB);
    CHECK(disk_kb(suite.folder) < disk * 8 / 5 + SLACK_KB);
    db_expect_model(&db, &model);
    model_clear(&model);
    db_close(&db);
}

const struct suite_case long_cases[] = {
    {62, "while the same amount is written again and again, memory and files do not grow",
     size_stays, 0},
    {65, "calls in a random order give what the model gives", any_order_of_calls, 0},
    {0, NULL, NULL, 0},
};
