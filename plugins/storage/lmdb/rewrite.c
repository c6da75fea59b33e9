/* Free pages and the unused parts of live ones keep old values, and LMDB's file never shrinks.  So a
 * rewrite restores the content into a new file in rewrite/, which one rename makes the store's. */
#include "store.h"

#include <assert.h>
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "aside.h"
#include "guard.h"

#define FOLDER "/rewrite"

enum {
    MIB = 1 << 20,
    WORTHWHILE_SHARE = 4,
    GAIN_BYTES_MIN = 256 << 10, /* A new file has some free pages too. */
    SPARE_BYTES = 16 * MIB,     /* for the new file's reserve, and for the log meanwhile */
    SAMPLED_LEAVES = 256
};

/* --- how much can be won --- */

/* The bytes of a random leaf that further rows of its average size could fill. */
static uint64_t sample_slack(const struct view *view, const struct tree *tree, uint64_t *seed)
{
    uint64_t number = tree->root, unused, row_bytes;
    struct page page;
    struct node node;

    for (unsigned depth = tree->depth; depth > 1; depth--) {
        *seed = *seed * 6364136223846793005u + 1;
        if (!page_open(&view->map, number, false, &page) ||
            !page_node(&page, (uint32_t)(*seed >> 33) % page.count, &node))
            return 0;
        number = node_child(&node);
    }
    if (!page_open(&view->map, number, true, &page))
        return 0;
    unused = page.upper - PAGE_HEADER - 2 * page.count;
    row_bytes = (page.size - PAGE_HEADER - unused) / page.count;
    /* A split leaves room for one row even if the keys come in order. */
    return unused < row_bytes ? 0 : unused - unused % row_bytes - row_bytes;
}

static uint64_t slack_of_tree(const struct view *view, const struct tree *tree)
{
    uint64_t seed = 1, sum = 0;

    for (unsigned i = 0; i < SAMPLED_LEAVES && tree->depth > 0; i++)
        sum += sample_slack(view, tree, &seed);
    return sum * tree->leaf_pages / SAMPLED_LEAVES;
}

static uint64_t slack_guarded(struct view *view, unsigned content)
{
    struct guard guard;
    uint64_t bytes;

    if (!GUARD_ENTERED(&guard))
        return 0;
    bytes = view_load(view) ? slack_of_tree(view, &view->content[content]) : 0;
    guard_leave(&guard);
    return bytes;
}

/* Scattered deletes free no page, but leave many half empty. */
static uint64_t estimate_new_bytes(struct lmdb_store *store)
{
    struct view view = {0};
    uint64_t used = env_used_bytes(&store->env);
    uint64_t slack = view_begin(&view, &store->env) == 0 ? slack_guarded(&view, store->active) : 0;

    view_end(&view);
    return slack < used ? used - slack : used;
}

/* --- the new file --- */

int rewrite_remove_folder(const struct lmdb_store *store)
{
    static const char *const names[] = {"data.mdb", "data.mdb.new", "lock.mdb", "dkv.lock", ""};
    char path[PATH_MAX];

    for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++) {
        (void)snprintf(path, sizeof(path), "%s" FOLDER "/%s", store->options.path, names[i]);
        if (remove(path) != 0 && errno != ENOENT)
            return errno;
    }
    return 0;
}

static int move_up(const struct lmdb_store *store, const char *name)
{
    char from[PATH_MAX], to[PATH_MAX];

    (void)snprintf(from, sizeof(from), "%s" FOLDER "/%s", store->options.path, name);
    (void)snprintf(to, sizeof(to), "%s/%s", store->options.path, name);
    return rename(from, to) == 0 ? 0 : errno;
}

int rewrite_publish(const struct lmdb_store *store)
{
    int code = move_up(store, "data.mdb");

    if (code != 0)
        return code;
    /* The old file has lost its name, so any failure has to stop the store, even lack of space. */
    return move_up(store, "lock.mdb") == 0 && directory_sync(store->options.path, "") == 0 ? 0
                                                                                           : EIO;
}

void rewrite_switch(struct lmdb_store *store)
{
    assert(store->paused && !store->busy);
    snapshots_cancel(store);
    for (struct lmdb_reader *reader = store->readers; reader != NULL; reader = reader->next) {
        while (atomic_load_explicit(&reader->is_reading, memory_order_acquire))
            (void)nanosleep(&(struct timespec){.tv_nsec = 100000}, NULL);
        view_end(&reader->view);
        /* The new file numbers its transactions from the start. */
        reader->view.txn_id = reader->gap.txn_id = 0;
    }
    env_exchange(&store->env, store->successor);
    store->successor = NULL;
    committer_set_limits(store);
}

static int check_space(const struct lmdb_store *store, uint64_t bytes, struct dkv_error *err)
{
    struct statvfs disk;

    if (statvfs(store->options.path, &disk) != 0 || disk.f_blocks == 0 ||
        (uint64_t)disk.f_bavail * disk.f_frsize >= bytes)
        return DKV_OK;
    return error_set(err, DKV_ENOSPC, "a copy of the data needs %llu MiB of free space in %s",
                     (unsigned long long)bytes / MIB + 1, store->options.path);
}

static int replace_file(struct lmdb_store *store, struct dkv_rewrite *rewrite,
                        struct dkv_error *err)
{
    struct env_config config = store_env_config(store, false);
    char path[PATH_MAX];
    struct env_state empty;
    struct env other;
    int status, code = rewrite_remove_folder(store);

    (void)snprintf(path, sizeof(path), "%s" FOLDER, store->options.path);
    if (code != 0)
        return error_set(err, lmdb_status(code), "remove %s: %s", path, mdb_strerror(code));
    config.path = path;
    config.map_size = store->env.limit;
    status = env_open(&other, &config, &empty, err);
    if (status == DKV_OK) {
        store->successor = &other;
        status =
            other.limit == config.map_size
                ? rewrite->copy(rewrite, err)
                : error_set(err, DKV_ENOMEM, "no address space for a second map; lower map_size");
        store->successor = NULL;
        env_close(&other);
    }
    (void)rewrite_remove_folder(store);
    return status;
}

int lmdb_rewrite(struct dkv_store *base, struct dkv_rewrite *rewrite, struct dkv_error *err)
{
    struct lmdb_store *store = store_of(base);
    bool purges = (rewrite->flags & DKV_REWRITE_PURGE) != 0;
    uint64_t old_bytes, new_bytes;
    int code, status = commit_wait(store, store->applied);

    if (status != DKV_OK)
        return status;
    old_bytes = atomic_load(&store->env.file_bytes);
    new_bytes = estimate_new_bytes(store);
    if (!purges && (new_bytes + old_bytes / WORTHWHILE_SHARE > old_bytes ||
                    new_bytes + GAIN_BYTES_MIN > old_bytes))
        return DKV_OK;
    status = check_space(store, new_bytes + SPARE_BYTES, err);
    if (status == DKV_OK)
        status = replace_file(store, rewrite, err);
    if (status != DKV_OK || !purges)
        return status;
    code = aside_remove(store->options.path);
    return code == 0 ? DKV_OK
                     : error_set(err, lmdb_status(code), "remove %s/damaged.mdb: %s",
                                 store->options.path, mdb_strerror(code));
}
