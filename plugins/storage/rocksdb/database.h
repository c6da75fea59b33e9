/* One open RocksDB database: its tuning, its state record, and what is durable.
 *
 * RocksDB's own log is off, since Raft's has the same writes. A flush writes whole batches, and each
 * batch puts its index into the state record, so a crash leaves the content of one index.
 * Any thread; calls may block unless they say otherwise. */
#ifndef ROCKSDB_DATABASE_H
#define ROCKSDB_DATABASE_H

#include <rocksdb/c.h>
#include <stdatomic.h>

#include "dkv/storage.h"

enum { KEY_MAX = 16 << 10, VALUE_MAX = 64 << 20, RESTORE_OPEN_FILES = 20 };
/* With so many files in level 0, writes wait for a compaction. */
enum { LEVEL0_STOP = 64 };
/* Opening for writes creates a manifest, the options and the head of the info log. */
enum { OPENING_BYTES = 512 << 10 };
enum { LEVELS = 7, MEMTABLES = 3 };

/* The values of RocksDB's ReadTier, for which the C API has no names. */
enum tier { TIER_ALL, TIER_MEMORY, TIER_PERSISTED, TIERS };

struct store;

struct database {
    struct store *store;
    uint64_t number; /* in the folder */
    rocksdb_t *db;
    rocksdb_env_t *memory;              /* the file system of an overlay; else NULL */
    bool is_read_only;                  /* The disk had no space to open it for writes. */
    _Atomic(struct database *) overlay; /* see overlay.h; usually NULL */
    rocksdb_readoptions_t *read[TIERS];
    rocksdb_writeoptions_t *write_waiting, *write_at_once;

    _Atomic uint64_t applied;
    _Atomic uint64_t announced; /* the highest index that a flush has begun to write */
    _Atomic uint64_t deletes;   /* since that flush */
    _Atomic uint64_t written_bytes;

    /* maintenance.c sets these. */
    atomic_bool is_quiet;        /* The writes are too few to cause compactions. */
    _Atomic uint64_t blob_share; /* Compactions collect one in so many blob files; 0: none. */
    _Atomic uint64_t delay_ns_per_byte; /* for writes, while compactions are behind */

    atomic_uint users;
    atomic_bool is_retired; /* A restore or a successor has replaced it. */
    struct database *next_retired;
    /* The same files, opened for writes. They are not compacted until this one is closed. */
    struct database *successor;
    atomic_bool is_compaction_off;
};

/* FOLDER_NEW creates an empty one, and FOLDER_NONE an overlay. */
int database_open(struct store *store, uint64_t number, struct database **database_out,
                  struct dkv_error *err);
/* Opens the files of a read-only database again, for writes, and with compactions off. */
int database_open_successor(const struct database *read_only, struct database **database_out,
                            struct dkv_error *err);
/* Opens a database without a store, for reading, and writes no file. Unless it fails, the caller
 * closes *db_out. */
int database_inspect(const char *path, rocksdb_t **db_out, uint64_t *index_out);
void database_enable_compaction(struct database *database);
/* Drops what is not flushed, and the overlay. */
void database_close(struct database *database);

/* These do not block. */
rocksdb_readoptions_t *database_read_options(enum tier tier);
uint64_t database_property(const struct database *database, const char *name);
uint64_t database_level_files(const struct database *database, unsigned level);
uint64_t database_file_bytes(const struct database *database);
void database_update_delay(struct database *database);
/* DKV_EINVAL or DKV_ETOOBIG leaves a part of the mutations in the batch. */
int batch_add(rocksdb_writebatch_t *batch, const struct dkv_mutation *mutations, size_t count);
void batch_set_index(rocksdb_writebatch_t *batch, uint64_t index);

/* Unless it may wait, DKV_PENDING reports a write stall, and nothing was written. */
int database_write(struct database *database, rocksdb_writebatch_t *batch, bool may_wait,
                   struct dkv_error *err);
/* Begins a flush, unless it would have to wait for another or for a compaction. */
void database_begin_flush(struct database *database);
/* Flushes, and gives the durable index, which is at least the one applied at the call. */
int database_sync(struct database *database, uint64_t *durable_out, struct dkv_error *err);
/* Merges all tables into the last level. RocksDB's C API does not say whether that succeeded. */
void database_compact(struct database *database, bool rewrites_last_level);
/* Whether writes are slowed, so that these two may have to wait for a compaction. */
bool database_is_backlogged(const struct database *database);

#endif
