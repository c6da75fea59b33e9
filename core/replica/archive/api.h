/* This add-on uploads bases and the committed log to a bucket, and founds a cluster from one
 * (docs/internals/decisions/0051-archive.md). */
#ifndef REPLICA_ARCHIVE_API_H
#define REPLICA_ARCHIVE_API_H

#include "replica/addon.h"

/* state.c */
extern const struct replica_addon archive__addon;

/* backlog.c; r->state is the new one. */
void archive__batch_applied(struct replica *r, const struct kv_batch *batch);
void archive__content_replaced(struct replica *r);

/* writer.c; before the leadership is handed over. */
void archive__stop(struct replica *r);

/* flush.c */
void archive__ask_flush(struct replica *r, struct request *request);

/* frames.c */
void archive__on_frame(struct replica *r, raft_id from, uint8_t type, const struct blob *payload);

#endif
