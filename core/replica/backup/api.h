/* This add-on streams backups to clients, saves them on a schedule, and restores them into the
 * running cluster (docs/internals/decisions/0043-live-restore.md). The archive builds on these functions. */
#ifndef REPLICA_BACKUP_API_H
#define REPLICA_BACKUP_API_H

#include "replica/addon.h"
#include "replica/backup/folder.h"
#include "replica/request_backup.h"
#include "replica/time/api.h"

#define BACKUP_WORK_DIR "restore"

/* state.c */
extern const struct replica_addon backup__addon;

/* spread.c */
bool spread__on_chunk(struct replica *r, const struct peer_frame *frame);
bool spread__on_ack(struct replica *r, const struct peer_frame *frame);
bool spread__on_drop(struct replica *r, const struct peer_frame *frame);

/* frames.c */
bool frames__on_order(struct replica *r, const struct peer_frame *frame);
bool frames__on_outcome(struct replica *r, const struct peer_frame *frame);

/* founding.c */
/* The cluster begins with a restore, of a backup or by a survivor, which this node has not applied. */
bool backup__awaits_restore(const struct replica *r);
/* The same, or a cluster that is founded from the archive still lacks its own base there. */
bool backup__awaits_content(const struct replica *r);
/* Founds the cluster from this file of the data directory. Call it in each turn until that is done.
 * `path` is a constant. */
void backup__found_from(struct replica *r, const char *path);
/* The entry of the newest restore whose file this node has, or 0. */
raft_index backup__last_restore(const struct replica *r);
/* Reads the head of that file, and blocks. */
int backup__read_restored(struct fs *fs, raft_index index, struct kv_backup_info *info_out,
                          struct dkv_error *err);

/* save.c */
struct backup_folder saver__folder(struct replica *r);
/* Removes what crashes have left of this node's backups. It blocks, on ENV_QUEUE_SNAPSHOTS. */
int saver__remove_unfinished(const struct replica *r, struct backup_folder *folder,
                             struct dkv_error *err);

/* copy.c */
struct backup_copy {
    struct kv_state state;
    uint64_t time_us, bytes;
};
/* Saves a backup at a constant path in BACKUP_WORK_DIR, one at a time. The caller removes it. */
void backup__begin_copy(struct replica *r, const char *path);
/* Call one of these in each turn, as long as it returns DKV_PENDING or false. */
int backup__poll_copy(struct replica *r, struct backup_copy *copy_out, struct dkv_error *err);
bool backup__cancel_copy(struct replica *r);

#endif
