/* A view is one LMDB transaction's state of the file: its map, and the trees of both contents.
 *
 * A view belongs to one thread at a time.  Functions that return int give an LMDB code and take
 * their own guard; the others need the caller's. */
#ifndef LMDB_VIEW_H
#define LMDB_VIEW_H

#include "storage/lmdb/env.h"

struct view {
    const struct env *env;
    MDB_txn *txn;
    bool is_writer;  /* holds env->write_lock, so env->free_bits are exact */
    bool is_quiet;   /* Corruption is not logged, because a fresh view has to confirm it. */
    uint64_t txn_id; /* for which the rest was loaded; 0: none */
    struct map map;
    struct tree content[ENV_TREES];
};

/* Starts the read transaction, or renews the one that was reset. */
int view_begin(struct view *view, const struct env *env);
void view_reset(struct view *view);
void view_end(struct view *view);

/* Reads the catalog, unless the transaction sees the same commit as the one before. */
bool view_load(struct view *view);

bool view_free_list_has(const struct view *view, uint64_t first, uint32_t count);

/* A free page still holds old rows with valid checksums, so only this tells it from a live one.
 * The bitmap may be of another commit than the view, whose own free list then decides. */
static inline bool view_is_any_free(const struct view *view, uint64_t first, uint32_t count)
{
    for (uint64_t at = first; at < first + count; at++)
        if (atomic_load_explicit(&view->env->free_bits[at / 64], memory_order_relaxed) >> at % 64 &
            1)
            return view->is_writer || view_free_list_has(view, first, count);
    return false;
}

struct totals {
    uint64_t rows;
    uint64_t slack_bytes; /* that fuller leaves would save, by a sample */
};

/* Measures a content of the newest commit in a view of its own. */
int view_totals(const struct env *env, unsigned content, struct totals *totals_out);

/* Logs the damage, and returns false. */
bool view_damaged(const struct view *view, uint64_t number, const char *what);

#endif
