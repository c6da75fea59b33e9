/* Reads the database of a stopped node, for --check-recovery and --recover-alone.
 *
 * It is all or nothing. Beside a corrupted block, older levels may show values that were overwritten
 * or deleted, so a database with one counts as having no records. */
#include "status.h"
#include "store.h"

static int emit_records(rocksdb_t *db, struct dkv_read *read)
{
    rocksdb_readoptions_t *options = database_read_options(TIER_ALL);
    rocksdb_iterator_t *at = rocksdb_create_iterator(db, options);
    char *text = NULL;

    /* This passes over the state record, which has the empty key. */
    for (rocksdb_iter_seek(at, "\0", 1); rocksdb_iter_valid(at); rocksdb_iter_next(at)) {
        struct dkv_slice key, value;

        key.data = rocksdb_iter_key(at, &key.len);
        value.data = rocksdb_iter_value(at, &value.len);
        if (read->emit(read, key, value) != 0)
            break;
    }
    rocksdb_iter_get_error(at, &text);
    rocksdb_iter_destroy(at);
    rocksdb_readoptions_destroy(options);
    return status_take(text, NULL);
}

int store_salvage(const char *path, uint32_t attempt, struct dkv_read *read, uint64_t *index_out)
{
    struct folder folder = {.path = path, .fd = -1};
    char name[PATH_MAX];
    rocksdb_t *db;
    int status = folder_inspect(&folder, &(struct dkv_error){0});

    if (status != DKV_OK)
        return status;
    if (attempt > 0 || folder.newest == 0)
        return DKV_ENOENT;
    if (read == NULL) {
        folder_protect(&folder);
        return DKV_OK;
    }
    folder_name(&folder, folder.newest, name);
    status = database_inspect(name, &db, index_out);
    if (status == DKV_OK) {
        status = emit_records(db, read);
        rocksdb_close(db);
    }
    if (status != DKV_OK)
        *index_out = 0;
    return status;
}
