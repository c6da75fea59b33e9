#include "store.h"

#include "status.h"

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

void store_replace(struct store *store, struct database *database)
{
    pthread_mutex_lock(&store->lock);
    atomic_store(&store->current->is_retired, true);
    rocksdb_cancel_all_background_work(store->current->db, false);
    store->current->next_retired = store->retired;
    store->retired = store->current;
    store->current = database;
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
        uint64_t number = database->number;

        database_close(database);
        folder_remove(&store->folder, number);
    }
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
