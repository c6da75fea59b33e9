#include "archive/store/io_thread.h"

#include <stdlib.h>
#include <time.h>

#include "base/assert.h"
#include "base/error.h"
#include "base/mem.h"
#include "base/text.h"
#include "base/thread.h"
#include "archive/store/directory.h"
#include "archive/store/envelope.h"
#include "common/archive.h"
#include "plugin/archive.h"

enum {
    /* Plugins time out sooner, if they can. */
    CALL_TIMEOUT_MS = 10 * 60 * 1000,
    /* A canceled plugin gets so long to leave its libraries before their exit handlers run. */
    CLOSE_TIMEOUT_MS = 500
};

struct io_thread {
    struct archive_plugin plugin;
    char *url;
    struct thread thread;

    /* These belong to the thread while is_busy, and otherwise to the caller. */
    struct io_call call;
    struct dkv_error result;
    bool is_too_long;

    pthread_mutex_t lock; /* guards the flags below */
    pthread_cond_t changed;
    bool is_started, is_busy;
    bool is_awaited;   /* The caller still wants the result of the last call. */
    bool is_abandoned; /* The thread frees this struct. */
};

static bool is_canceled(struct io_thread *t)
{
    return atomic_load(&t->plugin.is_canceled);
}

static void release(struct io_thread *t)
{
    archive_plugin_close(&t->plugin);
    buf_fini(&t->call.object);
    pthread_cond_destroy(&t->changed);
    pthread_mutex_destroy(&t->lock);
    free(t->url);
    free(t);
}

/* --- on the thread --- */

static bool take_data(void *ctx, struct dkv_slice piece)
{
    struct io_thread *t = ctx;

    if (piece.len > ENVELOPE_BYTES_MAX - t->call.object.len)
        t->is_too_long = true;
    else
        buf_add(&t->call.object, piece.data, piece.len);
    return !t->is_too_long;
}

static bool take_name(void *ctx, const char *name, uint64_t size)
{
    struct io_thread *t = ctx;
    const struct io_call *c = &t->call;
    bool is_awaited;

    if (!archive_is_object_name(name) || strncmp(name, c->name, strlen(c->name)) != 0 ||
        strcmp(name, c->after) <= 0)
        return true;
    pthread_mutex_lock(&t->lock);
    is_awaited = t->is_awaited;
    if (is_awaited)
        c->each(c->ctx, name, size);
    pthread_mutex_unlock(&t->lock);
    return is_awaited;
}

static int ask_for_versions(struct io_thread *t, struct dkv_error *err)
{
    bool keeps = false;
    int status;

    if (t->plugin.ops.keeps_versions == NULL)
        return DKV_ENOTSUP;
    status = t->plugin.ops.keeps_versions(t->plugin.instance, &keeps, err);
    buf_add_u8(&t->call.object, keeps);
    return status;
}

static int call_plugin(struct io_thread *t, struct dkv_error *err)
{
    const struct dkv_archive_ops *ops = &t->plugin.ops;
    struct dkv_archive *archive = t->plugin.instance;
    const struct io_call *c = &t->call;

    switch (c->verb) {
    case IO_PUT:
        return ops->put(archive, c->name, (struct dkv_slice){c->object.data, c->object.len}, err);
    case IO_GET:
        return ops->get(archive, c->name, take_data, t, err);
    case IO_LIST:
        if (archive_directory_check(t->url, err) != DKV_OK)
            return err->status;
        return ops->list(archive, c->name, c->after, take_name, t, err);
    case IO_VERSIONS:
        return ask_for_versions(t, err);
    case IO_REMOVE:
        break;
    }
    return ops->remove(archive, c->name, err);
}

static void run_call(struct io_thread *t)
{
    struct dkv_error err = {0};
    int status;

    t->is_too_long = false;
    status = call_plugin(t, &err);
    if (t->is_too_long)
        status = dkv_error_set(&err, DKV_ECORRUPT, "the object is longer than any that dkv writes");
    if (status > DKV_OK || (status == DKV_ENOENT && t->call.verb != IO_GET))
        status = DKV_EIO;
    err.text[sizeof(err.text) - 1] = '\0';
    text_make_utf8(err.text);
    if (err.text[0] == '\0')
        snprintf(err.text, sizeof(err.text), "%s", status_text(status));
    err.status = status;
    t->result = err;
}

