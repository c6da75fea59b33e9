/* What backups and restores need of the machine besides the data directory.
 *
 * The owner of the replica provides it, and it outlives the replica's jobs. Each function may be NULL.
 * All but wall_clock_us may block, and are called from env jobs, on several threads. */
#ifndef REPLICA_BACKUP_HOST_H
#define REPLICA_BACKUP_HOST_H

#include "archive/marker.h"
#include "base/buf.h"
#include "base/fs.h"
#include "kv/files/footprint.h"

enum backup_place { BACKUP_IN_BACKUP_DIR, BACKUP_IN_DATA_DIR };

struct backup_host {
    void *ctx;
    /* Since 1970. It follows corrections of the clock after the start. */
    uint64_t (*wall_clock_us)(void *ctx);
    /* Gives what backup.dir names now, and a number that changes when that is another directory.
     * Without it, backups go into the data directory. */
    int (*open_dir)(void *ctx, struct fs **fs_out, uint64_t *id_out, struct dkv_error *err);
    /* Checks that `unwritten_bytes` more of the file, a snapshot of the content, and the content in
     * the storage all fit. DKV_ENOSPC: a disk is too full. BACKUP_ELIMITS: the storage is too small. */
    int (*check_room)(void *ctx, const struct kv_footprint *content, uint64_t unwritten_bytes,
                      struct dkv_error *err);
    /* Checks that a scheduled backup or the archive's base may grow from `bytes` by `more_bytes`.
     * DKV_ENOSPC: it would take space that the log or the storage needs. */
    int (*check_growth)(void *ctx, enum backup_place place, uint64_t bytes, uint64_t more_bytes,
                        struct dkv_error *err);
    /* Appends up to `len` bytes of the backup that a new cluster is founded from; fewer only at its
     * end. Without it, this node asks for an empty cluster. */
    int (*read_founding)(void *ctx, uint64_t offset, size_t len, struct buf *to,
                         struct dkv_error *err);
    /* Updates this node's marker in backup.dir (archive/marker.h), on the thread of open_dir. */
    int (*update_marker)(void *ctx, const struct cluster_identity *identity);
    /* Whether this valid table of tokens has authentication enabled. */
    bool (*demands_login)(struct dkv_slice tokens);
    const char *founding_name; /* of that backup, for people */
    /* If backup.dir shows that archive.restore = no is a leftover, this value would renew it. */
    char pass_over[ARCHIVE_PASS_OVER_DIGITS + 1];
    bool restores_survivor; /* After --recover-alone, revisions continue at wall_clock_us. */
};

#endif
