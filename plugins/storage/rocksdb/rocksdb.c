/* The plugin's options, opening and closing, and its table of operations. */
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "overlay.h"
#include "status.h"
#include "store.h"

enum {
    WRITE_BUFFER_MIN = 64 << 10,
    /* A compaction writes up to 16 buffers, and that has to fit into the headroom of reserve.c. */
    WRITE_BUFFERS_PER_DISK = 256,
    /* With less, nearly every batch would wait for a flush, and every get for an index. */
    MEMORY_BYTES_MIN = 2 << 20,
    /* A block stays in the cache only if it fits into a shard. */
    CACHE_SHARD_BYTES_MIN = 8 << 20,
    CACHE_SHARD_BITS_MAX = 6,
    GETS_PER_BATCH = 128,
    WRITE_THREADS = 2, /* for one apply() and one sync() */
    /* Compactions and scans keep files open that RocksDB has already evicted. */
    PINNED_FILES = LEVEL0_STOP + 16
};

static int check_options(const void *values, struct dkv_error *err)
{
    const struct options *options = values;

    if (options->path == NULL || options->path[0] == '\0')
        return error_set(err, DKV_EINVAL, "path is not set");
    if (strlen(options->path) > FOLDER_PATH_MAX)
        return error_set(err, DKV_EINVAL, "path is longer than %d bytes", FOLDER_PATH_MAX);
    return DKV_OK;
}

static void limits(const void *values, uint32_t *key_max_out, uint64_t *value_max_out)
{
    (void)values;
    *key_max_out = KEY_MAX;
    *value_max_out = VALUE_MAX;
}

static uint32_t descriptors(const void *values)
{
    const struct options *options = values;

    return (uint32_t)options->open_files + RESTORE_OPEN_FILES + PINNED_FILES;
}

static rocksdb_cache_t *create_cache(uint64_t bytes)
{
    rocksdb_lru_cache_options_t *options = rocksdb_lru_cache_options_create();
    rocksdb_cache_t *cache;
    int bits = 0;

    while (bits < CACHE_SHARD_BITS_MAX && bytes >> (bits + 1) >= CACHE_SHARD_BYTES_MIN)
        bits++;
    rocksdb_lru_cache_options_set_capacity(options, (size_t)bytes);
    rocksdb_lru_cache_options_set_num_shard_bits(options, bits);
    cache = rocksdb_cache_create_lru_opts(options);
    rocksdb_lru_cache_options_destroy(options);
    return cache;
}

static int open_content(struct store *store, bool is_anew, struct dkv_error *err)
{
    int status = folder_open(&store->folder, err);
    uint64_t buffer_max;

    if (status == DKV_OK)
        status = reserve_open(&store->reserve, &store->folder, err);
    if (status != DKV_OK)
        return status;
    buffer_max = MAX(store->reserve.disk_bytes / WRITE_BUFFERS_PER_DISK, WRITE_BUFFER_MIN);
    store->options.write_buffer = MIN(store->options.write_buffer, buffer_max);
    store->memtable_bytes =
        MIN(store->options.write_buffer, store->options.cache_size / MEMTABLE_SHARE);
    store_size_cache(store, 0);
    if (is_anew)
        status = folder_set_aside(&store->folder, err);
    if (status == DKV_OK && store->folder.newest == 0)
        status = restore_empty(store, err);
    if (status == DKV_OK)
        status = database_open(store, store->folder.newest, &store->current, err);
    return status;
}

static int start_threads(struct store *store, struct event_base *home, struct dkv_error *err)
{
    size_t threads = (size_t)store->options.read_threads;
    int status = pool_open("dkv-rocks-get", threads, GETS_PER_BATCH, &store->gets, err);

    if (status == DKV_OK)
        status = pool_open("dkv-rocks-scan", (threads + 1) / 2, 1, &store->scans, err);
    if (status == DKV_OK)
        status = pool_open("dkv-rocks-write", WRITE_THREADS, 1, &store->writes, err);
    if (status == DKV_OK)
        status = port_open(home, store->host, &store->home, err);
    return status == DKV_OK ? maintenance_start(store, err) : status;
}

/* The flush only shortens the next start, so it is not worth waiting for a compaction. Cancelling
 * wakes the threads that wait in RocksDB. */
