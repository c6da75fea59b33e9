/* What one member understands.  Each predicate is false until this node has heard from it, so the
 * choice between "reads" and "lacks" decides how such a member is treated.  For what all members
 * read, ask replica_common_version.  See decision 0081.  Raft's thread. */
#ifndef REPLICA_PEER_FEATURES_H
#define REPLICA_PEER_FEATURES_H

#include "kv/versions.h"
#include "replica/internal.h"

static inline bool peer_has_sent_hello(const struct replica_peer *peer)
{
    return peer->entry_version != 0;
}

/* A release before 0.3 would drop FRAME_PROBE.  Its reports do not name its release. */
static inline bool peer_reads_probes(const struct replica_peer *peer)
{
    return peer->report.version[0] != '\0';
}

/* A release before 0.4 would not answer FRAME_HISTORY_WANTED. */
static inline bool peer_lacks_history_files(const struct replica_peer *peer)
{
    return peer->entry_version != 0 && peer->entry_version < KV_SINCE_HISTORY_FILES;
}

/* Release 0.4 asks for history files, but cannot read their second version. */
static inline bool peer_reads_only_old_history_files(const struct replica_peer *peer)
{
    return peer->entry_version == KV_SINCE_HISTORY_FILES;
}

static inline bool peer_reads_archive_frames(const struct replica_peer *peer)
{
    return peer->entry_version >= KV_SINCE_ARCHIVE_FRAMES;
}

static inline bool peer_reads_clock_frames(const struct replica_peer *peer)
{
    return peer->entry_version >= KV_SINCE_CLOCK_FRAMES;
}

/* A release before 0.6 learns of renewals only from the log. */
static inline bool peer_lacks_renewal_memory(const struct replica_peer *peer)
{
    return peer->lacks_renewal_memory;
}

#endif
