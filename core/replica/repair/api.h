/* The repair module finds damage in the log and the storage, and content that differs from that of the
 * majority. It owns the scrubs, the digest comparison, and the rebuilding of lost content. */
#ifndef REPLICA_REPAIR_API_H
#define REPLICA_REPAIR_API_H

#include "replica/internal.h"

struct snapshot_file;

/* state.c */
void repair__open(struct replica *r);
void repair__close(struct replica *r);
void repair__check(const struct replica *r);
/* The log must be compacted up to this index, to get rid of damaged entries. 0: it need not be. */
raft_index repair__compact_through(const struct replica *r);
/* The index of the snapshot file that will bring back lost content, or 0. */
raft_index repair__rebuild_index(const struct replica *r);
/* Lost content is rebuilt only from a snapshot of at least this index. */
void repair__require_content_at(struct replica *r, raft_index index);
/* Another voter has different content, and no majority says which is right. */
bool repair__is_undecided(const struct replica *r);
/* The newest index at which another voter had the same content. */
raft_index repair__agreed_index(const struct replica *r);

/* storage_scrub.c */
void replica__check_storage(struct replica *r); /* the next step, if one is due */
void replica__check_soon(struct replica *r);    /* there is a reason to suspect damage */
void replica__check_leave(struct replica *r);   /* the storage is about to be closed */
void replica__check_view(const struct replica *r, struct storage_check_view *view_out);

/* digest_compare.c */
void replica__note_marks(struct replica *r,
                         const struct kv_batch *batch); /* before state follows */
void replica__compare(struct replica *r);               /* in each turn */
void replica__compare_tick(struct replica *r);
bool replica__on_digest(struct replica *r, const struct peer_frame *frame);
/* A snapshot of that index is sent when another voter has agreed, or none does in time; never while the
 * content is in doubt. */
void replica__ask_witnesses(struct replica *r);
bool replica__may_share(const struct replica *r, raft_index index, uint64_t asked_us);
enum view_digest replica__compare_view(const struct replica *r);

/* damage.c */
/* True: the message belongs to an election that this node stays out of, and is dropped. */
bool replica__abstains(const struct replica *r, const struct raft_message *m);
void replica__recall_damage(struct replica *r); /* at a start: what an earlier one has found */
/* Content that is damaged is given up as soon as what replaces it is on this disk. */
void replica__replace_damaged(struct replica *r);
void replica__begin_anew(struct replica *r); /* now that it is */

/* rebuild.c */
/* At a start: the storage has less than the log begins after, and no snapshot file helps. */
void replica__lose_content(struct replica *r, raft_index storage_index, raft_index log_begins);
void replica__rebuild(struct replica *r); /* the next step, if content is missing */
/* A complete snapshot came from the leader, and the log has what follows it. */
void replica__rebuild_from(struct replica *r, raft_index index, raft_term term);
bool replica__on_snapshot_wanted(struct replica *r, const struct peer_frame *frame);
bool replica__is_behind_itself(const struct replica *r); /* shows less than before the start */
/* At a start: the content is restored from a file of this node while it takes part in all else. */
void replica__rebuild_later(struct replica *r, const struct snapshot_file *file);
/* At a start: notes how much this node may have shown to clients before. */
void repair__note_shown(struct replica *r, const struct wal_recovery *recovery);
/* Keeps that up to date while a log that was truncated because of damage is filled again. */
void repair__follow_cut(struct replica *r, const struct raft_output *out);

/* log_repair.c */
void replica__repair(struct replica *r); /* in each turn, before Raft is polled */
void replica__note_read(struct replica *r,
                        const struct wal_read *read); /* it may have found damage */
bool replica__on_entry(struct replica *r, const struct peer_frame *frame);

/* log_answer.c */
bool replica__on_entry_wanted(struct replica *r, const struct peer_frame *frame);

/* log_scrub.c */
void replica__scrub(struct replica *r); /* the next step, if one is due */

#endif
