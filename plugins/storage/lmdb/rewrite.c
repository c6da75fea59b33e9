/* Free pages and the unused parts of live ones keep old values, and LMDB's file never shrinks.  So a
 * rewrite copies the rows into a new file, which one rename makes the store's.  The committer does
 * that in steps between its commits, so the store serves as usual meanwhile. */
#include "store.h"

#include <assert.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <time.h>
#include <unistd.h>

#include "aside.h"
#include "common/space.h"
#include "schedule.h"
#include "successor.h"

enum {
    MIB = 1 << 20,
    WORTHWHILE_SHARE = 4,
    GAIN_BYTES_MIN = 256 << 10, /* A new file has some free pages too. */
    PAUSE_NS = 2000 * 1000,     /* between steps, which leaves the disk to the log */
};

/* Scattered deletes free no page, but leave many half empty. */
static uint64_t estimate_new_bytes(struct lmdb_store *store)
{
    struct totals totals = {0};
    uint64_t used = env_used_bytes(&store->env);

    (void)view_totals(&store->env, store->active, &totals);
    return totals.slack_bytes < used ? used - totals.slack_bytes : used;
}

/* --- the committer's steps, without the lock; DKV_PENDING: there are more --- */

/* Free pages serve deletes as well as the reserve behind the end of the file does. With enough of
 * them the copy may have the reserve, which may be all that a full disk has left. */
static uint64_t spare_reserve_bytes(const struct env *env, mdb_filehandle_t fd)
{
    struct stat file;

    if (atomic_load(&env->free_bytes) < atomic_load(&env->disk_reserve) || fstat(fd, &file) != 0 ||
        file.st_blocks * 512 < file.st_size)
        return 0;
    return (uint64_t)(file.st_blocks * 512 - file.st_size);
}

/* Each commit takes the reserve again, so this precedes each write to the copy. */
static int make_room(const struct lmdb_store *store, uint64_t bytes, struct dkv_error *err)
{
    mdb_filehandle_t fd;
    struct statvfs disk;
    struct stat file;
    uint64_t available;

    if (statvfs(store->options.path, &disk) != 0 || disk.f_blocks == 0 ||
        mdb_env_get_fd(store->env.mdb, &fd) != 0)
        return DKV_OK;
    available = (uint64_t)disk.f_bavail * disk.f_frsize;
    if (available >= bytes)
        return DKV_OK;
    available += spare_reserve_bytes(&store->env, fd);
    if (available >= bytes && fstat(fd, &file) == 0 && ftruncate(fd, file.st_size) == 0)
        return DKV_OK;
    return error_set(err, DKV_ENOSPC,
                     "a copy of the data needs %llu MiB of free space in %s; free %llu MiB more",
                     (unsigned long long)store->rewrite.needed_bytes / MIB + 1, store->options.path,
                     (unsigned long long)(bytes - MIN(bytes, available)) / MIB + 1);
}

static int begin(struct lmdb_store *store)
{
    struct rewrite *w = &store->rewrite;
    uint64_t old_bytes = atomic_load(&store->env.file_bytes), new_bytes = estimate_new_bytes(store);
    int status;

    if (!w->purges && (new_bytes + old_bytes / WORTHWHILE_SHARE > old_bytes ||
                       new_bytes + GAIN_BYTES_MIN > old_bytes))
        return DKV_OK;
    w->needed_bytes =
        space_estimate(SPACE_DEFRAGMENT, &(struct live_data){.stored_bytes = new_bytes}, 0)
            .storage_bytes;
    status = make_room(store, w->needed_bytes, &w->err);
    if (status == DKV_OK)
        status = successor_open(store, &w->successor, &w->err);
    w->phase = REWRITE_COPY;
    return status == DKV_OK ? DKV_PENDING : status;
}

/* If others take the space meanwhile, the copy ends before it takes the rest from the log. A copy
 * that has outgrown its estimate goes on while there is space for another piece. */
static uint64_t bytes_still_needed(const struct rewrite *w)
{
    uint64_t taken = atomic_load(&w->successor->env.file_bytes);

    return MAX(w->needed_bytes - MIN(w->needed_bytes, taken), MIN(w->needed_bytes / 4, 2 * MIB));
}

static int copy(struct lmdb_store *store)
{
    struct rewrite *w = &store->rewrite;
    struct successor *successor = w->successor;
    int status;

    do {
        status = make_room(store, bytes_still_needed(w), &w->err);
        if (status == DKV_OK)
            status = successor_copy_piece(successor, store);
    } while (status == DKV_OK && !successor->is_complete && successor->bytes < w->due_bytes);
    atomic_store(&w->rows, successor->rows);
    if (successor->is_complete) {
        w->phase = REWRITE_INSTALL;
        w->patience_ms = store__now_ms() + store->options.snapshot_max_ms;
    }
    return status == DKV_OK ? DKV_PENDING : status;
}

static int remove_old(struct lmdb_store *store)
{
    struct rewrite *w = &store->rewrite;
    int code;

    if (successor_shrink(w->successor))
        return DKV_PENDING;
    code = w->purges ? aside_remove(store->options.path) : 0;
    return code == 0 ? DKV_OK
                     : error_set(&w->err, lmdb_status(code), "remove %s/damaged.mdb: %s",
                                 store->options.path, mdb_strerror(code));
}

