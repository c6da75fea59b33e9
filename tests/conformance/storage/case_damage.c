/* Durable stores whose files are damaged: they say so, and can then be opened empty. */
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/rng.h"
#include "db.h"

enum { RECORDS = 60, KEY_BYTES = 32, SMALL_BYTES = 100, LARGE_BYTES = 5000, PATTERN_BYTES = 16 };

/* nftw() has no context for its callback. */
static struct {
    void (*damage)(int fd, size_t size);
    const unsigned char *pattern;
    unsigned changes;
} walk;

static int visit_file(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    int fd = type == FTW_F && st->st_size > 0 ? open(path, O_RDWR | O_CLOEXEC) : -1;

    (void)ftw;
    if (fd >= 0) {
        walk.damage(fd, (size_t)st->st_size);
        (void)close(fd);
    }
    return 0;
}

/* Returns whether anything was changed. */
static bool damage_files(void (*damage)(int fd, size_t size))
{
    walk.damage = damage;
    walk.changes = 0;
    (void)nftw(suite.folder, visit_file, 16, FTW_PHYS);
    return walk.changes > 0;
}

static void overwrite(int fd, size_t size)
{
    char nonsense[65536];

    memset(nonsense, 0xa5, sizeof(nonsense));
    for (size_t at = 0; at < size; at += sizeof(nonsense))
        CHECK(pwrite(fd, nonsense, sizeof(nonsense), (off_t)at) == (ssize_t)sizeof(nonsense));
    walk.changes++;
}

static void flip_at(int fd, off_t at)
{
    unsigned char byte;

    CHECK(pread(fd, &byte, 1, at) == 1);
    byte ^= 0x10;
    CHECK(pwrite(fd, &byte, 1, at) == 1);
    walk.changes++;
}

static void flip_in_pattern(int fd, size_t size)
{
    unsigned char *bytes = mmap(NULL, size, PROT_READ, MAP_SHARED, fd, 0);
    const unsigned char *at = bytes;

    CHECK(bytes != MAP_FAILED);
    while ((at = memmem(at, size - (size_t)(at - bytes), walk.pattern, PATTERN_BYTES)) != NULL) {
        flip_at(fd, at - bytes);
        at += PATTERN_BYTES;
    }
    (void)munmap(bytes, size);
}

static void flip_in_middle(int fd, size_t size)
{
    if (size >= LARGE_BYTES)
        flip_at(fd, (off_t)(size / 2));
}

/* Random bytes usually stay as they are under compression, but not under encryption. */
static void flip(const unsigned char *pattern)
{
    walk.pattern = pattern;
    if (!damage_files(flip_in_pattern) && !damage_files(flip_in_middle))
        suite_skip("it keeps no records below node.data_dir");
}

/* Stores random records durably.  Those at odd positions of the model are large. */
static void fill(struct db *db, uint64_t seed, struct model *model_out)
{
    struct dkv_mutation puts[RECORDS];
    uint64_t durable;
    struct rng rng;

    *model_out = (struct model){.index = 1};
    rng_init(&rng, seed);
    for (unsigned i = 0; i < RECORDS; i++) {
        unsigned char bytes[KEY_BYTES + LARGE_BYTES] = {(unsigned char)i};
        size_t len = i % 2 == 1 ? LARGE_BYTES : SMALL_BYTES;

        for (size_t at = 1; at < KEY_BYTES + len; at++)
            bytes[at] = (unsigned char)rng_next(&rng);
        model_append(model_out, (struct dkv_slice){bytes, KEY_BYTES},
                     (struct dkv_slice){bytes + KEY_BYTES, len});
        puts[i] = (struct dkv_mutation){
            .kind = DKV_PUT, .key = model_out->pairs[i].key, .value = model_out->pairs[i].value};
    }
    CHECK_STATUS(db_apply(db, 1, puts, RECORDS), DKV_OK);
    CHECK_STATUS(db_sync(db, &durable), DKV_OK);
}

static void create_store(void)
{
    struct model model;
    struct db db;

    db_open(&db);
    fill(&db, suite.seed, &model);
    model_clear(&model);
    db_close(&db);
}

static void foreign_content(void)
{
    struct dkv_error err = {0};
    struct db db;
    int status;

    create_store();
    if (!damage_files(overwrite))
        suite_skip("it keeps no files below node.data_dir");
    status = db_try_open(&db, &err);
    if (status == DKV_OK)
        FAIL("files full of nonsense were opened as a store");
    CHECK(status < 0 && err.text[0] != '\0');
    suite_note("%s", err.text);
}

static void expect_rebuilt(uint64_t seed)
{
    struct model model = {.index = 0};
    struct db db;

    db_open_empty(&db);
    db_expect_model(&db, &model);
    db_reopen(&db);
    db_expect_model(&db, &model);
    fill(&db, seed, &model);
    db_reopen(&db);
    db_expect_model(&db, &model);
    model_clear(&model);
    db_close(&db);
}

/* The daemon's digests also find damage in files that look intact to the store. */
static void opened_empty(void)
{
    create_store();
    expect_rebuilt(suite.seed + 1);
    (void)damage_files(overwrite);
    expect_rebuilt(suite.seed + 2);
}

/* --- one flipped bit --- */

static int collect(void *model, struct dkv_slice key, struct dkv_slice value)
{
    model_append(model, key, value);
    return 0;
}

/* Clears `got`, and returns 1 if the read has reported damage. */
static unsigned expect_right_or_corrupt(int status, struct model *got, const struct model *want,
                                        const char *what)
{
    if (status == DKV_OK) {
        model_sort(got);
        got->index = want->index;
        model_expect_equal(got, want, what);
    } else if (status != DKV_ECORRUPT) {
        FAIL("%s says \"%s\" of damage, not DKV_ECORRUPT", what, suite_status_text(status));
    }
    model_clear(got);
    return status == DKV_ECORRUPT;
}

