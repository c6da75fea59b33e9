/* A decorator that gives any storage a lower limit for values. */
#include <stddef.h>
#include <stdlib.h>

#include "dkv/wrap.h"

struct limited_options {
    uint64_t value_max;
};

static int limited_open(const struct dkv_store_args *args, struct dkv_store **store_out,
                        struct dkv_error *err)
{
    const struct limited_options *options = args->options;
    struct dkv_wrap_store *store = calloc(1, sizeof(*store));

    (void)err;
    if (store == NULL)
        return DKV_ENOMEM;
    dkv_wrap_init(store, args);
    store->base.value_max = options->value_max;
    *store_out = &store->base;
    return DKV_OK;
}

static int limited_apply(struct dkv_store *store, struct dkv_apply *apply)
{
    for (size_t i = 0; i < apply->count; i++) {
        if (apply->mutations[i].kind == DKV_PUT && apply->mutations[i].value.len > store->value_max)
            return DKV_ETOOBIG;
    }
    return dkv_wrap_apply(store, apply);
}

static const struct dkv_option options[] = {
    {.name = "value_max",
     .type = DKV_OPTION_SIZE,
     .offset = offsetof(struct limited_options, value_max),
     .fallback = "16M",
     .help = "the largest stored value"},
    {.name = NULL},
};

static const struct dkv_storage_ops operations = {
    .size = sizeof(struct dkv_storage_ops),
    .open = limited_open,
    .apply = limited_apply,
    .close = dkv_wrap_close,
    .reader_open = dkv_wrap_reader_open,
    .reader_close = dkv_wrap_reader_close,
    .get = dkv_wrap_get,
    .scan = dkv_wrap_scan,
    .summary = dkv_wrap_summary,
    .applied = dkv_wrap_applied,
    .sync = dkv_wrap_sync,
    .snapshot_open = dkv_wrap_snapshot_open,
    .snapshot_read = dkv_wrap_snapshot_read,
    .snapshot_close = dkv_wrap_snapshot_close,
    .restore_open = dkv_wrap_restore_open,
    .restore_write = dkv_wrap_restore_write,
    .restore_commit = dkv_wrap_restore_commit,
    .restore_abort = dkv_wrap_restore_abort,
    .full = dkv_wrap_full,
};

DKV_PLUGIN_DECLARE(.name = "limited", .version = "1.0", .kind = DKV_PLUGIN_STORAGE,
                   .flags = DKV_PLUGIN_WRAPS, .summary = "lowers the value limit, for tests",
                   .options = options, .options_size = sizeof(struct limited_options),
                   .ops.storage = &operations);
