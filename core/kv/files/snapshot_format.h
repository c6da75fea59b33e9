/* Private to this folder: the constants of a snapshot file, and its writer. */
#ifndef KV_FILES_SNAPSHOT_FORMAT_H
#define KV_FILES_SNAPSHOT_FORMAT_H

#include "base/buf.h"
#include "kv/files/snapshot.h"

#define SNAPSHOT__MAGIC "DKVSNAP\n"

static inline bool snapshot__is_cancelled(const atomic_bool *is_cancelled)
{
    return is_cancelled != NULL && atomic_load_explicit(is_cancelled, memory_order_relaxed);
}

enum {
    SNAPSHOT__HEADER_FIXED = 8 + 2 + 2 + 4 + 16 + 8 * 5 + 4 + 4,
    SNAPSHOT__CHUNK_HEADER = 16,
    SNAPSHOT__END = 32,
    SNAPSHOT__CHUNK_TARGET = 256 << 10,
    SNAPSHOT__CHUNK_MAX = 32 << 20 /* one record of the largest value, with room */
};
#define SNAPSHOT__CHUNK_MAGIC 0x4b4e4843u /* "CHNK" */
#define SNAPSHOT__END_MAGIC   0x0a444e45u /* "END\n" */

/* Writes and syncs a new file with the records that fill() adds.  They must be those of info's
 * digest.  Errors as kv_snapshot_save. */
struct snapshot__writer;
typedef int snapshot__fill_fn(void *ctx, struct snapshot__writer *writer);
int snapshot__write(struct fs *fs, const char *path, const struct kv_snapshot_info *info,
                    snapshot__fill_fn *fill, void *ctx, struct dkv_error *err);
void snapshot__add(struct snapshot__writer *s, struct dkv_slice key, struct dkv_slice value);
/* For fill() to call between chunks, when it holds nothing that others wait for.  It returns the
 * writer's first error, after which nothing was written. */
int snapshot__sync_if_much(struct snapshot__writer *s);

#endif
