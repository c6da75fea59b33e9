/* This add-on uploads bases and the committed log to a bucket, and founds a cluster from one
 * (docs/internals/decisions/0051-archive.md). */
#ifndef REPLICA_ARCHIVE_API_H
#define REPLICA_ARCHIVE_API_H

#include "replica/addon.h"

/* The local copy of the base that is being made, in BACKUP_WORK_DIR. */
#define ARCHIVE_BASE_FILE "archive-base.tmp"

/* state.c */
extern const struct replica_addon archive__addon;

/* backlog.c; r->state is the new one. */
void archive__batch_applied(struct replica *r, const struct kv_batch *batch);
void archive__content_replaced(struct replica *r);

/* base.c; whether ARCHIVE_BASE_FILE is in use, and the last entry that it is sure to contain. */
bool archive__has_base_file(const struct replica *r, raft_index *index_out);

/* writer.c */
/* Call it before the leadership is handed over. */
void archive__stop(struct replica *r);
/* False during an outage of the bucket. */
bool archive__is_advancing(const struct replica *r);

/* flush.c */
void archive__ask_flush(struct replica *r, struct request *request);

/* frames.c */
bool archive__on_progress(struct replica *r, const struct peer_frame *frame);
bool archive__on_flush(struct replica *r, const struct peer_frame *frame);

#endif
