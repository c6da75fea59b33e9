#include "node/storage/opener.h"

#include <errno.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/eventfd.h>
#include <sys/signalfd.h>
#include <time.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/mem.h"
#include "base/thread.h"
#include "node/migration/migration.h"

enum { RETRY_S = 1, TELL_US = 60 * 1000 * 1000, CLOSE_S = 3 };
/* A server that has just come back may get its users and settings a moment later. */
enum { MISCONFIGURED_US = 15 * 1000 * 1000 };

struct opener {
    struct opener_config config; /* Its `storage` is the thread's while that runs. */
    struct storage *storage;
    struct migration *migration;
    bool is_migrating;
    struct thread thread;
    bool is_joined;
    int fd;
    uint64_t reported_us;
    uint64_t misconfigured_us; /* since when attempts fail for the configuration; 0: they do not */

    pthread_mutex_t lock; /* guards the rest */
    pthread_cond_t changed;
    struct dkv_error err; /* of the last attempt */
    int status;           /* DKV_PENDING while it is tried */
    bool is_patient, is_stopping, is_over;
};

static void raise_flag(struct opener *o, bool *flag)
{
    pthread_mutex_lock(&o->lock);
    *flag = true;
    pthread_cond_broadcast(&o->changed);
    pthread_mutex_unlock(&o->lock);
}

/* False: the time has passed first. */
static bool await_flag(struct opener *o, const bool *flag, unsigned seconds)
{
    struct timespec until = thread_deadline(CLOCK_MONOTONIC, seconds * 1000);
    bool is_raised;

    pthread_mutex_lock(&o->lock);
    while (!*flag && pthread_cond_timedwait(&o->changed, &o->lock, &until) == 0)
        ;
    is_raised = *flag;
    pthread_mutex_unlock(&o->lock);
    return is_raised;
}

/* --- its thread --- */

static void tell(struct opener *o, const struct dkv_error *err)
{
    uint64_t now_us = clock_now_us();

    if (o->reported_us != 0 && now_us < o->reported_us + TELL_US)
        return;
    o->reported_us = now_us;
    log_warn("storage", "storage.waiting",
             "the storage cannot be opened yet; it is tried again, and the node takes part in the "
             "cluster without it",
             LOG_STR("storage", o->config.name), LOG_STR("err", err->text), LOG_END);
}

static bool stays_misconfigured(struct opener *o, int status)
{
    uint64_t now_us = clock_now_us();

    if (status != DKV_EINVAL && status != DKV_EPERM && status != DKV_ETOOBIG)
        o->misconfigured_us = 0;
    else if (o->misconfigured_us == 0)
        o->misconfigured_us = now_us;
    return o->misconfigured_us != 0 && now_us >= o->misconfigured_us + MISCONFIGURED_US;
}

static bool has_migration_failed(const struct opener *o)
{
    return o->is_migrating && migration_has_failed(o->migration);
}

/* True: it is tried again. */
static bool note(struct opener *o, int status, const struct dkv_error *err)
{
    uint64_t one = 1;
    bool is_final = status == DKV_OK || stays_misconfigured(o, status) || has_migration_failed(o);
    bool goes_on;

    pthread_mutex_lock(&o->lock);
    goes_on = !is_final && !o->is_stopping && (status == DKV_EUNAVAIL || o->is_patient);
    o->status = goes_on ? DKV_PENDING : status;
    o->err = *err;
    pthread_mutex_unlock(&o->lock);
    if (write(o->fd, &one, sizeof(one)) < 0)
        dkv_assert(errno == EAGAIN);
    return goes_on;
}

static int open_storage(struct opener *o, struct dkv_error *err)
{
    return o->is_migrating ? migration_run(o->migration, o->storage, &o->config.storage, err)
                           : storage_open(o->storage, &o->config.storage, err);
}

/* One that is damaged is set aside, once. */
static int try_once(struct opener *o, struct dkv_error *err)
{
    int status = open_storage(o, err);

    if (status != DKV_ECORRUPT || o->config.storage.is_anew || has_migration_failed(o))
        return status;
    log_error("storage", "storage.damaged",
              "the storage is corrupted; it is set aside, and the data is rebuilt",
              LOG_STR("err", err->text), LOG_END);
    o->config.storage.is_anew = true;
    *err = (struct dkv_error){0};
    return open_storage(o, err);
}

static void run(void *ctx)
{
    struct opener *o = ctx;
    struct dkv_error err = {0};

    if (o->config.begins_late)
        (void)await_flag(o, &o->is_stopping, RETRY_S);
    while (note(o, try_once(o, &err), &err)) {
        tell(o, &err);
        if (await_flag(o, &o->is_stopping, RETRY_S))
            break;
        err = (struct dkv_error){0};
    }
    raise_flag(o, &o->is_over);
}

