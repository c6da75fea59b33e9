/* For storages over another one (decorators): passes every call on to the store underneath.
 *
 * A decorator takes from here what it leaves alone.  Its own structs begin with the ones below, its open()
 * calls dkv_wrap_init(), and the slots of its table that it does not fill itself are the functions of the
 * same name.  The operations that are passed on are those of the caller, so what is pending in the
 * store underneath is answered by that store.  docs/internals/plugin-guide.md has an example.
 *
 * All of this is compiled into the plugin; nothing here is part of the ABI. */
#ifndef DKV_WRAP_H
#define DKV_WRAP_H

#include <stdlib.h>

#include "dkv/storage.h"

struct dkv_wrap_store {
    struct dkv_store base;
    struct dkv_store *inner;
};

struct dkv_wrap_reader {
    struct dkv_reader base;
    struct dkv_reader *inner;
};

struct dkv_wrap_snapshot {
    struct dkv_snapshot base;
    struct dkv_snapshot *inner;
};

struct dkv_wrap_restore {
    struct dkv_restore base;
    struct dkv_restore *inner;
};

static inline struct dkv_store *dkv_wrap_inner(struct dkv_store *base)
{
    return ((struct dkv_wrap_store *)base)->inner;
}

static inline struct dkv_reader *dkv_wrap_reader_inner(struct dkv_reader *base)
{
    return ((struct dkv_wrap_reader *)base)->inner;
}

/* In open(): the capabilities and limits are those of the store underneath. */
static inline void dkv_wrap_init(struct dkv_wrap_store *store, const struct dkv_store_args *args)
{
    store->inner = args->inner;
    store->base.caps = args->inner->caps;
    store->base.key_max = args->inner->key_max;
    store->base.value_max = args->inner->value_max;
}

static inline void dkv_wrap_close(struct dkv_store *base)
{
    struct dkv_store *inner = dkv_wrap_inner(base);

    inner->ops->close(inner); /* first: what it ends may be the decorator's own operations */
    free(base);
}

static inline int dkv_wrap_reader_open(struct dkv_store *base, struct event_base *loop,
                                       struct dkv_reader **reader_out, struct dkv_error *err)
{
    struct dkv_wrap_reader *reader = (struct dkv_wrap_reader *)calloc(1, sizeof(*reader));
    struct dkv_store *inner = dkv_wrap_inner(base);
    int status =
        reader == NULL ? DKV_ENOMEM : inner->ops->reader_open(inner, loop, &reader->inner, err);

    if (status != DKV_OK) {
        free(reader);
        return status;
    }
    reader->base.store = base;
    *reader_out = &reader->base;
    return DKV_OK;
}

static inline void dkv_wrap_reader_close(struct dkv_reader *base)
{
    struct dkv_reader *inner = dkv_wrap_reader_inner(base);

    inner->store->ops->reader_close(inner);
    free(base);
}

static inline int dkv_wrap_get(struct dkv_reader *base, struct dkv_get *get)
{
    struct dkv_reader *inner = dkv_wrap_reader_inner(base);

    return inner->store->ops->get(inner, get);
}

static inline int dkv_wrap_scan(struct dkv_reader *base, struct dkv_scan *scan)
{
    struct dkv_reader *inner = dkv_wrap_reader_inner(base);

    return inner->store->ops->scan == NULL ? DKV_ENOTSUP : inner->store->ops->scan(inner, scan);
}

/* Not for a decorator that changes values, or that has a scan() of its own which this would bypass. */
static inline int dkv_wrap_scan_keys(struct dkv_reader *base, struct dkv_scan *scan)
{
    struct dkv_reader *inner = dkv_wrap_reader_inner(base);

    return inner->store->ops->scan_keys == NULL ? dkv_wrap_scan(base, scan)
                                                : inner->store->ops->scan_keys(inner, scan);
}

/* Not for a decorator that has a scan() of its own which this would bypass. */
static inline int dkv_wrap_scan_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    struct dkv_reader *inner = dkv_wrap_reader_inner(base);

    return inner->store->ops->scan_reverse == NULL ? DKV_ENOTSUP
                                                   : inner->store->ops->scan_reverse(inner, scan);
}

/* Only for a decorator that may use dkv_wrap_scan_keys(). */
static inline int dkv_wrap_scan_keys_reverse(struct dkv_reader *base, struct dkv_scan *scan)
{
    struct dkv_reader *inner = dkv_wrap_reader_inner(base);

    return inner->store->ops->scan_keys_reverse == NULL
               ? dkv_wrap_scan_reverse(base, scan)
               : inner->store->ops->scan_keys_reverse(inner, scan);
}

static inline int dkv_wrap_apply(struct dkv_store *base, struct dkv_apply *apply)
{
    return dkv_wrap_inner(base)->ops->apply(dkv_wrap_inner(base), apply);
}

