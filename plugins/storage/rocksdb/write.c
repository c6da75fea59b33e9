/* apply() and sync(). A batch goes into the memtable in the call, unless it is large or writes are
 * delayed or stalled. Then it waits on a thread: a retry from a timer would starve, because RocksDB
 * charges each refused attempt to the rate that it allows. */
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "store.h"

enum {
    MUTATIONS_IN_CALL_MAX = 2048,
    /* By default the daemon takes a storage for stuck after two seconds. */
    DELAY_NS_MAX = 999999999
};

struct apply_job {
    struct job job;
    struct database *database;
    rocksdb_writebatch_t *batch;
    uint64_t index, deletes, delay_ns;
};

struct sync_job {
    struct job job;
    struct database *database;
    uint64_t durable;
};

static int write_batch(struct apply_job *a, bool may_wait)
{
    struct store *store = a->database->store;
    struct dkv_error err = {0};
    int status;

    if (may_wait)
        pthread_mutex_lock(&store->write_lock);
    else if (pthread_mutex_trylock(&store->write_lock) != 0)
        return DKV_PENDING;
    status = database_write(a->database, a->batch, may_wait, &err);
    pthread_mutex_unlock(&store->write_lock);
    if (status == DKV_OK) {
        atomic_store(&a->database->applied, a->index);
        atomic_fetch_add(&a->database->deletes, a->deletes);
    }
    /* The daemon repeats the batch ten times a second, so maintenance.c logs a full disk. */
    return status == DKV_ENOSPC ? status : store_report(store, status, &err);
}

static int write_in_call(struct apply_job *a, size_t mutations)
{
    size_t bytes;

    (void)rocksdb_writebatch_data(a->batch, &bytes);
    a->delay_ns = bytes * atomic_load(&a->database->delay_ns_per_byte);
    if (a->delay_ns != 0 || mutations > MUTATIONS_IN_CALL_MAX)
        return DKV_PENDING;
    return write_batch(a, false);
}

static int apply_work(struct job *job)
{
    struct apply_job *a = (struct apply_job *)job;
    struct timespec delay = {.tv_nsec = (long)MIN(a->delay_ns, (uint64_t)DELAY_NS_MAX)};

    if (a->delay_ns != 0)
        (void)nanosleep(&delay, NULL);
    return write_batch(a, true);
}

static void apply_release(struct job *job)
{
    rocksdb_writebatch_destroy(((struct apply_job *)job)->batch);
    free(job);
}

int store_apply(struct dkv_store *base, struct dkv_apply *apply)
{
    static const struct job_kind kind = {.work = apply_work, .release = apply_release};
    struct store *store = store_of(base);
    struct apply_job *a;
    int status;

    if (atomic_load(&store->is_lost))
        return DKV_ELOST;
    if (apply->index <= atomic_load(&store->current->applied))
        return DKV_OK;
    a = malloc(sizeof(*a));
    if (a == NULL)
        return DKV_ENOMEM;
    *a = (struct apply_job){.job = {.kind = &kind, .pool = store->writes, .op = &apply->op},
                            .database = store->current,
                            .batch = rocksdb_writebatch_create(),
                            .index = apply->index};
    for (size_t i = 0; i < apply->count; i++)
        a->deletes += apply->mutations[i].kind == DKV_DELETE;
    batch_set_index(a->batch, apply->index);
    status = batch_add(a->batch, apply->mutations, apply->count);
    if (status == DKV_OK)
        status = write_in_call(a, apply->count);
    if (status != DKV_PENDING) {
        apply_release(&a->job);
        return status;
    }
    atomic_fetch_add(&store->counters.deferred_writes, 1);
    return port_run(store->home, &a->job);
}

int store_applied(struct dkv_store *base, struct dkv_index *index)
{
    struct store *store = store_of(base);

    index->index = atomic_load(&store->current->applied);
    return atomic_load(&store->is_lost) ? DKV_ELOST : DKV_OK;
}

static int sync_work(struct job *job)
{
    struct sync_job *s = (struct sync_job *)job;
    struct dkv_error err = {0};

    return store_report(s->database->store, database_sync(s->database, &s->durable, &err), &err);
}

static int sync_deliver(struct job *job)
{
    ((struct dkv_index *)job->op)->index = ((struct sync_job *)job)->durable;
    return DKV_OK;
}

static void sync_release(struct job *job)
{
    store_release(((struct sync_job *)job)->database);
    free(job);
}

int store_sync(struct dkv_store *base, struct dkv_index *index)
{
    static const struct job_kind kind = {sync_work, sync_deliver, sync_release};
    struct store *store = store_of(base);
    struct sync_job *s;

    if (atomic_load(&store->is_lost))
        return DKV_ELOST;
    s = malloc(sizeof(*s));
    if (s == NULL)
        return DKV_ENOMEM;
    *s = (struct sync_job){.job = {.kind = &kind, .pool = store->writes, .op = &index->op},
                           .database = store_acquire(store)};
    return port_run(store->home, &s->job);
}
