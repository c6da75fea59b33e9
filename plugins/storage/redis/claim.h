/* Which process has the store open.  The epochs of store.h fence a process that has lost the keys,
 * and this keeps a second one from taking them while the first runs. */
#ifndef REDIS_CLAIM_H
#define REDIS_CLAIM_H

#include "session.h"

/* In open(), before any write to the content.  It blocks for up to three seconds.  DKV_EINVAL:
 * another process runs on these keys.  DKV_PENDING: the holder has changed, so look again. */
int claim_take(struct redis_store *store, struct session *session, struct dkv_error *err);
/* Writes the command that tells a newcomer that this process runs.  It is due every second. */
void claim_write_answer(const struct redis_store *store, struct wire *wire);
/* In close(); it blocks.  After a failure the next process only starts later. */
void claim_release(const struct redis_store *store, struct session *session);

#endif
