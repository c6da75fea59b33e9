/* What a store says about its content and about itself. */
#include <stdio.h>

#include "db.h"

enum { KEYS = 600, STEPS = 4000, NAMES_MAX = 32 };

struct known {
    char key[8];
    uint64_t revision; /* 0: absent */
};

/* All words of a, b and c, the short ones first, so that every prefix has some. */
static void name_keys(struct known *keys)
{
    for (unsigned i = 0; i < KEYS; i++) {
        unsigned len = 0;

        for (unsigned rest = i + 1; rest > 0; rest /= 3)
            keys[i].key[len++] = (char)('a' + --rest % 3);
        keys[i].key[len] = '\0';
    }
}

static void expect_summary(struct db *db, const struct known *keys, const char *prefix)
{
    struct call call;
    struct dkv_summary *summary = &call.as.summary;
    uint64_t count = 0, revision = 0;

    for (unsigned i = 0; i < KEYS; i++) {
        if (keys[i].revision == 0 || strncmp(keys[i].key, prefix, strlen(prefix)) != 0)
            continue;
        count++;
        revision = keys[i].revision > revision ? keys[i].revision : revision;
    }
    call_init(&call, NULL, NULL);
    summary->prefix = (struct dkv_slice){prefix, strlen(prefix)};
    call_returned(&call, db->store, db->store->ops->summary(db->reader, summary));
    CHECK_STATUS(call_wait(&call, db->home), DKV_OK);
    CHECK_EQ(summary->count, count);
    CHECK_EQ(summary->revision, revision);
}

static void expect_summaries(struct db *db, const struct known *keys)
{
    static const char *const prefixes[] = {"", "a", "b", "ab", "cab", "abcabc", "x"};

    for (size_t i = 0; i < sizeof(prefixes) / sizeof(prefixes[0]); i++)
        expect_summary(db, keys, prefixes[i]);
}

static void restore_all(struct db *db, const struct known *keys, uint64_t index)
{
    struct dkv_restore *restore = restore_open(db, index);

    for (unsigned i = 0; i < KEYS; i++) {
        struct dkv_mutation put = {.kind = DKV_PUT,
                                   .revision = keys[i].revision,
                                   .key = {keys[i].key, strlen(keys[i].key)},
                                   .value = {"v", 1}};

        if (put.revision != 0)
            CHECK_STATUS(restore_write(restore, &put, 1), DKV_OK);
    }
    CHECK_STATUS(restore_commit(restore), DKV_OK);
}

static void summary_is_what_a_scan_would_find(void)
{
    static struct known keys[KEYS];
    uint64_t seed = suite.seed;
    struct db db;

    name_keys(keys);
    db_open(&db);
    for (uint64_t i = 1; i <= STEPS; i++) {
        struct known *k;
        struct dkv_mutation mutation = {.revision = i, .value = {"v", 1}};

        seed = seed * 6364136223846793005u + 1442695040888963407u;
        k = &keys[(seed >> 33) % KEYS];
        mutation.kind = (seed >> 20) % 3 == 0 ? DKV_DELETE : DKV_PUT;
        mutation.key = (struct dkv_slice){k->key, strlen(k->key)};
        k->revision = mutation.kind == DKV_PUT ? i : 0;
        CHECK_STATUS(db_apply(&db, i, &mutation, 1), DKV_OK);
        if (i % 97 == 0)
            expect_summaries(&db, keys);
    }
    restore_all(&db, keys, STEPS + 1);
    expect_summaries(&db, keys);
    db_close(&db);
}

struct told {
    char names[NAMES_MAX][40];
    unsigned count;
};

static void note_stat(void *ctx, const char *name, uint64_t value)
{
    struct told *told = ctx;
    size_t len = strlen(name);

    (void)value;
    CHECK(told->count < NAMES_MAX);
    CHECK(len > 0 && len < sizeof(told->names[0]));
    CHECK_EQ(strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789_"), len);
    for (unsigned i = 0; i < told->count; i++)
        if (strcmp(told->names[i], name) == 0)
            FAIL("%s is given twice", name);
    (void)snprintf(told->names[told->count++], sizeof(told->names[0]), "%s", name);
}

static void stats_have_names(void)
{
    struct told told = {.count = 0};
    struct db db;

    db_open(&db);
    if (db.store->ops->stats == NULL)
        suite_skip("the plugin has no stats()");
    CHECK_STATUS(db_put(&db, 1, "k", "v"), DKV_OK);
    db.store->ops->stats(db.store, note_stat, &told);
    db_close(&db);
}

static void explain_is_silent_while_all_is_well(void)
{
    struct dkv_error why = {0};
    struct db db;

    db_open(&db);
    if (db.store->ops->explain == NULL)
        suite_skip("the plugin has no explain()");
    CHECK_STATUS(db_put(&db, 1, "k", "v"), DKV_OK);
    db.store->ops->explain(db.store, &why);
    if (why.status != DKV_OK || why.text[0] != '\0')
        FAIL("it says \"%s\"", why.text);
    db_close(&db);
}

const struct suite_case summary_cases[] = {
    {20, "summary() says what a scan would find", summary_is_what_a_scan_would_find,
     DKV_CAP_SUMMARY},
    {64, "stats() gives numbers with names of their own", stats_have_names, 0},
    {66, "explain() says nothing while all is well", explain_is_silent_while_all_is_well, 0},
    {0, NULL, NULL, 0},
};
