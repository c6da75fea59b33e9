/* A thread for what RocksDB does not do by itself: it flushes by time and after many deletes,
 * watches the disk, decides when blob files are rewritten, and closes retired databases. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "status.h"
#include "store.h"

enum {
    TICK_NS = 250000000,
    NS_PER_S = 1000000000,
    /* Scans step over each tombstone until a compaction drops it, which needs a flush first. */
    DELETES_PER_FLUSH = 16384,
    EARLY_FLUSH_MS = 1000,
    BLOB_SHARE = 4,
    /* RocksDB tries to resume every five seconds. */
    RESUME_MS = 12000
};

/* What is known of the current database. */
struct progress {
    uint64_t number;
    uint64_t announced, flushed_ms;
    uint64_t stuck_since_ms;
    uint64_t blob_share; /* Compactions collect one in so many blob files; 0: none. */
};

struct maintenance {
    struct store *store;
    pthread_t thread;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct progress progress;
};

static bool is_flushing(const struct database *database)
{
    return database_property(database, "rocksdb.num-immutable-mem-table") != 0;
}

static bool is_compacting(const struct database *database)
{
    return database_property(database, "rocksdb.compaction-pending") != 0 ||
           database_property(database, "rocksdb.num-running-compactions") != 0;
}

static void measure_disk(struct store *store, const struct database *database)
{
    atomic_store(&store->reserve.data_bytes,
                 database_file_bytes(database) +
                     database_property(database, "rocksdb.cur-size-all-mem-tables"));
    reserve_update(&store->reserve, is_flushing(database) || atomic_load(&store->is_out_of_space) ||
                                        is_compacting(database));
}

/* The C API shows a background error only as the result of a write. */
static void look_for_errors(struct store *store, struct database *database)
{
    struct dkv_error err = {0};
    int status = DKV_OK;

    if (database_property(database, "rocksdb.background-errors") != 0) {
        rocksdb_writebatch_t *empty;

        if (pthread_mutex_trylock(&store->write_lock) != 0)
            return;
        empty = rocksdb_writebatch_create();
        status = database_write(database, empty, false, &err);
        rocksdb_writebatch_destroy(empty);
        pthread_mutex_unlock(&store->write_lock);
    }
    if (status != DKV_ENOSPC)
        atomic_store(&store->is_out_of_space, false);
    else if (!atomic_exchange(&store->is_out_of_space, true))
        (void)store_report(store, status, &err);
}

/* RocksDB resumes by itself after a full disk, but never after an exceeded quota. */
static void reopen_if_stuck(struct store *store, struct progress *p, uint64_t now_ms)
{
    if (!atomic_load(&store->is_out_of_space) || atomic_load(&store->reserve.is_full) ||
        !reserve_probe(&store->folder, store->options.write_buffer))
        p->stuck_since_ms = now_ms;
    else if (now_ms - p->stuck_since_ms >= RESUME_MS)
        atomic_store(&store->is_lost, true);
}

static void flush_if_due(struct database *database, struct progress *p, uint64_t now_ms)
{
    const struct store *store = database->store;
    uint64_t announced = atomic_load(&database->announced);
    uint64_t deletes = atomic_load(&database->deletes);
    bool is_urgent = deletes >= (atomic_load(&store->reserve.is_full) ? 1 : DELETES_PER_FLUSH);

    if (announced != p->announced || announced >= atomic_load(&database->applied)) {
        p->announced = announced;
        p->flushed_ms = now_ms;
    } else if (now_ms - p->flushed_ms >= store->options.flush_interval_ms ||
               (is_urgent && now_ms - p->flushed_ms >= EARLY_FLUSH_MS)) {
        database_begin_flush(database);
    }
}

/* Moves tombstones down by a level or more, and returns whether some may be left. */
static bool compact_further(struct database *database, bool collects_blobs)
{
    struct store *store = database->store;
    uint64_t tables = database_property(database, "rocksdb.live-sst-files-size");
    char *text = NULL;

    reserve_update(&store->reserve, true);
    /* A suggestion does not block, but spares the last level. That may be the only one of a few
     * tables, and it has the keys of the oldest blobs. */
    if (tables <= 4 * store->options.write_buffer ||
        (collects_blobs && tables < atomic_load(&store->reserve.free_bytes) / 2)) {
        database_compact(database);
        return database_level0_files(database) != 0;
    }
    rocksdb_suggest_compact_range(database->db, NULL, 0, NULL, 0, &text);
    return store_check(store, text) != DKV_OK || is_compacting(database);
}

/* On a full disk no new values come that would cause compactions. */
static void reclaim_space(struct database *database, const struct progress *p)
{
    bool has_garbage = p->blob_share != 0 &&
                       database_property(database, "rocksdb.live-blob-file-garbage-size") != 0;

    if (!atomic_load(&database->store->reserve.is_full) || is_flushing(database) ||
        database_property(database, "rocksdb.num-running-compactions") != 0 ||
        database_is_backlogged(database))
        return;
    if (!atomic_exchange(&database->has_tombstones, false) && !has_garbage)
        return;
    if (compact_further(database, has_garbage))
        atomic_store(&database->has_tombstones, true);
}

