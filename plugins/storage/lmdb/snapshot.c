/* A snapshot is what a scan notes, kept: references to the generations, an LMDB view, the index.
 * LMDB does not reuse a page that a view may need, so a snapshot lets the file grow.  Much content needs
 * much time to read, so it is not the age that counts: the committer takes the view away when nobody has
 * read it for snapshot_max, when the file has become twice as large, or when a commit finds no room.  The
 * next snapshot_read() says DKV_ECANCELED. */
#include "merge.h"

#include <stdlib.h>

#define GROWTH_MIN ((uint64_t)1 << 30) /* of the file, for one snapshot */

struct lmdb_snapshot {
    struct dkv_snapshot base;
    struct lmdb_snapshot *next; /* store->lock */
    uint64_t file_bytes;        /* when it was taken */
    atomic_bool is_unwanted;
    pthread_mutex_t lock; /* the reading thread against expiry; after store->lock */
    uint64_t read_ms;     /* the last time; before the first, when it was taken */
    struct view view;     /* without a transaction: expired */
    unsigned content;
    struct merge merge;
    bool started;
    int status; /* what ended it early */
    size_t last_key_len;
    char last_key[ENV_KEY_MAX]; /* that was emitted */
};

static uint64_t host_now_ms(const struct lmdb_store *store)
{
    return store->host != NULL && store->host->now_ms != NULL
               ? store->host->now_ms(store->host->ctx)
               : store__now_ms();
}

int lmdb_snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out)
{
    struct lmdb_store *store = store_of(base);
    struct lmdb_snapshot *snapshot = calloc(1, sizeof(*snapshot));
    int code;

    if (snapshot == NULL)
        return DKV_ENOMEM;
    snapshot->base.store = base;
    snapshot->view.is_quiet = true;
    snapshot->read_ms = host_now_ms(store);
    snapshot->file_bytes = atomic_load(&store->env.file_bytes);
    (void)pthread_mutex_init(&snapshot->lock, NULL);
    /* The committer needs store->lock to retire a generation: the same pairing as a reader's. */
    pthread_mutex_lock(&store->lock);
    code = view_begin(&snapshot->view, &store->env);
    if (code == 0) {
        merge_note(&snapshot->merge, store);
        snapshot->content = store->active;
        snapshot->base.index = store->applied;
        snapshot->next = store->snapshots;
        store->snapshots = snapshot;
        pthread_cond_signal(&store->wake);
    }
    pthread_mutex_unlock(&store->lock);
    if (code != 0) {
        (void)pthread_mutex_destroy(&snapshot->lock);
        free(snapshot);
        return lmdb_status(code);
    }
    *snapshot_out = &snapshot->base;
    return DKV_OK;
}

static void release(struct lmdb_snapshot *snapshot)
{
    if (snapshot->view.txn == NULL)
        return;
    merge_end(&snapshot->merge);
    view_end(&snapshot->view);
}

static void give_up(struct lmdb_snapshot *snapshot, const char *why)
{
    host_log(store_of(snapshot->base.store)->host, LOG_LEVEL_WARNING,
             "lmdb: snapshot of index %llu is given up: %s",
             (unsigned long long)snapshot->base.index, why);
    release(snapshot);
    snapshot->status = DKV_ECANCELED;
}

/* NULL: it may stay. */
static const char *harm_of(const struct lmdb_store *store, const struct lmdb_snapshot *snapshot)
{
    uint64_t before = snapshot->file_bytes, now = atomic_load(&store->env.file_bytes);

    if (store->failure == DKV_ENOSPC)
        return "there is no space for a commit";
    return now > before + (before > GROWTH_MIN ? before : GROWTH_MIN)
               ? "the file has grown too much since it was taken"
               : NULL;
}

