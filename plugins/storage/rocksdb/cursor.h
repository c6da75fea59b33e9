/* A position in the content of one moment. It keeps no iterator between walks, so it pins neither
 * memtables nor files. One thread at a time; only a walk of TIER_ALL blocks. */
#ifndef ROCKSDB_CURSOR_H
#define ROCKSDB_CURSOR_H

#include "store.h"

struct cursor {
    struct database *database;
    struct database *overlay; /* NULL: the database had none */
    const rocksdb_snapshot_t *snapshot, *overlay_snapshot;
    rocksdb_readoptions_t *options;
    bool is_reverse, is_at_end;
    size_t from_len;
    /* The keys that are still to come are not less than this one.  In reverse they are less, unless
     * it is empty. */
    char from[KEY_MAX + 1];
    char until[KEY_MAX];     /* the iterator's bound at the far end */
    char above[KEY_MAX + 1]; /* in reverse, its bound at the near end */
};

/* Borrows key and value. False ends the walk after this record. */
typedef bool cursor_visit(void *ctx, struct dkv_slice key, struct dkv_slice value);

/* The bounds are those of struct dkv_scan. */
void cursor_open(struct cursor *cursor, struct store *store, struct dkv_slice prefix,
                 struct dkv_slice after, bool is_reverse);
void cursor_close(struct cursor *cursor);
/* Later walks leave the cache as it is. */
void cursor_spare_cache(struct cursor *cursor);
/* With TIER_MEMORY it also ends, with DKV_OK, at a cache miss or a long run of tombstones. */
int cursor_walk(struct cursor *cursor, enum tier tier, cursor_visit *visit, void *ctx);

#endif