static unsigned check_gets(struct db *db, const struct model *model)
{
    unsigned reports = 0;

    for (size_t i = 0; i < model->count; i++) {
        struct model got = {.index = 0}, want = {.pairs = &model->pairs[i], .count = 1};
        int status = read_get(db->reader, db->home, model->pairs[i].key, collect, &got);

        reports += expect_right_or_corrupt(status, &got, &want, "a get");
    }
    return reports;
}

static unsigned check_scan(struct db *db, const struct model *model)
{
    struct model got = {.index = 0};
    int status = read_scan(db->reader, db->home, &(struct scan_range){.limit = 0}, collect, &got);

    return expect_right_or_corrupt(status, &got, model, "a scan");
}

static unsigned check_scan_reverse(struct db *db, const struct model *model)
{
    struct model got = {.index = 0};
    int status = read_scan_reverse(db->reader, db->home, &(struct scan_range){.limit = 0}, false,
                                   collect, &got);

    return status == DKV_ENOTSUP ? 0
                                 : expect_right_or_corrupt(status, &got, model, "a reverse scan");
}

static unsigned check_scan_keys(struct db *db, const struct model *model)
{
    struct model got = {.index = 0}, completed = {.index = 0};
    int status =
        read_scan_keys(db->reader, db->home, &(struct scan_range){.limit = 0}, collect, &got);

    for (size_t i = 0; i < got.count; i++) {
        const struct model_pair *pair = &got.pairs[i], *whole = model_find(model, pair->key);
        bool is_right = whole != NULL && slice_is_head_of(pair->value, whole->value);

        model_append(&completed, pair->key, is_right ? whole->value : pair->value);
    }
    model_clear(&got);
    return expect_right_or_corrupt(status, &completed, model, "a scan of keys");
}

static unsigned check_snapshot(struct db *db, const struct model *model)
{
    struct model got = {.index = 0};
    struct dkv_snapshot *snapshot;
    int status = db->store->ops->snapshot_open(db->store, &snapshot);

    if (status == DKV_OK) {
        while (snapshot_step(snapshot, 16384, &got, &status))
            continue;
        snapshot_close(snapshot);
    }
    return expect_right_or_corrupt(status, &got, model, "a snapshot");
}

/* The read that verifies least comes first, since a store may refuse all after its first report. */
static unsigned check_reads(struct db *db, const struct model *model)
{
    unsigned reports = 0;

    if ((suite.caps & DKV_CAP_SCAN) != 0)
        reports += check_scan_keys(db, model);
    if ((suite.caps & DKV_CAP_ORDERED) != 0 && db->store->ops->scan_reverse != NULL)
        reports += check_scan_reverse(db, model);
    reports += check_gets(db, model);
    if ((suite.caps & DKV_CAP_SCAN) != 0)
        reports += check_scan(db, model);
    if ((suite.caps & DKV_CAP_SNAPSHOT) != 0)
        reports += check_snapshot(db, model);
    return reports;
}

static unsigned check_reopened(const struct model *model)
{
    struct dkv_error err = {0};
    unsigned reports = 1;
    struct db db;
    int status = db_try_open(&db, &err);

    if (status == DKV_OK) {
        status = db.store->ops->reader_open(db.store, db.home, &db.reader, &err);
        if (status == DKV_OK)
            reports = check_reads(&db, model);
        db_close(&db);
    }
    if (status != DKV_OK && status != DKV_ECORRUPT)
        FAIL("opening says \"%s\" of damage, not DKV_ECORRUPT: %s", suite_status_text(status),
             err.text);
    return reports;
}

enum place { IN_KEY, IN_HEAD, IN_TAIL, PLACES };

static const unsigned char *pattern_of(const struct model_pair *pair, enum place place)
{
    const unsigned char *key = pair->key.data, *value = pair->value.data;

    if (place == IN_KEY)
        return key + KEY_BYTES - PATTERN_BYTES;
    return value + (place == IN_HEAD ? DKV_VALUE_HEAD_BYTES - 1 : pair->value.len - PATTERN_BYTES);
}

/* The record is read before the flip, because a store may remember what it has verified. */
static bool damage_record(size_t position, enum place place)
{
    struct model model;
    unsigned reports;
    struct db db;

    db_forget();
    db_open(&db);
    fill(&db, suite.seed, &model);
    db_reopen(&db);
    CHECK_EQ(check_reads(&db, &model), 0);
    flip(pattern_of(&model.pairs[position], place));
    reports = check_reads(&db, &model);
    db_close(&db);
    reports += check_reopened(&model);
    model_clear(&model);
    return reports > 0;
}

static void flipped_bits(void)
{
    unsigned flips = 0, reported = 0;

    for (size_t position = 0; position < RECORDS; position++) {
        if (!suite.is_long && position != RECORDS / 2 && position != RECORDS - 1)
            continue;
        for (enum place place = IN_KEY; place < PLACES; place++) {
            reported += damage_record(position, place);
            flips++;
        }
    }
    suite_note("%u of %u flips were reported; none gave a wrong answer", reported, flips);
}

const struct suite_case damage_cases[] = {
    {34, "with DKV_OPEN_ANEW it is empty, and the old content never comes back", opened_empty,
     DKV_CAP_DURABLE},
    {35, "with a flipped bit in a record every answer is right or DKV_ECORRUPT", flipped_bits,
     DKV_CAP_DURABLE},
    {38, "what is not a store is refused with a text", foreign_content, DKV_CAP_DURABLE},
    {0, NULL, NULL, 0},
};
