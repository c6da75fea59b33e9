/* Looks at a log that is not open, and changes nothing.  Blocking. */
#ifndef WAL_INSPECT_H
#define WAL_INSPECT_H

#include "wal/wal.h"

/* Whether the log of a single node is intact, was never compacted, and has only entries that pass. */
bool wal_check_all(struct fs *fs, const struct wal_identity *identity,
                   bool (*passes)(void *ctx, const struct raft_entry *entry), void *ctx);

/* False too if the vote file cannot be read. */
bool wal_was_last_opened_by_0_1(struct fs *fs);

#endif
