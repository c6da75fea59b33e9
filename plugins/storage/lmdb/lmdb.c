/* The plugin's face: options, opening and closing, the table of operations. */
#include "format/audit.h"
#include "format/guard.h"
#include "store.h"
#include "successor.h"

#include <event2/event.h>
#include <stddef.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <time.h>

#ifdef DKV_SANITIZED
#define MAP_SIZE_DEFAULT "16G" /* a sanitizer wants most of the address space for itself */
#else
#define MAP_SIZE_DEFAULT "1024G"
#endif

static const char *const sync_choices[] = {"group", "always", NULL};

static int lmdb_check(const void *values, struct dkv_error *err)
{
    const struct lmdb_options *options = values;

    if (options->path == NULL || options->path[0] == '\0')
        return error_set(err, DKV_EINVAL, "path is not set");
    return audit_library(err);
}

static void lmdb_limits(const void *values, uint32_t *key_max_out, uint64_t *value_max_out)
{
    const struct lmdb_options *options = values;

    *key_max_out = ENV_KEY_MAX;
    /* A value that takes more than half of the map could never be replaced by another. */
    *value_max_out = options->map_size / 2 < ENV_VALUE_MAX ? options->map_size / 2 : ENV_VALUE_MAX;
}

static int locks_init(struct lmdb_store *store, struct dkv_error *err)
{
    pthread_condattr_t attributes;
    int code = pthread_condattr_init(&attributes);

    if (code == 0)
        code = pthread_condattr_setclock(&attributes, CLOCK_MONOTONIC);
    if (code == 0)
        code = pthread_cond_init(&store->wake, &attributes);
    if (code == 0)
        code = pthread_cond_init(&store->settled, NULL);
    if (code == 0)
        code = pthread_mutex_init(&store->lock, NULL);
    (void)pthread_condattr_destroy(&attributes);
    return code == 0 ? DKV_OK
                     : error_set(err, lmdb_status(code), "initialize locks: %s", strerror(code));
}

/* What the log may have beyond the overlay. */
#define RESERVE ((uint64_t)64 << 20)

static void full_text_make(struct lmdb_store *store)
{
    uint64_t limit = store->env.limit, mib = limit >> 20;

    (void)snprintf(store->full_text, sizeof(store->full_text),
                   "the storage is full: map_size (%llu%s) is used up; raise map_size in [storage "
                   "\"lmdb\"] of dkv.conf and restart, or delete keys",
                   (unsigned long long)(mib != 0 ? mib : limit), mib != 0 ? "MiB" : " bytes");
}

static const char *lmdb_full(struct dkv_store *base)
{
    struct lmdb_store *store = store_of(base);

    if (atomic_load(&store->env.full))
        return store->full_text;
    return atomic_load(&store->env.disk_full) || atomic_load(&store->is_stuck)
               ? "the storage is full: its disk has no free space but what dkv keeps for deletes; "
                 "free space there, or delete keys"
               : NULL;
}

static void lmdb_stats(struct dkv_store *base,
                       void (*each)(void *ctx, const char *name, uint64_t value), void *ctx)
{
    const struct env *env = &store_of(base)->env;

    each(ctx, "size_bytes", env_used_bytes(env));
    each(ctx, "limit_bytes", env->limit);
    each(ctx, "file_bytes", atomic_load(&env->file_bytes));
    each(ctx, "reserve_bytes", atomic_load(&env->disk_reserve));
    commit_times_report(&env->commit_times, each, ctx);
}

struct env_config store_env_config(const struct lmdb_store *store, bool is_anew)
{
    return (struct env_config){
        .path = store->options.path,
        .map_size = store->options.map_size,
        .reserve = 4 * store->options.overlay_max + RESERVE,
        .disk_reserve = 2 * store->options.overlay_max,
        .max_readers = (unsigned)store->options.max_readers,
        .host = store->host,
        .pace = &store->pace,
        .is_anew = is_anew,
    };
}

static int content_open(struct lmdb_store *store, bool is_anew, struct dkv_error *err)
{
    struct env_config config = store_env_config(store, is_anew);
    struct env_state state;
    int status = env_open(&store->env, &config, &state, err);

    if (status != DKV_OK)
        return status;
    (void)successor_remove_folder(store);
    full_text_make(store);
    committer_set_limits(store);
    store->active = state.active;
    store->applied = store->committed = state.index;
    store->current = generation_new(state.index);
    if (store->current == NULL) {
        env_close(&store->env);
        return error_set(err, DKV_ENOMEM, "out of memory");
    }
    return DKV_OK;
}

static void store_free(struct lmdb_store *store)
{
    (void)pthread_cond_destroy(&store->wake);
    (void)pthread_cond_destroy(&store->settled);
    (void)pthread_mutex_destroy(&store->lock);
    free(store);
}

static int lmdb_open(const struct dkv_store_args *args, struct dkv_store **store_out,
                     struct dkv_error *err)
{
    const struct lmdb_options *options = args->options;
    struct lmdb_store *store;
    int status = lmdb_check(options, err);

