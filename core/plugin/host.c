#include "plugin/host.h"

#include <pthread.h>
#include <stdarg.h>
#include <stdatomic.h>
#include <stdio.h>

#include "base/clock.h"
#include "base/log.h"

_Static_assert((int)DKV_LOG_DEBUG == (int)LOG_DEBUG && (int)DKV_LOG_ERROR == (int)LOG_ERROR,
               "levels of the ABI are those of the log");

static void DKV_PRINTF(3, 4) host_log(void *ctx, int level, const char *fmt, ...)
{
    const char *name = ctx;
    enum log_level at = level < LOG_DEBUG   ? LOG_DEBUG
                        : level > LOG_ERROR ? LOG_ERROR
                                            : (enum log_level)level;
    char text[512];
    va_list ap;

    va_start(ap, fmt);
    vsnprintf(text, sizeof(text), fmt, ap);
    va_end(ap);
    /* Every other warning has its cause in "err", and alerts are built on that field. */
    if (at >= LOG_WARN)
        log_event(at, "plugin", "plugin.note", "a plugin reports a problem",
                  LOG_STR("plugin", name), LOG_STR("err", text), LOG_STR("text", text), LOG_END);
    else
        log_event(at, "plugin", "plugin.note", "a message from a plugin", LOG_STR("plugin", name),
                  LOG_STR("text", text), LOG_END);
}

static uint64_t host_now_ms(void *ctx)
{
    (void)ctx;
    return clock_now_us() / 1000;
}

static atomic_bool is_stopping;

void host_say_stopping(void)
{
    atomic_store(&is_stopping, true);
}

static bool host_is_stopping(void *ctx)
{
    (void)ctx;
    return atomic_load(&is_stopping);
}

static atomic_bool is_waiting;

void host_set_waiting(bool waits)
{
    atomic_store_explicit(&is_waiting, waits, memory_order_relaxed);
}

static bool host_is_waiting(void *ctx)
{
    (void)ctx;
    return atomic_load_explicit(&is_waiting, memory_order_relaxed);
}

/* A storage may be opened before the node that uses it, so this is no part of an instance. */
static struct {
    pthread_mutex_t lock;
    void (*sync)(void *ctx);
    void *ctx;
} on_commit = {.lock = PTHREAD_MUTEX_INITIALIZER};

void host_on_commit(void (*sync)(void *ctx), void *ctx)
{
    (void)pthread_mutex_lock(&on_commit.lock);
    on_commit.sync = sync;
    on_commit.ctx = ctx;
    (void)pthread_mutex_unlock(&on_commit.lock);
}

/* One sync covers all that the storage was given, whatever the index. */
static void host_before_commit(void *ctx, uint64_t index)
{
    (void)ctx;
    (void)index;
    (void)pthread_mutex_lock(&on_commit.lock);
    if (on_commit.sync != NULL)
        on_commit.sync(on_commit.ctx);
    (void)pthread_mutex_unlock(&on_commit.lock);
}

void host_init(struct dkv_host *host, const char *name)
{
    *host = (struct dkv_host){.size = sizeof(*host),
                              .ctx = (void *)(uintptr_t)name,
                              .log = host_log,
                              .now_ms = host_now_ms,
                              .is_stopping = host_is_stopping,
                              .before_commit = host_before_commit,
                              .is_waiting = host_is_waiting};
}
