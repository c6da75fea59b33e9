/* The undo room drives the undo log, which is the history's files (history/disk/disk.h).  It runs
 * their writer in the background, fetches gaps from peers, and answers the peers' requests. */
#ifndef REPLICA_HISTORY_API_H
#define REPLICA_HISTORY_API_H

#include "replica/internal.h"

void undo__open(struct replica *r);
void undo__close(struct replica *r);
void undo__check(const struct replica *r);
/* Blocking, at the start.  Entries after this index may differ from those that were applied. */
void undo__recover(struct replica *r, raft_index last);
void undo__turn(struct replica *r);

/* The writer is behind by the whole window.  The room calls replica__retry_apply when it is not. */
bool undo__holds_applies(const struct replica *r);
void undo__note_message(struct replica *r, const struct raft_message *message);

/* Has the files removed, because something else lacks disk space.  False: there are none. */
bool undo__free_space(struct replica *r);
/* The log or the storage is full, and the space of the files may end that in a moment. */
bool undo__is_freeing_space(const struct replica *r);

void undo__on_wanted(struct replica *r, raft_id from, const struct blob *payload);
void undo__on_chunk(struct replica *r, raft_id from, const struct blob *payload);

#endif
