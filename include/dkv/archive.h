/* The archive interface: a store of named objects that all nodes of a cluster share.  Since ABI 1.2.
 *
 * The scheme of archive.url names the plugin.  The daemon compresses, encrypts and verifies the
 * objects, and repeats failed calls, so a plugin only moves bytes.
 *
 * A name has components of A-Z a-z 0-9 . _ - with one slash between them.  No component begins with
 * a dot, and no object is named like the directory of another.
 *
 * An instance gets one call at a time, and several instances work at the same time.  All calls but
 * open() may block, and should end with DKV_ECANCELED soon after host->is_stopping() has become
 * true.  The daemon abandons a call that does not.
 *
 * Errors come with a text in `err`, which names the cause but not the object:
 *   DKV_ENOENT     only from get(): the store is there and certainly lacks the object
 *   DKV_EUNAVAIL   the store is unreachable, overloaded or missing
 *   DKV_EPERM      the store refuses the request
 *   DKV_ENOSPC     the store is full
 *   DKV_EINVAL     the configuration is wrong
 *   DKV_EIO        anything else */
#ifndef DKV_ARCHIVE_H
#define DKV_ARCHIVE_H

#include "dkv/plugin.h"

#define DKV_ARCHIVE_NAME_MAX 255u /* bytes, without the NUL */

/* Base of every instance: the first member of the plugin's own struct, which open() allocates
 * zeroed. */
struct dkv_archive {
    void *reserved[4];
};

/* Borrowed during open(), with all its strings and options.  Only `host` lives until close() has
 * returned. */
struct dkv_archive_args {
    uint32_t size; /* sizeof(struct dkv_archive_args) where the daemon was built */
    uint32_t reserved;
    const struct dkv_host *host;
    const void *options;  /* of [archive "NAME"] */
    const char *location; /* the URL after its "://" */
    /* These are the keys of [archive], each "" if it is not set. */
    const char *endpoint, *region, *ca_file, *credentials_file;
};

/* These borrow their arguments.  If one returns false, the call ends at once with DKV_OK. */
typedef bool dkv_archive_data_fn(void *ctx, struct dkv_slice piece);
typedef bool dkv_archive_name_fn(void *ctx, const char *name, uint64_t size);

/* Every slot is required, unless it says otherwise. */
struct dkv_archive_ops {
    uint32_t size; /* sizeof(struct dkv_archive_ops) */
    uint32_t reserved;

    /* Checks the arguments.  It must not touch the store, because a node starts without that.
     * DKV_EINVAL ends the start.  After another error, as for a file that may come later, the node
     * serves and calls open() again. */
    int (*open)(const struct dkv_archive_args *args, struct dkv_archive **archive_out,
                struct dkv_error *err);
    void (*close)(struct dkv_archive *archive);

    /* After DKV_OK the object is durable, and every instance sees it.  No reader ever sees a part of
     * it.  A failed put may have stored it, so a put may find its name taken, and replaces it.
     * If the store forbids that, DKV_EPERM makes the daemon compare the content. */
    int (*put)(struct dkv_archive *archive, const char *name, struct dkv_slice content,
               struct dkv_error *err);
    /* Passes the content to `data` once, in order, in pieces of any size. */
    int (*get)(struct dkv_archive *archive, const char *name, dkv_archive_data_fn *data, void *ctx,
               struct dkv_error *err);
    /* Passes each name that begins with `prefix` and follows `after` by strcmp, once and in any
     * order.  Both may be "".  A new cluster may start empty on an empty listing, so any doubt must
     * be an error.  The daemon ignores names that it could not have written. */
    int (*list)(struct dkv_archive *archive, const char *prefix, const char *after,
                dkv_archive_name_fn *each, void *ctx, struct dkv_error *err);
    /* Also returns DKV_OK if there is no such object. */
    int (*remove)(struct dkv_archive *archive, const char *name, struct dkv_error *err);
    /* Optional; since 1.5.  Says whether the store may keep the content of removed and replaced
     * objects, as a versioned bucket does.  An error only means that this is unknown. */
    int (*keeps_versions)(struct dkv_archive *archive, bool *keeps_out, struct dkv_error *err);
};

#endif