static void stop_database(struct store *store)
{
    struct dkv_error err = {0};
    struct database *database;
    uint64_t durable;

    if (store->maintenance == NULL)
        return;
    database = store_acquire(store);
    if (!database_is_backlogged(database) && !atomic_load(&store->is_out_of_space))
        (void)database_sync(database, &durable, &err);
    rocksdb_cancel_all_background_work(database->db, false);
    store_release(database);
}

/* It also takes a store that is only partly open. */
static void store_close(struct dkv_store *base)
{
    struct store *store = store_of(base);

    atomic_store(&store->is_closing, true);
    stop_database(store);
    port_close(store->home);
    maintenance_stop(store);
    pool_close(store->gets);
    pool_close(store->scans);
    pool_close(store->writes);
    store_reap(store);
    if (store->current != NULL)
        database_close(store->current);
    rocksdb_cache_destroy(store->cache);
    reserve_close(&store->reserve);
    folder_close(&store->folder);
    pthread_mutex_destroy(&store->write_lock);
    pthread_mutex_destroy(&store->lock);
    free(store);
}

static int store_open(const struct dkv_store_args *args, struct dkv_store **store_out,
                      struct dkv_error *err)
{
    const struct options *options = args->options;
    int status = check_options(options, err);
    struct store *store;

    if (status != DKV_OK)
        return status;
    store = calloc(1, sizeof(*store));
    if (store == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    store->base.caps =
        DKV_CAP_DURABLE | DKV_CAP_SCAN | DKV_CAP_ORDERED | DKV_CAP_SNAPSHOT | DKV_CAP_ASYNC;
    limits(options, &store->base.key_max, &store->base.value_max);
    store->host = args->host;
    store->options = *options;
    store->options.cache_size = MAX(options->cache_size, (uint64_t)MEMORY_BYTES_MIN);
    store->folder = (struct folder){.path = options->path, .host = args->host, .fd = -1};
    store->reserve.fd = -1;
    store->cache = create_cache(store->options.cache_size);
    pthread_mutex_init(&store->lock, NULL);
    pthread_mutex_init(&store->write_lock, NULL);

    status = open_content(store, (args->flags & DKV_OPEN_ANEW) != 0, err);
    if (status == DKV_OK)
        status = start_threads(store, args->home, err);
    if (status != DKV_OK) {
        store_close(&store->base);
        /* A new database needs space. The node stays a member until there is some. */
        err->status = status == DKV_ENOSPC ? DKV_EUNAVAIL : status;
        return err->status;
    }
    *store_out = &store->base;
    return DKV_OK;
}

static int reader_open(struct dkv_store *base, struct event_base *loop,
                       struct dkv_reader **reader_out, struct dkv_error *err)
{
    struct reader *reader = calloc(1, sizeof(*reader));
    int status;

