/* Returns the space of deleted and overwritten values. RocksDB compacts only when writes fill a
 * level, which never happens on an idle node or a full disk. The decisions rest on what the files
 * say, so a restart forgets nothing. */
#ifndef ROCKSDB_RECLAIM_H
#define ROCKSDB_RECLAIM_H

#include "database.h"

struct reclaim {
    uint64_t number;       /* of the database that the rest is about */
    uint64_t version;      /* of its files, when `tables` was read */
    uint64_t compacted_ms; /* the end of the last compaction, or the start */
    uint64_t backoff;      /* doubles with each compaction that frees little */
    bool are_files_new;    /* since the last compaction */
    struct table_totals {
        uint64_t entries, tombstones;
        bool lack_partitions; /* Release 0.4 wrote each index as one block. */
    } tables;
};

/* Reads the properties of all tables. */
void reclaim_init(struct reclaim *reclaim, const struct database *database);
/* Compacts the database if that pays, which may take minutes. */
void reclaim_step(struct reclaim *reclaim, struct database *database);

struct table_totals reclaim_read_totals(const struct database *database);

#endif