/* --- for the main thread --- */

static void release(struct opener *o)
{
    if (o->storage != NULL)
        storage_close(&o->storage);
    migration_close(&o->migration);
    (void)close(o->fd);
    pthread_mutex_destroy(&o->lock);
    pthread_cond_destroy(&o->changed);
    free(o);
}

int opener_open(const struct opener_config *config, struct opener **opener_out,
                struct dkv_error *err)
{
    struct opener *o = xcalloc(1, sizeof(*o));
    int status;

    o->config = *config;
    o->is_patient = config->is_patient;
    o->status = DKV_PENDING;
    o->fd = eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC);
    dkv_assert(o->fd >= 0); /* descriptors were reserved */
    pthread_mutex_init(&o->lock, NULL);
    thread_cond_init(&o->changed);
    status = storage_load(config->conf, config->name, &o->storage, err);
    if (status == DKV_OK && config->identity != NULL)
        status = migration_open(config->conf, config->identity, &o->migration, err);
    /* Data that the node has rejected must not come back from the former backend. */
    o->is_migrating = migration_is_needed(o->migration) && !config->storage.is_anew;
    if (status == DKV_OK)
        status = thread_start(&o->thread, "dkv-open", NULL, run, o, err);
    if (status != DKV_OK) {
        release(o);
        return status;
    }
    *opener_out = o;
    return DKV_OK;
}

static void join(struct opener *o)
{
    if (!o->is_joined)
        thread_join(&o->thread);
    o->is_joined = true;
}

int opener_status(struct opener *opener, struct dkv_error *err)
{
    struct opener *o = opener;
    uint64_t changes;
    int status;

    if (read(o->fd, &changes, sizeof(changes)) < 0)
        dkv_assert(errno == EAGAIN);
    pthread_mutex_lock(&o->lock);
    status = o->status;
    if (status != DKV_OK)
        *err = o->err;
    o->is_patient = o->is_patient || status == DKV_PENDING;
    pthread_mutex_unlock(&o->lock);
    if (status == DKV_PENDING && o->is_migrating)
        migration_progress(o->migration, err);
    /* The thread has nothing left to do, and a node that fail-stops never closes the opener. */
    if (status == DKV_OK)
        join(o);
    return status;
}

int opener_wait(struct opener *opener, uint64_t timeout_us, struct dkv_error *err)
{
    struct pollfd fds[2] = {{.fd = opener->fd, .events = POLLIN}, {.events = POLLIN}};
    sigset_t stop, before;
    bool is_asked_to_stop;

    sigemptyset(&stop);
    sigaddset(&stop, SIGTERM);
    sigaddset(&stop, SIGINT);
    (void)pthread_sigmask(SIG_BLOCK, &stop, &before);
    fds[1].fd = signalfd(-1, &stop, SFD_CLOEXEC);
    dkv_assert(fds[1].fd >= 0);
    while (poll(fds, 2, (int)(timeout_us / 1000)) < 0)
        dkv_assert(errno == EINTR);
    is_asked_to_stop = (fds[1].revents & POLLIN) != 0;
    if (is_asked_to_stop) { /* taken, or it would end the process when it is let in again */
        struct signalfd_siginfo info;

        dkv_assert(read(fds[1].fd, &info, sizeof(info)) == (ssize_t)sizeof(info));
    }
    (void)close(fds[1].fd);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (is_asked_to_stop)
        return dkv_error_set(err, DKV_ECANCELED, "stopped while the storage was opened");
    return opener_status(opener, err);
}

int opener_fd(const struct opener *opener)
{
    return opener->fd;
}

const struct storage *opener_storage(const struct opener *opener)
{
    return opener->storage;
}

struct dkv_store *opener_store(const struct opener *opener)
{
    return storage_store(opener->storage);
}

struct migration *opener_migration(const struct opener *opener)
{
    return opener->migration;
}

bool opener_is_migrating(const struct opener *opener)
{
    return opener->is_migrating;
}

bool opener_began_anew(const struct opener *opener)
{
    if (opener->is_migrating && migration_has_copied(opener->migration))
        return false;
    return opener->config.storage.is_anew;
}

bool opener_close(struct opener **opener)
{
    struct opener *o = *opener;

    if (o == NULL)
        return true;
    *opener = NULL;
    /* The plugin looks at host->is_stopping, or has time-outs of its own. */
    raise_flag(o, &o->is_stopping);
    if (o->is_migrating)
        migration_cancel(o->migration);
    if (!await_flag(o, &o->is_over, CLOSE_S))
        return false;
    join(o);
    release(o);
    return true;
}
