/* What the other parts of the replica ask of the cluster identity. */
#ifndef REPLICA_IDENTITY_API_H
#define REPLICA_IDENTITY_API_H

#include "replica/identity/origin.h"
#include "replica/internal.h"

void identity__open(struct replica *r);
void identity__close(struct replica *r);

void identity__note_start(struct replica *r, raft_index last_index); /* of the recovered log */
/* A node that is alone may skip any lost segment but the newest, so the one that this start opens
 * begins with its fence.  Only right after the log is opened. */
int identity__keep_fence(struct replica *r, const struct wal_recovery *log, struct dkv_error *err);
/* The newest configuration in the log has changed. */
void identity__follow(struct replica *r, const struct raft_members *members);
/* Gives `alone`, the configuration that --recover-alone forces, a new identity. */
void identity__fork(struct replica *r, const struct raft_members *before,
                    struct raft_members *alone);
/* Adds the names of the members that these changes remove.  The result is borrowed until the next
 * call; NULL: the context of the configuration stays as it is. */
const struct buf *identity__context_after(struct replica *r, const struct raft_change *changes,
                                          uint32_t count);

/* In each turn, before writes are proposed. */
void identity__turn(struct replica *r);
void identity__peer_ready(struct replica *r, raft_id peer);
bool identity__on_announcement(struct replica *r, const struct peer_frame *frame);
bool identity__on_rival(struct replica *r, const struct peer_frame *frame);
bool identity__is_foreign(const struct replica *r, raft_id peer);

/* A new cluster takes no write before it has its identity. */
bool identity__is_founding(const struct replica *r);
/* Whether a member, which may be this node, is configured to found the cluster from a backup. */
bool identity__has_backup(const struct replica *r, raft_id member);
/* The cluster is founded from a backup, or is about to be, and r->state is from before any restore. */
bool identity__awaits_restore(const struct replica *r);
/* Whether an empty member, which may be this node, has found scheduled backups in backup.dir. */
bool identity__has_old_backups(const struct replica *r, raft_id member);
/* The first such member, or NULL. */
const struct replica_peer *identity__find_old_backups(const struct replica *r);
/* The cluster would begin empty, and its archive may have data, or a member has old backups. */
bool identity__awaits_archive(const struct replica *r);
/* By the newest configuration; borrowed until the next turn. */
const struct cluster_origin *identity__origin(const struct replica *r);
/* The cluster was founded from a backup or the archive, and not forked since. */
bool identity__is_from_backup(const struct replica *r);
/* The leader proposes this origin, unless the log has it.  True once it is applied. */
bool identity__record_origin(struct replica *r, const struct cluster_origin *origin);
/* Another cluster may still serve, and the next contact will tell.  Requests wait until then. */
bool identity__must_wait(const struct replica *r);
/* One step of MEMBER_LIFT_FENCE, as replica__change. */
int identity__lift_fence(struct replica *r, struct request_members *request);

#endif
