#include "reclaim.h"

#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#ifdef __GLIBC__
#include <malloc.h>
#endif

#include "store.h"

enum {
    /* A compaction that is sure to free this part of what it rewrites begins at once. */
    WORTHWHILE_SHARE = 8,
    /* The tables do not say how large a deleted value was. Compactions that find it out rewrite no
     * more than 1 MB a second on average, and down to a 64th of that while they free little. */
    BYTES_PER_MS = 1000,
    BACKOFF_MAX = 64,
    LITTLE_SHARE = 16,
    PAUSE_MS_MIN = 1000
};

static uint64_t now_ms(const struct database *database)
{
    const struct dkv_host *host = database->store->host;

    return host->now_ms(host->ctx);
}

static uint64_t number_after(const char *text, const char *label)
{
    const char *found = text != NULL ? strstr(text, label) : NULL;

    return found != NULL ? strtoull(found + strlen(label), NULL, 10) : 0;
}

struct table_totals reclaim_read_totals(const struct database *database)
{
    char *text = rocksdb_property_value(database->db, "rocksdb.aggregated-table-properties");
    struct table_totals totals = {.entries = number_after(text, "# entries="),
                                  .tombstones = number_after(text, "# deletions=")};

    totals.lack_partitions = totals.entries != 0 && number_after(text, "# index partitions=") == 0;
    rocksdb_free(text);
    return totals;
}

static uint64_t version_of_files(const struct database *database)
{
    return database_property(database, "rocksdb.current-super-version-number");
}

void reclaim_init(struct reclaim *reclaim, const struct database *database)
{
    *reclaim = (struct reclaim){.number = database->number,
                                .version = version_of_files(database),
                                .compacted_ms = now_ms(database),
                                .backoff = 1,
                                .are_files_new = true};
    reclaim->tables = reclaim_read_totals(database);
}

static void notice_new_files(struct reclaim *reclaim, const struct database *database)
{
    uint64_t version = version_of_files(database);

    if (version == reclaim->version)
        return;
    reclaim->version = version;
    reclaim->tables = reclaim_read_totals(database);
    reclaim->are_files_new = true;
}

/* Only such tables can hide older values. */
static bool has_upper_tables(const struct database *database)
{
    for (unsigned level = 0; level < LEVELS - 1; level++) {
        if (database_level_files(database, level) != 0)
            return true;
    }
    return false;
}

static uint64_t collectable_bytes(const struct database *database)
{
    return atomic_load(&database->blob_share) != 0
               ? database_property(database, "rocksdb.live-blob-file-garbage-size")
               : 0;
}

static bool is_due(const struct reclaim *reclaim, const struct database *database, bool is_full)
{
    uint64_t table_bytes = database_property(database, "rocksdb.live-sst-files-size");
    uint64_t garbage_bytes = collectable_bytes(database);
    uint64_t waited_ms = now_ms(database) - reclaim->compacted_ms;
    /* Those that the last compaction has left belong to a view, and stay while it is open. */
    bool has_view = database_property(database, "rocksdb.num-snapshots") != 0;
    uint64_t tombstones = reclaim->are_files_new || !has_view ? reclaim->tables.tombstones : 0;
    bool has_garbage = tombstones != 0 || garbage_bytes != 0;

    if (waited_ms < PAUSE_MS_MIN)
        return false;
    if (is_full)
        return has_garbage;
    if (has_garbage && (tombstones * WORTHWHILE_SHARE >= reclaim->tables.entries ||
                        garbage_bytes * WORTHWHILE_SHARE >= table_bytes))
        return true;
    return waited_ms >= table_bytes / BYTES_PER_MS * reclaim->backoff &&
           (has_garbage || has_upper_tables(database));
}

static void compact(struct reclaim *reclaim, struct database *database, bool is_full)
{
    struct store *store = database->store;
    uint64_t before = database_file_bytes(database);
    /* On a full disk, only the tables that the tombstones meet are worth the space. */
    bool spares_last_level =
        is_full && collectable_bytes(database) == 0 && has_upper_tables(database);

    atomic_store(&store->is_reclaiming, true);
    reserve_update(&store->reserve, true);
    database_compact(database, !spares_last_level);
    atomic_store(&store->is_reclaiming, false);
    reclaim->backoff = database_file_bytes(database) > before - before / LITTLE_SHARE
                           ? MIN(2 * reclaim->backoff, (uint64_t)BACKOFF_MAX)
                           : 1;
    reclaim->compacted_ms = now_ms(database);
    notice_new_files(reclaim, database);
    /* A flush may have come meanwhile, or the compaction may have failed. */
    reclaim->are_files_new = spares_last_level || has_upper_tables(database);
}

/* An index that does not fit into the cache is read again for each get. */
static void partition_indexes(struct reclaim *reclaim, struct database *database)
{
    reclaim->tables.lack_partitions = false;
    compact(reclaim, database, false);
#ifdef __GLIBC__
    (void)malloc_trim(0);
#endif
}

void reclaim_step(struct reclaim *reclaim, struct database *database)
{
    const struct store *store = database->store;
    bool is_full = atomic_load(&store->reserve.is_full);

    if (reclaim->number != database->number)
        reclaim_init(reclaim, database);
    if (atomic_load(&store->is_out_of_space) || database->is_read_only ||
        atomic_load(&database->is_compaction_off) || database_is_backlogged(database) ||
        database_property(database, "rocksdb.num-immutable-mem-table") != 0 ||
        database_property(database, "rocksdb.num-running-compactions") != 0)
        return;
    if (reclaim->tables.lack_partitions && !is_full) {
        partition_indexes(reclaim, database);
    } else if (is_full || atomic_load(&database->is_quiet)) {
        notice_new_files(reclaim, database);
        if (is_due(reclaim, database, is_full))
            compact(reclaim, database, is_full);
    }
}
