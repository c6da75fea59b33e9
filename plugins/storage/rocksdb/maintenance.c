/* Threads for what RocksDB does not do by itself. One flushes by time and after deletes, watches
 * the disk, decides when blob files are rewritten, and closes retired databases. The other waits
 * for the compactions of reclaim.h. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "overlay.h"
#include "reclaim.h"
#include "status.h"
#include "store.h"

enum {
    TICK_NS = 250000000,
    NS_PER_S = 1000000000,
    /* Scans step over each tombstone until a compaction drops it, which needs a flush first. */
    DELETES_PER_FLUSH = 16384,
    EARLY_FLUSH_MS = 1000,
    /* A database is quiet if it takes less than so many bytes in this time, and idle if none. */
    QUIET_MS = 5000,
    QUIET_BYTES = 256 << 10,
    BLOB_SHARE = 4,
    /* RocksDB tries to resume every five seconds. */
    RESUME_MS = 12000,
    REOPEN_MS = 1000
};

/* What is known of the current database. */
struct progress {
    uint64_t number;
    uint64_t announced, flushed_ms;
    uint64_t stuck_since_ms;
    uint64_t window_ms, window_bytes; /* when the writes were last counted, and their total then */
    bool is_idle;
};

struct maintenance {
    struct store *store;
    pthread_t threads[2];
    size_t threads_count;
    pthread_mutex_t lock;
    pthread_cond_t wake;
    struct progress progress;
    struct reclaim reclaim;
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
                                        is_compacting(database) ||
                                        atomic_load(&store->is_reclaiming));
}

/* The C API shows a background error only as the result of a write. */
static void look_for_errors(struct store *store, struct database *database)
{
    struct dkv_error err = {0};
    int status = DKV_OK;

    if (database->is_read_only || atomic_load(&database->overlay) != NULL ||
        database_property(database, "rocksdb.background-errors") != 0) {
        rocksdb_writebatch_t *empty;

        if (pthread_mutex_trylock(&store->write_lock) != 0)
            return;
        empty = rocksdb_writebatch_create();
        status = database_write(database, empty, false, &err);
        rocksdb_writebatch_destroy(empty);
        if (status == DKV_OK)
            status = overlay_drain(database, &err);
        pthread_mutex_unlock(&store->write_lock);
    }
    if (status != DKV_ENOSPC && atomic_load(&database->overlay) == NULL)
        atomic_store(&store->is_out_of_space, false);
    else if (!atomic_exchange(&store->is_out_of_space, true))
        (void)store_report(store, status, &err);
}

/* RocksDB resumes by itself after a full disk, but not after an exceeded quota or a read-only start.
 * In the latter case a little space is enough, for deletes, if no other program takes it. */
static void reopen_if_stuck(struct database *database, struct progress *p, uint64_t now_ms)
{
    struct store *store = database->store;
    bool is_full = atomic_load(&store->reserve.is_full);
    uint64_t wait_ms = database->is_read_only && !is_full ? REOPEN_MS : RESUME_MS;
    struct dkv_error err = {0};
    int status = DKV_ELOST;

    if (!atomic_load(&store->is_out_of_space) || (is_full && !database->is_read_only) ||
        !reserve_probe(&store->folder, MAX(store->memtable_bytes, (uint64_t)OPENING_BYTES)))
        p->stuck_since_ms = now_ms;
    if (now_ms - p->stuck_since_ms < wait_ms)
        return;
    p->stuck_since_ms = now_ms;
    if (database->is_read_only)
        status = store_report(store, store_open_for_writes(database, &err), &err);
    if (status != DKV_OK && status != DKV_ENOSPC && status != DKV_ECANCELED)
        atomic_store(&store->is_lost, true);
}

static void measure_writes(struct database *database, struct progress *p, uint64_t now_ms)
{
    uint64_t bytes = atomic_load(&database->written_bytes) - p->window_bytes;

    p->is_idle = p->is_idle && bytes == 0;
    if (bytes < QUIET_BYTES && now_ms - p->window_ms < QUIET_MS)
        return;
    atomic_store(&database->is_quiet, bytes < QUIET_BYTES);
    p->is_idle = bytes == 0;
    p->window_bytes += bytes;
    p->window_ms = now_ms;
}

