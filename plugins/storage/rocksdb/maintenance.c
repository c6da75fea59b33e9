/* A thread for what RocksDB does not do by itself: it flushes by time and after many deletes,
 * watches the disk, decides when blob files are rewritten, and closes retired databases. */
#include <errno.h>
#include <stdlib.h>
#include <time.h>

#include "status.h"
#include "store.h"

enum {
    TICK_NS = 250000000,
    NS_PER_S = 1000000000,
    /* Scans step over each tombstone until a compaction drops it, which needs a flush first. */
    DELETES_PER_FLUSH = 16384,
    EARLY_FLUSH_MS = 1000,
    /* RocksDB tries to resume every five seconds. */
    RESUME_MS = 12000
};

/* What is known of the current database. */
struct progress {
    uint64_t number;
    uint64_t announced, flushed_ms;
    uint64_t stuck_since_ms;
    bool collects_blobs;
    bool has_space_to_reclaim;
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

static void measure_disk(struct store *store, const struct database *database)
{
    atomic_store(&store->reserve.data_bytes,
                 database_file_bytes(database) +
                     database_property(database, "rocksdb.cur-size-all-mem-tables"));
    reserve_update(&store->reserve,
                   is_flushing(database) || atomic_load(&store->is_out_of_space) ||
                       database_property(database, "rocksdb.compaction-pending") != 0 ||
                       database_property(database, "rocksdb.num-running-compactions") != 0);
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
        p->has_space_to_reclaim = p->has_space_to_reclaim || announced != p->announced;
        p->announced = announced;
        p->flushed_ms = now_ms;
    } else if (now_ms - p->flushed_ms >= store->options.flush_interval_ms ||
               (is_urgent && now_ms - p->flushed_ms >= EARLY_FLUSH_MS)) {
        database_begin_flush(database);
    }
}

/* On a full disk no new values come that would push the tombstones down to the data. */
static void reclaim_space(struct database *database, struct progress *p)
{
    struct store *store = database->store;

    if (!atomic_load(&store->reserve.is_full) || is_flushing(database) ||
        database_property(database, "rocksdb.num-running-compactions") != 0)
        return;
    if (database_property(database, "rocksdb.live-sst-files-size") >
        4 * store->options.write_buffer) {
        char *text = NULL;

        rocksdb_suggest_compact_range(database->db, NULL, 0, NULL, 0, &text);
        (void)store_check(store, text);
    } else if (p->has_space_to_reclaim && !database_is_backlogged(database)) {
        /* A suggestion spares the last level, which may be the only one of so few files. */
        reserve_update(&store->reserve, true);
        rocksdb_compact_range(database->db, NULL, 0, NULL, 0);
        p->has_space_to_reclaim = false;
    }
}

/* While collection is on, compactions copy the live values of the oldest quarter of the blob files,
 * however little garbage these have. So it is on only when it pays, and when the copies fit. */
static bool wants_blob_collection(const struct database *database, bool is_on)
{
    const struct store *store = database->store;
    uint64_t files = database_property(database, "rocksdb.num-blob-files");
    uint64_t total = database_property(database, "rocksdb.live-blob-file-size");
    uint64_t garbage = database_property(database, "rocksdb.live-blob-file-garbage-size");

    if ((total - garbage) / 4 >= atomic_load(&store->reserve.free_bytes))
        return false;
    /* Each timed flush leaves a small file, and only a collection merges them. */
    if (files > (uint64_t)store->options.open_files / 2 &&
        total / files < store->options.write_buffer / 16)
        return true;
    return garbage > total / (is_on ? 5 : 4);
}

static void steer_blob_collection(struct database *database, struct progress *p)
{
    struct store *store = database->store;
    bool is_wanted = wants_blob_collection(database, p->collects_blobs);
    const char *name = "enable_blob_garbage_collection", *value = is_wanted ? "true" : "false";
    char *text = NULL;

    if (is_wanted == p->collects_blobs || pthread_mutex_trylock(&store->write_lock) != 0)
        return;
    rocksdb_set_options(database->db, 1, &name, &value, &text);
    pthread_mutex_unlock(&store->write_lock);
    if (store_check(store, text) == DKV_OK)
        p->collects_blobs = is_wanted;
}

static void tick(struct store *store, struct progress *p)
{
    struct database *database = store_acquire(store);
    uint64_t now_ms = store->host->now_ms(store->host->ctx);

    if (p->number != database->number)
        *p = (struct progress){
            .number = database->number, .flushed_ms = now_ms, .stuck_since_ms = now_ms};
    look_for_errors(store, database);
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
