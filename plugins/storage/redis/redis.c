/* The descriptor of the plugin: its options, its calls, its numbers. */
#include "store.h"

static void redis_stats(struct dkv_store *base,
                        void (*each)(void *ctx, const char *name, uint64_t value), void *ctx)
{
    struct redis_stats *s = &store_of(base)->stats;

    each(ctx, "batches", s->batches);
    each(ctx, "batches_repeated", s->batches_repeated);
    each(ctx, "reads", s->reads);
    each(ctx, "reads_repeated", s->reads_repeated);
    each(ctx, "requests", s->requests);
    each(ctx, "connections", s->connections);
    each(ctx, "refusals", s->refusals);
    each(ctx, "server_used_bytes", s->used_bytes);
    each(ctx, "server_limit_bytes", s->limit_bytes);
}

static void redis_limits(const void *options, uint32_t *key_max_out, uint64_t *value_max_out)
{
    (void)options;
    *key_max_out = KEY_BYTES_MAX;
    *value_max_out = VALUE_MAX;
}

static const struct dkv_option option_table[] = {
    {.name = "server",
     .type = DKV_OPTION_STRING,
     .offset = offsetof(struct redis_options, server),
     .fallback = "127.0.0.1:6379",
     .help = "HOST:PORT, the path of a Unix socket, or a redis:// or rediss:// URL"},
    {.name = "user",
     .type = DKV_OPTION_STRING,
     .flags = DKV_OPTION_SECRET, /* USER:PASSWORD is a valid name too */
     .offset = offsetof(struct redis_options, user),
     .help = "user of Redis; without it the password is that of the default user"},
    {.name = "password",
     .type = DKV_OPTION_STRING,
     .flags = DKV_OPTION_SECRET,
     .offset = offsetof(struct redis_options, password),
     .help = "password of Redis"},
    {.name = "database",
     .type = DKV_OPTION_INT,
     .offset = offsetof(struct redis_options, database),
     .fallback = "0",
     .max = INT32_MAX,
     .help = "number of the database in Redis"},
    {.name = "prefix",
     .type = DKV_OPTION_STRING,
     .offset = offsetof(struct redis_options, prefix),
     .help = "what the names of all keys in Redis begin with (dkv:CLUSTER:NODE:)"},
    {.name = "timeout",
     .type = DKV_OPTION_DURATION,
     .offset = offsetof(struct redis_options, timeout_ms),
     .fallback = "3s",
     .min = 100,
     .max = 600000,
     .help = "a server that is silent for so long counts as unavailable"},
    {.name = "tls_ca",
     .type = DKV_OPTION_STRING,
     .offset = offsetof(struct redis_options, tls_ca),
     .help = "rediss://: PEM file of the CAs to trust, in place of the system's"},
    {.name = "tls_cert",
     .type = DKV_OPTION_STRING,
     .offset = offsetof(struct redis_options, tls_cert),
     .help = "rediss://: PEM file of a client certificate and its chain"},
    {.name = "tls_key",
     .type = DKV_OPTION_STRING,
     .offset = offsetof(struct redis_options, tls_key),
     .help = "rediss://: PEM file of the key of tls_cert"},
    {.name = NULL},
};

static const struct dkv_storage_ops operations = {
    .size = sizeof(struct dkv_storage_ops),
    .open = redis_open,
    .close = redis_close,
    .reader_open = redis_reader_open,
    .reader_close = redis_reader_close,
    .get = redis_get,
    .scan = redis_scan,
    .apply = redis_apply,
    .applied = redis_applied,
    .sync = redis_sync,
    .snapshot_open = redis_snapshot_open,
    .snapshot_read = redis_snapshot_read,
    .snapshot_close = redis_snapshot_close,
    .restore_open = redis_restore_open,
    .restore_write = redis_restore_write,
    .restore_commit = redis_restore_commit,
    .restore_abort = redis_restore_abort,
    .full = redis_full,
    .explain = redis_explain,
    .stats = redis_stats,
    .check = redis_check,
    .limits = redis_limits,
    .rewrite = redis_rewrite,
    .scan_reverse = redis_scan_reverse,
};

DKV_PLUGIN_DECLARE(.name = "redis", .version = PACKAGE_VERSION, .kind = DKV_PLUGIN_STORAGE,
                   .summary = "data in a Redis server, refilled from snapshots and the log",
                   .options = option_table, .options_size = sizeof(struct redis_options),
                   .ops.storage = &operations);
