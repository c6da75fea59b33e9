/* The archive room uploads bases and the committed log to a bucket, and founds a cluster from one
 * (docs/decisions/0051-archive.md). */
#ifndef REPLICA_ARCHIVE_API_H
#define REPLICA_ARCHIVE_API_H

#include "replica/internal.h"

/* state.c */
void archive__open(struct replica *r);
/* Removes the files that an earlier run has left. It blocks. */
void archive__recover(struct replica *r);
void archive__cancel(struct replica *r);
/* After the log is closed. */
void archive__close(struct replica *r);
void archive__check(const struct replica *r);
/* At the end of each turn, when r->role and r->term are up to date. */
void archive__turn(struct replica *r);
/* The last entry that the log may drop as far as the archive is concerned. */
raft_index archive__harmless_cut(const struct replica *r);
/* Fills in `archive`, and adds to `restore` why a founding does not advance. */
void archive__view(const struct replica *r, struct node_view *view);

/* stamps.c; r->state is the new one. */
void archive__batch_applied(struct replica *r, const struct kv_batch *batch);
void archive__content_replaced(struct replica *r);

/* writer.c; before the leadership is handed over. */
void archive__stop(struct replica *r);

/* flush.c */
void archive__ask_flush(struct replica *r, struct request_flush *flush);

/* frames.c */
void archive__on_frame(struct replica *r, raft_id from, uint8_t type, const struct blob *payload);

#endif