static void run(void *ctx)
{
    struct io_thread *t = ctx;
    bool is_abandoned;

    pthread_mutex_lock(&t->lock);
    while (t->is_busy || !is_canceled(t)) {
        if (!t->is_busy) {
            pthread_cond_wait(&t->changed, &t->lock);
            continue;
        }
        pthread_mutex_unlock(&t->lock);
        run_call(t);
        pthread_mutex_lock(&t->lock);
        t->is_busy = false;
        if (!t->is_awaited)
            buf_fini(&t->call.object);
        pthread_cond_broadcast(&t->changed);
    }
    is_abandoned = t->is_abandoned;
    pthread_mutex_unlock(&t->lock);
    if (is_abandoned)
        release(t);
}

/* --- for the caller --- */

/* The caller holds the lock. */
static int wait_until_idle(struct io_thread *t, struct dkv_error *err)
{
    const struct timespec deadline = thread_deadline(CLOCK_MONOTONIC, CALL_TIMEOUT_MS);

    while (t->is_busy && !is_canceled(t)) {
        if (pthread_cond_timedwait(&t->changed, &t->lock, &deadline) != 0)
            return dkv_error_set(err, DKV_EUNAVAIL, "the archive has not answered for %d minutes",
                                 CALL_TIMEOUT_MS / 60000);
    }
    return is_canceled(t) ? dkv_error_set(err, DKV_ECANCELED, "the node is stopping") : DKV_OK;
}

int io_thread_begin(struct io_thread *t, struct io_call *call, struct dkv_error *err)
{
    int status;

    if (t->plugin.instance == NULL && archive_plugin_open(&t->plugin, err) != DKV_OK)
        return err->status;
    pthread_mutex_lock(&t->lock);
    dkv_assert(!t->is_awaited);
    /* A call that has timed out may still be running. */
    status = wait_until_idle(t, err);
    if (status == DKV_OK && !t->is_started) {
        status = thread_start(&t->thread, "dkv-bucket", NULL, run, t, err);
        t->is_started = status == DKV_OK;
    }
    if (status == DKV_OK) {
        t->call = *call;
        call->object = (struct buf){0};
        t->is_busy = t->is_awaited = true;
        pthread_cond_broadcast(&t->changed);
    }
    pthread_mutex_unlock(&t->lock);
    return status;
}

int io_thread_wait(struct io_thread *t, struct buf *object_out, struct dkv_error *err)
{
    int status;

    pthread_mutex_lock(&t->lock);
    dkv_assert(t->is_awaited);
    status = wait_until_idle(t, err);
    t->is_awaited = false;
    if (status == DKV_OK) {
        *object_out = t->call.object;
        t->call.object = (struct buf){0};
        status = t->result.status;
        if (status != DKV_OK)
            *err = t->result;
    }
    pthread_mutex_unlock(&t->lock);
    return status;
}

bool io_thread_discard(struct io_thread *t)
{
    bool is_idle;

    pthread_mutex_lock(&t->lock);
    t->is_awaited = false;
    is_idle = !t->is_busy;
    if (is_idle)
        buf_fini(&t->call.object);
    pthread_mutex_unlock(&t->lock);
    return is_idle;
}

int io_thread_open(struct conf *conf, const char *url, struct io_thread **thread_out,
                   struct dkv_error *err)
{
    struct io_thread *t = xcalloc(1, sizeof(*t));
    int status = archive_plugin_load(conf, url, &t->plugin, err);

    if (status != DKV_OK) {
        archive_plugin_close(&t->plugin);
        free(t);
        return status;
    }
    t->url = xstrdup(url);
    pthread_mutex_init(&t->lock, NULL);
    thread_cond_init(&t->changed);
    *thread_out = t;
    return DKV_OK;
}

void io_thread_cancel(struct io_thread *t)
{
    pthread_mutex_lock(&t->lock);
    atomic_store(&t->plugin.is_canceled, true);
    pthread_cond_broadcast(&t->changed);
    pthread_mutex_unlock(&t->lock);
}

static void close_one(struct io_thread *t, const struct timespec *deadline)
{
    bool is_stuck;

    pthread_mutex_lock(&t->lock);
    while (t->is_busy && pthread_cond_timedwait(&t->changed, &t->lock, deadline) == 0)
        continue;
    is_stuck = t->is_abandoned = t->is_busy;
    if (is_stuck)
        pthread_detach(t->thread.id);
    pthread_mutex_unlock(&t->lock);
    if (is_stuck)
        return;
    if (t->is_started)
        thread_join(&t->thread);
    release(t);
}

void io_threads_close(struct io_thread *const *threads, size_t count)
{
    const struct timespec deadline = thread_deadline(CLOCK_MONOTONIC, CLOSE_TIMEOUT_MS);

    for (size_t i = 0; i < count; i++)
        close_one(threads[i], &deadline);
}
