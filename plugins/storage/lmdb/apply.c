/* The home thread's calls.  apply() copies the batch into the current generation and turns the
 * hash table's slots with the gate closed; no disk is touched. */
#include "store.h"

#include "fault.h"
#include "schedule.h"

#define SMALL 1024 /* bytes of a mutation in the overlay */

/* A batch bigger than the limit is taken when nothing else is in the way.  While commits find no room, more is
 * taken than otherwise, because the deletes that make room come behind the values that have none.  What is
 * small may take as much again, for so are they. */
static bool has_room(const struct lmdb_store *store, size_t cost, size_t count)
{
    size_t held =
        store->current->bytes + (store->committing != NULL ? store->committing->bytes : 0);
    size_t limit = store->overlay_limit;

    if (store->failure == DKV_ENOSPC)
        limit = (cost <= count * SMALL ? 2 : 1) * store->options.overlay_max;
    return held == 0 || (held + cost <= limit && schedule_admits(store, count));
}

static int insert(struct lmdb_store *store, const struct dkv_apply *apply)
{
    struct generation *current = store->current;
    bool was_empty = current->count == 0;
    uint64_t due_ms;
    int status = generation_stage(current, &store->pool, store->hash_key, store->sequence,
                                  apply->mutations, apply->count);

    if (status != DKV_OK)
        return status;
    store->sequence += apply->count;
    fault_point("staged");
    gate_close(store);
    generation_publish(current, apply->index);
    store->applied = apply->index;
    gate_open(store);
    if (apply->count == 0)
        return DKV_OK;
    current->written_ms = store__now_ms();
    if (was_empty)
        current->born_ms = current->looked_ms = current->written_ms;
    due_ms = schedule_due_ms(store);
    if (due_ms <= current->written_ms)
        atomic_store(&store->pace, PACE_URGENT);
    if (due_ms < store->wake_ms) {
        store->wake_ms = 0;
        pthread_cond_signal(&store->wake);
    }
    return DKV_OK;
}

#define LARGE_BATCH ((size_t)8 << 20)

/* Page faults are most of the cost of a large batch, so they are spread over iterations of the loop. */
static bool may_prefault(const struct lmdb_store *store, size_t cost)
{
    return cost > LARGE_BATCH && store->settled_event != NULL &&
           store->options.sync != LMDB_SYNC_ALWAYS;
}

int apply_try(struct lmdb_store *store, const struct dkv_apply *apply)
{
    size_t cost = generation_cost(apply->mutations, apply->count);
    int status;

    if (may_prefault(store, cost) && !chunk_prefault(&store->spare_chunk, cost)) {
        pending_wake(store);
        return DKV_PENDING;
    }
    pthread_mutex_lock(&store->lock);
    /* Lack of space stops the committer, not the overlay: what a majority has committed stays
     * readable, and the log has it until it is durable here. */
    if (store->failure != DKV_OK && store->failure != DKV_ENOSPC) {
        status = store->failure;
    } else if (store->failure == DKV_ENOSPC &&
               (store->options.sync == LMDB_SYNC_ALWAYS || !has_room(store, cost, apply->count))) {
        status = DKV_ENOSPC;
    } else if (!has_room(store, cost, apply->count)) {
        store->pressed = true;
        atomic_store(&store->pace, PACE_URGENT);
        pthread_cond_signal(&store->wake);
        status = DKV_PENDING;
    } else {
        chunks_adopt(&store->current->chunks, &store->spare_chunk);
        status = insert(store, apply);
    }
    pthread_mutex_unlock(&store->lock);
    return status;
}

/* Without a home loop, and with sync = always, the call itself waits. */
static void wait_settled(struct lmdb_store *store)
{
    pthread_mutex_lock(&store->lock);
    if (store->pressed && store->failure == DKV_OK)
        pthread_cond_wait(&store->settled, &store->lock);
    pthread_mutex_unlock(&store->lock);
}

int commit_wait(struct lmdb_store *store, uint64_t index)
{
    int status;

    pthread_mutex_lock(&store->lock);
    if (store->sync_wanted < index)
        store->sync_wanted = index;
    pthread_cond_signal(&store->wake);
    while (store->committed < index && store->failure == DKV_OK)
        pthread_cond_wait(&store->settled, &store->lock);
    status = store->committed >= index ? DKV_OK : store->failure;
    pthread_mutex_unlock(&store->lock);
    return status;
}

int lmdb_apply(struct dkv_store *base, struct dkv_apply *apply)
{
    struct lmdb_store *store = store_of(base);
    int status;

    if (apply->index <= store->applied)
        return DKV_OK;
    status =
        mutations_check(apply->mutations, apply->count, store->base.key_max, store->base.value_max);
    if (status != DKV_OK)
        return status;
    if (store->applies.head != NULL) {
        pending_add(store, &store->applies, &apply->op);
        return DKV_PENDING;
    }
    while ((status = apply_try(store, apply)) == DKV_PENDING) {
        if (store->settled_event != NULL) {
            pending_add(store, &store->applies, &apply->op);
            return DKV_PENDING;
        }
        wait_settled(store);
    }
    if (status != DKV_OK || store->options.sync != LMDB_SYNC_ALWAYS)
        return status;
    status = commit_wait(store, apply->index);
    /* Found too late, readers have seen the batch: it stays, and the next one is refused. */
    return status == DKV_ENOSPC ? DKV_OK : status;
}

int lmdb_applied(struct dkv_store *base, struct dkv_index *index)
{
    index->index = store_of(base)->applied;
    return DKV_OK;
}

int sync_try(struct lmdb_store *store, struct dkv_index *index)
{
    int status = DKV_PENDING;

    pthread_mutex_lock(&store->lock);
    if (store->committed >= index->index) {
        index->index = store->committed;
        status = DKV_OK;
    } else if (store->failure != DKV_OK) {
        status = store->failure;
    } else if (store->sync_wanted < index->index) {
        store->sync_wanted = index->index;
        pthread_cond_signal(&store->wake);
    }
    pthread_mutex_unlock(&store->lock);
    return status;
}

int lmdb_sync_op(struct dkv_store *base, struct dkv_index *index)
{
    struct lmdb_store *store = store_of(base);
    int status;

    index->index = store->applied;
    status = sync_try(store, index);
    if (status != DKV_PENDING)
        return status;
    if (store->settled_event != NULL) {
        pending_add(store, &store->syncs, &index->op);
        return DKV_PENDING;
    }
    status = commit_wait(store, index->index);
    return status == DKV_OK ? sync_try(store, index) : status;
}
