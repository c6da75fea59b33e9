/* A bucket, as the archive's writer and readers see it.
 *
 * Names are relative to the prefix of the URL. Objects are plain here: the implementation
 * compresses and encrypts them. All calls block, and one thread at a time makes them. */
#ifndef ARCHIVE_STORE_H
#define ARCHIVE_STORE_H

#include <stdbool.h>

#include "base/buf.h"

enum {
    ARCHIVE_NAME_MAX = 128,
    /* This leaves room for an envelope within 16 MiB. */
    ARCHIVE_OBJECT_MAX = 15 << 20,
    ARCHIVE_READ_AHEAD_MAX = 16
};

struct archive_read_ahead {
    size_t count;
    char names[ARCHIVE_READ_AHEAD_MAX][ARCHIVE_NAME_MAX];
};

struct archive_store;

/* Borrows the name. `bytes` is the size in the bucket. */
typedef void archive_name_fn(void *ctx, const char *name, uint64_t bytes);

/* Every error fills `err`. The caller adds the name of the object. */
struct archive_store_ops {
    /* After an error the object is either whole or absent. */
    int (*put)(struct archive_store *store, const char *name, struct dkv_slice data,
               struct dkv_error *err);
    /* Replaces the content of `to`. DKV_ENOENT: the bucket exists, and lacks the object.
     * DKV_ECORRUPT: the object is corrupted. ARCHIVE_EKEY: no key opens it. */
    int (*get)(struct archive_store *store, const char *name, struct buf *to,
               struct dkv_error *err);
    /* Reports, in any order, all names at any depth that begin with `prefix` and sort after
     * `after`. Both may be "", and any other prefix ends in a slash. */
    int (*list)(struct archive_store *store, const char *prefix, const char *after,
                archive_name_fn *each, void *ctx, struct dkv_error *err);
    /* A missing object is no error. */
    int (*remove)(struct archive_store *store, const char *name, struct dkv_error *err);
    /* Optional. Says whether the bucket may keep the content of removed objects. An error only means
     * that this is unknown, because credentials need not allow the question. */
    int (*keeps_versions)(struct archive_store *store, bool *keeps_out, struct dkv_error *err);
    /* Optional. Begins to fetch these objects for later gets, and does not block. It discards what
     * was fetched for other names. */
    void (*read_ahead)(struct archive_store *store, const struct archive_read_ahead *next);
};

struct archive_store {
    const struct archive_store_ops *ops;
};

#endif