/* While collection is on, compactions copy the live values of the oldest blob files, however little
 * garbage these have. So it is on only when it pays, and for as many files as fit on the disk. */
static uint64_t wanted_blob_share(const struct database *database, bool is_on)
{
    const struct store *store = database->store;
    uint64_t files = database_property(database, "rocksdb.num-blob-files");
    uint64_t total = database_property(database, "rocksdb.live-blob-file-size");
    uint64_t garbage = database_property(database, "rocksdb.live-blob-file-garbage-size");
    uint64_t garbage_max = total / (is_on ? 5 : 4), share = BLOB_SHARE;
    /* Each timed flush leaves a small file, and only a collection merges them. */
    bool is_fragmented = files > (uint64_t)store->options.open_files / 2 &&
                         total / files < store->options.write_buffer / 16;

    if (atomic_load(&store->reserve.is_full))
        garbage_max = total / 64;
    if (garbage <= garbage_max && !is_fragmented)
        return 0;
    while (share < files && total / share > atomic_load(&store->reserve.free_bytes) / 2)
        share *= 2;
    return MIN(share, files);
}

static void steer_blob_collection(struct database *database, struct progress *p)
{
    static const char *const names[] = {"enable_blob_garbage_collection",
                                        "blob_garbage_collection_age_cutoff"};
    struct store *store = database->store;
    uint64_t share = wanted_blob_share(database, p->blob_share != 0);
    char cutoff[32], *text = NULL;
    const char *const values[] = {share != 0 ? "true" : "false", cutoff};

    if (share == p->blob_share || pthread_mutex_trylock(&store->write_lock) != 0)
        return;
    /* RocksDB rounds the number of files down, and it must not become 0. */
    (void)snprintf(cutoff, sizeof(cutoff), "%g", share > 1 ? 1.001 / (double)share : (double)share);
    rocksdb_set_options(database->db, 2, names, values, &text);
    pthread_mutex_unlock(&store->write_lock);
    if (store_check(store, text) == DKV_OK)
        p->blob_share = share;
}

static void tick(struct store *store, struct progress *p)
{
    struct database *database = store_acquire(store);
    uint64_t now_ms = store->host->now_ms(store->host->ctx);

    if (p->number != database->number)
        *p = (struct progress){
            .number = database->number, .flushed_ms = now_ms, .stuck_since_ms = now_ms};
    look_for_errors(store, database);
    database_update_delay(database);
    measure_disk(store, database);
    reopen_if_stuck(store, p, now_ms);
    if (!atomic_load(&store->is_out_of_space)) {
        steer_blob_collection(database, p);
        flush_if_due(database, p, now_ms);
        reclaim_space(database, p);
    }
    store_release(database);
    store_reap(store);
}

/* False if the store closes. */
static bool await_tick(struct maintenance *m)
{
    struct timespec until;

    (void)clock_gettime(CLOCK_MONOTONIC, &until);
    until.tv_sec += (until.tv_nsec + TICK_NS) / NS_PER_S;
    until.tv_nsec = (until.tv_nsec + TICK_NS) % NS_PER_S;
    pthread_mutex_lock(&m->lock);
    while (!atomic_load(&m->store->is_closing) &&
           pthread_cond_timedwait(&m->wake, &m->lock, &until) == 0)
        continue;
    pthread_mutex_unlock(&m->lock);
    return !atomic_load(&m->store->is_closing);
}

static void *run(void *arg)
{
    struct maintenance *m = arg;

    while (await_tick(m))
        tick(m->store, &m->progress);
    return NULL;
}

static void destroy(struct maintenance *m)
{
    pthread_cond_destroy(&m->wake);
    pthread_mutex_destroy(&m->lock);
    free(m);
}

int maintenance_start(struct store *store, struct dkv_error *err)
{
    struct maintenance *m = calloc(1, sizeof(*m));
    pthread_condattr_t monotonic;
    int code;

    if (m == NULL)
        return status_set(err, DKV_ENOMEM, "out of memory");
    m->store = store;
    pthread_mutex_init(&m->lock, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&m->wake, &monotonic);
    pthread_condattr_destroy(&monotonic);
    measure_disk(store, store->current);
    code = pthread_create(&m->thread, NULL, run, m);
    if (code != 0) {
        destroy(m);
        errno = code;
        return status_of_errno("start the thread", "dkv-rocks-maint", err);
    }
    (void)pthread_setname_np(m->thread, "dkv-rocks-maint");
    store->maintenance = m;
    return DKV_OK;
}

void maintenance_stop(struct store *store)
{
    struct maintenance *m = store->maintenance;

    if (m == NULL)
        return;
    pthread_mutex_lock(&m->lock);
    pthread_cond_signal(&m->wake);
    pthread_mutex_unlock(&m->lock);
    pthread_join(m->thread, NULL);
    destroy(m);
}
