#include "node/storage/absent_store.h"

#include <stdlib.h>

#include "base/mem.h"

static void absent_close(struct dkv_store *store)
{
    free(store);
}

static int absent_reader_open(struct dkv_store *store, struct event_base *base,
                              struct dkv_reader **reader_out, struct dkv_error *err)
{
    (void)base;
    (void)err;
    *reader_out = xcalloc(1, sizeof(**reader_out));
    (*reader_out)->store = store;
    return DKV_OK;
}

static void absent_reader_close(struct dkv_reader *reader)
{
    free(reader);
}

static int absent_get(struct dkv_reader *reader, struct dkv_get *get)
{
    (void)reader;
    (void)get;
    return DKV_EUNAVAIL;
}

static int absent_apply(struct dkv_store *store, struct dkv_apply *apply)
{
    (void)store;
    (void)apply;
    return DKV_EUNAVAIL;
}

static int absent_applied(struct dkv_store *store, struct dkv_index *index)
{
    (void)store;
    index->index = 0;
    return DKV_OK;
}

static int absent_restore_open(struct dkv_store *store, uint64_t index,
                               struct dkv_restore **restore_out)
{
    (void)store;
    (void)index;
    (void)restore_out;
    return DKV_EUNAVAIL;
}

static const struct dkv_storage_ops operations = {
    .size = sizeof(struct dkv_storage_ops),
    .close = absent_close,
    .reader_open = absent_reader_open,
    .reader_close = absent_reader_close,
    .get = absent_get,
    .apply = absent_apply,
    .applied = absent_applied,
    .restore_open = absent_restore_open,
};

struct dkv_store *absent_store_new(void)
{
    struct dkv_store *store = xcalloc(1, sizeof(*store));

    store->ops = &operations;
    return store;
}
