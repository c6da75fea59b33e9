/* New content is built in the database that is not active, in many transactions, and becomes
 * the content in one transaction that writes the state record: index and content turn together, and
 * a process killed at any point comes back with the old or the new.  What an unfinished restore has
 * left behind is emptied at the next open or restore.  Readers go on with the old content, then
 * with the new; views that are open keep theirs, because its pages are freed in a later
 * transaction. */
#include "store.h"

#include <errno.h>
#include <stdlib.h>
#include <sys/param.h>

#include "aside.h"
#include "fault.h"
#include "schedule.h"
#include "write.h"

enum { IN_ORDER_BYTES = 4 << 20, UNORDERED_BYTES = 16 << 20, PIECE_KEYS = 4096 };

struct lmdb_restore {
    struct dkv_restore base;
    uint64_t index;
    struct generation *batch;
    struct chunk_pool pool; /* Each batch reuses the memory of the one before. */
    unsigned target;
    bool is_unordered; /* the keys of some chunk were */
};

static int database_clear(struct lmdb_store *store, unsigned which)
{
    return env_write(&store->env, &(struct write){.content = which, .clears = true});
}

/* DKV_OK, or what stopped the store. */
static int store_failure(struct lmdb_store *store)
{
    int status;

    pthread_mutex_lock(&store->lock);
    status = store_is_stopped(store) ? store->failure : DKV_OK;
    pthread_mutex_unlock(&store->lock);
    return status;
}

int lmdb_restore_open(struct dkv_store *base, uint64_t index, struct dkv_restore **restore_out)
{
    struct lmdb_store *store = store_of(base);
    struct lmdb_restore *restore;
    int code, status;

    rewrite_cancel(store);
    status = store_failure(store);
    if (store->restoring)
        return DKV_EUNAVAIL;
    if (status != DKV_OK)
        return status;
    restore = calloc(1, sizeof(*restore));
    if (restore == NULL)
        return DKV_ENOMEM;
    aside_make_room(store->options.path, store->env.host);
    restore->base.store = base;
    restore->index = index;
    restore->pool.large_bytes_max = store->options.overlay_max / 2;
    restore->target = 1 - store->active;
    restore->batch = generation_new(index);
    code = restore->batch == NULL ? ENOMEM : database_clear(store, restore->target);
    if (code != 0) {
        generation_unref(restore->batch);
        free(restore);
        return lmdb_status(code);
    }
    store->restoring = true;
    *restore_out = &restore->base;
    return DKV_OK;
}

static int flush(struct lmdb_store *store, struct lmdb_restore *restore)
{
    struct write write = {.content = restore->target,
                          .generation = restore->batch,
                          .appends = !restore->is_unordered,
                          .is_unpaced = true};
    struct generation *fresh;
    int code;

    if (restore->batch->count == 0)
        return DKV_OK;
    fresh = generation_new(restore->index);
    if (fresh == NULL)
        return DKV_ENOMEM;
    code = env_write(&store->env, &write);
    fault_point("restore-flush");
    if (code != 0) {
        generation_unref(fresh);
        return lmdb_status(code);
    }
    chunk_pool_collect(&restore->pool, &restore->batch->chunks);
    generation_unref(restore->batch);
    restore->batch = fresh;
    return DKV_OK;
}

/* Unless the keys come in order, small transactions would write the same pages again and again. */
static bool is_due(const struct lmdb_store *store, const struct lmdb_restore *restore)
{
    return restore->batch->bytes >= store->options.commit_bytes ||
           restore->batch->bytes >= store->env.disk_reserve_max / 4 ||
           (restore->is_unordered && schedule_fills_commit(store, restore->batch->used)) ||
           restore->batch->bytes >= (restore->is_unordered ? UNORDERED_BYTES : IN_ORDER_BYTES);
}

int lmdb_restore_write(struct dkv_restore *base, struct dkv_restore_write *write)
{
    struct lmdb_restore *restore = (struct lmdb_restore *)base;
    struct lmdb_store *store = store_of(base->store);
    int status = DKV_OK;

    for (size_t i = 0; i < write->count; i++) {
        if (write->puts[i].kind != DKV_PUT || write->puts[i].key.len == 0)
            return DKV_EINVAL;
        if (write->puts[i].key.len > ENV_KEY_MAX || write->puts[i].value.len > ENV_VALUE_MAX)
            return DKV_ETOOBIG;
        if (i > 0 && key_compare(write->puts[i - 1].key, write->puts[i].key) > 0)
            restore->is_unordered = true;
    }
    /* One chunk may have more keys than a commit should. */
    for (size_t i = 0; i < write->count && status == DKV_OK; i += PIECE_KEYS) {
        status =
            generation_stage(restore->batch, &restore->pool, store->hash_key, restore->batch->count,
                             write->puts + i, MIN(PIECE_KEYS, write->count - i));
        if (status != DKV_OK)
            return status;
        generation_publish(restore->batch, restore->index);
        status = is_due(store, restore) ? flush(store, restore) : DKV_OK;
    }
    return status;
}

