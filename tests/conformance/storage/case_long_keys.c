/* Keys of up to 4 KiB with long common prefixes, as far as the store's limit allows. */
#include <string.h>

#include "base/rng.h"
#include "db.h"

enum { KEY_MAX = 4096 + 11, BATCH = 40, ROUNDS = 12, SIBLINGS = 2000 };

static size_t longest_key(const struct db *db)
{
    return db->store->key_max != 0 && db->store->key_max < KEY_MAX ? db->store->key_max : KEY_MAX;
}

/* Keys end and differ near the multiples of 502 and 512, where a store may divide them. */
static size_t random_length(struct rng *rng, size_t max)
{
    size_t parts = rng_below(rng, 9), len = parts * (rng_below(rng, 2) == 0 ? 502 : 512);

    len += rng_below(rng, 4);
    return len < 2 || len > max ? max : len - 1;
}

static struct dkv_slice random_key(const struct db *db, struct rng *rng, unsigned char *bytes)
{
    size_t len = random_length(rng, longest_key(db));

    memset(bytes, rng_below(rng, 2) == 0 ? 0 : 0xff, len);
    for (uint64_t changes = rng_below(rng, 3); changes > 0; changes--)
        bytes[random_length(rng, len) - 1] = 'a';
    return (struct dkv_slice){bytes, len};
}

/* The sync moves the keys out of a write buffer. */
static void apply(struct db *db, struct model *model, const struct dkv_mutation *batch, bool syncs)
{
    uint64_t durable;

    CHECK_STATUS(db_apply(db, model->index + 1, batch, BATCH), DKV_OK);
    model_apply(model, model->index + 1, batch, BATCH);
    if (syncs && (db->store->caps & DKV_CAP_DURABLE) != 0)
        CHECK_STATUS(db_sync(db, &durable), DKV_OK);
}

static void change(struct db *db, struct model *model, struct rng *rng, unsigned deletes_percent)
{
    static unsigned char keys[BATCH][KEY_MAX];
    struct dkv_mutation batch[BATCH];
    uint64_t value = model->index;

    for (size_t i = 0; i < BATCH; i++) {
        bool deletes = rng_below(rng, 100) < deletes_percent;
        struct dkv_slice key = random_key(db, rng, keys[i]);

        if (deletes && model->count > 0 && i % 8 != 0) {
            key = model->pairs[rng_below(rng, model->count)].key;
            key.data = memcpy(keys[i], key.data, key.len);
        }
        batch[i] = (struct dkv_mutation){
            .kind = deletes ? DKV_DELETE : DKV_PUT, .key = key, .value = {&value, sizeof(value)}};
    }
    apply(db, model, batch, model->index % 3 != 1);
}

static void expect_reads(struct db *db, const struct model *model, struct rng *rng)
{
    unsigned char bytes[2][KEY_MAX];

    db_expect_model(db, model);
    for (unsigned i = 0; i < 20; i++) {
        struct scan_range range = {.after = random_key(db, rng, bytes[0]), .limit = 5};
        const struct model_pair *pair = model_find(model, range.after);

        db_expect_pair(db, range.after, pair != NULL ? &pair->value : NULL);
        range.prefix = i % 2 == 0 ? random_key(db, rng, bytes[1]) : slice_of("");
        if (i % 4 == 1 && model->count > 0)
            range.after = model->pairs[rng_below(rng, model->count)].key;
        else if (i % 4 == 2)
            range.after.len = range.limit = 0;
        if ((db->store->caps & DKV_CAP_ORDERED) != 0)
            db_expect_range(db, model, &range, 0);
    }
}

static void changes(void)
{
    struct model model = {.index = 0}, other = {.index = 0};
    struct rng rng;
    struct db db;

    rng_init(&rng, suite.seed);
    db_open(&db);
    for (unsigned round = 0; round < ROUNDS; round++) {
        change(&db, &model, &rng, round / 4 == 1 ? 95 : 15);
        expect_reads(&db, &model, &rng);
    }
    if ((db.store->caps & DKV_CAP_DURABLE) != 0)
        db_reopen_synced(&db);
    expect_reads(&db, &model, &rng);
    other.index = model.index + 1;
    for (size_t i = 0; i < model.count; i += 2)
        model_put(&other, model.pairs[i].key, slice_of("restored"));
    db_restore(&db, &model);
    db_restore(&db, &other);
    change(&db, &other, &rng, 50);
    expect_reads(&db, &other, &rng);
    model_clear(&model);
    model_clear(&other);
    db_close(&db);
}

static void change_siblings(struct db *db, struct model *model, uint32_t kind)
{
    static unsigned char keys[BATCH][600];
    size_t len = longest_key(db) < sizeof(keys[0]) ? longest_key(db) : sizeof(keys[0]);
    struct dkv_mutation batch[BATCH];

    memset(keys, 'p', sizeof(keys));
    for (unsigned done = 0; done < SIBLINGS;) {
        for (size_t i = 0; i < BATCH; i++, done++) {
            keys[i][len - 2] = (unsigned char)done;
            keys[i][len - 1] = (unsigned char)(done >> 8);
            batch[i] = (struct dkv_mutation){
                .kind = kind, .key = {keys[i], len}, .value = {keys[i] + len - 2, 2}};
        }
        apply(db, model, batch, done % (SIBLINGS / 2) == 0);
    }
    db_expect_model(db, model);
}

static void siblings(void)
{
    struct model model = {.index = 0};
    struct db db;

    db_open(&db);
    change_siblings(&db, &model, DKV_PUT);
    change_siblings(&db, &model, DKV_DELETE);
    model_clear(&model);
    db_close(&db);
}

const struct suite_case long_key_cases[] = {
    {67, "long keys keep their order through changes, a restart and restores", changes, 0},
    {68, "many long keys may differ only in their last bytes", siblings, 0},
    {0, NULL, NULL, 0},
};
