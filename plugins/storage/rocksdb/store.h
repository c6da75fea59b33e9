/* An open store, and the operations that rocksdb.c puts into the plugin's table.
 *
 * A call on an event loop touches only memory. What needs the disk, or has to wait for RocksDB,
 * becomes a job of a pool (pool.h). Gets, scans and writes each have a pool, so that none of them
 * waits for the others. */
#ifndef ROCKSDB_STORE_H
#define ROCKSDB_STORE_H

#include "database.h"
#include "folder.h"
#include "pool.h"
#include "reserve.h"

enum { MEMTABLE_SHARE = 8 }; /* of cache_size */

enum compression { COMPRESSION_LZ4, COMPRESSION_ZSTD, COMPRESSION_NONE };

struct options {
    const char *path;
    uint64_t cache_size, write_buffer, blob_min, flush_interval_ms;
    int64_t compression, open_files, read_threads;
};

struct store {
    struct dkv_store base;
    const struct dkv_host *host;
    struct options options;
    struct folder folder;
    struct reserve reserve;
    rocksdb_cache_t *cache;
    uint64_t memtable_bytes; /* of each one */
    struct pool *gets, *scans, *writes;
    struct port *home;
    struct maintenance *maintenance;

    /* Guards the two pointers, and the end of an overlay. */
    pthread_mutex_t lock;
    struct database *current, *retired;
    /* Held for each write, and for whatever makes RocksDB's writers wait for the disk. */
    pthread_mutex_t write_lock;

    atomic_bool is_out_of_space; /* RocksDB refuses writes for that reason. */
    atomic_bool is_lost;         /* Only opening the store again helps. */
    atomic_bool is_reclaiming, is_closing;

    struct {
        _Atomic uint64_t flushes, deferred_writes, deferred_gets, deferred_scans;
    } counters;
};

struct reader {
    struct dkv_reader base;
    struct port *port;
    unsigned coldness; /* see get.c */
};

static inline struct store *store_of(struct dkv_store *base)
{
    return (struct store *)base;
}

/* store.c; any thread. Releasing never closes a database, since that blocks. */
struct database *store_acquire(struct store *store);
void store_release(struct database *database);
/* Takes the database, and retires the one before. */
void store_replace(struct store *store, struct database *database);
/* Replaces a read-only database by its successor. May block. */
int store_open_for_writes(struct database *read_only, struct dkv_error *err);
/* Retires the database's overlay, and takes `next` in its place, which may be NULL. */
void store_retire_overlay(struct database *database, struct database *next);
/* Closes and removes retired databases that nobody uses. */
void store_reap(struct store *store);
/* Gives the cache what the memtables and an overlay leave of cache_size. */
void store_size_cache(struct store *store, uint64_t overlay_bytes);
/* Logs the error, if there is one, and returns the status. */
int store_report(const struct store *store, int status, const struct dkv_error *err);
/* status_take and store_report in one. */
int store_check(const struct store *store, char *text);

/* maintenance.c */
int maintenance_start(struct store *store, struct dkv_error *err);
void maintenance_stop(struct store *store);

/* get.c, scan.c */
int reader_get(struct dkv_reader *base, struct dkv_get *get);
int reader_scan(struct dkv_reader *base, struct dkv_scan *scan);
int reader_scan_keys(struct dkv_reader *base, struct dkv_scan *scan);
int reader_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan);
int reader_scan_keys_reverse(struct dkv_reader *base, struct dkv_scan *scan);

/* write.c */
int store_apply(struct dkv_store *base, struct dkv_apply *apply);
int store_applied(struct dkv_store *base, struct dkv_index *index);
int store_sync(struct dkv_store *base, struct dkv_index *index);

/* snapshot.c */
int snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out);
int snapshot_read(struct dkv_snapshot *base, struct dkv_snapshot_read *read);
void snapshot_close(struct dkv_snapshot *base);

/* restore.c */
int restore_open(struct dkv_store *base, uint64_t index, struct dkv_restore **restore_out);
int restore_write(struct dkv_restore *base, struct dkv_restore_write *write);
int restore_commit(struct dkv_restore *base, struct dkv_op *op);
void restore_abort(struct dkv_restore *base);
/* Gives the folder its first database. */
int restore_empty(struct store *store, struct dkv_error *err);

/* salvage.c */
int store_salvage(const char *path, uint32_t attempt, struct dkv_read *read, uint64_t *index_out);

/* rewrite.c */
int store_rewrite(struct dkv_store *base, struct dkv_rewrite *rewrite, struct dkv_error *err);

#endif