void snapshots_expire(struct lmdb_store *store)
{
    uint64_t now_ms = host_now_ms(store);

    for (struct lmdb_snapshot *at = store->snapshots; at != NULL; at = at->next) {
        const char *why = harm_of(store, at);

        if (pthread_mutex_trylock(&at->lock) != 0) {
            if (why != NULL)
                atomic_store(&at->is_unwanted, true); /* who reads it lets go */
            continue;
        }
        if (why == NULL && now_ms >= at->read_ms + store->options.snapshot_max_ms)
            why = "nobody has read it for snapshot_max";
        if (at->view.txn != NULL && why != NULL) {
            give_up(at, why);
            store->retry_now = true;
        }
        pthread_mutex_unlock(&at->lock);
    }
}

void snapshots_cancel(struct lmdb_store *store)
{
    for (struct lmdb_snapshot *at = store->snapshots; at != NULL; at = at->next) {
        pthread_mutex_lock(&at->lock);
        if (at->view.txn != NULL)
            give_up(at, "the file was rewritten");
        pthread_mutex_unlock(&at->lock);
    }
}

static int chunk_emit(struct lmdb_snapshot *snapshot, struct dkv_snapshot_read *read)
{
    size_t bytes = 0;

    do {
        struct dkv_slice key, value;
        int status = merge_next(&snapshot->merge, &key, &value);

        if (status == DKV_ENOENT) {
            read->end = true;
            return DKV_OK;
        }
        if (status != DKV_OK)
            return status;
        snapshot->last_key_len = key.len;
        memcpy(snapshot->last_key, key.data, key.len);
        bytes += key.len + value.len;
        if (read->read.emit(&read->read, key, value) != 0)
            return DKV_OK;
    } while (bytes < read->bytes_max);
    return DKV_OK;
}

int lmdb_snapshot_read(struct dkv_snapshot *base, struct dkv_snapshot_read *read)
{
    struct lmdb_snapshot *snapshot = (struct lmdb_snapshot *)base;
    struct dkv_slice all = {"", 0};
    int status;

    read->end = false;
    pthread_mutex_lock(&snapshot->lock);
    if (snapshot->view.txn != NULL && atomic_load(&snapshot->is_unwanted))
        give_up(snapshot, "it takes space that is needed");
    status = snapshot->status;
    if (status == DKV_OK && !snapshot->started) {
        snapshot->started = true;
        status = merge_start(&snapshot->merge, &snapshot->view, snapshot->content, all, all);
    }
    if (status == DKV_OK)
        status = chunk_emit(snapshot, read);
    snapshot->status = status;
    snapshot->read_ms = host_now_ms(store_of(base->store));
    pthread_mutex_unlock(&snapshot->lock);
    if (status == DKV_ECORRUPT)
        status = reader_confirm_corruption(
            base->store, all, (struct dkv_slice){snapshot->last_key, snapshot->last_key_len}, 0);
    return status == DKV_EUNAVAIL ? DKV_ECANCELED : status;
}

void lmdb_snapshot_close(struct dkv_snapshot *base)
{
    struct lmdb_snapshot *snapshot = (struct lmdb_snapshot *)base;
    struct lmdb_store *store = store_of(base->store);
    struct lmdb_snapshot **at;
    bool was_open;

    pthread_mutex_lock(&store->lock);
    for (at = &store->snapshots; *at != snapshot; at = &(*at)->next)
        continue;
    *at = snapshot->next;
    /* Once the snapshot is off the list, a rewrite may close its file. */
    was_open = snapshot->view.txn != NULL;
    view_end(&snapshot->view);
    pthread_mutex_unlock(&store->lock);
    if (was_open)
        merge_end(&snapshot->merge);
    /* Pages came free: a commit that found the map full may fit now. */
    pthread_mutex_lock(&store->lock);
    store->retry_now = store->failure == DKV_ENOSPC;
    pthread_cond_signal(&store->wake);
    pthread_mutex_unlock(&store->lock);
    (void)pthread_mutex_destroy(&snapshot->lock);
    free(snapshot);
}