static int state_turn(struct lmdb_store *store, const struct lmdb_restore *restore)
{
    struct env_state state = {.index = restore->index, .active = restore->target};

    return env_write(&store->env, &(struct write){.state = &state});
}

static void pause_committer(struct lmdb_store *store)
{
    pthread_mutex_lock(&store->lock);
    store->paused = true;
    atomic_store(&store->pace, PACE_URGENT);
    while (store->busy)
        pthread_cond_wait(&store->settled, &store->lock);
    pthread_mutex_unlock(&store->lock);
}

static void resume_committer(struct lmdb_store *store)
{
    pthread_mutex_lock(&store->lock);
    store->paused = false;
    pthread_cond_signal(&store->wake);
    pthread_mutex_unlock(&store->lock);
}

/* Until here the readers saw old overlay over old content, which is still all there. */
static void content_turn(struct lmdb_store *store, const struct lmdb_restore *restore,
                         struct generation *fresh)
{
    struct generation *old[2];

    pthread_mutex_lock(&store->lock);
    old[0] = store->current;
    old[1] = store->committing;
    gate_close(store);
    store->current = fresh;
    store->committing = NULL;
    store->active = restore->target;
    store->applied = restore->index;
    gate_open(store);
    store->committed = restore->index;
    store->sync_wanted = 0;
    store->pressed = false;
    if (store->failure == DKV_ENOSPC)
        store->failure = DKV_OK;
    atomic_store(&store->is_stuck, false);
    pthread_mutex_unlock(&store->lock);
    generation_unref(old[0]);
    generation_unref(old[1]);
}

static void restore_free(struct lmdb_restore *restore)
{
    store_of(restore->base.store)->restoring = false;
    generation_unref(restore->batch);
    chunk_pool_fini(&restore->pool);
    free(restore);
}

/* Lack of space has changed nothing.  After another failure the record on the disk may be the old
 * or the new one, so both contents must stay, and this process must not write any more. */
static int turn_failed(struct lmdb_store *store, int code)
{
    if (lmdb_status(code) != DKV_ENOSPC && code != ENOMEM) {
        pthread_mutex_lock(&store->lock);
        committer_poison(store, code);
        pthread_mutex_unlock(&store->lock);
    }
    return lmdb_status(code);
}

static int turn(struct lmdb_store *store, struct lmdb_restore *restore)
{
    struct generation *fresh;
    int code, status = flush(store, restore);

    if (status != DKV_OK)
        return status;
    fresh = generation_new(restore->index);
    if (fresh == NULL)
        return DKV_ENOMEM;
    fault_point("restore-turn");
    pause_committer(store);
    code = state_turn(store, restore);
    if (code == 0) {
        fault_point("restore-turned");
        content_turn(store, restore, fresh);
    } else {
        generation_unref(fresh);
    }
    status = code == 0 ? DKV_OK : turn_failed(store, code);
    resume_committer(store);
    return status;
}

/* The restore is over either way. */
int lmdb_restore_commit(struct dkv_restore *base, struct dkv_op *op)
{
    struct lmdb_restore *restore = (struct lmdb_restore *)base;
    struct lmdb_store *store = store_of(base->store);
    int code, status = turn(store, restore);

    (void)op;
    code = status == DKV_OK ? database_clear(store, 1 - restore->target) : 0;
    if (code != 0)
        host_log(store->host, LOG_LEVEL_WARNING,
                 "lmdb: %s: replaced data could not be freed (%s); the next start does it",
                 store->options.path, mdb_strerror(code));
    if (status == DKV_OK)
        env_measure(&store->env);
    restore_free(restore);
    return status;
}

void lmdb_restore_abort(struct dkv_restore *base)
{
    struct lmdb_restore *restore = (struct lmdb_restore *)base;

    (void)database_clear(store_of(base->store), restore->target);
    restore_free(restore);
}
