/* A correct decorator that needs a thread which the whole process shares, as RocksDB does.  The thread
 * starts at the first open(), or with POOLED_AT_LOAD in the environment when the plugin is loaded.
 * A forked process lacks it; where a library would hang, this plugin aborts. */
#include <pthread.h>
#include <unistd.h>

#include "dkv/wrap.h"

static pthread_once_t once = PTHREAD_ONCE_INIT;
static pid_t thread_owner;

static void *idle(void *unused)
{
    (void)pause();
    return unused;
}

static void start_thread(void)
{
    pthread_t thread;

    if (pthread_create(&thread, NULL, idle, NULL) == 0 && pthread_detach(thread) == 0)
        thread_owner = getpid();
}

__attribute__((constructor)) static void on_load(void)
{
    if (getenv("POOLED_AT_LOAD") != NULL)
        (void)pthread_once(&once, start_thread);
}

/* This runs before each open(), also if the inner store then turns out to be locked. */
static int pooled_check(const void *options, struct dkv_error *err)
{
    (void)options;
    (void)err;
    if (thread_owner != 0 && thread_owner != getpid())
        abort();
    return DKV_OK;
}

static int pooled_open(const struct dkv_store_args *args, struct dkv_store **store_out,
                       struct dkv_error *err)
{
    struct dkv_wrap_store *store = calloc(1, sizeof(*store));

    (void)err;
    if (store == NULL)
        return DKV_ENOMEM;
    (void)pthread_once(&once, start_thread);
    dkv_wrap_init(store, args);
    store->base.caps &= DKV_CAP_DURABLE | DKV_CAP_ASYNC;
    *store_out = &store->base;
    return DKV_OK;
}

static const struct dkv_storage_ops operations = {
    .size = sizeof(struct dkv_storage_ops),
    .open = pooled_open,
    .close = dkv_wrap_close,
    .reader_open = dkv_wrap_reader_open,
    .reader_close = dkv_wrap_reader_close,
    .get = dkv_wrap_get,
    .apply = dkv_wrap_apply,
    .applied = dkv_wrap_applied,
    .sync = dkv_wrap_sync,
    .restore_open = dkv_wrap_restore_open,
    .restore_write = dkv_wrap_restore_write,
    .restore_commit = dkv_wrap_restore_commit,
    .restore_abort = dkv_wrap_restore_abort,
    .check = pooled_check,
};

DKV_PLUGIN_DECLARE(.name = "pooled", .version = "1.0", .kind = DKV_PLUGIN_STORAGE,
                   .flags = DKV_PLUGIN_WRAPS, .summary = "has a process-wide thread, for tests",
                   .ops.storage = &operations);
