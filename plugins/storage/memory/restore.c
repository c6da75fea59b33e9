/* Restores: a second table is filled beside the first and takes its place in one step. */
#include <stdlib.h>

#include "run.h"
#include "store.h"

enum { AHEAD = 16 /* entries whose memory is on its way */ };

struct memory_restore {
    struct dkv_restore base;
    struct table *table; /* nobody else's until commit */
    uint64_t index;
    struct run run; /* what an order will get next */
};

int memory_restore_open(struct dkv_store *base, uint64_t index, struct dkv_restore **restore_out)
{
    struct memory_restore *restore = calloc(1, sizeof(*restore));
    bool has_hash = ((struct memory_store *)base)->table->has_hash;

    if (restore == NULL)
        return DKV_ENOMEM;
    restore->table = table_new(has_hash, !has_hash);
    if (restore->table == NULL) {
        free(restore);
        return DKV_ENOMEM;
    }
    restore->base.store = base;
    restore->index = index;
    *restore_out = &restore->base;
    return DKV_OK;
}

static int put_by_hash(struct memory_restore *restore, const struct dkv_mutation *puts,
                       size_t count)
{
    struct table *table = restore->table;
    int status = table_prepare(table, puts, count);

    if (status != DKV_OK)
        return status;
    table_change(table, count, restore->index);
    table_clean(table);
    return DKV_OK;
}

static int add_run(struct table *table, struct run *run)
{
    run_sort(run);
    for (size_t i = 0; i < run->count; i++) {
        struct entry *old;

        if (i % MEMORY_SLICE == 0 && !order_reserve(table->order, MEMORY_SLICE))
            return DKV_ENOMEM;
        if (i + AHEAD < run->count)
            __builtin_prefetch(run->items[i + AHEAD].entry);
        old = order_set(table->order, run->items[i].entry);
        if (old != NULL)
            table_free_entry(table, old);
    }
    run->count = 0;
    return DKV_OK;
}

static int put_in_order(struct memory_restore *restore, const struct dkv_mutation *puts,
                        size_t count)
{
    int status = DKV_OK;

    for (size_t i = 0; i < count && status == DKV_OK; i++) {
        struct entry *entry = table_new_entry(restore->table, &puts[i]);

        if (entry == NULL || !run_add(&restore->run, entry))
            return DKV_ENOMEM;
        if (restore->run.count == RUN_MAX)
            status = add_run(restore->table, &restore->run);
    }
    return status;
}

int memory_restore_write(struct dkv_restore *base, struct dkv_restore_write *write)
{
    struct memory_restore *restore = (struct memory_restore *)base;
    int status =
        mutations_check(write->puts, write->count, base->store->key_max, base->store->value_max);

    for (size_t i = 0; i < write->count && status == DKV_OK; i++) {
        if (write->puts[i].kind != DKV_PUT)
            status = DKV_EINVAL;
    }
    if (status != DKV_OK)
        return status;
    return restore->table->has_hash ? put_by_hash(restore, write->puts, write->count)
                                    : put_in_order(restore, write->puts, write->count);
}

/* Who has listed keys will do so again, so the new table gets its order without being asked. */
int memory_restore_commit(struct dkv_restore *base, struct dkv_op *op)
{
    struct memory_restore *restore = (struct memory_restore *)base;
    struct memory_store *s = (struct memory_store *)base->store;
    struct table *old = s->table;
    bool had_order;
    int status;

    (void)op;
    status = restore->table->has_hash ? DKV_OK : add_run(restore->table, &restore->run);
    if (status != DKV_OK) {
        memory_restore_abort(base);
        return status;
    }
    run_clear(&restore->run);
    restore->table->applied = restore->index;
    memory_slice_begin(s);
    had_order = old->order != NULL;
    s->table = restore->table;
    memory_slice_end(s);
    memory_table_unref(s, old);
    free(restore);
    if (had_order) {
        (void)pthread_mutex_lock(&s->ordering);
        (void)memory_ordering_start(s);
        (void)pthread_mutex_unlock(&s->ordering);
    }
    return DKV_OK;
}

void memory_restore_abort(struct dkv_restore *base)
{
    struct memory_restore *restore = (struct memory_restore *)base;

    run_clear(&restore->run);
    table_free(restore->table);
    free(restore);
}

/* There are no files that could hold old values. */
int memory_rewrite(struct dkv_store *base, struct dkv_rewrite *rewrite, struct dkv_error *err)
{
    (void)base;
    (void)rewrite;
    (void)err;
    return DKV_OK;
}
