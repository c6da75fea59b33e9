/* Remembers that Redis has had an append-only file.  The file stays when appendonly is switched off,
 * and Redis then shows nothing of it.  So the key `append-only` records it for later purges.
 *
 * All of this runs in open() and close(), or on the home thread. */
#ifndef REDIS_AOF_H
#define REDIS_AOF_H

#include "session.h"

/* In open(); it blocks.  Sets store->has_had_aof, or fails as the session does. */
int aof_recall(struct redis_store *store, struct session *session, struct dkv_error *err);
/* Takes note of a reply to INFO. */
void aof_observe(struct redis_store *store, const char *info);
/* In close(); it blocks.  Writes the key again, since Redis may have refused or lost it. */
void aof_record(const struct redis_store *store, struct session *session);

#endif
