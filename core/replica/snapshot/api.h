/* The snapshot module owns the snapshot files: it makes, sends, receives and installs them, and it
 * decides how far the log is compacted. */
#ifndef REPLICA_SNAPSHOT_API_H
#define REPLICA_SNAPSHOT_API_H

#include "replica/internal.h"
#include "replica/snapshot/folder.h"

/* state.c */
void snapshots__open(struct replica *r);
void snapshots__close(struct replica *r);
void snapshots__check(const struct replica *r);
void snapshot__tick(struct replica *r);
/* The result is borrowed. Its index is 0 if there is no file. */
const struct snapshot_file *snapshot__newest(const struct replica *r);
/* Sets the newest file that a start has found. */
void snapshot__start_with(struct replica *r, const struct snapshot_file *newest);
/* The index of the newest file that a start could begin with, or 0. */
raft_index snapshot__startable(const struct replica *r);
/* Has the applier replace the storage's content by the file. A stop of the node cancels that. */
void snapshot__restore(struct replica *r, const struct snapshot_file *file, struct apply_job *job,
                       void (*done)(struct apply_job *job));
void snapshot__want_file(struct replica *r);
/* A file is needed, and the disk had no space for it. */
bool snapshot__lacks_space(const struct replica *r);
/* A file is needed, and the storage plugin cannot make one. */
bool snapshot__lacks_support(const struct replica *r);
/* Another node's file is arriving, or is being verified. */
bool snapshot__is_receiving(const struct replica *r);
/* The flag cancels jobs that read a file when the node stops. Any thread may call this. */
const atomic_bool *snapshot__stop_flag(const struct replica *r);

/* snapshot.c */
void replica__snapshots_stop(struct replica *r); /* nobody waits for a file any more */
void replica__maybe_compact(struct replica *r);
void snapshot__note_startable(struct replica *r, raft_index index);
/* It was found damaged or cannot be read: another is made. */
void snapshot__distrust(struct replica *r, const struct snapshot_file *file);
void snapshot__leave_storage(struct replica *r);
/* The file that is being written is of no use any more: what waits for the queue need not wait for its
 * end. */
void snapshot__abandon_file(struct replica *r);
/* Fills in all that the header of a snapshot takes from the log and the configuration. */
void snapshot__describe(const struct replica *r, raft_index index,
                        struct kv_snapshot_info *info_out);
/* Another module has published a file of an entry that is durable in the log. */
void snapshot__adopt(struct replica *r, const struct snapshot_file *file);

/* install.c */
void replica__retry_restore(struct replica *r);
void replica__install(struct replica *r, const struct raft_install *install);
void replica__log_was_reset(struct replica *r); /* A reset of the log is durable. */

/* fit.c */
void snapshot__content_replaced(struct replica *r);
/* A check of the storage counts the bytes of the content that it has pinned, whose state is `state`. */
bool snapshot__needs_count(const struct replica *r);
void snapshot__count_begins(struct replica *r);
void snapshot__counted(struct replica *r, const struct kv_state *state, const struct kv_state *sum);

/* purge.c; repeat these after DKV_PENDING or false. */
/* DKV_OK once a start can do without the log up to `cut`. */
int snapshot__cover(struct replica *r, raft_index cut, struct dkv_error *err);
/* Then compacts that far, whatever others would like to keep, unless the log is being read. */
void snapshot__force_cut(struct replica *r, raft_index cut);
/* True once no older snapshot is in use or on its way, so that their files can be removed. */
bool snapshot__release_before(struct replica *r, raft_index index);

/* retention.c */
bool snapshot__on_retain(struct replica *r, const struct peer_frame *frame);

/* send.c */
/* False unless a snapshot is being sent to the peer. */
bool snapshot__progress(const struct replica_peer *peer, uint64_t *sent_out, uint64_t *total_out,
                        uint64_t *started_us_out);
/* A snapshot that is being made or sent for a member would be wasted if this node stepped down. */
bool snapshot__needs_leadership(const struct replica *r);
void replica__send_snapshot(struct replica *r, raft_id to, raft_index least);
/* A transfer that has begun continues if the reason is that this node no longer leads. */
void replica__stop_snapshot(struct replica *r, raft_id to);
/* Call it before r->peers follows these members. */
void snapshot__stop_for_removed(struct replica *r, const struct raft_members *members);
bool replica__on_chunk_ack(struct replica *r, const struct peer_frame *frame);

/* receive.c */
bool replica__on_chunk(struct replica *r, const struct peer_frame *frame);

#endif
