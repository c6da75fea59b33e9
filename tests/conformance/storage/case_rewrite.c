/* rewrite() keeps the content, and a purge leaves no old value in the files. */
#include <ftw.h>
#include <stdio.h>
#include <unistd.h>

#include "db.h"

/* Nothing in it repeats, so most compressors leave it as it is. */
#define SECRET "Zq7#xW2!pL9$vK4%mB6&tR1*yH8(dN3)"

enum { POLL_US = 100 * 1000, OPEN_FOLDERS_MAX = 16 };

struct rewrite_call {
    struct dkv_rewrite base;
    struct db *db;
    const struct model *model;
    bool fails;
};

/* The view is open during the restore, as in the daemon. */
static int copy(struct dkv_rewrite *base, struct dkv_error *err)
{
    const struct rewrite_call *call = (const struct rewrite_call *)base;
    struct dkv_snapshot *view = snapshot_open(call->db);
    struct dkv_restore *restore = restore_open(call->db, call->model->index);
    struct model seen;

    (void)err;
    restore_pairs(restore, call->model, 0, call->model->count / (call->fails ? 2 : 1));
    snapshot_collect(view, &seen);
    model_expect_equal(&seen, call->model, "the view of a rewrite");
    model_clear(&seen);
    if (!call->fails)
        return restore_commit(restore);
    restore_abort(restore);
    return DKV_ECANCELED;
}

static int run_rewrite(struct db *db, const struct model *model, uint32_t flags, bool fails)
{
    struct rewrite_call call = {
        {.flags = flags, .keys = model->count, .copy = copy}, db, model, fails};
    struct dkv_error err = {0};
    int status = DKV_ENOTSUP;

    while (db->store->ops->rewrite != NULL &&
           (status = db->store->ops->rewrite(db->store, &call.base, &err)) == DKV_PENDING)
        (void)usleep(POLL_US);
    if (status != DKV_OK && status != DKV_ENOTSUP && !(fails && status == DKV_ECANCELED))
        FAIL("rewrite() says \"%s\": %s", suite_status_text(status), err.text);
    return status;
}

bool db_try_rewrite(struct db *db, const struct model *model, uint32_t flags)
{
    return run_rewrite(db, model, flags, false) == DKV_OK;
}

void db_rewrite(struct db *db, const struct model *model, uint32_t flags)
{
    if (db_try_rewrite(db, model, flags))
        return;
    db_close(db);
    suite_skip("it has no rewrite()");
}

static void content_stays(void)
{
    struct model model = {.index = 0};
    struct db db;

    db_open(&db);
    db_run(&db, &model, suite.seed, 20);
    (void)run_rewrite(&db, &model, DKV_REWRITE_PURGE, true);
    db_expect_model(&db, &model);
    for (unsigned i = 0; i < 3; i++) {
        db_rewrite(&db, &model, i == 1 ? 0 : DKV_REWRITE_PURGE);
        db_expect_model(&db, &model);
        db_run(&db, &model, suite.seed, model.index + 10);
    }
    if ((suite.caps & DKV_CAP_DURABLE) != 0)
        db_reopen_synced(&db);
    db_expect_model(&db, &model);
    model_clear(&model);
    db_close(&db);
}

static int find_secret(const char *path, const struct stat *facts, int kind, struct FTW *place)
{
    FILE *file = kind == FTW_F && facts->st_size > 0 ? fopen(path, "rbe") : NULL;
    char piece[1 << 16];
    bool is_found;
    size_t len;

    (void)place;
    if (file == NULL)
        return 0;
    do {
        len = fread(piece, 1, sizeof(piece), file);
        is_found = memmem(piece, len, SECRET, strlen(SECRET)) != NULL;
    } while (!is_found && len == sizeof(piece) &&
             fseek(file, -(long)strlen(SECRET), SEEK_CUR) == 0);
    (void)fclose(file);
    return is_found;
}

static void old_values_go(void)
{
    struct model model = {.index = 4};
    uint64_t durable;
    struct db db;

    db_open(&db);
    CHECK_STATUS(db_put(&db, 1, "deleted", SECRET), DKV_OK);
    CHECK_STATUS(db_put(&db, 2, "overwritten", SECRET), DKV_OK);
    CHECK_STATUS(db_sync(&db, &durable), DKV_OK);
    if (nftw(suite.folder, find_secret, OPEN_FOLDERS_MAX, FTW_PHYS) == 0)
        suite_skip("its values cannot be seen in the data directory");
    CHECK_STATUS(db_delete(&db, 3, "deleted"), DKV_OK);
    CHECK_STATUS(db_put(&db, 4, "overwritten", "v"), DKV_OK);
    model_put(&model, slice_of("overwritten"), slice_of("v"));
    db_rewrite(&db, &model, DKV_REWRITE_PURGE);
    CHECK_INT(nftw(suite.folder, find_secret, OPEN_FOLDERS_MAX, FTW_PHYS), 0);
    model_clear(&model);
    db_close(&db);
}

const struct suite_case rewrite_cases[] = {
    {69, "a rewrite keeps content and index, also if its copy fails", content_stays,
     DKV_CAP_SNAPSHOT},
    {70, "a purge leaves no old value in the files", old_values_go,
     DKV_CAP_SNAPSHOT | DKV_CAP_DURABLE},
    {0, NULL, NULL, 0},
};
