/* Opening and closing, batches, single keys. */
#include "store.h"

#include <stdio.h>
#include <stdlib.h>
#include <time.h>

int memory_store_open(const struct dkv_store_args *args, bool has_hash,
                      struct dkv_store **store_out, struct dkv_error *err)
{
    struct memory_store *s = calloc(1, sizeof(*s));

    if (s != NULL)
        s->table = table_new(has_hash, !has_hash);
    if (s == NULL || s->table == NULL) {
        free(s);
        err->status = DKV_ENOMEM;
        (void)snprintf(err->text, sizeof(err->text), "no memory for an empty table");
        return DKV_ENOMEM;
    }
    rwlock_init(&s->lock);
    (void)pthread_mutex_init(&s->change, NULL);
    (void)pthread_mutex_init(&s->views, NULL);
    (void)pthread_mutex_init(&s->ordering, NULL);
    s->host = args->host;
    s->base.caps = DKV_CAP_SCAN | DKV_CAP_ORDERED | DKV_CAP_SNAPSHOT | DKV_CAP_SUMMARY;
    s->base.key_max = UINT16_MAX;
    s->base.value_max = UINT32_MAX;
    *store_out = &s->base;
    return DKV_OK;
}

void memory_close(struct dkv_store *base)
{
    struct memory_store *s = (struct memory_store *)base;

    memory_ordering_end(s);
    table_free(s->table);
    (void)pthread_mutex_destroy(&s->ordering);
    (void)pthread_mutex_destroy(&s->views);
    (void)pthread_mutex_destroy(&s->change);
    rwlock_destroy(&s->lock);
    free(s);
}

int memory_get(struct dkv_reader *reader, struct dkv_get *get)
{
    struct memory_store *s = (struct memory_store *)reader->store;
    const struct entry *entry;

    rwlock_read(&s->lock);
    entry = table_find(s->table, get->key);
    if (entry != NULL && entry->is_tombstone)
        entry = NULL;
    if (entry != NULL)
        (void)get->read.emit(&get->read, entry_key(entry), entry_value(entry));
    rwlock_unlock(&s->lock);
    return entry == NULL ? DKV_ENOENT : DKV_OK;
}

/* The mutex alone would not do: who unlocks it and locks it again at once wins against who waits. */
void memory_slice_begin(struct memory_store *store)
{
    const struct timespec moment = {.tv_nsec = 20000};

    while (atomic_load(&store->is_applying))
        (void)nanosleep(&moment, NULL);
    (void)pthread_mutex_lock(&store->change);
    rwlock_write(&store->lock);
}

/* The caller holds `change`. */
static void publish_size(struct memory_store *store)
{
    atomic_store_explicit(&store->size_bytes, store->table->arena.object_bytes,
                          memory_order_relaxed);
}

void memory_stats(struct dkv_store *base, void (*each)(void *ctx, const char *name, uint64_t value),
                  void *ctx)
{
    each(ctx, "size_bytes", atomic_load(&((struct memory_store *)base)->size_bytes));
}

void memory_slice_end(struct memory_store *store)
{
    publish_size(store);
    rwlock_unlock(&store->lock);
    (void)pthread_mutex_unlock(&store->change);
}

int memory_apply(struct dkv_store *base, struct dkv_apply *apply)
{
    struct memory_store *s = (struct memory_store *)base;
    int status = mutations_check(apply->mutations, apply->count, base->key_max, base->value_max);

    if (status != DKV_OK || apply->index <= s->table->applied)
        return status;
    atomic_store(&s->is_applying, true);
    (void)pthread_mutex_lock(&s->change);
    atomic_store(&s->is_applying, false);
    status = table_prepare(s->table, apply->mutations, apply->count);
    if (status == DKV_OK) {
        rwlock_write(&s->lock);
        table_change(s->table, apply->count, apply->index);
        rwlock_unlock(&s->lock);
        table_clean(s->table);
        publish_size(s);
    }
    (void)pthread_mutex_unlock(&s->change);
    return status;
}

int memory_applied(struct dkv_store *base, struct dkv_index *index)
{
    index->index = ((struct memory_store *)base)->table->applied;
    return DKV_OK;
}

/* Nothing here outlives the process. */
int memory_sync(struct dkv_store *base, struct dkv_index *index)
{
    (void)base;
    index->index = 0;
    return DKV_OK;
}
