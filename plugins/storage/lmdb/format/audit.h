/* Checks of the pages that decide where LMDB writes: the meta pages, the catalog, the free list.
 *
 * A wrong page number there makes a commit overwrite data, and a pointer to a free page shows old
 * data with valid checksums.  So no page may be claimed twice. */
#ifndef LMDB_AUDIT_H
#define LMDB_AUDIT_H

#include "storage/lmdb/env.h"

/* DKV_ENOTSUP: the loaded LMDB has another file format, so it must not touch any file. */
int audit_library(struct dkv_error *err);

/* Audits data.mdb in `path` before LMDB opens it.  `anchor_out` is the file offset of the first
 * record in the catalog, or 0 if the file is missing or has no databases yet. */
int audit_file(const char *path, uint64_t *anchor_out, struct dkv_error *err);
/* Finds LMDB's map by that anchor, under the caller's guard.  It returns an LMDB code, as do the next. */
int audit_locate_map(struct env *env, MDB_txn *txn, uint64_t anchor);

/* Audits the newest commit and publishes its free pages.  Nobody may commit meanwhile. */
int env_audit(struct env *env);
/* Checks before a write that those pages are as the last audit found them. */
int audit_compare(struct env *env);

/* Audits a mapped file without its branch pages.  Gives the meta page unless that is corrupted, and
 * the bitmap of free pages, which the caller frees, unless the free list is. */
struct meta;
bool audit_remains(const uint8_t *base, uint64_t size, struct meta *meta_out, uint64_t **free_out);
/* Audits a mapped file like audit_file(). */
bool audit_branches(const uint8_t *base, uint64_t size);

#endif
