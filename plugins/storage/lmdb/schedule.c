/* A commit rewrites every page that it touches, so the more keys it has, the less each one costs.
 * The Raft log keeps them durable meanwhile. */
#include "schedule.h"

#include <sys/param.h>

enum {
    SOON_MS = 1000,
    PAUSE_SHARE = 60, /* of commit_interval */
    TREE_BYTES_MIN = 2 << 20,
    TREE_MULTIPLE = 4,      /* A generation this many times the tree's size is worth its rewrite. */
    TOMBSTONES_PER_KEY = 16 /* Scans pass about so many in the time that a key takes to commit. */
};

enum { SPREAD_SHARE = 2, SPREAD_MS_MAX = 10000, QUIET_MS = 100 };

/* Splits and branch pages can triple the estimate of a commit, and one that does not fit holds up all
 * deletes.  So a commit may take only a part of the room once little more than the reserve is left. */
static uint64_t page_bytes_max(const struct env *env)
{
    enum { ROOM_SHARE = 4 };
    uint64_t reserve = atomic_load(&env->disk_reserve), room = atomic_load(&env->room);

    return MIN(reserve, MAX(room, reserve) / ROOM_SHARE);
}

/* Each key may copy a page. */
static bool is_large(const struct lmdb_store *store, uint64_t tree_bytes)
{
    const struct generation *current = store->current;
    uint64_t copied_bytes = MIN((uint64_t)current->used * store->env.page_size, tree_bytes);

    return current->count >= (size_t)store->options.commit_ops ||
           current->bytes >= store->commit_limit ||
           current->bytes >= TREE_MULTIPLE * MAX(tree_bytes, TREE_BYTES_MIN) ||
           current->live_bytes + copied_bytes >= page_bytes_max(&store->env);
}

/* Only a commit shows that the store has become full, or that deletes have made room. */
static bool may_be_full(const struct lmdb_store *store, uint64_t tree_bytes)
{
    return atomic_load(&store->env.disk_full) ||
           tree_bytes + 2 * (uint64_t)store->current->live_bytes >= store->env.limit;
}

uint64_t schedule_due_ms(const struct lmdb_store *store)
{
    const struct generation *current = store->current;
    uint64_t tree_bytes = env_used_bytes(&store->env);
    uint64_t interval_ms = store->options.commit_interval_ms;
    uint64_t pause_ms = MAX(interval_ms / PAUSE_SHARE, SOON_MS);

    if (is_large(store, tree_bytes))
        return 0;
    if (may_be_full(store, tree_bytes) ||
        atomic_load(&current->passed_tombstones) >= TOMBSTONES_PER_KEY * current->used)
        return current->born_ms + MIN(interval_ms, SOON_MS);
    /* Once the writes have stopped, waiting only holds memory and keeps the sizes out of date. */
    return MIN(current->born_ms + interval_ms, current->written_ms + pause_ms);
}

/* A rewrite runs on the committer's thread, unless its finished copy waits for a view to close. */
static bool holds_up_rewrite(const struct lmdb_store *store)
{
    return store->rewrite.is_running &&
           (store->rewrite.phase != REWRITE_INSTALL || store->snapshots == NULL);
}

/* A disk with a limit on its throughput takes steps quickly at first, and then stalls the log too.
 * Without new writes nobody would notice that, so the commit then ends at once. */
uint64_t schedule_step_ms(const struct lmdb_store *store, uint64_t began_ms, uint64_t part,
                          uint64_t whole)
{
    const struct generation *committing = store->committing, *current = store->current;
    uint64_t spread_ms =
        MIN((committing->written_ms - committing->born_ms) / SPREAD_SHARE, SPREAD_MS_MAX);

    if (current->count == 0 || current->bytes >= store->commit_limit / 4 * 3 || store->pressed ||
        store->stop || store->paused || holds_up_rewrite(store) ||
        may_be_full(store, env_used_bytes(&store->env)))
        return 0;
    return MIN(began_ms + spread_ms * part / whole, current->written_ms + QUIET_MS);
}