    if (reader == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    status = port_open(loop, store_of(base)->host, &reader->port, err);
    if (status != DKV_OK) {
        free(reader);
        return status;
    }
    reader->base.store = base;
    *reader_out = &reader->base;
    return DKV_OK;
}

static void reader_close(struct dkv_reader *base)
{
    port_close(((struct reader *)base)->port);
    free(base);
}

static const char *store_full(struct dkv_store *base)
{
    const struct store *store = store_of(base);

    if (!atomic_load(&store->reserve.is_full) && !atomic_load(&store->is_out_of_space))
        return NULL;
    return "the storage is full: its disk has no free space but what dkv keeps for deletes; free "
           "space there, or delete keys";
}

static void store_explain(struct dkv_store *base, struct dkv_error *why_out)
{
    if (atomic_load(&store_of(base)->is_lost))
        (void)error_set(why_out, DKV_ELOST, "RocksDB has to be opened again after a failed write");
}

static void store_stats(struct dkv_store *base,
                        void (*each)(void *ctx, const char *name, uint64_t value), void *ctx)
{
    struct store *store = store_of(base);
    struct database *database = store_acquire(store);
    uint64_t files = database_file_bytes(database);
    uint64_t memtables =
        database_property(database, "rocksdb.cur-size-all-mem-tables") + overlay_bytes(database);

    each(ctx, "size_bytes", files + memtables);
    each(ctx, "file_bytes", files);
    each(ctx, "reserve_bytes", atomic_load(&store->reserve.held_bytes));
    each(ctx, "memtable_bytes", memtables);
    each(ctx, "block_cache_bytes", rocksdb_cache_get_usage(store->cache));
    each(ctx, "index_bytes", database_property(database, "rocksdb.estimate-table-readers-mem"));
    each(ctx, "pending_compaction_bytes",
         database_property(database, "rocksdb.estimate-pending-compaction-bytes"));
    each(ctx, "level_zero_files", database_level_files(database, 0));
    each(ctx, "flushes", atomic_load(&store->counters.flushes));
    each(ctx, "deferred_writes", atomic_load(&store->counters.deferred_writes));
    each(ctx, "deferred_gets", atomic_load(&store->counters.deferred_gets));
    each(ctx, "deferred_scans", atomic_load(&store->counters.deferred_scans));
    store_release(database);
}

#define FIELD(member) .offset = offsetof(struct options, member)

static const char *const compressions[] = {
    [COMPRESSION_LZ4] = "lz4", [COMPRESSION_ZSTD] = "zstd", [COMPRESSION_NONE] = "none", NULL};

static const struct dkv_option option_table[] = {
    {.name = "path",
     .type = DKV_OPTION_STRING,
     .flags = DKV_OPTION_REQUIRED | DKV_OPTION_FOLDER,
     FIELD(path),
     .help =
         "directory of the database, created if its parent exists; not on a network file system"},
    {.name = "cache_size",
     .type = DKV_OPTION_SIZE,
     .flags = DKV_OPTION_MEMORY(24),
     FIELD(cache_size),
     .fallback = "256M",
     .min = 64 << 10,
     .max = PTRDIFF_MAX,
     .help = "memory in all: memtables, indexes, filters, and cached blocks and values"},
    {.name = "compression",
     .type = DKV_OPTION_CHOICE,
     FIELD(compression),
     .fallback = "lz4",
     .choices = compressions,
     .help = "of new files; zstd takes less disk and more CPU"},
    {.name = "blob_min",
     .type = DKV_OPTION_SIZE,
     FIELD(blob_min),
     .fallback = "1K",
     .min = 64,
     .max = 1 << 30,
     .help = "values from this size on go into blob files, which compactions seldom rewrite"},
    {.name = "write_buffer",
     .type = DKV_OPTION_SIZE,
     FIELD(write_buffer),
     .fallback = "32M",
     .min = WRITE_BUFFER_MIN,
     .max = 1 << 30,
     .help = "size of a memtable; at most 1/8 of cache_size and 1/256 of the disk"},
    {.name = "flush_interval",
     .type = DKV_OPTION_DURATION,
     FIELD(flush_interval_ms),
     .fallback = "30s",
     .min = 250,
     .max = 3600000,
     .help = "how long a write stays in memory and the log only; a crash replays that much"},
    {.name = "open_files",
     .type = DKV_OPTION_INT,
     FIELD(open_files),
     .fallback = "512",
     .min = 20,
     .max = 1000000,
     .help = "files that stay open; reads slow down when the database has more"},
    {.name = "read_threads",
     .type = DKV_OPTION_INT,
     FIELD(read_threads),
     .fallback = "4",
     .min = 1,
     .max = 256,
     .help = "gets that wait for the disk at once; scans have half as many threads"},
    {.name = NULL},
};

static const struct dkv_storage_ops operations = {
    .size = sizeof(struct dkv_storage_ops),
    .open = store_open,
    .close = store_close,
    .reader_open = reader_open,
    .reader_close = reader_close,
    .get = reader_get,
    .scan = reader_scan,
    .apply = store_apply,
    .applied = store_applied,
    .sync = store_sync,
    .snapshot_open = snapshot_open,
    .snapshot_read = snapshot_read,
    .snapshot_close = snapshot_close,
    .restore_open = restore_open,
    .restore_write = restore_write,
    .restore_commit = restore_commit,
    .restore_abort = restore_abort,
    .full = store_full,
    .explain = store_explain,
    .stats = store_stats,
    .check = check_options,
    .limits = limits,
    .scan_keys = reader_scan_keys,
    .scan_reverse = reader_scan_reverse,
    .scan_keys_reverse = reader_scan_keys_reverse,
    .descriptors = descriptors,
    .rewrite = store_rewrite,
    .salvage = store_salvage,
};

DKV_PLUGIN_DECLARE(.name = "rocksdb", .version = PACKAGE_VERSION, .kind = DKV_PLUGIN_STORAGE,
                   .summary = "RocksDB: ordered, durable, compressed; for large stores",
                   .options = option_table, .options_size = sizeof(struct options),
                   .ops = {.storage = &operations});