static inline int dkv_wrap_applied(struct dkv_store *base, struct dkv_index *index)
{
    return dkv_wrap_inner(base)->ops->applied(dkv_wrap_inner(base), index);
}

static inline int dkv_wrap_sync(struct dkv_store *base, struct dkv_index *index)
{
    struct dkv_store *inner = dkv_wrap_inner(base);

    return inner->ops->sync == NULL ? DKV_ENOTSUP : inner->ops->sync(inner, index);
}

static inline int dkv_wrap_snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out)
{
    struct dkv_wrap_snapshot *snapshot = (struct dkv_wrap_snapshot *)calloc(1, sizeof(*snapshot));
    struct dkv_store *inner = dkv_wrap_inner(base);
    int status = inner->ops->snapshot_open == NULL ? DKV_ENOTSUP
                 : snapshot == NULL                ? DKV_ENOMEM
                                    : inner->ops->snapshot_open(inner, &snapshot->inner);

    if (status != DKV_OK) {
        free(snapshot);
        return status;
    }
    snapshot->base.store = base;
    snapshot->base.index = snapshot->inner->index;
    *snapshot_out = &snapshot->base;
    return DKV_OK;
}

static inline int dkv_wrap_snapshot_read(struct dkv_snapshot *base, struct dkv_snapshot_read *read)
{
    struct dkv_snapshot *inner = ((struct dkv_wrap_snapshot *)base)->inner;

    return inner->store->ops->snapshot_read(inner, read);
}

static inline void dkv_wrap_snapshot_close(struct dkv_snapshot *base)
{
    struct dkv_snapshot *inner = ((struct dkv_wrap_snapshot *)base)->inner;

    inner->store->ops->snapshot_close(inner);
    free(base);
}

static inline int dkv_wrap_restore_open(struct dkv_store *base, uint64_t index,
                                        struct dkv_restore **restore_out)
{
    struct dkv_wrap_restore *restore = (struct dkv_wrap_restore *)calloc(1, sizeof(*restore));
    struct dkv_store *inner = dkv_wrap_inner(base);
    int status =
        restore == NULL ? DKV_ENOMEM : inner->ops->restore_open(inner, index, &restore->inner);

    if (status != DKV_OK) {
        free(restore);
        return status;
    }
    restore->base.store = base;
    *restore_out = &restore->base;
    return DKV_OK;
}

static inline int dkv_wrap_restore_write(struct dkv_restore *base, struct dkv_restore_write *write)
{
    struct dkv_restore *inner = ((struct dkv_wrap_restore *)base)->inner;

    return inner->store->ops->restore_write(inner, write);
}

static inline int dkv_wrap_restore_commit(struct dkv_restore *base, struct dkv_op *op)
{
    struct dkv_restore *inner = ((struct dkv_wrap_restore *)base)->inner;

    free(base);
    return inner->store->ops->restore_commit(inner, op);
}

static inline void dkv_wrap_restore_abort(struct dkv_restore *base)
{
    struct dkv_restore *inner = ((struct dkv_wrap_restore *)base)->inner;

    free(base);
    inner->store->ops->restore_abort(inner);
}

static inline const char *dkv_wrap_full(struct dkv_store *base)
{
    struct dkv_store *inner = dkv_wrap_inner(base);

    return inner->ops->full == NULL ? NULL : inner->ops->full(inner);
}

static inline void dkv_wrap_explain(struct dkv_store *base, struct dkv_error *why_out)
{
    struct dkv_store *inner = dkv_wrap_inner(base);

    if (inner->ops->explain != NULL)
        inner->ops->explain(inner, why_out);
}

static inline int dkv_wrap_summary(struct dkv_reader *base, struct dkv_summary *summary)
{
    struct dkv_reader *inner = dkv_wrap_reader_inner(base);

    return inner->store->ops->summary == NULL ? DKV_ENOTSUP
                                              : inner->store->ops->summary(inner, summary);
}

static inline void dkv_wrap_stats(struct dkv_store *base,
                                  void (*each)(void *ctx, const char *name, uint64_t value),
                                  void *ctx)
{
    struct dkv_store *inner = dkv_wrap_inner(base);

    if (inner->ops->stats != NULL)
        inner->ops->stats(inner, each, ctx);
}

/* Not for a decorator that keeps values in files of its own. */
static inline int dkv_wrap_rewrite(struct dkv_store *base, struct dkv_rewrite *rewrite,
                                   struct dkv_error *err)
{
    struct dkv_store *inner = dkv_wrap_inner(base);

    return inner->ops->rewrite == NULL ? DKV_ENOTSUP : inner->ops->rewrite(inner, rewrite, err);
}

#endif
