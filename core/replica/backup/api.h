/* The backup room streams backups to clients, saves them on a schedule, and restores them into the
 * running cluster (docs/decisions/0043-live-restore.md). */
#ifndef REPLICA_BACKUP_API_H
#define REPLICA_BACKUP_API_H

#include "replica/internal.h"
#include "replica/request_backup.h"

#define BACKUP_WORK_DIR "restore"

/* state.c */
void backup__open(struct replica *r);
/* Finds what an earlier run has left. It blocks. */
void backup__recover(struct replica *r);
void backup__cancel(struct replica *r);
void backup__leave_storage(struct replica *r);
void backup__close(struct replica *r);
void backup__check(const struct replica *r);
void backup__ask(struct replica *r, struct request_backup *request);
void backup__on_frame(struct replica *r, raft_id from, uint8_t type, const struct blob *payload);
/* At the end of each turn, when r->role and r->term are up to date. */
void backup__turn(struct replica *r);
/* A restore is under way, and a leader must propose no command. */
bool backup__blocks_writes(const struct replica *r);
/* A storage that has only one view at a time has just refused one. */
bool backup__waits_for_view(const struct replica *r);
/* `view_out` starts zeroed. */
void backup__view_restore(const struct replica *r, struct restore_view *view_out);
uint64_t backup__time_us(const struct replica *r); /* since 1970 */

/* founding.c */
/* The cluster begins with a restore, of a backup or by a survivor, which this node has not applied. */
bool backup__awaits_restore(const struct replica *r);
/* The same, or a cluster that is founded from the archive still lacks its own base there. */
bool backup__awaits_content(const struct replica *r);
/* Founds the cluster from this file of the data directory. Call it in each turn until that is done.
 * `path` is a constant. */
void backup__found_from(struct replica *r, const char *path);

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
/* For jobs. Appends `len` bytes of a file in the data directory; fewer only at its end. */
int backup__read_file(const struct replica *r, const char *path, uint64_t offset, size_t len,
                      struct buf *to, struct dkv_error *err);

/* schedule.c */
void backup__view(const struct replica *r, struct backup_view *view_out);

/* install.c */
bool backup__is_restore(const struct raft_entry *entry);
/* Takes over the next entry to apply, which is a RESTORE, and reports it to Raft later. */
void backup__apply(struct replica *r, const struct raft_entry *entry);

#endif
