/* Repairs the damaged chunks of a snapshot file with records of another node's file.  That file may be
 * newer, and may have its records in any order (docs/decisions/0036-snapshot-patches.md).
 *
 *   1. The node with the damage makes a *summary* of the keys in its intact chunks.  A hash puts each key
 *      into a bucket, and the summary has a sum for each bucket.
 *   2. The other node makes a *patch*: the records of all buckets whose sum differs, and those that were
 *      written after the damaged file was made.
 *   3. The first node makes a new file of the patch and its intact chunks.  It has the other node's
 *      index, and must have its digest.
 *
 *   summary: u64 index of the damaged file | u32 sum for each bucket, whose number is a power of two
 *   patch:   a snapshot file with the header of the whole, and some of its records.  The first record has
 *            the key "mpatch" and the value: u64 index of the damaged file | a bit for each bucket
 *            that is sent whole
 *
 * The calls block, so they are for env jobs.  *is_cancelled is as in kv/files/snapshot.h.  An error may leave
 * a partial file behind. */
#ifndef KV_FILES_SNAPSHOT_PATCH_H
#define KV_FILES_SNAPSHOT_PATCH_H

#include "base/buf.h"
#include "kv/files/snapshot.h"

/* Appends at most 1 MiB and 8 bytes.  DKV_ENOENT: no chunk is intact, or there is no such file. */
int kv_snapshot_summarize(struct fs *fs, const char *damaged, raft_index index,
                          const atomic_bool *is_cancelled, struct buf *summary_out);

/* The index of the damaged file; 0 for what is too short.  This call does not block. */
raft_index kv_snapshot_summary_index(struct dkv_slice summary);

/* Writes the file `patch`.  DKV_EINVAL: this is no summary, or that of a newer file than `whole`.
 * DKV_ETOOBIG: so much differs that it is better to send the whole file. */
int kv_snapshot_make_patch(struct fs *fs, const char *whole, struct dkv_slice summary,
                           const char *patch, const atomic_bool *is_cancelled,
                           struct dkv_error *err);

/* False also if the header or the first chunk cannot be read. */
bool kv_snapshot_is_patch(struct fs *fs, const char *path);

/* Writes and syncs the file `repaired`; the other two stay as they are.  DKV_ECORRUPT: the patch is
 * damaged, or the result does not have its digest. */
int kv_snapshot_apply_patch(struct fs *fs, const char *damaged, const char *patch,
                            const char *repaired, const atomic_bool *is_cancelled,
                            struct dkv_error *err);

#endif