static int run_phase(struct lmdb_store *store)
{
    struct rewrite *w = &store->rewrite;
    int status;

    switch (w->phase) {
    case REWRITE_BEGIN:
        return begin(store);
    case REWRITE_COPY:
        return copy(store);
    case REWRITE_INSTALL:
        w->phase = REWRITE_REMOVE;
        status = successor_install(w->successor, store);
        /* The old file gives up its reserve before the next commit takes one for the new file. */
        return status == DKV_OK ? remove_old(store) : status;
    default:
        assert(w->phase == REWRITE_REMOVE);
        return remove_old(store);
    }
}

/* Frees a part of a failed copy.  False: the rest is left to successor_close(). */
static bool shrink_failed(struct lmdb_store *store)
{
    struct successor *successor = store->rewrite.successor;

    return successor != NULL && successor_remove_folder(store) == 0 && successor_shrink(successor);
}

/* --- the committer's calls --- */

void rewrite_follow(struct lmdb_store *store, const struct generation *committed)
{
    struct rewrite *w = &store->rewrite;
    int status;

    if (!w->is_running || w->status != DKV_OK ||
        (w->phase != REWRITE_COPY && w->phase != REWRITE_INSTALL))
        return;
    /* A copy that is twice as fast as the writes ends, even if they all add keys ahead of it. */
    w->due_bytes += 2 * (uint64_t)committed->live_bytes;
    pthread_mutex_unlock(&store->lock);
    (void)make_room(store, bytes_still_needed(w) + committed->live_bytes, &(struct dkv_error){0});
    status = successor_follow(w->successor, store, committed);
    pthread_mutex_lock(&store->lock);
    if (status != DKV_OK)
        w->status = status;
}

/* The copy must not see a value that was deleted before the rewrite, nor cancel a backup.  On a full
 * disk, though, writes would be refused for as long as both files stay. */
static bool has_to_wait(const struct lmdb_store *store)
{
    const struct rewrite *w = &store->rewrite;

    return store->committed < w->index ||
           (w->phase == REWRITE_INSTALL && store->snapshots != NULL &&
            store__now_ms() < w->patience_ms && !atomic_load(&store->env.disk_full));
}

/* Rests leave the disk to the log, so they help only while clients write and no commit is due. */
static enum pace pace_of_step(const struct lmdb_store *store)
{
    bool may_rest = store->current->count > 0 && store__now_ms() < schedule_due_ms(store);

    return may_rest ? committer_pace(store) : PACE_URGENT;
}

bool rewrite_step(struct lmdb_store *store)
{
    struct rewrite *w = &store->rewrite;
    bool has_writes = store->current->count > 0;
    bool is_awaited = store->stop || w->status == DKV_ECANCELED, goes_on;
    int status = w->status != DKV_OK ? w->status : store->stop ? DKV_ECANCELED : store->failure;

    if (!w->is_running || (status == DKV_OK && has_to_wait(store)))
        return false;
    atomic_store(&store->pace, pace_of_step(store));
    pthread_mutex_unlock(&store->lock);
    if (status == DKV_OK)
        status = run_phase(store);
    goes_on = status == DKV_PENDING || (status != DKV_OK && !is_awaited && shrink_failed(store));
    if (goes_on && has_writes)
        (void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL);
    if (!goes_on && w->successor != NULL) {
        successor_close(w->successor, store);
        env_measure(&store->env);
    }
    pthread_mutex_lock(&store->lock);
    if (!goes_on) {
        w->successor = NULL;
        w->status = status;
        w->is_running = false;
        pthread_cond_broadcast(&store->settled);
    } else if (status != DKV_PENDING && w->status == DKV_OK) {
        w->status = status;
    }
    return true;
}

/* --- the daemon's calls --- */

void rewrite_cancel(struct lmdb_store *store)
{
    pthread_mutex_lock(&store->lock);
    while (store->rewrite.is_running) {
        store->rewrite.status = DKV_ECANCELED;
        atomic_store(&store->pace, PACE_URGENT);
        pthread_cond_signal(&store->wake);
        pthread_cond_wait(&store->settled, &store->lock);
    }
    pthread_mutex_unlock(&store->lock);
}

static void start(struct lmdb_store *store, bool purges)
{
    assert(!store->restoring);
    rewrite_cancel(store);
    pthread_mutex_lock(&store->lock);
    store->rewrite =
        (struct rewrite){.is_running = true, .purges = purges, .index = store->applied};
    store->sync_wanted = store->applied;
    atomic_store(&store->pace, PACE_URGENT);
    pthread_cond_signal(&store->wake);
    pthread_mutex_unlock(&store->lock);
}

int lmdb_rewrite(struct dkv_store *base, struct dkv_rewrite *rewrite, struct dkv_error *err)
{
    struct lmdb_store *store = store_of(base);
    const struct rewrite *w = &store->rewrite;
    int status;

    if ((rewrite->flags & DKV_REWRITE_BACKGROUND) == 0)
        start(store, (rewrite->flags & DKV_REWRITE_PURGE) != 0);
    rewrite->flags |= DKV_REWRITE_BACKGROUND;
    pthread_mutex_lock(&store->lock);
    rewrite->step = (uint32_t)atomic_load(&w->rows);
    status = w->is_running ? DKV_PENDING : w->status;
    if (!w->is_running && w->err.text[0] != '\0')
        *err = w->err;
    pthread_mutex_unlock(&store->lock);
    return status;
}