static void flush_if_due(struct database *database, struct progress *p, uint64_t now_ms)
{
    const struct store *store = database->store;
    uint64_t announced = atomic_load(&database->announced);
    uint64_t deletes = atomic_load(&database->deletes);
    bool wants_space = p->is_idle || atomic_load(&store->reserve.is_full);
    bool is_urgent = deletes >= (wants_space ? 1 : DELETES_PER_FLUSH);

    if (announced != p->announced || announced >= atomic_load(&database->applied)) {
        p->announced = announced;
        p->flushed_ms = now_ms;
    } else if (now_ms - p->flushed_ms >= store->options.flush_interval_ms ||
               (is_urgent && now_ms - p->flushed_ms >= EARLY_FLUSH_MS)) {
        database_begin_flush(database);
    }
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
    else if (atomic_load(&database->is_quiet))
        garbage_max = total / (is_on ? 20 : 12);
    if (garbage <= garbage_max && !is_fragmented)
        return 0;
    while (share < files && total / share > atomic_load(&store->reserve.free_bytes) / 2)
        share *= 2;
    return MIN(share, files);
}

static void steer_blob_collection(struct database *database)
{
    static const char *const names[] = {"enable_blob_garbage_collection",
                                        "blob_garbage_collection_age_cutoff"};
    struct store *store = database->store;
    uint64_t before = atomic_load(&database->blob_share);
    uint64_t share = wanted_blob_share(database, before != 0);
    char cutoff[32], *text = NULL;
    const char *const values[] = {share != 0 ? "true" : "false", cutoff};

    if (share == before || pthread_mutex_trylock(&store->write_lock) != 0)
        return;
    /* RocksDB rounds the number of files down, and it must not become 0. */
    (void)snprintf(cutoff, sizeof(cutoff), "%g", share > 1 ? 1.001 / (double)share : (double)share);
    rocksdb_set_options(database->db, 2, names, values, &text);
    pthread_mutex_unlock(&store->write_lock);
    if (store_check(store, text) == DKV_OK)
        atomic_store(&database->blob_share, share);
}

static void tick(struct store *store, struct progress *p)
{
    struct database *database = store_acquire(store);
    uint64_t now_ms = store->host->now_ms(store->host->ctx);

    if (p->number != database->number)
        *p = (struct progress){.number = database->number,
                               .flushed_ms = now_ms,
                               .stuck_since_ms = now_ms,
                               .window_ms = now_ms};
    look_for_errors(store, database);
    database_update_delay(database);
    measure_disk(store, database);
    measure_writes(database, p, now_ms);
    store_size_cache(store, overlay_bytes(database));
    reopen_if_stuck(database, p, now_ms);
    if (!atomic_load(&store->is_out_of_space)) {
        steer_blob_collection(database);
        flush_if_due(database, p, now_ms);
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

static void *run_reclaim(void *arg)
{
    struct maintenance *m = arg;

    while (await_tick(m)) {
        struct database *database = store_acquire(m->store);

        reclaim_step(&m->reclaim, database);
        store_release(database);
    }
    return NULL;
}

static int start_thread(struct maintenance *m, const char *name, void *(*body)(void *arg),
                        struct dkv_error *err)
{
    errno = pthread_create(&m->threads[m->threads_count], NULL, body, m);
    if (errno != 0)
        return status_of_errno("start the thread", name, err);
    (void)pthread_setname_np(m->threads[m->threads_count++], name);
    return DKV_OK;
}

int maintenance_start(struct store *store, struct dkv_error *err)
{
    struct maintenance *m = calloc(1, sizeof(*m));
    pthread_condattr_t monotonic;
    int status;

    if (m == NULL)
        return error_set(err, DKV_ENOMEM, "out of memory");
    m->store = store;
    pthread_mutex_init(&m->lock, NULL);
    pthread_condattr_init(&monotonic);
    pthread_condattr_setclock(&monotonic, CLOCK_MONOTONIC);
    pthread_cond_init(&m->wake, &monotonic);
    pthread_condattr_destroy(&monotonic);
    store->maintenance = m;
    measure_disk(store, store->current);
    look_for_errors(store, store->current);
    reclaim_init(&m->reclaim, store->current);
    status = start_thread(m, "dkv-rocks-maint", run, err);
    return status == DKV_OK ? start_thread(m, "dkv-rocks-space", run_reclaim, err) : status;
}

void maintenance_stop(struct store *store)
{
    struct maintenance *m = store->maintenance;

    if (m == NULL)
        return;
    pthread_mutex_lock(&m->lock);
    pthread_cond_broadcast(&m->wake);
    pthread_mutex_unlock(&m->lock);
    for (size_t i = 0; i < m->threads_count; i++)
        pthread_join(m->threads[i], NULL);
    pthread_cond_destroy(&m->wake);
    pthread_mutex_destroy(&m->lock);
    free(m);
}
