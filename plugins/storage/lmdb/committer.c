/* The thread that carries generations into LMDB.
 *
 * It sleeps until the current generation is due (schedule.c), or somebody wants to know it on the
 * disk; then it takes the generation (a new one becomes the current), writes the newest value of
 * each key in key order, so that every page is touched once, and commits with the index.  Only
 * then the generation is retired.  The longer it waits the fewer pages are written per mutation;
 * nothing waits for it but sync() and an apply() that found the overlay full. */
#include "store.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "fault.h"
#include "format/guard.h"
#include "format/readahead.h"
#include "schedule.h"
#include "value.h"
#include "write.h"

#define RETRY_MS        1000 /* after ENOSPC */
#define SORT_MS         500
#define SORT_UNSCANNED  2048 /* More writes than this in SORT_MS are sorted only for scans. */
#define RELEASE_BYTES   (4u << 20)
#define TRIM_MS         2000
#define RESERVE_SECONDS 16 /* of writes that the reserve holds, up to its maximum */

uint64_t store__now_ms(void)
{
    return commit_times_now_us() / 1000;
}

static uint64_t value_bytes(const struct entry *entry)
{
    return (entry->value_len + VALUE_HEADER + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES;
}

/* Values alone may not take what deletes need.  With deletes among them they make room themselves. */
static bool leaves_room(const struct lmdb_store *store, const struct generation *generation)
{
    uint64_t bytes = 0;

    if (env_has_room_for(&store->env,
                         (uint64_t)generation->used * PAGE_BYTES + 2 * generation->bytes))
        return true;
    for (size_t i = 0; i < generation->capacity; i++) {
        const struct entry *entry = generation->slots[i].entry;

        if (entry != NULL && entry->kind == DKV_DELETE)
            return true;
        bytes += entry != NULL && entry->value_len > PAGE_BYTES / 2 ? value_bytes(entry) : 0;
        bytes += entry != NULL && entry->key_len > NODE_KEY_MAX ? entry->key_len : 0;
    }
    return env_has_room_for(&store->env, bytes);
}

/* LMDB takes the pages that a commit has freed only two commits later.  An empty one in between keeps
 * a large commit from growing the file, and any from running out of space. */
static int pages_release(struct lmdb_store *store, const struct generation *generation)
{
    bool is_large =
        generation->live_bytes + (uint64_t)generation->used * PAGE_BYTES >= RELEASE_BYTES &&
        atomic_load(&store->env.free_bytes) >= RELEASE_BYTES;
    struct env_state state = {.index = store->committed, .active = store->active};
    int code;

    if (!is_large && store->failure == DKV_OK &&
        env_has_room_for(&store->env, 2 * store->env.disk_reserve))
        return 0;
    code = env_write(&store->env, &(struct write){.state = &state});
    env_measure(&store->env);
    return lmdb_status(code) == DKV_ENOSPC ? 0 : code;
}

/* What the overlay holds has to fit into what is taken of the disk, and so has what comes after it until
 * everybody knows that the disk is full. */
void committer_set_limits(struct lmdb_store *store)
{
    uint64_t limit = store->env.disk_reserve / 2;

    if (limit > store->options.overlay_max)
        limit = store->options.overlay_max;
    store->overlay_limit = (size_t)limit;
    store->pool.large_bytes_max = store->options.overlay_max / 2;
    store->commit_limit =
        store->options.commit_bytes < limit / 2 ? store->options.commit_bytes : limit / 2;
}

static void announce_commit(const struct dkv_host *host, uint64_t index)
{
    if (host != NULL && host->size > offsetof(struct dkv_host, before_commit) &&
        host->before_commit != NULL)
        host->before_commit(host->ctx, index);
}

static void wait_until(struct lmdb_store *store, uint64_t ms)
{
    struct timespec until = {.tv_sec = (time_t)(ms / 1000), .tv_nsec = (long)(ms % 1000) * 1000000};

    (void)pthread_cond_timedwait(&store->wake, &store->lock, &until);
}

static int commit(struct lmdb_store *store, const struct generation *generation)
{
    struct env_state state = {.index = generation->index, .active = store->active};
    struct write write = {.content = state.active, .generation = generation, .state = &state};
    uint64_t seconds = 1 + (generation->written_ms - generation->born_ms) / 1000;
    int code = pages_release(store, generation);

    if (code == 0 && !leaves_room(store, generation))
        code = ENOSPC;
    if (code != 0)
        return code;
    announce_commit(store->host, generation->index);
    fault_point("begin");
    code = env_write(&store->env, &write);
    if (code != 0)
        return code;
    readahead_fit(&store->env, store->options.overlay_max);
    /* The reserve limits the overlay, so it has to grow with the write rate too. */
    env_grow_reserve(&store->env, RESERVE_SECONDS * (uint64_t)generation->bytes / seconds);
    env_measure(&store->env);
    return 0;
}

/* store->lock is held from here on, but for the calls into LMDB. */

static void settle(struct lmdb_store *store)
{
    uint64_t one = 1;

    pthread_cond_broadcast(&store->settled);
    if (store->home_waits && write(store->settled_fd, &one, sizeof(one)) < 0 && errno != EAGAIN)
        host_log(store->host, LOG_LEVEL_ERROR, "lmdb: eventfd: %s", strerror(errno));
}

void committer_poison(struct lmdb_store *store, int code)
{
    if (!store_is_stopped(store))
        host_log(store->host, LOG_LEVEL_ERROR, "lmdb: write to %s: %s; the store is stopped",
                 store->options.path, mdb_strerror(code));
    store->failure = lmdb_status(code) == DKV_ECORRUPT ? DKV_ECORRUPT : DKV_EIO;
}

/* Only lack of space may pass: the generations stay in the overlay and the log above the committed
 * index is kept, so nothing is lost by trying again, also when the sync said it: what is on the disk
 * was synced by the commit before.  After any other failure that is unknown. */
static void commit_failed(struct lmdb_store *store, int code)
{
    if (lmdb_status(code) != DKV_ENOSPC && code != ENOMEM) {
        committer_poison(store, code);
        return;
    }
    if (store->failure == DKV_OK)
        host_log(
            store->host, LOG_LEVEL_ERROR,
            "lmdb: commit in %s: %s; tried again every second, writes stay in memory and the log",
            store->options.path, mdb_strerror(code));
    store->failure = DKV_ENOSPC;
    atomic_store(&store->is_stuck, true);
}

static void commit_done(struct lmdb_store *store)
{
    struct generation *generation = store->committing;

    fault_point("retire");
    gate_close(store);
    store->committing = NULL;
    gate_open(store);
    store->committed = generation->index;
    if (store->failure != DKV_OK)
        host_log(store->host, LOG_LEVEL_INFO, "lmdb: %s has free space again", store->options.path);
    store->failure = DKV_OK;
    atomic_store(&store->is_stuck, false);
    store->pressed = false;
    if (!atomic_load(&store->env.disk_full))
        committer_set_limits(store);
    rewrite_follow(store, generation);
    generation_recycle(generation, &store->pool);
    pthread_mutex_unlock(&store->lock);
    generation_unref(generation);
    pthread_mutex_lock(&store->lock);
}

/* The commit that found no room gets what was applied since: a delete is of no use behind the value that has
 * no room.  Without memory it is tried as it is. */
static void committing_extend(struct lmdb_store *store)
{
    struct generation *older = store->committing, *newer = store->current, *joined, *fresh;

    if (newer->count == 0)
        return;
    joined = generation_join(older, newer, store->hash_key, store->sequence);
    fresh = generation_new(newer->index);
    if (joined == NULL || fresh == NULL) {
        generation_unref(joined);
        generation_unref(fresh);
        return;
    }
    store->sequence += joined->count;
    gate_close(store);
    store->committing = joined;
    store->current = fresh;
    gate_open(store);
    generation_unref(older);
    generation_unref(newer);
}

static int generation_take(struct lmdb_store *store)
{
    struct generation *fresh;

    if (store->committing != NULL) { /* once more, after ENOSPC */
        committing_extend(store);
        return 0;
    }
    fresh = generation_new(store->current->index);
    if (fresh == NULL)
        return ENOMEM;
    fault_point("take");
    gate_close(store);
    store->committing = store->current;
    store->current = fresh;
    gate_open(store);
    settle(store); /* A batch may wait for the new generation. */
    return 0;
}

/* A rewrite begins only after a commit, and later commits delay its steps. */
enum pace committer_pace(const struct lmdb_store *store)
{
    const struct rewrite *rewrite = &store->rewrite;

    if (store->pressed || store->stop || store->options.sync == LMDB_SYNC_ALWAYS)
        return PACE_URGENT;
    if (!rewrite->is_running)
        return PACE_ROUTINE;
    return store->committed < rewrite->index ? PACE_URGENT : PACE_REWRITE;
}

static void round_commit(struct lmdb_store *store)
{
    int code = generation_take(store);

    if (code == 0) {
        atomic_store(&store->pace, committer_pace(store));
        store->busy = true;
        pthread_mutex_unlock(&store->lock);
        code = commit(store, store->committing);
        pthread_mutex_lock(&store->lock);
        store->busy = false;
    }
    if (code == 0)
        commit_done(store);
    else
        commit_failed(store, code);
}

/* An index without data is not worth a disk access: it waits for data or for sync(). */
static bool wants_commit(const struct lmdb_store *store, uint64_t now_ms)
{
    const struct generation *current = store->current;

    if (store->sync_wanted > store->committed)
        return true;
    if (current->count == 0)
        return store->stop && store->committed < store->applied;
    return store->stop || store->pressed || now_ms >= schedule_due_ms(store);
}

static void rest(struct lmdb_store *store)
{
    bool may_commit = !store->paused && store->failure == DKV_OK && store->current->count != 0;
    uint64_t until = may_commit ? schedule_due_ms(store) : UINT64_MAX;
    uint64_t look_ms = store__now_ms() + RETRY_MS;

    /* Scans bring a commit forward without a signal. */
    if ((may_commit || store->snapshots != NULL || !chunk_pool_is_empty(&store->pool) ||
         atomic_load(&store->env.disk_full)) &&
        look_ms < until)
        until = look_ms;
    if (may_commit && store->current->count > run_through(store->current->base) &&
        store->current->looked_ms + SORT_MS < until)
        until = store->current->looked_ms + SORT_MS;
    store->wake_ms = until;
    if (until == UINT64_MAX)
        pthread_cond_wait(&store->wake, &store->lock);
    else
        wait_until(store, until);
    store->wake_ms = 0;
}

static void rest_failed(struct lmdb_store *store)
{
    uint64_t until = store__now_ms() + RETRY_MS;

    while (!store->stop && !store->retry_now && !store->paused && store__now_ms() < until) {
        if (store->snapshots != NULL)
            snapshots_expire(store);
        wait_until(store, until);
    }
    store->retry_now = false;
}

/* False: there is nothing to be done now. */
static bool round_go(struct lmdb_store *store)
{
    if (store->paused || store_is_stopped(store))
        return false;
    if (store->committing == NULL && !wants_commit(store, store__now_ms()))
        return false;
    round_commit(store);
    settle(store);
    return true;
}

/* Somebody else may fill the disk or make room on it between two commits. */
static void look_at_disk(struct lmdb_store *store)
{
    if (store->paused || store__now_ms() < store->look_ms ||
        (store->current->count == 0 && !atomic_load(&store->env.disk_full)))
        return;
    store->look_ms = store__now_ms() + RETRY_MS;
    store->busy = true;
    pthread_mutex_unlock(&store->lock);
    env_measure(&store->env);
    pthread_mutex_lock(&store->lock);
    store->busy = false;
    pthread_cond_broadcast(&store->settled);
}

/* False: there was nothing to do, and the lock was held throughout. */
static bool sort_overlay(struct lmdb_store *store)
{
    struct generation *current = store->current;
    const struct entry *newest = current->newest;
    size_t count = current->count, added = count - current->looked_count;
    struct run *old = current->base, *base;

    if (count == run_through(old) || store__now_ms() < current->looked_ms + SORT_MS)
        return false;
    current->looked_ms = store__now_ms();
    current->looked_count = count;
    if (!atomic_exchange(&current->is_scanned, false) && added > SORT_UNSCANNED)
        return false;
    (void)generation_ref(current); /* A restore may retire it meanwhile. */
    pthread_mutex_unlock(&store->lock);
    base = base_new(old, newest, count);
    pthread_mutex_lock(&store->lock);
    if (base != NULL) {
        gate_close(store);
        current->base = base;
        gate_open(store);
        base_unref(old);
    }
    generation_unref(current);
    return true;
}

static void trim_pool(struct lmdb_store *store)
{
    struct chunk *unused;

    if (store__now_ms() < store->trim_ms)
        return;
    store->trim_ms = store__now_ms() + TRIM_MS;
    unused = chunk_pool_trim(&store->pool);
    pthread_mutex_unlock(&store->lock);
    chunks_free(unused);
    pthread_mutex_lock(&store->lock);
}

static void *committer_main(void *context)
{
    struct lmdb_store *store = context;

    pthread_mutex_lock(&store->lock);
    for (;;) {
        bool went;

        /* Also where one commit follows the other: that is when an old view costs most. */
        if (store->snapshots != NULL)
            snapshots_expire(store);
        look_at_disk(store);
        trim_pool(store);
        went = round_go(store);
        if (!went && sort_overlay(store))
            continue;
        if (rewrite_step(store) || (went && store->failure == DKV_OK))
            continue;
        if (store->stop)
            break;
        if (went && store->failure == DKV_ENOSPC)
            rest_failed(store);
        else
            rest(store);
    }
    pthread_mutex_unlock(&store->lock);
    return NULL;
}

int committer_start(struct lmdb_store *store, struct dkv_error *err)
{
    sigset_t all, before;
    int code;

    (void)sigfillset(&all);
    guard_signals_remove(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    code = pthread_create(&store->committer, NULL, committer_main, store);
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (code != 0)
        return error_set(err, DKV_EUNAVAIL, "start the committer thread: %s", strerror(code));
    (void)pthread_setname_np(store->committer, "lmdb-commit");
    return DKV_OK;
}

void committer_stop(struct lmdb_store *store)
{
    pthread_mutex_lock(&store->lock);
    store->stop = true;
    atomic_store(&store->pace, PACE_URGENT);
    pthread_cond_signal(&store->wake);
    pthread_mutex_unlock(&store->lock);
    (void)pthread_join(store->committer, NULL);
}
