#include "store.h"

#include <sys/param.h>

#include "overlay.h"
#include "status.h"

enum { CACHE_SHARE_MIN = 8 };

struct database *store_acquire(struct store *store)
{
    struct database *database;

    pthread_mutex_lock(&store->lock);
    database = store->current;
    atomic_fetch_add(&database->users, 1);
    pthread_mutex_unlock(&store->lock);
    return database;
}

void store_release(struct database *database)
{
    atomic_fetch_sub(&database->users, 1);
}

static void replace_locked(struct store *store, struct database *database)
{
    atomic_store(&store->current->is_retired, true);
    rocksdb_cancel_all_background_work(store->current->db, false);
    store->current->next_retired = store->retired;
    store->retired = store->current;
    store->current = database;
}

void store_replace(struct store *store, struct database *database)
{
    pthread_mutex_lock(&store->lock);
    replace_locked(store, database);
    pthread_mutex_unlock(&store->lock);
}

/* DKV_ECANCELED: a restore or the end of the store came first. */
static int hand_over(struct database *read_only, struct database *successor)
{
    struct store *store = read_only->store;
    bool is_wanted;

    atomic_store(&successor->applied, atomic_load(&read_only->applied));
    atomic_store(&successor->deletes, atomic_load(&read_only->deletes));
    atomic_store(&successor->written_bytes, atomic_load(&read_only->written_bytes));
    pthread_mutex_lock(&store->lock);
    is_wanted = store->current == read_only && !atomic_load(&store->is_closing);
    if (is_wanted) {
        atomic_fetch_add(&successor->users, 1);
        read_only->successor = successor;
        replace_locked(store, successor);
    }
    pthread_mutex_unlock(&store->lock);
    return is_wanted ? DKV_OK : DKV_ECANCELED;
}

/* Reads that have begun end on the old database, so it keeps its overlay. */
int store_open_for_writes(struct database *read_only, struct dkv_error *err)
{
    struct store *store = read_only->store;
    struct database *successor;
    int status = database_open_successor(read_only, &successor, err);

    if (status != DKV_OK)
        return status;
    pthread_mutex_lock(&store->write_lock);
    status = overlay_copy(read_only, successor, err);
    if (status == DKV_OK)
        status = hand_over(read_only, successor);
    pthread_mutex_unlock(&store->write_lock);
    if (status != DKV_OK)
        database_close(successor);
    return status;
}

void store_retire_overlay(struct database *database, struct database *next)
{
    struct store *store = database->store;
    struct database *overlay;

    pthread_mutex_lock(&store->lock);
    overlay = atomic_exchange(&database->overlay, next);
    overlay->next_retired = store->retired;
    store->retired = overlay;
    pthread_mutex_unlock(&store->lock);
}

static struct database *take_unused(struct store *store)
{
    struct database **link = &store->retired, *database;

    pthread_mutex_lock(&store->lock);
    while (*link != NULL && atomic_load(&(*link)->users) != 0)
        link = &(*link)->next_retired;
    database = *link;
    if (database != NULL)
        *link = database->next_retired;
    pthread_mutex_unlock(&store->lock);
    return database;
}

void store_reap(struct store *store)
{
    struct database *database;

    while ((database = take_unused(store)) != NULL) {
        struct database *successor = database->successor;
        uint64_t number = database->number;

        database_close(database);
        if (successor != NULL) {
            if (!atomic_load(&store->is_closing))
                database_enable_compaction(successor);
            store_release(successor);
        } else if (number != FOLDER_NONE) {
            folder_remove(&store->folder, number);
        }
    }
}

void store_size_cache(struct store *store, uint64_t overlay_bytes)
{
    uint64_t total = store->options.cache_size;
    uint64_t taken = MEMTABLES * store->memtable_bytes + overlay_bytes;
    size_t capacity = (size_t)(total - MIN(taken, total - total / CACHE_SHARE_MIN));

    if (capacity != rocksdb_cache_get_capacity(store->cache))
        rocksdb_cache_set_capacity(store->cache, capacity);
}

int store_report(const struct store *store, int status, const struct dkv_error *err)
{
    if (status < 0 && status != DKV_ECANCELED && err->text[0] != '\0')
        store->host->log(store->host->ctx, status == DKV_ENOSPC ? DKV_LOG_WARNING : DKV_LOG_ERROR,
                         "%s", err->text);
    return status;
}

int store_check(const struct store *store, char *text)
{
    struct dkv_error err;

    err.text[0] = '\0';
    return store_report(store, status_take(text, &err), &err);
}
