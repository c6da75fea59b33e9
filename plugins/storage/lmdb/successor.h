/* The new file of a rewrite, in rewrite/.  It has the committed rows up to a key, which moves on
 * piece by piece.  So no view stays open, and nothing piles up in memory.
 *
 * Only the committer calls this, without store->lock.  Errors are statuses. */
#ifndef LMDB_SUCCESSOR_H
#define LMDB_SUCCESSOR_H

#include <limits.h>

#include "store.h"

struct successor {
    struct env env; /* the old file after successor_install() */
    char path[PATH_MAX];
    char last_key[ENV_KEY_MAX];
    size_t last_key_len;
    bool is_complete;
    uint64_t rows, bytes; /* that were copied */
    size_t commit_bytes;  /* of the last commit that it has followed */
    struct chunk_pool pool;
};

int successor_open(struct lmdb_store *store, struct successor **successor_out,
                   struct dkv_error *err);
int successor_copy_piece(struct successor *successor, struct lmdb_store *store);
/* Repeats a commit of the store, for the keys that are copied already. */
int successor_follow(struct successor *successor, const struct lmdb_store *store,
                     const struct generation *generation);
/* Makes the complete copy the store's file, and cancels open snapshots. */
int successor_install(struct successor *successor, struct lmdb_store *store);
/* Frees a part of its file, if that has no name.  False: the rest is left to successor_close(). */
bool successor_shrink(struct successor *successor);
void successor_close(struct successor *successor, const struct lmdb_store *store);

int successor_remove_folder(const struct lmdb_store *store); /* It returns an errno. */

#endif
