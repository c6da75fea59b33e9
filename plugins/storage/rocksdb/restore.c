/* A restore fills a database in new/, and one rename makes that the content. */
#include <stdlib.h>
#include <time.h>

#include "status.h"
#include "store.h"

struct restore {
    struct dkv_restore base;
    struct database *database;
    uint64_t index;
};

/* RocksDB 9 holds a stopped write until a full disk has space again, so this polls instead. */
static int write_batch(struct database *database, rocksdb_writebatch_t *batch,
                       struct dkv_error *err)
{
    for (bool has_failed = false;;) {
        int status = database_write(database, batch, false, err);

        if (status != DKV_PENDING)
            return status;
        *err = (struct dkv_error){0};
        if (database_property(database, "rocksdb.is-write-stopped") == 0)
            return database_write(database, batch, true, err);
        if (has_failed)
            return error_set(err, DKV_EUNAVAIL, "a flush or a compaction has failed");
        has_failed = database_property(database, "rocksdb.background-errors") > 0;
        (void)nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
    }
}

/* Takes the database. The state comes last: in each file it would make all files overlap, and
 * compactions would have to rewrite sorted input. */
static int publish(struct database *database, uint64_t index, struct dkv_error *err)
{
    struct folder *folder = &database->store->folder;
    rocksdb_writebatch_t *batch = rocksdb_writebatch_create();
    uint64_t durable;
    int status;

    batch_set_index(batch, index);
    status = write_batch(database, batch, err);
    rocksdb_writebatch_destroy(batch);
    if (status == DKV_OK)
        status = database_sync(database, &durable, err);
    database_close(database);
    if (status == DKV_OK)
        status = folder_publish(folder, err);
    if (status != DKV_OK)
        folder_remove(folder, FOLDER_NEW);
    return status;
}

int restore_empty(struct store *store, struct dkv_error *err)
{
    struct database *database;
    int status = database_open(store, FOLDER_NEW, &database, err);

    return status == DKV_OK ? publish(database, 0, err) : status;
}

int restore_open(struct dkv_store *base, uint64_t index, struct dkv_restore **restore_out)
{
    struct store *store = store_of(base);
    struct dkv_error err = {0};
    struct restore *restore;
    int status;

    if (atomic_load(&store->is_lost))
        return DKV_ELOST;
    restore = calloc(1, sizeof(*restore));
    if (restore == NULL)
        return DKV_ENOMEM;
    folder_make_room(&store->folder);
    status = database_open(store, FOLDER_NEW, &restore->database, &err);
    if (status != DKV_OK) {
        folder_remove(&store->folder, FOLDER_NEW);
        free(restore);
        return store_report(store, status, &err);
    }
    restore->base.store = base;
    restore->index = index;
    *restore_out = &restore->base;
    return DKV_OK;
}

int restore_write(struct dkv_restore *base, struct dkv_restore_write *write)
{
    struct restore *restore = (struct restore *)base;
    rocksdb_writebatch_t *batch;
    struct dkv_error err = {0};
    int status;

    for (size_t i = 0; i < write->count; i++) {
        if (write->puts[i].kind != DKV_PUT)
            return DKV_EINVAL;
    }
    batch = rocksdb_writebatch_create();
    status = batch_add(batch, write->puts, write->count);
    if (status == DKV_OK)
        status = write_batch(restore->database, batch, &err);
    rocksdb_writebatch_destroy(batch);
    return store_report(store_of(base->store), status, &err);
}

int restore_commit(struct dkv_restore *base, struct dkv_op *op)
{
    struct restore *restore = (struct restore *)base;
    struct store *store = store_of(base->store);
    struct dkv_error err = {0};
    struct database *database;
    uint64_t old_number = store->folder.newest;
    int status = publish(restore->database, restore->index, &err);

    (void)op;
    free(restore);
    if (status == DKV_OK)
        status = database_open(store, store->folder.newest, &database, &err);
    if (status == DKV_OK) {
        store_replace(store, database);
        store_reap(store);
    } else if (store->folder.newest != old_number) {
        /* The next start finds the new content, so the old one must not take more writes. */
        atomic_store(&store->is_lost, true);
    }
    return store_report(store, status, &err);
}

void restore_abort(struct dkv_restore *base)
{
    database_close(((struct restore *)base)->database);
    folder_remove(&store_of(base->store)->folder, FOLDER_NEW);
    free(base);
}