    if (status != DKV_OK)
        return status;
    store = calloc(1, sizeof(*store));
    if (store == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    store->options = *options;
    store->host = args->host;
    store->base.caps = DKV_CAP_DURABLE | DKV_CAP_SCAN | DKV_CAP_ORDERED | DKV_CAP_SNAPSHOT |
                       (args->home != NULL ? DKV_CAP_ASYNC : 0);
    store->base.key_max = ENV_KEY_MAX;
    /* The reserve holds a committed value that is too large for map_size. */
    store->base.value_max = ENV_VALUE_MAX;
    guard_install();
    if (getrandom(store->hash_key, sizeof(store->hash_key), 0) == (ssize_t)sizeof(store->hash_key))
        status = locks_init(store, err);
    else
        status = error_set(err, DKV_EIO, "getrandom failed");
    if (status != DKV_OK) {
        free(store);
        return status;
    }
    status = content_open(store, (args->flags & DKV_OPEN_ANEW) != 0, err);
    if (status != DKV_OK)
        goto fail_store;
    status = pending_open(store, args->home, err);
    if (status != DKV_OK)
        goto fail_content;
    status = committer_start(store, err);
    if (status != DKV_OK)
        goto fail_pending;
    *store_out = &store->base;
    return DKV_OK;

fail_pending:
    pending_close(store);
fail_content:
    generation_unref(store->current);
    env_close(&store->env);
fail_store:
    store_free(store);
    return status;
}

static void lmdb_close(struct dkv_store *base)
{
    struct lmdb_store *store = store_of(base);

    committer_stop(store);
    pending_close(store);
    generation_unref(store->current);
    generation_unref(store->committing);
    chunk_pool_fini(&store->pool);
    env_close(&store->env);
    store_free(store);
}

#define FIELD(member) .offset = offsetof(struct lmdb_options, member)

static const struct dkv_option options[] = {
    {.name = "path",
     .type = DKV_OPTION_STRING,
     .flags = DKV_OPTION_REQUIRED | DKV_OPTION_FOLDER,
     FIELD(path),
     .help =
         "directory of the database, created if its parent exists; not on a network file system"},
    {.name = "map_size",
     .type = DKV_OPTION_SIZE,
     FIELD(map_size),
     .fallback = MAP_SIZE_DEFAULT,
     .min = 1 << 20,
     .max = INT64_MAX,
     .help = "what may be in use before new values are refused; the file can get bigger, for "
             "deletes and for snapshots from other nodes"},
    {.name = "max_readers",
     .type = DKV_OPTION_INT,
     FIELD(max_readers),
     .fallback = "1024",
     .min = 4,
     .max = 65536,
     .help = "readers and snapshots at once"},
    {.name = "commit_interval",
     .type = DKV_OPTION_DURATION,
     FIELD(commit_interval_ms),
     .fallback = "1m",
     .min = 1,
     .max = 3600000,
     .help = "how long a write stays in memory and the log until its commit begins"},
    {.name = "commit_bytes",
     .type = DKV_OPTION_SIZE,
     .flags = DKV_OPTION_MEMORY(4),
     FIELD(commit_bytes),
     .fallback = "64M",
     .min = 4096,
     .max = INT64_MAX,
     .help = "commit earlier when this much has been written, or half of overlay_max"},
    {.name = "overlay_max",
     .type = DKV_OPTION_SIZE,
     .flags = DKV_OPTION_MEMORY(16) | DKV_OPTION_AT_LEAST_PREVIOUS,
     FIELD(overlay_max),
     .fallback = "128M",
     .min = 4096,
     .max = INT64_MAX,
     .help = "memory for writes that are not committed; full, writes wait"},
    {.name = "commit_ops",
     .type = DKV_OPTION_INT,
     FIELD(commit_ops),
     .fallback = "1000000",
     .min = 1,
     .max = 10000000,
     .help = "commit earlier after this many writes"},
    {.name = "snapshot_max",
     .type = DKV_OPTION_DURATION,
     FIELD(snapshot_max_ms),
     .fallback = "10m",
     .min = 1,
     .max = 86400000,
     .help =
         "a snapshot that nobody reads for so long is given up, because the file grows meanwhile"},
    {.name = "sync",
     .type = DKV_OPTION_CHOICE,
     FIELD(sync),
     .fallback = "group",
     .choices = sync_choices,
     .help = "group: commits in the background; always: a commit for each batch, for tests"},
    {.name = NULL},
};

static const struct dkv_storage_ops operations = {
    .size = sizeof(struct dkv_storage_ops),
    .open = lmdb_open,
    .close = lmdb_close,
    .reader_open = lmdb_reader_open,
    .reader_close = lmdb_reader_close,
    .get = lmdb_get,
    .scan = lmdb_scan,
    .scan_keys = lmdb_scan_keys,
    .scan_reverse = lmdb_scan_reverse,
    .scan_keys_reverse = lmdb_scan_keys_reverse,
    .apply = lmdb_apply,
    .applied = lmdb_applied,
    .sync = lmdb_sync_op,
    .snapshot_open = lmdb_snapshot_open,
    .snapshot_read = lmdb_snapshot_read,
    .snapshot_close = lmdb_snapshot_close,
    .restore_open = lmdb_restore_open,
    .restore_write = lmdb_restore_write,
    .restore_commit = lmdb_restore_commit,
    .restore_abort = lmdb_restore_abort,
    .full = lmdb_full,
    .stats = lmdb_stats,
    .check = lmdb_check,
    .limits = lmdb_limits,
    .rewrite = lmdb_rewrite,
    .salvage = lmdb_salvage,
};

DKV_PLUGIN_DECLARE(.name = "lmdb", .version = PACKAGE_VERSION, .kind = DKV_PLUGIN_STORAGE,
                   .summary = "LMDB: ordered, durable, bigger than memory", .options = options,
                   .options_size = sizeof(struct lmdb_options), .ops = {.storage = &operations});
