#include "overlay.h"

#include <sys/param.h>

#include "store.h"

/* The first byte of each value in the overlay. */
enum { TAG_DELETE, TAG_PUT };
/* Even a small store must hold the batches that a start replays. */
enum { LIMIT_BYTES_MIN = 16 << 20 };

struct database *overlay_acquire(struct database *database)
{
    struct database *overlay;

    if (atomic_load(&database->overlay) == NULL)
        return NULL;
    pthread_mutex_lock(&database->store->lock);
    overlay = atomic_load(&database->overlay);
    if (overlay != NULL)
        atomic_fetch_add(&overlay->users, 1);
    pthread_mutex_unlock(&database->store->lock);
    return overlay;
}

uint64_t overlay_bytes(struct database *database)
{
    struct database *overlay = overlay_acquire(database);
    uint64_t bytes;

    if (overlay == NULL)
        return 0;
    bytes = database_property(overlay, "rocksdb.cur-size-all-mem-tables");
    store_release(overlay);
    return bytes;
}

/* --- reading --- */

bool overlay_decode(struct dkv_slice *value)
{
    const char *bytes = value->data;

    *value = (struct dkv_slice){bytes + 1, value->len - 1};
    return bytes[0] == TAG_PUT;
}

int overlay_get(struct database *database, struct dkv_get *get)
{
    struct database *overlay = overlay_acquire(database);
    struct dkv_slice value;
    char *found, *text = NULL;
    int status;

    if (overlay == NULL)
        return DKV_PENDING;
    found = rocksdb_get(overlay->db, overlay->read[TIER_ALL], get->key.data, get->key.len,
                        &value.len, &text);
    store_release(overlay);
    if (found == NULL)
        return text != NULL ? store_check(database->store, text) : DKV_PENDING;
    value.data = found;
    status = overlay_decode(&value) ? DKV_OK : DKV_ENOENT;
    if (status == DKV_OK)
        (void)get->read.emit(&get->read, get->key, value);
    rocksdb_free(found);
    return status;
}

/* --- writing --- */

static void add_tagged(rocksdb_writebatch_t *batch, struct dkv_slice key, char tag,
                       struct dkv_slice value)
{
    const char *const keys[] = {key.data}, *const values[] = {&tag, value.data};
    const size_t value_lens[] = {1, value.len};

    rocksdb_writebatch_putv(batch, 1, keys, &key.len, value.len != 0 ? 2 : 1, values, value_lens);
}

/* The state record is left out, because overlay_copy() writes its own. */
static void add_put(void *batch, const char *key, size_t key_len, const char *value,
                    size_t value_len)
{
    if (key_len != 0)
        add_tagged(batch, (struct dkv_slice){key, key_len}, TAG_PUT,
                   (struct dkv_slice){value, value_len});
}

static void add_delete(void *batch, const char *key, size_t key_len)
{
    add_tagged(batch, (struct dkv_slice){key, key_len}, TAG_DELETE, (struct dkv_slice){0});
}

static uint64_t limit_bytes(const struct store *store)
{
    return MAX(store->options.cache_size / 2, (uint64_t)LIMIT_BYTES_MIN);
}

/* DKV_ENOSPC: they take half of the limit, so a compaction does not pay. */
static int copy_newest_versions(const struct database *from, struct database *to)
{
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(from->db, from->read[TIER_ALL]);
    char *text = NULL;
    bool fits = true;

    for (rocksdb_iter_seek_to_first(iterator); fits && text == NULL && rocksdb_iter_valid(iterator);
         rocksdb_iter_next(iterator)) {
        struct dkv_slice key, value;

        key.data = rocksdb_iter_key(iterator, &key.len);
        value.data = rocksdb_iter_value(iterator, &value.len);
        rocksdb_put(to->db, to->write_waiting, key.data, key.len, value.data, value.len, &text);
        fits =
            database_property(to, "rocksdb.cur-size-all-mem-tables") < limit_bytes(to->store) / 2;
    }
    rocksdb_iter_get_error(iterator, &text);
    rocksdb_iter_destroy(iterator);
    return text == NULL && !fits ? DKV_ENOSPC : store_check(from->store, text);
}

/* A memtable keeps every version of a key, so ticks and renewals alone would fill an overlay. */
static int renew_overlay(struct database *database, struct dkv_error *err)
{
    struct database *old = atomic_load(&database->overlay), *next;
    int status = database_open(database->store, FOLDER_NONE, &next, err);

    if (status != DKV_OK)
        return status;
    if (old == NULL) {
        atomic_store(&database->overlay, next);
        return DKV_OK;
    }
    status = copy_newest_versions(old, next);
    if (status == DKV_OK) {
        store_retire_overlay(database, next);
    } else {
        atomic_store(&old->is_compaction_off, true);
        database_close(next);
    }
    return status;
}

int overlay_write(struct database *database, rocksdb_writebatch_t *batch, bool may_wait,
                  struct dkv_error *err)
{
    struct database *overlay = atomic_load(&database->overlay);
    rocksdb_writebatch_t *tagged;
    int status;

    if (overlay != NULL && atomic_load(&overlay->is_compaction_off))
        return DKV_ENOSPC;
    if (overlay == NULL || overlay_bytes(database) >= limit_bytes(database->store)) {
        status = may_wait ? renew_overlay(database, err) : DKV_PENDING;
        if (status != DKV_OK)
            return status;
        overlay = atomic_load(&database->overlay);
    }
    tagged = rocksdb_writebatch_create();
    rocksdb_writebatch_iterate(batch, tagged, add_put, add_delete);
    status = database_write(overlay, tagged, may_wait, err);
    rocksdb_writebatch_destroy(tagged);
    return status;
}

static int copy_changes(const struct database *overlay, rocksdb_writebatch_t *batch)
{
    rocksdb_iterator_t *iterator = rocksdb_create_iterator(overlay->db, overlay->read[TIER_ALL]);
    char *text = NULL;

    for (rocksdb_iter_seek_to_first(iterator); rocksdb_iter_valid(iterator);
         rocksdb_iter_next(iterator)) {
        struct dkv_slice key, value;

        key.data = rocksdb_iter_key(iterator, &key.len);
        value.data = rocksdb_iter_value(iterator, &value.len);
        if (overlay_decode(&value))
            rocksdb_writebatch_put(batch, key.data, key.len, value.data, value.len);
        else
            rocksdb_writebatch_delete(batch, key.data, key.len);
    }
    rocksdb_iter_get_error(iterator, &text);
    rocksdb_iter_destroy(iterator);
    return store_check(overlay->store, text);
}

/* It is one batch, because a flush between two would write a content that no index has. */
int overlay_copy(struct database *database, struct database *to, struct dkv_error *err)
{
    const struct database *overlay = atomic_load(&database->overlay);
    rocksdb_writebatch_t *batch;
    int status;

    if (overlay == NULL)
        return DKV_OK;
    batch = rocksdb_writebatch_create();
    batch_set_index(batch, atomic_load(&database->applied));
    status = copy_changes(overlay, batch);
    if (status == DKV_OK)
        status = database_write(to, batch, false, err);
    rocksdb_writebatch_destroy(batch);
    return status;
}

int overlay_drain(struct database *database, struct dkv_error *err)
{
    int status = overlay_copy(database, database, err);

    if (status == DKV_OK && atomic_load(&database->overlay) != NULL)
        store_retire_overlay(database, NULL);
    return status;
}
