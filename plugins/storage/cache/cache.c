/* A read cache in memory over any other storage. */
#include <inttypes.h>
#include <stdio.h>
#include <sys/random.h>
#include <unistd.h>

#include "store.h"

enum { SHARDS_MAX = 16, SHARD_BYTES_MIN = 1 << 20 };

/* --- opening and closing --- */

/* More than there is would be swapped out, and slower than the store underneath. */
static int check_size(uint64_t size, struct dkv_error *err)
{
    uint64_t memory = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);

    if (size <= memory)
        return DKV_OK;
    err->status = DKV_EINVAL;
    (void)snprintf(err->text, sizeof(err->text),
                   "size is %" PRIu64 "M, but this machine has %" PRIu64 "M of memory", size >> 20,
                   memory >> 20);
    return DKV_EINVAL;
}

static int cache_check(const void *options, struct dkv_error *err)
{
    return check_size(((const struct cache_options *)options)->size, err);
}

static int fail(struct cache_store *s, struct dkv_error *err)
{
    if (s != NULL)
        free(s->shards);
    free(s);
    err->status = DKV_ENOMEM;
    (void)snprintf(err->text, sizeof(err->text),
                   "no memory for the tables of the cache; lower its size");
    return DKV_ENOMEM;
}

static size_t count_shards(uint64_t size)
{
    size_t count = 1;

    while (count < SHARDS_MAX && size / (count * 2) >= SHARD_BYTES_MIN)
        count *= 2;
    return count;
}

static int32_t ticks(uint64_t ms)
{
    return (int32_t)((ms + TICK_MS - 1) / TICK_MS);
}

static bool init_shards(struct cache_store *s, const struct cache_options *o)
{
    struct expiry expiry = {ticks(o->expire_after_write_ms), ticks(o->expire_after_access_ms)};
    size_t count = count_shards(o->size);

    s->has_expiry = expiry.after_write != 0 || expiry.after_access != 0;
    s->shards = aligned_alloc(_Alignof(struct shard), count * sizeof(*s->shards));
    if (s->shards == NULL)
        return false;
    for (; s->shards_count < count; s->shards_count++) {
        if (!shard_init(&s->shards[s->shards_count], o->size / count, &expiry)) {
            while (s->shards_count > 0)
                shard_fini(&s->shards[--s->shards_count]);
            return false;
        }
    }
    return true;
}

static int cache_open(const struct dkv_store_args *args, struct dkv_store **store_out,
                      struct dkv_error *err)
{
    const struct cache_options *options = args->options;
    struct cache_store *s;

    if (check_size(options->size, err) != DKV_OK)
        return err->status;
    s = calloc(1, sizeof(*s));
    if (s == NULL || getrandom(s->secret, sizeof(s->secret), 0) != sizeof(s->secret) ||
        !init_shards(s, options))
        return fail(s, err);
    s->host = args->host;
    dkv_wrap_init(&s->wrap, args);
    *store_out = &s->wrap.base;
    return DKV_OK;
}

static void cache_close(struct dkv_store *base)
{
    struct cache_store *s = cache_of(base);
    struct dkv_store *inner = dkv_wrap_inner(base);

    inner->ops->close(inner); /* first: it ends what is pending, and that comes through here */
    for (size_t i = 0; i < s->shards_count; i++)
        shard_fini(&s->shards[i]);
    free(s->shards);
    free(s);
}

static void cache_stats(struct dkv_store *base,
                        void (*each)(void *ctx, const char *name, uint64_t value), void *ctx)
{
    struct cache_store *s = cache_of(base);
    struct shard_stats sum = {0};

    for (size_t i = 0; i < s->shards_count; i++)
        shard_stats(&s->shards[i], &sum);
    each(ctx, "hits", sum.hits);
    each(ctx, "misses", sum.misses);
    each(ctx, "evictions", sum.evictions);
    each(ctx, "expired", sum.expired);
    each(ctx, "late_fills", sum.late_fills);
    each(ctx, "cached_keys", sum.entries);
    each(ctx, "cache_bytes", sum.used_bytes);
    dkv_wrap_stats(base, each, ctx);
}

/* --- what is passed on, and heard --- */

static int cache_applied(struct dkv_store *base, struct dkv_index *index)
{
    return cache_heard(cache_of(base), dkv_wrap_applied(base, index));
}

static int cache_snapshot_open(struct dkv_store *base, struct dkv_snapshot **snapshot_out)
{
    return cache_heard(cache_of(base), dkv_wrap_snapshot_open(base, snapshot_out));
}

static int cache_snapshot_read(struct dkv_snapshot *base, struct dkv_snapshot_read *read)
{
    return cache_heard(cache_of(base->store), dkv_wrap_snapshot_read(base, read));
}

static int cache_restore_open(struct dkv_store *base, uint64_t index,
                              struct dkv_restore **restore_out)
{
    return cache_heard(cache_of(base), dkv_wrap_restore_open(base, index, restore_out));
}

static int cache_restore_write(struct dkv_restore *base, struct dkv_restore_write *write)
{
    return cache_heard(cache_of(base->store), dkv_wrap_restore_write(base, write));
}

/* --- the descriptor --- */

#define YEAR_MS (365ll * 24 * 3600 * 1000)

static const struct dkv_option option_table[] = {
    {.name = "size",
     .type = DKV_OPTION_SIZE,
     .flags = DKV_OPTION_MEMORY(8),
     .offset = offsetof(struct cache_options, size),
     .fallback = "64M",
     .min = 64 << 10,
     .max = 1ll << 40,
     .help = "memory for the cache, with all that it needs beside keys and values"},
    {.name = "expire_after_write",
     .type = DKV_OPTION_DURATION,
     .offset = offsetof(struct cache_options, expire_after_write_ms),
     .fallback = "0s",
     .max = YEAR_MS,
     .help = "read a key from the store again so long after it was read or written; 0s: never"},
    {.name = "expire_after_access",
     .type = DKV_OPTION_DURATION,
     .offset = offsetof(struct cache_options, expire_after_access_ms),
     .fallback = "0s",
     .max = YEAR_MS,
     .help = "drop a key that nobody has asked for so long; 0s: never"},
    {.name = NULL},
};

static const struct dkv_storage_ops cache_ops = {
    .size = sizeof(struct dkv_storage_ops),
    .open = cache_open,
    .close = cache_close,
    .reader_open = cache_reader_open,
    .reader_close = cache_reader_close,
    .get = cache_get,
    .scan = cache_scan,
    .scan_keys = cache_scan_keys,
    .scan_reverse = cache_scan_reverse,
    .scan_keys_reverse = cache_scan_keys_reverse,
    .apply = cache_apply,
    .applied = cache_applied,
    .sync = cache_sync,
    .snapshot_open = cache_snapshot_open,
    .snapshot_read = cache_snapshot_read,
    .snapshot_close = dkv_wrap_snapshot_close,
    .restore_open = cache_restore_open,
    .restore_write = cache_restore_write,
    .restore_commit = cache_restore_commit,
    .restore_abort = dkv_wrap_restore_abort,
    .full = dkv_wrap_full,
    .explain = dkv_wrap_explain,
    .check = cache_check,
    .summary = cache_summary,
    .stats = cache_stats,
    .rewrite = dkv_wrap_rewrite,
};

DKV_PLUGIN_DECLARE(.name = "cache", .version = PACKAGE_VERSION, .kind = DKV_PLUGIN_STORAGE,
                   .flags = DKV_PLUGIN_WRAPS,
                   .summary = "read cache in memory over another storage", .options = option_table,
                   .options_size = sizeof(struct cache_options), .ops.storage = &cache_ops);
