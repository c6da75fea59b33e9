/* A commit rewrites every page that it touches, so the more keys it has, the less each one costs.
 * The Raft log keeps them durable meanwhile. */
#include "schedule.h"

#include <sys/param.h>

enum {
    SOON_MS = 1000,
    EARLY_MS = 6000,  /* Shorter periods would write the same pages too often. */
    PAUSE_SHARE = 60, /* of commit_interval */
    TREE_BYTES_MIN = 2 << 20,
    TREE_MULTIPLE = 3,      /* A generation this many times the tree's size is worth its rewrite. */
    TOMBSTONES_PER_KEY = 16 /* Scans pass about so many in the time that a key takes to commit. */
};

enum {
    SMALL_BYTES = 16 << 20,       /* A node with such an overlay can spare only as much again. */
    COPIED_BYTES_MAX = 256 << 20, /* From twice as much on, a commit of LMDB 0.9.24 leaks memory. */
    EARLY_BYTES = 48 << 20,       /* LMDB keeps the heap of its largest commit. */
    LIVE_BYTES_MAX = 32 << 20,    /* New rows take pages on the heap too. */
    LATE_SHARE = 8,               /* Writes go on until the committer has woken up. */
    RETRY_BYTES = 64 << 20        /* A commit without space also has to take deletes. */
};

/* Each key may copy a page, which LMDB keeps on the heap. */
static uint64_t copied_bytes(const struct lmdb_store *store, size_t keys)
{
    return MIN((uint64_t)keys * store->env.page_size, env_used_bytes(&store->env));
}

static uint64_t copied_bytes_max(const struct lmdb_store *store)
{
    return MIN(2 * MAX(store->options.overlay_max, SMALL_BYTES) - SMALL_BYTES, COPIED_BYTES_MAX);
}

bool schedule_fills_commit(const struct lmdb_store *store, size_t keys)
{
    return copied_bytes(store, keys) >= copied_bytes_max(store);
}

bool schedule_admits(const struct lmdb_store *store, size_t count)
{
    uint64_t limit = copied_bytes_max(store) + copied_bytes_max(store) / LATE_SHARE;
    size_t keys = store->current->used;

    if (store->failure == DKV_ENOSPC && store->committing != NULL) {
        keys += store->committing->used;
        limit += RETRY_BYTES;
    }
    return keys == 0 || copied_bytes(store, keys + count) <= limit;
}

/* Splits and branch pages can triple the estimate of a commit, and one that does not fit holds up all
 * deletes.  So a commit may take only a part of the room once little more than the reserve is left. */
static uint64_t page_bytes_max(const struct env *env)
{
    enum { ROOM_SHARE = 4 };
    uint64_t reserve = atomic_load(&env->disk_reserve), room = atomic_load(&env->room);

    return MIN(reserve, MAX(room, reserve) / ROOM_SHARE);
}

/* With two keys for each page, further ones copy hardly any more.  An early commit would then save
 * little heap, and write the whole tree once more. */
static bool copies_whole_tree(const struct lmdb_store *store, uint64_t tree_bytes)
{
    enum { KEYS_PER_PAGE = 2 };

    return (uint64_t)store->current->used * store->env.page_size >= KEYS_PER_PAGE * tree_bytes;
}

/* Keys share few pages of a tree that one commit cannot copy, so waiting only takes more heap. */
static bool is_large(const struct lmdb_store *store, uint64_t tree_bytes)
{
    const struct generation *current = store->current;
    uint64_t copied = copied_bytes(store, current->used), limit = copied_bytes_max(store);

    return current->count >= (size_t)store->options.commit_ops ||
           current->bytes >= store->commit_limit ||
           (current->live_bytes >= LIVE_BYTES_MAX && !copies_whole_tree(store, tree_bytes)) ||
           current->bytes >= TREE_MULTIPLE * MAX(tree_bytes, TREE_BYTES_MIN) ||
           (tree_bytes >= limit && copied >= MIN(limit, EARLY_BYTES)) ||
           current->live_bytes + copied >= page_bytes_max(&store->env);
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
    if (tree_bytes / 2 >= EARLY_BYTES && copied_bytes(store, current->used) >= EARLY_BYTES &&
        !copies_whole_tree(store, tree_bytes))
        interval_ms = MIN(interval_ms, EARLY_MS);
    /* Once the writes have stopped, waiting only holds memory and keeps the sizes out of date. */
    return MIN(current->born_ms + interval_ms, current->written_ms + pause_ms);
}
