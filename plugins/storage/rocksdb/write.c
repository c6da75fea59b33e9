/* apply() and sync(). A batch goes into the memtable in the call, unless it is large or writes are
 * delayed or stalled. Then it waits on a thread: a retry from a timer would starve, because RocksDB
 * charges each refused attempt to the rate that it allows. */
#include <stdlib.h>
#include <sys/param.h>
#include <time.h>

#include "overlay.h"
#include "store.h"

enum {
    MUTATIONS_IN_CALL_MAX = 2048,
    /* By default the daemon takes a storage for stuck after two seconds. */
    DELAY_NS_MAX = 999999999
};

struct apply_job {
    struct job job;
    struct store *store;
    rocksdb_writebatch_t *batch;
    uint64_t index, deletes, delay_ns;
    size_t bytes;
};

struct sync_job {
    struct job job;
    struct database *database;
    uint64_t durable;
};

static int write_batch(struct apply_job *a, bool may_wait)
{
    struct store *store = a->store;
    struct dkv_error err = {0};
    struct database *database;
    int status = DKV_ENOSPC;

    if (may_wait)
        pthread_mutex_lock(&store->write_lock);
    else if (pthread_mutex_trylock(&store->write_lock) != 0)
        return DKV_PENDING;
    /* A successor takes over only under this lock, and a restore never overlaps a write. */
    database = store->current;
    if (atomic_load(&database->overlay) == NULL)
        status = database_write(database, a->batch, may_wait, &err);
    if (status == DKV_ENOSPC)
        status = overlay_write(database, a->batch, may_wait, &err);
    if (status == DKV_OK) {
        atomic_store(&database->applied, a->index);
        atomic_fetch_add(&database->deletes, a->deletes);
        atomic_fetch_add(&database->written_bytes, a->bytes);
    }
    pthread_mutex_unlock(&store->write_lock);
    /* The daemon repeats the batch ten times a second, so maintenance.c logs a full disk. */
    return status == DKV_ENOSPC ? status : store_report(store, status, &err);
}

static bool exceeds_memtable(const struct apply_job *a)
{
    return a->bytes > a->store->options.cache_size / MEMTABLE_SHARE;
}

static int write_in_call(struct apply_job *a, size_t mutations)
{
    struct database *database = store_acquire(a->store);

    (void)rocksdb_writebatch_data(a->batch, &a->bytes);
    a->delay_ns = a->bytes * atomic_load(&database->delay_ns_per_byte);
    store_release(database);
    if (a->delay_ns != 0 || mutations > MUTATIONS_IN_CALL_MAX || exceeds_memtable(a))
        return DKV_PENDING;
    return write_batch(a, false);
}

static int apply_work(struct job *job)
{
    struct apply_job *a = (struct apply_job *)job;
    struct timespec delay = {.tv_nsec = (long)MIN(a->delay_ns, (uint64_t)DELAY_NS_MAX)};

    if (a->delay_ns != 0)
        (void)nanosleep(&delay, NULL);
    /* A batch cannot be split, but memory need not hold three of this size. The write reports what
     * made this flush fail. */
    if (exceeds_memtable(a) && !atomic_load(&a->store->is_out_of_space)) {
        struct database *database = store_acquire(a->store);
        uint64_t durable;

        (void)database_sync(database, &durable, &(struct dkv_error){0});
        store_release(database);
    }
    return write_batch(a, true);
}

static void apply_release(struct job *job)
{
    rocksdb_writebatch_destroy(((struct apply_job *)job)->batch);
    free(job);
}

static uint64_t applied_index(struct store *store)
{
    struct database *database = store_acquire(store);
    uint64_t index = atomic_load(&database->applied);

    store_release(database);
    return index;
}

int store_apply(struct dkv_store *base, struct dkv_apply *apply)
{
    static const struct job_kind kind = {.work = apply_work, .release = apply_release};
    struct store *store = store_of(base);
    struct apply_job *a;
    int status;

    if (atomic_load(&store->is_lost))
        return DKV_ELOST;
    if (apply->index <= applied_index(store))
        return DKV_OK;
    a = malloc(sizeof(*a));
    if (a == NULL)
        return DKV_ENOMEM;
    *a = (struct apply_job){.job = {.kind = &kind, .pool = store->writes, .op = &apply->op},
                            .store = store,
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

    index->index = applied_index(store);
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
