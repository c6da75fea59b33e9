/* A compaction may keep old values in blob files, and old keys in the manifest and the info log.
 * So a rewrite restores the content into a new database. */
#include <inttypes.h>

#include "common/space.h"
#include "reclaim.h"
#include "status.h"
#include "store.h"

enum {
    MIB = 1 << 20,
    WORTHWHILE_SHARE = 4,
    FILE_BYTES_MIN = 256 << 10,
    /* A view holds the old database until it is next read. The daemon asks ten times a second. */
    POLLS_MAX = 1200
};

static uint64_t blob_garbage_bytes(const struct database *database)
{
    return database_property(database, "rocksdb.live-blob-file-garbage-size");
}

static bool is_worthwhile(struct database *database, uint64_t keys)
{
    struct table_totals tables = reclaim_read_totals(database);
    uint64_t values = tables.entries - tables.tombstones, bytes = database_file_bytes(database);

    if (bytes < FILE_BYTES_MIN)
        return false;
    if (database_property(database, "rocksdb.live-blob-file-size") < bytes / 2)
        return keys + values / WORTHWHILE_SHARE <= values;
    /* Blobs count as garbage only once the tables, which are the smaller part, are compacted. */
    if (values > keys)
        database_compact(database, false);
    return blob_garbage_bytes(database) >= database_file_bytes(database) / WORTHWHILE_SHARE;
}

static uint64_t needed_bytes(const struct database *database)
{
    uint64_t files = database_file_bytes(database), garbage = blob_garbage_bytes(database);
    const struct live_data live = {.stored_bytes = garbage < files ? files - garbage : files};

    return space_estimate(SPACE_DEFRAGMENT, &live, 0).storage_bytes;
}

static int replace_database(struct store *store, struct dkv_rewrite *rewrite, struct dkv_error *err)
{
    struct database *database = store_acquire(store);
    uint64_t durable, bytes;
    int status = database_sync(database, &durable, err);
    bool is_wanted = status == DKV_OK && ((rewrite->flags & DKV_REWRITE_PURGE) != 0 ||
                                          is_worthwhile(database, rewrite->keys));

    bytes = needed_bytes(database);
    store_release(database);
    if (!is_wanted)
        return status;
    if (atomic_load(&store->reserve.free_bytes) < bytes)
        return error_set(err, DKV_ENOSPC,
                         "a copy of the data needs %" PRIu64 " MiB of free space in %s",
                         bytes / MIB + 1, store->folder.path);
    return rewrite->copy(rewrite, err);
}

int store_rewrite(struct dkv_store *base, struct dkv_rewrite *rewrite, struct dkv_error *err)
{
    struct store *store = store_of(base);
    int status = rewrite->step++ == 0 ? replace_database(store, rewrite, err) : DKV_OK;

    if (status != DKV_OK || (rewrite->flags & DKV_REWRITE_PURGE) == 0)
        return status;
    status = folder_purge(&store->folder, err);
    if (status == DKV_PENDING && rewrite->step > POLLS_MAX)
        return error_set(err, DKV_EUNAVAIL, "%s still has an older database", store->folder.path);
    return status;
}
