/* Views of the content at one index, and snapshots, which are views that are read to their end. */
#include "store.h"

#include <stdlib.h>

/* Not zeroed: the most part of a view is room for a key. */
static struct memory_view *view_new(struct memory_store *store)
{
    struct memory_view *view = malloc(sizeof(*view));

    if (view == NULL)
        return NULL;
    view->in_table = (struct table_view){.index = 0};
    view->store = store;
    view->is_walked = false;
    view->position = 0;
    view->after_len = 0;
    return view;
}

struct memory_view *memory_view_pin(struct memory_store *store)
{
    struct memory_view *view = view_new(store);
    struct table *table = store->table;

    if (view == NULL)
        return NULL;
    view->table = table;
    view->in_table.index = table->applied;
    (void)pthread_mutex_lock(&store->views);
    table->refs++;
    view->in_table.previous = table->newest;
    *(table->newest != NULL ? &table->newest->next : &table->oldest) = &view->in_table;
    table->newest = &view->in_table;
    (void)pthread_mutex_unlock(&store->views);
    return view;
}

struct memory_view *memory_view_open(struct memory_store *store)
{
    struct memory_view *view;

    rwlock_read(&store->lock);
    view = memory_view_pin(store);
    rwlock_unlock(&store->lock);
    return view;
}

void memory_table_unref(struct memory_store *store, struct table *table)
{
    bool is_last;

    (void)pthread_mutex_lock(&store->views);
    is_last = --table->refs == 0;
    (void)pthread_mutex_unlock(&store->views);
    if (is_last)
        table_free(table);
}

/* Old versions that no view needs any more go in slices, so that the writer gets its turn. */
void memory_view_close(struct memory_view *view)
{
    struct table_view *this = &view->in_table;
    struct memory_store *store = view->store;
    struct table *table = view->table;
    bool is_more = true;

    rwlock_read(&store->lock);
    (void)pthread_mutex_lock(&store->views);
    *(this->previous != NULL ? &this->previous->next : &table->oldest) = this->next;
    *(this->next != NULL ? &this->next->previous : &table->newest) = this->previous;
    (void)pthread_mutex_unlock(&store->views);
    rwlock_unlock(&store->lock);
    free(view);
    while (is_more) {
        memory_slice_begin(store);
        is_more = table_prune(table, MEMORY_SLICE);
        memory_slice_end(store);
    }
    memory_table_unref(store, table);
}

struct found {
    const struct entry **entries;
    size_t count;
    uint64_t index;
};

static void add_found(void *ctx, struct entry *entry)
{
    struct found *found = ctx;
    const struct entry *seen = entry_seen(entry, found->index);

    if (seen != NULL)
        found->entries[found->count++] = seen;
}

void memory_view_set_after(struct memory_view *view, const struct entry *entry)
{
    view->after_len = entry->key_len;
    memcpy(view->after, entry->bytes, entry->key_len);
}

static bool walk_order(struct memory_view *view, struct found *found)
{
    const struct order *order = view->table->order;
    struct dkv_slice none = {NULL, 0}, after = {view->after, view->after_len};
    struct order_at at;

    order_seek(order, none, after, &at);
    for (unsigned i = 0; i < MEMORY_WALK_BATCH; i++) {
        struct entry *entry = order_next(order, &at);

        if (entry == NULL)
            return false;
        add_found(found, entry);
        if (i + 1 == MEMORY_WALK_BATCH)
            memory_view_set_after(view, entry);
    }
    return true;
}

bool memory_view_walk(struct memory_view *view, const struct entry **entries, size_t *count_out)
{
    struct found found = {.entries = entries, .index = view->in_table.index};

    if (view->is_walked)
        return false;
    rwlock_read(&view->store->lock);
    view->is_walked = view->table->has_hash
                          ? !hash_walk(&view->table->hash, &view->position, add_found, &found)
                          : !walk_order(view, &found);
    rwlock_unlock(&view->store->lock);
    *count_out = found.count;
    return true;
}

struct memory_snapshot {
    struct dkv_snapshot base;
    struct memory_view *view;
    size_t count, next;
    const struct entry *ready[MEMORY_WALK_BATCH]; /* walked, not emitted yet; pinned by the view */
};

int memory_snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out)
{
    struct memory_snapshot *snapshot = calloc(1, sizeof(*snapshot));

    if (snapshot == NULL)
        return DKV_ENOMEM;
    snapshot->view = memory_view_open((struct memory_store *)base);
    if (snapshot->view == NULL) {
        free(snapshot);
        return DKV_ENOMEM;
    }
    snapshot->base.store = base;
    snapshot->base.index = snapshot->view->in_table.index;
    *snapshot_out = &snapshot->base;
    return DKV_OK;
}

int memory_snapshot_read(struct dkv_snapshot *base, struct dkv_snapshot_read *read)
{
    struct memory_snapshot *snapshot = (struct memory_snapshot *)base;
    size_t bytes = 0;

    read->end = false;
    for (;;) {
        while (snapshot->next < snapshot->count) {
            const struct entry *entry = snapshot->ready[snapshot->next];

            if (bytes > 0 && bytes >= read->bytes_max)
                return DKV_OK;
            if (snapshot->next + 8 < snapshot->count)
                __builtin_prefetch(snapshot->ready[snapshot->next + 8]);
            snapshot->next++;
            bytes += (size_t)entry->key_len + entry->value_len + 1;
            if (read->read.emit(&read->read, entry_key(entry), entry_value(entry)) != 0)
                return DKV_OK;
        }
        snapshot->count = snapshot->next = 0;
        if (!memory_view_walk(snapshot->view, snapshot->ready, &snapshot->count)) {
            read->end = true;
            return DKV_OK;
        }
    }
}

void memory_snapshot_close(struct dkv_snapshot *base)
{
    struct memory_snapshot *snapshot = (struct memory_snapshot *)base;

    memory_view_close(snapshot->view);
    free(snapshot);
}
